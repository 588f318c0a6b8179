//! Recognises phone numbers by their shape, or by a word such as "phone" before them. They have no checksum.

use super::context::{ends_with_word, has_word, is_named, split_gap};
use super::neighbours::{goes_on, number_after, number_before};
use super::scan::{Decided, Input};

#[rustfmt::skip]
pub(super) const NAMES: &[&str] = &[
    "phone", "phones", "telephone", "cellphone", "homephone", "workphone", "mobilephone", "telefon",
    "telefono", "telefone", "mobile", "mobiles", "cell", "tel", "fax", "msisdn", "whatsapp",
];
/// These name a number in a sentence only, because code calls functions.
const VERBS: &[&str] = &["call", "called", "calling", "caller", "dial"];
/// The limit of E.164.
const DIGITS_MAX: usize = 15;
/// The state before one may look hexadecimal, as `CA` does.
const ZIP_CODE_DIGITS: usize = 5;
const GROUPS_MAX: usize = 7;

/// The groups of digits that have been read.
#[derive(Clone, Copy, Default)]
struct Shape {
    lengths: [u8; GROUPS_MAX],
    n_groups: usize,
    n_digits: usize,
    n_dots: usize,
    n_spaces: usize,
    /// The group that is in brackets.
    bracketed: Option<usize>,
    /// Whether two spaces or a slash separate groups, as they do the columns of a table or the parts of a path.
    has_wide_gap: bool,
}

pub(super) fn phone(input: Input<'_>, at: usize, is_named: impl Fn() -> bool) -> Decided<Option<usize>> {
    let (mut shape, mut longest) = (Shape::default(), None);
    let mut position = at + usize::from(input.byte(at)? == b'+');
    while shape.n_groups < GROUPS_MAX {
        let is_bracketed = input.byte(position)? == b'(';
        let start = position + usize::from(is_bracketed);
        let end = input.run(start, DIGITS_MAX + 1, |byte| byte.is_ascii_digit())?;
        shape.push(end - start, is_bracketed);
        if end == start || shape.n_digits > DIGITS_MAX || (is_bracketed && input.byte(end)? != b')') {
            break;
        }
        if !is_bracketed
            && shape.is_possible(&input.text.as_bytes()[at..end])
            && let Some(end) = end_of_number(input, end)?
            && (shape.is_evident(input, at, end)? || is_named() || is_dialled(input, at))
        {
            longest = Some(end);
        }
        position = end + usize::from(is_bracketed);
        match (input.byte(position)?, input.separator(position)?) {
            (_, Some((separator, next))) => {
                shape.has_wide_gap |= input.text[position..next].chars().nth(1).is_some();
                shape.n_spaces += usize::from(separator == b' ');
                position = next;
            }
            (b'.', None) => (shape.n_dots, position) = (shape.n_dots + 1, position + 1),
            // German has a slash after the area code.
            (b'/', None) if shape.n_groups == 1 && shape.n_digits >= 3 && input.byte(at)? == b'0' => {
                (shape.has_wide_gap, position) = (true, position + 1);
            }
            (next, None) if next == b'(' || is_bracketed => {}
            _ => break,
        }
    }
    Ok(longest)
}

/// Returns the end with any extension, or `None` if the digits are part of a word, a time or a longer number.
fn end_of_number(input: Input<'_>, mut end: usize) -> Decided<Option<usize>> {
    if input.byte(end)? == b'x' && input.byte(end + 1)?.is_ascii_digit() {
        end = input.run(end + 1, 6, |byte| byte.is_ascii_digit())?;
    }
    // A UUID or a MAC address goes on with a hexadecimal group.
    let is_hexadecimal = input.byte(end)? == b'-' && number_after(input, end + 1)? > 0;
    Ok((!is_hexadecimal && !goes_on(input, end)?).then_some(end))
}

/// Returns whether a number ends a phrase such as "call Ann on".
fn is_dialled(input: Input<'_>, at: usize) -> bool {
    let (words, gap) = split_gap(input.behind(at, 16));
    matches!(gap, b" " | b": " | b"\n")
        && (ends_with_word(words, VERBS)
            || (ends_with_word(words, &["at", "on", "me", "us", "from", "back"])
                && is_named(input, at, VERBS)))
}

const fn is_year(text: &[u8]) -> bool {
    matches!(text, [b'(', b'1', b'9', _, _, b')'] | [b'(', b'2', b'0', _, _, b')'])
}

impl Shape {
    fn push(&mut self, length: usize, is_bracketed: bool) {
        self.lengths[self.n_groups] = u8::try_from(length).unwrap_or(u8::MAX);
        self.bracketed = self.bracketed.or(is_bracketed.then_some(self.n_groups));
        (self.n_groups, self.n_digits) = (self.n_groups + 1, self.n_digits + length);
    }

