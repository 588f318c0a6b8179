//! Scans text that may go on, from left to right.

use super::table::Table;
use std::ops::Range;

/// The most bytes before a position that decide whether a match starts there. A table's header needs most.
pub(crate) const LOOK_BEHIND: usize = 2_048;

/// The text so far.
#[derive(Clone, Copy)]
pub(crate) struct Input<'a> {
    pub(crate) text: &'a str,
    pub(crate) is_end: bool,
    /// Where the value starts if the text begins with the name of a JSON field, or else zero.
    pub(crate) value_start: usize,
}

/// Where a scanner resumes.
#[derive(Default)]
pub(crate) struct Cursor {
    pub(crate) at: usize,
    /// The table that this position is in.
    pub(super) table: Option<Table>,
}

/// The result depends on text that has not arrived.
pub(crate) struct NeedMore;

/// A decision, unless it needs more text.
pub(crate) type Decided<T> = Result<T, NeedMore>;

/// A piece of sensitive text.
#[derive(Clone)]
pub(crate) struct Match {
    pub(crate) range: Range<usize>,
    /// `None` for the label of the guardrail.
    pub(crate) label: Option<&'static str>,
}

/// Finds matches that do not overlap.
pub(crate) trait Scan: Send + Sync {
    /// Reports the matches from the cursor on that no further text can change, and advances the cursor.
    fn scan(&self, input: Input<'_>, cursor: &mut Cursor, report: &mut dyn FnMut(Match));

    /// Returns whether the text of a JSON value may begin with its field's name.
    fn reads_field_names(&self) -> bool {
        true
    }
}

/// A scanner that tests single positions.
pub(super) trait Finder: Send + Sync {
    /// Returns the next positions at which a match may start, judging by a part that every match has.
    fn candidates(&self, text: &[u8], from: usize) -> Option<Range<usize>>;

    /// Returns the most bytes from the start of a match to the end of that part.
    fn lead(&self) -> usize;

    /// Returns the match that starts at this position, or whose context does.
    fn match_at(&self, input: Input<'_>, at: usize) -> Decided<Option<Match>>;

    /// Returns whether the guardrail asks for this match.
    fn is_wanted(&self, _found: &Match) -> bool {
        true
    }
}

impl<F: Finder> Scan for F {
    fn scan(&self, input: Input<'_>, cursor: &mut Cursor, report: &mut dyn FnMut(Match)) {
        let (mut at, length) = (cursor.at, input.text.len());
        // A match that starts in the tail may lack its telling part so far.
        let tail = if input.is_end { length } else { length.saturating_sub(self.lead()) };
        while at < length {
            let next = self.candidates(input.text.as_bytes(), at).filter(|range| range.start < tail);
            let Range { start, end } = next.unwrap_or(tail..length);
            at = at.max(start);
            while at < end {
                match self.match_at(input, at) {
                    Err(NeedMore) => {
                        cursor.at = at;
                        return;
                    }
                    Ok(None) => at += 1,
                    Ok(Some(found)) => {
                        at = found.range.end;
                        if self.is_wanted(&found) {
                            report(found);
                        }
                    }
                }
            }
        }
        cursor.at = length;
    }
}

impl Match {
    pub(super) const fn new(range: Range<usize>, label: &'static str) -> Self {
        Self { range, label: Some(label) }
    }
}

impl<'a> Input<'a> {
    /// Returns up to `length_max` bytes before a position, which must not exceed [`LOOK_BEHIND`].
    #[inline]
    pub(super) fn behind(self, at: usize, length_max: usize) -> &'a [u8] {
        &self.text.as_bytes()[at.saturating_sub(length_max)..at]
    }

    /// Returns a byte, or zero after the end of the text.
    #[inline]
    pub(super) fn byte(self, at: usize) -> Decided<u8> {
        match self.text.as_bytes().get(at) {
            Some(byte) => Ok(*byte),
            None if self.is_end => Ok(0),
            None => Err(NeedMore),
        }
    }

    /// Returns the character that starts here, or a null after the end and within a character.
    #[inline]
    pub(super) fn char(self, at: usize) -> Decided<char> {
        let byte = self.byte(at)?;
        let wide = || self.text.get(at..).and_then(|rest| rest.chars().next()).unwrap_or_default();
        Ok(if byte.is_ascii() { byte.into() } else { wide() })
    }

    /// Returns the end of the run of bytes that starts here, but at most `at + length_max`.
    #[inline]
    pub(super) fn run(self, at: usize, length_max: usize, is_part: impl Fn(u8) -> bool) -> Decided<usize> {
        let mut end = at;
        while end < at + length_max && is_part(self.byte(end)?) {
            end += 1;
        }
        Ok(end)
    }

    /// Reads a hyphen, or one or two spaces, also in the forms that text from web pages and word processors has.
    /// Returns the ASCII form and the end.
    pub(super) fn separator(self, at: usize) -> Decided<Option<(u8, usize)>> {
        let is_space = |it: char| matches!(it, ' ' | '\u{a0}' | '\u{2007}' | '\u{2009}' | '\u{202f}');
        let first = self.char(at)?;
        let end = at + first.len_utf8();
        if !is_space(first) {
            return Ok(matches!(first, '-' | '\u{2010}'..='\u{2013}').then_some((b'-', end)));
        }
        let second = self.char(end)?;
        Ok(Some((b' ', if is_space(second) { end + second.len_utf8() } else { end })))
    }

    pub(super) fn starts_with(self, at: usize, prefix: &str) -> Decided<bool> {
        for (offset, byte) in prefix.bytes().enumerate() {
            if self.byte(at + offset)? != byte {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the byte this many places before a position, or zero before the start of the text.
    #[inline]
    pub(super) fn before(self, at: usize, places: usize) -> u8 {
        at.checked_sub(places).map_or(0, |index| self.text.as_bytes()[index])
    }

    /// Returns the character before a position. The letter of an escape such as `\n` counts as a space, because
    /// tool results are often JSON.
    #[inline]
    pub(crate) fn char_before(self, at: usize) -> char {
        match self.before(at, 1) {
            b'n' | b'r' | b't' if self.before(at, 2) == b'\\' => ' ',
            byte if byte.is_ascii() => byte.into(),
            _ => self.text.get(..at).and_then(|text| text.chars().next_back()).unwrap_or_default(),
        }
    }

    /// Returns whether no ASCII letter or digit comes directly before a position.
    #[inline]
    pub(super) fn starts_word(self, at: usize) -> bool {
        !self.char_before(at).is_ascii_alphanumeric()
    }
}

/// Returns whether a character is a letter or digit of a script that separates words by spaces.
#[inline]
pub(crate) fn is_spaced_letter(character: char) -> bool {
    // Thai and the scripts from Chinese to Korean lie above these.
    character.is_alphanumeric() && (character < '\u{0e00}' || ('\u{1e00}'..'\u{2000}').contains(&character))
}
