//! Follows the rows and cells of a table: CSV, TSV, Markdown, or the output of a database client.

/// In the order in which they win a tie. A tab comes last, because one often follows a line number.
const DELIMITERS: [u8; 4] = *b"|,;\t";
const TITLE_BYTES_MAX: usize = 96;

/// The position in a table, and what its header says about its columns.
pub(crate) struct Table {
    /// `None` for a single column.
    delimiter: Option<u8>,
    /// For each column, a bit for each kind of value that its title names.
    kinds: Vec<u32>,
    row: Row,
}

#[derive(Default)]
struct Row {
    column: usize,
    is_quoted: bool,
    n_letters: usize,
    /// The last byte that is not white space.
    last: u8,
}

impl Table {
    /// Reads a line as a header. Returns `None` if it is none, or if no title names a kind.
    pub(super) fn of_header(line: &[u8], kinds_of: impl Fn(&[u8]) -> u32) -> Option<Self> {
        let count = |delimiter: &u8| memchr::memchr_iter(*delimiter, line).count();
        let delimiter = DELIMITERS.into_iter().rev().max_by_key(count).filter(|it| count(it) > 0);
        let (mut kinds, mut n_titles, mut is_quoted) = (Vec::new(), 0, false);
        let ends_title = |byte: &u8| {
            is_quoted ^= *byte == b'"';
            !is_quoted && Some(*byte) == delimiter
        };
        for title in line.split(ends_title).map(<[u8]>::trim_ascii) {
            // A cell such as `phone=1` or `Phone: 555 0132` holds a value.
            let digits =
                title.iter().skip_while(|it| !it.is_ascii_alphabetic()).filter(|it| it.is_ascii_digit());
            let is_title = title.len() <= TITLE_BYTES_MAX
                && !title.iter().any(|it| b"={[".contains(it))
                && digits.count() <= 1;
            kinds.push(if is_title { kinds_of(title) } else { 0 });
            n_titles += usize::from(!title.is_empty());
        }
        // `phone,` is an item of a list in code.
        if n_titles < 2 && matches!(delimiter, Some(b',' | b';')) {
            return None;
        }
        kinds.iter().any(|it| *it != 0).then(|| Self { delimiter, kinds, row: Row::default() })
    }

    /// Returns the kinds that the title of the current cell names.
    pub(super) fn kinds(&self) -> u32 {
        // Without delimiters, only a line that has nothing else is a cell.
        let is_cell = self.delimiter.is_some() || self.row.n_letters == 0;
        self.kinds.get(self.row.column).copied().filter(|_| is_cell).unwrap_or_default()
    }

    /// Reads a byte, and returns whether it ends the row.
    pub(super) fn read(&mut self, byte: u8) -> bool {
        let row = &mut self.row;
        match byte {
            // A quote within a cell, as in `5" disk`, opens nothing.
            b'"' if matches!(self.delimiter, Some(b',' | b';')) => {
                row.is_quoted = !row.is_quoted && !row.last.is_ascii_alphanumeric();
            }
            _ if row.is_quoted => {}
            b'\n' => return true,
            _ if Some(byte) == self.delimiter && row.last != b'\\' => row.column += 1,
            _ => row.n_letters += usize::from(byte.is_ascii_alphabetic()),
        }
        row.last = if matches!(byte, b' ' | b'\r') { row.last } else { byte };
        false
    }

    /// Returns the table that the next line belongs to, given the last row if it can be read as a header.
    pub(super) fn after_row(mut self, header: Option<Self>) -> Option<Self> {
        let row = std::mem::take(&mut self.row);
        // A rule such as `---+---` has no delimiter.
        let is_row = row.column > 0 || (row.last != 0 && row.n_letters <= "NULL".len());
        let is_full = row.column + 1 == self.kinds.len();
        match header {
            // The row may as well be data, such as `Ann,mobile,`.
            Some(header) if is_full && header.delimiter == self.delimiter => {
                self.kinds.iter_mut().zip(header.kinds).for_each(|(kinds, more)| *kinds |= more);
            }
            Some(header) if !is_full || row.column == 0 => return Some(header),
            None if !is_row => return None,
            Some(_) | None => {}
        }
        Some(self)
    }
}
