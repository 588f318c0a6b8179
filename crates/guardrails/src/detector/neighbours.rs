//! Tells a number that stands alone from a part of an identifier, a formula or a row of numbers.

use super::context::{ends_with_word, split_run};
use super::scan::{Decided, Input};

const NEIGHBOUR_BYTES_MAX: usize = 24;
const ARGUMENTS_BYTES_MAX: usize = 96;

/// Returns whether a number continues a fraction, a time, a UUID, an ARN or the like.
pub(super) fn continues_token(input: Input<'_>, at: usize) -> bool {
    let Some((b'.' | b'-' | b':', head)) = input.behind(at, NEIGHBOUR_BYTES_MAX).split_last() else {
        return false;
    };
    let (rest, part) = split_run(head, |byte| byte.is_ascii_alphanumeric());
    let is_hexadecimal = !part.is_empty() && part.iter().all(u8::is_ascii_hexdigit);
    match input.before(at, 1) {
        // `grep -n` puts a line number and a colon before its matches.
        b':' => head.ends_with(b":") || (is_hexadecimal && rest.ends_with(b"-")) || is_hour(rest, part),
        _ => is_hexadecimal || part.last().is_some_and(u8::is_ascii_digit),
    }
}

/// Returns whether these are the hours or the minutes of a time.
fn is_hour(before: &[u8], part: &[u8]) -> bool {
    matches!((before, part), ([.., b' '] | [.., b'0'..=b'9', b':'], [b'0'..=b'5', b'0'..=b'9']))
}

/// Returns whether a number that ends here goes on as a word, a fraction or an identifier.
pub(super) fn goes_on(input: Input<'_>, end: usize) -> Decided<bool> {
    Ok(match input.byte(end)? {
        b'.' | b'-' | b':' | b'_' => input.byte(end + 1)?.is_ascii_digit(),
        next => next.is_ascii_alphanumeric(),
    })
}

/// Returns the length of the decimal or hexadecimal number that only spaces separate from a position.
pub(super) fn number_before(input: Input<'_>, at: usize) -> usize {
    let (head, spaces) = split_run(input.behind(at, NEIGHBOUR_BYTES_MAX), |byte| byte == b' ');
    if spaces.is_empty() { 0 } else { number_length(split_run(head, |it| it.is_ascii_alphanumeric()).1) }
}

/// Returns the same for the number that follows.
pub(super) fn number_after(input: Input<'_>, end: usize) -> Decided<usize> {
    let start = input.run(end, 4, |byte| byte == b' ')?;
    let end = input.run(start, NEIGHBOUR_BYTES_MAX, |byte| byte.is_ascii_alphanumeric())?;
    Ok(number_length(&input.text.as_bytes()[start..end]))
}

/// Returns whether a number is in brackets with other numbers and nothing else, as in `f(1, 2)`.
pub(super) fn is_among_arguments(input: Input<'_>, at: usize, end: usize) -> Decided<bool> {
    let is_part = |byte: u8| byte.is_ascii_digit() || b" ,-".contains(&byte);
    let (head, before) = split_run(input.behind(at, ARGUMENTS_BYTES_MAX), is_part);
    let is_sql_row = |head: &[u8]| ends_with_word(head.trim_ascii_end(), &["values"]);
    if head.strip_suffix(b"(").is_none_or(is_sql_row) {
        return Ok(false);
    }
    let close = input.run(end, ARGUMENTS_BYTES_MAX, is_part)?;
    Ok(input.byte(close)? == b')' && (before.contains(&b',') || input.byte(end)? == b','))
}

fn number_length(word: &[u8]) -> usize {
    let is_number = word.iter().all(u8::is_ascii_hexdigit)
        && (matches!(word.len(), 2 | 4) || word.iter().any(u8::is_ascii_digit));
    if is_number { word.len() } else { 0 }
}
