//! Validates JSON in one pass, and notes where its long values end.
//!
//! It accepts what `serde_json` accepts when it ignores a value, up to a depth. It gives no reason for a
//! refusal: callers get that from `serde_json`.

use super::field_names::FieldNames;
use crate::wire::byte_masks::Block;

/// A shorter value is scanned again faster than it is looked up: a string then fits one vector.
pub(super) const INDEXED_BYTES_MIN: usize = 18;
/// The memory of a decoded value, however short its text is.
const VALUE_BYTES: usize = 128;
/// The first allocation of a decoded list or object, such as a B-tree's node.
const CONTAINER_BYTES: usize = 640;

/// The byte range of a long string, list or object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) start: u32,
    /// It is 0 if an edit has replaced the value.
    pub(super) end: u32,
    /// How many of the following spans are within it.
    pub(super) n_inner: u32,
}

/// What one pass has learned of a text.
#[derive(Debug)]
pub(super) struct Index {
    /// The long values, in the order of their starts.
    pub(super) spans: Box<[Span]>,
    pub(super) names: FieldNames,
    /// The memory that the values would take if all were decoded.
    pub(super) tree_bytes: usize,
}

/// Returns the index, or `None` if the text is not valid.
///
/// A text of more than 4 GiB counts as not valid.
pub(super) fn index(text: &str, depth_max: usize) -> Option<Index> {
    u32::try_from(text.len()).ok()?;
    let mut scanner =
        Scanner { bytes: text.as_bytes(), spans: Vec::new(), names: FieldNames::NONE, tree_bytes: 0 };
    let end = scanner.value(scanner.after_space(0), depth_max)?;
    (scanner.after_space(end) == text.len()).then(|| Index {
        spans: scanner.spans.into(),
        names: scanner.names,
        tree_bytes: scanner.tree_bytes,
    })
}

/// Each method takes the offset at which something starts, and returns the offset after it.
struct Scanner<'a> {
    bytes: &'a [u8],
    spans: Vec<Span>,
    names: FieldNames,
    tree_bytes: usize,
}

impl Scanner<'_> {
    #[inline]
    fn value(&mut self, at: usize, depth_left: usize) -> Option<usize> {
        self.tree_bytes += VALUE_BYTES;
        match self.bytes.get(at)? {
            b'"' => {
                let end = string(self.bytes, at)?;
                if end - at >= INDEXED_BYTES_MIN {
                    self.spans.push(Span { start: at as u32, end: end as u32, n_inner: 0 });
                }
                Some(end)
            }
            b'{' => self.container(at, depth_left, b'}'),
            b'[' => self.container(at, depth_left, b']'),
            b't' => self.literal(at, b"true"),
            b'f' => self.literal(at, b"false"),
            b'n' => self.literal(at, b"null"),
            _ => self.number(at),
        }
    }

    fn container(&mut self, start: usize, depth_left: usize, close: u8) -> Option<usize> {
        let depth_left = depth_left.checked_sub(1)?;
        self.tree_bytes += CONTAINER_BYTES;
        let slot = self.spans.len();
        self.spans.push(Span { start: start as u32, end: 0, n_inner: 0 });
        let mut at = self.after_space(start + 1);
        while *self.bytes.get(at)? != close {
            if close == b'}' {
                at = self.name(at)?;
            }
            let end = self.value(at, depth_left)?;
            at = self.after_space(end);
            if *self.bytes.get(at)? != close {
                at = self.after_space(self.literal(at, b",")?);
                self.bytes.get(at).filter(|next| **next != close)?;
            }
        }
        let n_inner = (self.spans.len() - slot - 1) as u32;
        self.spans[slot] = Span { start: start as u32, end: at as u32 + 1, n_inner };
        if at + 1 - start < INDEXED_BYTES_MIN {
            self.spans.pop();
        }
        Some(at + 1)
    }

    /// Reads a field's name, its colon, and the space up to its value.
    #[inline]
    fn name(&mut self, at: usize) -> Option<usize> {
        self.literal(at, b"\"")?;
        let end = match end_of_plain_string(self.bytes, at) {
            Some(quote) => {
                self.names.add_plain(&self.bytes[at + 1..quote]);
                quote + 1
            }
            None => {
                let quote = end_of_long_string(self.bytes, at)?;
                self.names.add(&self.bytes[at + 1..quote]);
                quote + 1
            }
        };
        let colon = self.after_space(end);
        Some(self.after_space(self.literal(colon, b":")?))
    }

    #[inline]
    fn literal<const N: usize>(&self, at: usize, text: &[u8; N]) -> Option<usize> {
        (self.bytes.get(at..)?.first_chunk()? == text).then_some(at + N)
    }

    fn number(&self, at: usize) -> Option<usize> {
        let digits = |from: usize| {
            let count = self.bytes.get(from..)?.iter().take_while(|byte| byte.is_ascii_digit()).count();
            (count > 0).then_some(from + count)
        };
        let at = self.literal(at, b"-").unwrap_or(at);
        let mut at = self.literal(at, b"0").or_else(|| digits(at))?;
        if let Some(fraction) = self.literal(at, b".") {
            at = digits(fraction)?;
        }
        if matches!(self.bytes.get(at), Some(b'e' | b'E')) {
            at = digits(at + 1 + usize::from(matches!(self.bytes.get(at + 1), Some(b'+' | b'-'))))?;
        }
        Some(at)
    }

    #[inline]
    fn after_space(&self, mut at: usize) -> usize {
        while matches!(self.bytes.get(at), Some(b' ' | b'\n' | b'\r' | b'\t')) {
            at += 1;
        }
        at
    }
}