    /// Rules out fractions, OIDs, dates, constants and US social security numbers.
    fn is_possible(&self, text: &[u8]) -> bool {
        if self.n_digits < 7 {
            return false;
        }
        let groups = &self.lengths[..self.n_groups];
        let is_decimal = self.n_dots > 0
            && (groups.len() == 2
                || self.n_dots + 2 < groups.len()
                || groups.iter().skip(2).any(|it| *it == 1));
        let is_other = match (groups, text) {
            ([4, 2, 2], _) | ([4, 2, 2, ..], [b'1' | b'2', _, _, _, b'-', ..]) => true,
            ([5 | 6, 2, 2], [b'+', .., b'-', b'0' | b'1', _, b'-', _, _]) => true,
            ([2, 2, 4, ..] | [3, 2, 4], _) => text[0] != b'+',
            // A power of two is a flag, and one less is a limit or a mask.
            ([_], _) => str::from_utf8(text)
                .ok()
                .filter(|it| !it.starts_with(['0', '+']))
                .and_then(|it| it.parse::<u64>().ok())
                .is_some_and(|it| it.is_power_of_two() || (it + 1).is_power_of_two()),
            _ => false,
        };
        !is_decimal && !is_other
    }

    /// Returns whether the number needs no name.
    fn is_evident(&self, input: Input<'_>, at: usize, end: usize) -> Decided<bool> {
        let text = &input.text.as_bytes()[at..end];
        if !self.is_typical(text) || matches!(input.before(at, 1), b')' | b']' | b'+' | b'\\' | b'$' | b'^') {
            return Ok(false);
        }
        if text[0] == b'+' || self.bracketed.is_some() {
            return Ok(true);
        }
        if self.n_spaces == 0 {
            // A diff marks a removed line with a hyphen.
            let is_joined = matches!(input.behind(at, 2), [.., b'_'] | [b' '..=b'~', b'-']);
            return Ok(!is_joined && input.byte(end)? != b'_');
        }
        // In an access log, the status and two sizes follow the quoted request.
        let follows_request = input.behind(at, 2) == b"\" ";
        // French numbers have five pairs, as some bytes in hexadecimal do.
        let is_bytes = self.n_groups == 5
            && (text.windows(2).filter(|it| it == b" 0").count() >= 2
                || has_word(input.behind(at, 24), &["hex", "bytes", "buffer"]));
        // One neighbour may be a row's number, a postcode or a word such as "de". Two make a row of numbers,
        // and so does one of four digits, as in a hex dump.
        if input.before(at, 1) == b'-' && number_before(input, at - 1) > 0 {
            return Ok(false);
        }
        let (before, after) = (number_before(input, at), number_after(input, end)?);
        let is_in_row = match (before, after) {
            (0, 0) => false,
            (1..=3 | 5.., 0) => number_before(input, at - before - 1) > 0 && before != ZIP_CODE_DIGITS,
            (0, ..4) => number_after(input, input.run(end, 4, |byte| byte == b' ')? + after)? > 0,
            _ => true,
        };
        Ok(!follows_request && !is_bytes && !is_in_row)
    }

    fn is_typical(&self, text: &[u8]) -> bool {
        let (groups, n_digits) = (&self.lengths[..self.n_groups], self.n_digits);
        let is_even = groups[1..].iter().all(|length| *length >= 2);
        let is_dotted = self.n_dots + 1 == groups.len();
        match text {
            [b'+', b'0', ..] => false,
            // A diff adds lines of numbers, and code adds constants.
            [b'+', b'1', ..] => n_digits == 11,
            [b'+', b'4', b'5' | b'7' | b'9', ..] | [b'+', b'6', b'5', ..] | [b'+', b'3', b'5' | b'7', ..]
                if groups.len() == 1 =>
            {
                n_digits >= 10
            }
            [b'+', ..] if groups.len() == 1 => (11..=13).contains(&n_digits),
            [b'+', ..] => n_digits >= 9 && self.n_dots != 1 && !self.has_wide_gap,
            // The year and pages of a citation.
            _ if self.bracketed.is_some() && text.windows(6).any(is_year) => false,
            _ if self.bracketed.is_some() => {
                let area = self.bracketed.unwrap_or_default();
                n_digits >= 8
                    && area <= 1
                    && groups.len() >= area + 3
                    && groups[0] <= 5
                    && (groups[area] >= 2 || text[0] == b'0')
            }
            _ if self.has_wide_gap || !is_even || (self.n_dots > 0 && !is_dotted) => false,
            [b'0', b'0', b'1'..=b'9', ..] => n_digits >= 11 && groups.len() >= 3 && groups[0] <= 5,
            [b'0', b'1'..=b'9', ..] if is_dotted => groups == [2; 5],
            // A ZIP code has five and four digits, and a MAC address six pairs.
            [b'0', b'1'..=b'9', ..] => {
                (9..=12).contains(&n_digits) && groups[0] <= 5 && groups.len() <= 5 && groups != [5, 4]
            }
            [b'1', ..] => groups == [1, 3, 3, 4],
            [b'0', ..] => false,
            _ => groups == [3, 3, 4],
        }
    }
}
