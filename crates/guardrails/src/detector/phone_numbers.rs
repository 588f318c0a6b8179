//! Recognises phone numbers by their shape, or by a word such as "phone" before them. They have no checksum.

use super::scan::{Decided, Input, LOOK_BEHIND};

/// The limit of E.164.
const DIGITS_MAX: usize = 15;
const GROUPS_MAX: usize = 7;
/// These count at the start of a word only, unlike "phone".
const CONTEXT_WORDS: [&[u8]; 6] = [b"mobile", b"call", b"tel:", b"tel.", b"fax", b"whatsapp"];

/// The groups of digits that have been read.
#[derive(Default)]
struct Shape {
    lengths: [usize; GROUPS_MAX],
    n_groups: usize,
    n_dots: usize,
    has_brackets: bool,
    /// Whether two spaces separate groups, as they do the columns of a table.
    has_wide_gap: bool,
}

pub(super) fn phone(input: Input<'_>, at: usize) -> Decided<Option<usize>> {
    if matches!(input.before(at, 1), b'.' | b'-') && input.before(at, 2).is_ascii_hexdigit() {
        return Ok(None);
    }
    let (mut shape, mut longest) = (Shape::default(), None);
    let mut position = at + usize::from(input.byte(at)? == b'+');
    while shape.n_groups < GROUPS_MAX {
        let is_bracketed = input.byte(position)? == b'(';
        let start = position + usize::from(is_bracketed);
        let end = input.run(start, DIGITS_MAX + 1, |byte| byte.is_ascii_digit())?;
        shape.lengths[shape.n_groups] = end - start;
        shape.n_groups += 1;
        if end == start || shape.n_digits() > DIGITS_MAX || (is_bracketed && input.byte(end)? != b')') {
            break;
        }
        shape.has_brackets |= is_bracketed;
        if !is_bracketed && shape.is_phone(input, at) {
            longest = end_of_number(input, end)?.or(longest);
        }
        position = end + usize::from(is_bracketed);
        match (input.byte(position)?, input.separator(position)?) {
            (_, Some((_, next))) => {
                shape.has_wide_gap |= input.text[position..next].chars().count() > 1;
                position = next;
            }
            (b'.', None) => (shape.n_dots, position) = (shape.n_dots + 1, position + 1),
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
    let goes_on = match input.byte(end)? {
        b'.' | b'-' | b':' => input.byte(end + 1)?.is_ascii_digit(),
        next => next.is_ascii_alphanumeric(),
    };
    Ok((!goes_on).then_some(end))
}

impl Shape {
    fn n_digits(&self) -> usize {
        self.lengths.iter().sum()
    }

    fn is_phone(&self, input: Input<'_>, at: usize) -> bool {
        let (groups, n_digits) = (&self.lengths[..self.n_groups], self.n_digits());
        let is_decimal = self.n_dots > 0 && (groups.len() == 2 || self.n_dots + 2 < groups.len());
        // Dates and US social security numbers. After a plus, two of these shapes begin with a country code.
        let has_plus = input.text.as_bytes()[at] == b'+';
        let is_other = groups == [4, 2, 2] || (!has_plus && matches!(groups, [2, 2, 4, ..] | [3, 2, 4]));
        if n_digits < 7 || is_decimal || is_other {
            return false;
        }
        let is_typical = match input.text.as_bytes()[at..] {
            [b'+', ..] => n_digits >= 8,
            // The year and pages of a citation.
            [b'(', b'1', b'9', ..] | [b'(', b'2', b'0', ..] if groups[0] == 4 => false,
            _ if self.has_brackets => n_digits >= 8 && groups.len() >= 3 && groups[0] <= 5,
            _ if self.has_wide_gap => false,
            [b'0', b'0', b'1'..=b'9', ..] => n_digits >= 11 && groups.len() >= 3,
            [b'0', b'1'..=b'9', ..] => (9..=12).contains(&n_digits) && groups.len() >= 2,
            [b'1', ..] => groups == [1, 3, 3, 4],
            _ => groups == [3, 3, 4],
        };
        is_typical || has_context_word(input, at)
    }
}

fn has_context_word(input: Input<'_>, at: usize) -> bool {
    let before = &input.text.as_bytes()[at.saturating_sub(LOOK_BEHIND)..at];
    // The word must not belong to an earlier number.
    let before = before.rsplit(|byte| byte.is_ascii_digit() || *byte == b'{').next().unwrap_or_default();
    (0..before.len()).map(|start| before.split_at(start)).any(|(head, rest)| {
        let is = |word: &[u8]| rest.get(..word.len()).is_some_and(|it| it.eq_ignore_ascii_case(word));
        let starts_word = match head {
            [] | [.., b'\\', _] => true,
            [.., last] => {
                !last.is_ascii_alphabetic() || (last.is_ascii_lowercase() && rest[0].is_ascii_uppercase())
            }
        };
        // `call_7` is an id, and `calls` a count.
        is(b"phone") || (starts_word && CONTEXT_WORDS.into_iter().any(is) && !is(b"call_") && !is(b"calls"))
    })
}