/// Returns the closing quote of a string that ends within 16 bytes and has no escape or control character.
#[inline]
pub(super) fn end_of_plain_string(bytes: &[u8], open: usize) -> Option<usize> {
    let lane = Block::<1>::of(&bytes[open + 1..]);
    let (quotes, others) = (lane.equal(b'"'), lane.equal(b'\\') | lane.within(&(0..=0x1F)));
    (quotes.trailing_zeros() < others.trailing_zeros()).then(|| open + 1 + quotes.trailing_zeros() as usize)
}

#[inline]
pub(super) fn string(bytes: &[u8], open: usize) -> Option<usize> {
    end_of_plain_string(bytes, open).or_else(|| end_of_long_string(bytes, open)).map(|quote| quote + 1)
}

/// Returns the offset of the closing quote, if all escapes before it are valid.
fn end_of_long_string(bytes: &[u8], open: usize) -> Option<usize> {
    let (mut at, mut starts_escaped) = (open + 1, 0);
    loop {
        let block: Block = Block::of(bytes.get(at..)?);
        let (quotes, backslashes) = (block.equal(b'"'), block.equal(b'\\'));
        let mut ends = if block.has_control() { quotes | controls(&bytes[at..]) } else { quotes };
        if backslashes | starts_escaped != 0 {
            let escaped;
            (escaped, starts_escaped) = escaped_bytes(backslashes, starts_escaped);
            ends &= !(quotes & escaped);
            let in_string = ends ^ ends.wrapping_sub(1);
            let mut unusual = escaped & in_string & !(quotes | backslashes | block.equal(b'n'));
            while unusual != 0 {
                check_escape(bytes.get(at + unusual.trailing_zeros() as usize..)?)?;
                unusual &= unusual - 1;
            }
        }
        if ends != 0 {
            let end = at + ends.trailing_zeros() as usize;
            return (bytes[end] == b'"').then_some(end);
        }
        at += u64::BITS as usize;
    }
}

/// Returns the mask of a block's control characters. Valid JSON has them only between values.
#[cold]
fn controls(bytes: &[u8]) -> u64 {
    <Block>::of(bytes).within(&(0..=0x1F))
}

/// Returns the mask of the bytes that a backslash escapes, and 1 if that includes the next block's first byte.
///
/// The subtraction borrows through each run of backslashes, which marks every second byte from the run's start
/// (Langdale and Lemire, "Parsing gigabytes of JSON per second").
#[inline]
const fn escaped_bytes(backslashes: u64, starts_escaped: u64) -> (u64, u64) {
    const ODD: u64 = 0xAAAA_AAAA_AAAA_AAAA;
    let free = backslashes & !starts_escaped;
    let alternating = (free << 1 | ODD).wrapping_sub(free) ^ ODD;
    (alternating ^ (backslashes | starts_escaped), (alternating & backslashes) >> 63)
}

/// Checks the text after a backslash. Half a surrogate pair is valid.
fn check_escape(text: &[u8]) -> Option<()> {
    match text {
        [b'/' | b'b' | b'f' | b'r' | b't', ..] => Some(()),
        [b'u', code @ ..] => code.first_chunk::<4>()?.iter().all(u8::is_ascii_hexdigit).then_some(()),
        _ => None,
    }
}
