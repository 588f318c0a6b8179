//! Finds numbers that only the title of their column gives away.
//!
//! A header is read when its line has ended, so that a stream is not held back for it.

use super::context::{is_title, searcher};
use super::named_numbers::NamedNumber;
use super::neighbours::continues_token;
use super::scan::{Cursor, Decided, Input, LOOK_BEHIND, Match, Scan};
use super::table::Table;
use aho_corasick::AhoCorasick;
use memchr::{memchr, memrchr};

pub(super) struct Columns {
    kinds: Vec<NamedNumber>,
    stems: AhoCorasick,
}

impl Columns {
    pub(super) fn new(kinds: Vec<NamedNumber>) -> Self {
        let mut stems: Vec<_> = kinds.iter().flat_map(|kind| kind.title_stems()).collect();
        stems.sort_unstable();
        stems.dedup_by(|longer, stem| longer.starts_with(*stem));
        Self { kinds, stems: searcher(stems) }
    }

    /// Returns the end of the next line that may be a header.
    fn next_header_end(&self, input: Input<'_>, from: usize) -> Option<usize> {
        let text = input.text.as_bytes();
        let first_end = from + memchr(b'\n', &text[from..])?;
        let start = first_end - line_before(input, first_end).len();
        let stem = start + self.stems.find(&text[start..])?.start();
        Some(stem + memchr(b'\n', &text[stem..])?)
    }

    fn header(&self, input: Input<'_>, end: usize) -> Option<Table> {
        let kinds_of = |title: &[u8]| {
            let named = self.kinds.iter().enumerate().filter(|(_, kind)| is_title(title, kind.names()));
            if self.stems.is_match(title) { named.map(|(index, _)| 1 << index).sum() } else { 0 }
        };
        Table::of_header(Some(line_before(input, end)).filter(|line| self.stems.is_match(*line))?, kinds_of)
    }

    fn match_at(&self, input: Input<'_>, at: usize, kinds: u32) -> Decided<Option<Match>> {
        if kinds == 0
            || !input.byte(at)?.is_ascii_graphic()
            || !input.starts_word(at)
            || continues_token(input, at)
        {
            return Ok(None);
        }
        for (_, kind) in self.kinds.iter().enumerate().filter(|(index, _)| kinds >> index & 1 == 1) {
            if let Some(end) = kind.read(input, at, || true)? {
                return Ok(Some(Match::new(at..end, kind.label())));
            }
        }
        Ok(None)
    }
}

/// Returns the line that ends here, or nothing if it is too long for a header.
fn line_before(input: Input<'_>, end: usize) -> &[u8] {
    let text = input.behind(end, LOOK_BEHIND);
    match memrchr(b'\n', text) {
        Some(previous_end) => &text[previous_end + 1..],
        None if text.len() < LOOK_BEHIND => text,
        None => &[],
    }
}

impl Scan for Columns {
    fn scan(&self, input: Input<'_>, Cursor { at, table }: &mut Cursor, report: &mut dyn FnMut(Match)) {
        while let Some(&byte) = input.text.as_bytes().get(*at) {
            let Some(open) = table else {
                let end = self.next_header_end(input, *at);
                *table = end.and_then(|end| self.header(input, end));
                *at = end.map_or(input.text.len(), |end| end + 1);
                continue;
            };
            let Ok(found) = self.match_at(input, *at, open.kinds()) else { return };
            if open.read(byte) {
                *table = table.take().and_then(|open| open.after_row(self.header(input, *at)));
            }
            *at = found.as_ref().map_or(*at + 1, |found| found.range.end);
            found.into_iter().for_each(&mut *report);
        }
    }

    fn reads_field_names(&self) -> bool {
        false
    }
}
