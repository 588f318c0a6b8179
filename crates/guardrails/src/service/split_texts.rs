//! Divides texts among calls, for the services that limit their size.
//!
//! Lengths count UTF-16 units, which is at least what any service counts as characters.

use std::ops::Range;

/// A text of up to this length may be the name of a JSON field, which tells a service what the next text is.
pub(super) const NAME_BYTES_MAX: usize = 64;
/// A cut moves by up to this much to spare a word, because half of one can be a false finding.
const WORD_BYTES_MAX: usize = 64;
/// The blank line that joins two texts.
const SEPARATOR_LENGTH: usize = 2;

/// What a service takes.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    /// The length of one text.
    pub(super) text: usize,
    /// The length of all texts of a call.
    pub(super) call: usize,
    /// The length that two pieces of a text share. A finding of up to this length is whole in one of them.
    pub(super) overlap: usize,
}

/// A range of the text with this index.
#[derive(Clone)]
pub(super) struct Piece {
    pub(super) index: usize,
    pub(super) range: Range<usize>,
}

impl Limits {
    pub(super) const NONE: Self = Self { text: usize::MAX, call: usize::MAX, overlap: 0 };

    /// Returns the pieces of each call. There is always a call.
    pub(super) fn split(self, texts: &[String]) -> Vec<Vec<Piece>> {
        let size_of = |piece: &Piece| length(&texts[piece.index][piece.range.clone()]) + SEPARATOR_LENGTH;
        let (mut calls, mut call, mut used) = (Vec::new(), Vec::<Piece>::new(), 0);
        for piece in texts.iter().enumerate().flat_map(|(index, text)| self.pieces(index, text)) {
            let size = size_of(&piece);
            if used + size > self.call && !call.is_empty() {
                let name = call
                    .last()
                    .filter(|it| it.range.len() <= NAME_BYTES_MAX && size_of(it) + size <= self.call);
                let next = Vec::from_iter(name.cloned());
                used = next.iter().map(size_of).sum();
                calls.push(std::mem::replace(&mut call, next));
            }
            used += size;
            call.push(piece);
        }
        calls.push(call);
        calls
    }

    fn pieces(self, index: usize, text: &str) -> Vec<Piece> {
        let (mut pieces, mut start) = (Vec::new(), 0);
        while let Some(limit) = end_of_first(&text[start..], self.text) {
            let end = start_of_word(text, start + limit);
            pieces.push(Piece { index, range: start..end });
            start = start_of_word(text, start_of_last(&text[..end], self.overlap));
        }
        pieces.push(Piece { index, range: start..text.len() });
        pieces
    }
}

pub(super) fn length(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { text.encode_utf16().count() }
}

/// Returns where the last characters of a text begin, or 0 if it has fewer.
pub(super) fn start_of_last(text: &str, n_characters: usize) -> usize {
    text.char_indices().rev().take(n_characters).last().map_or(text.len(), |(at, _)| at)
}

/// Moves a position back to the start of its word, unless that is far away.
pub(super) fn start_of_word(text: &str, at: usize) -> usize {
    let before = text.as_bytes()[..at].iter().rev();
    at - before.take(WORD_BYTES_MAX).position(u8::is_ascii_whitespace).unwrap_or(0)
}

/// Returns where a text exceeds a length, if it does.
fn end_of_first(text: &str, length_max: usize) -> Option<usize> {
    if text.len() <= length_max {
        return None;
    }
    let mut length = 0;
    text.find(|character: char| {
        length += character.len_utf16();
        length > length_max
    })
}
