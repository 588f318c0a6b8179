//! Reads objects that have a setting's name in one field and its value in another, in JSON, YAML, XML and code.

use super::context::{ends_with_word, split_run};
use super::literals::{blank, quoted, spaces};
use super::scan::{Decided, Input};
use std::ops::Range;

const FIELD_BYTES_MAX: usize = 128;
/// So many other fields, such as `type`, may stand between the two.
const OTHER_FIELDS_MAX: usize = 2;
/// These end the fields that hold a name, as in `ParameterKey`.
const NAME_FIELDS: &[&str] = &["name", "key"];

/// The start of a field.
struct Field<'a> {
    name: &'a [u8],
    /// Where its value or the value's quote starts.
    value: usize,
}

const fn is_quote(byte: u8) -> bool {
    matches!(byte, b'"' | b'\'' | b'\\')
}

const fn is_field_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-')
}

/// Returns whether a text ends where the value of a field such as `name` starts. That may be within a path.
pub(super) fn opens_name(before: &[u8]) -> bool {
    let is_path = matches!(before, [.., b'/' | b':' | b'[']);
    let before = split_run(before, |byte| is_path && (is_field_byte(byte) || b"/:.[".contains(&byte))).0;
    let (field, gap) = split_run(before, |byte| is_quote(byte) || b" :=>".contains(&byte));
    (gap.iter().any(|byte| b":=>".contains(byte)) && ends_with_word(field, NAME_FIELDS))
        || field.ends_with(b" --name")
}

/// Reads the operator after a field's name, and returns where the value starts.
fn operator(input: Input<'_>, name_end: usize) -> Decided<Option<usize>> {
    let at = spaces(input, input.run(name_end, 4, is_quote)?)?;
    let end = input.run(at, 2, |byte| b":=>".contains(&byte))?;
    if end == at { Ok(None) } else { spaces(input, end).map(Some) }
}

/// Skips white space, a comment, and the line number or the mark of a diff that a tool has put before a line.
fn next_line_content(input: Input<'_>, at: usize) -> Decided<usize> {
    let mut end = spaces(input, at)?;
    end = match input.byte(end)? {
        b'#' if end > at => input.run(end, FIELD_BYTES_MAX, |byte| byte >= b' ' && byte != b'\\')?,
        b'\\' if input.byte(end + 1)? == b'\n' => end + 1,
        _ => end,
    };
    let start = blank(input, end)?;
    let number_end = input.run(start, 7, |byte| byte.is_ascii_digit())?;
    let mark = input.char(number_end)?;
    let is_marked = if number_end > start {
        "→:|-".contains(mark)
    } else {
        // An item of a list has one space after its hyphen.
        input.before(start, 1) == b'\n' && (mark == '+' || input.starts_with(start, "-  ")?)
    };
    blank(input, if is_marked { number_end + mark.len_utf8() } else { number_end })
}

/// Returns the field after the value that ends here, unless the object ends first.
fn next_field(input: Input<'_>, value_end: usize) -> Decided<Option<Field<'_>>> {
    let mut at = value_end;
    // The backslash of an escaped line break is no quote.
    while at < value_end + 4 && is_quote(input.byte(at)?) && blank(input, at)? == at {
        at += 1;
    }
    let at = next_line_content(input, input.run(at, 1, |byte| byte == b',')?)?;
    if input.starts_with(at, "--")? {
        let end = input.run(at, FIELD_BYTES_MAX, is_field_byte)?;
        return Ok(Some(Field { name: &input.text.as_bytes()[at..end], value: spaces(input, end)? }));
    }
    let start = input.run(at, 4, is_quote)?;
    let end = input.run(start, FIELD_BYTES_MAX, is_field_byte)?;
    if !input.byte(start)?.is_ascii_alphabetic() {
        return Ok(None);
    }
    Ok(operator(input, end)?.map(|value| Field { name: &input.text.as_bytes()[start..end], value }))
}

fn value(input: Input<'_>, at: usize) -> Decided<Range<usize>> {
    let bare = || input.run(at, FIELD_BYTES_MAX, |byte| byte > b' ' && !b",\\\"'{}".contains(&byte));
    quoted(input, at)?.map_or_else(|| Ok(at..bare()?), Ok)
}

/// Returns where the value of the first field with one of these names starts, after the value that ends here.
fn find_field(input: Input<'_>, mut value_end: usize, names: &[&str]) -> Decided<Option<usize>> {
    for _ in 0..=OTHER_FIELDS_MAX {
        let Some(field) = next_field(input, value_end)? else { break };
        if ends_with_word(field.name, names) {
            return Ok(Some(field.value));
        }
        // The next pair begins.
        if ends_with_word(field.name, NAME_FIELDS) || ends_with_word(field.name, &["value"]) {
            break;
        }
        value_end = value(input, field.value)?.end;
    }
    Ok(None)
}

/// Returns where the value starts that belongs to the name that ends here.
pub(super) fn value_after(input: Input<'_>, name_end: usize) -> Decided<Option<usize>> {
    find_field(input, name_end, &["value"])
}

/// Does the same for `<name>NAME</name><value>`, and for the `<string>` of a property list.
pub(super) fn element_after(input: Input<'_>, name_end: usize) -> Decided<Option<usize>> {
    if !input.starts_with(name_end, "</")? {
        return Ok(None);
    }
    let open = blank(input, input.run(name_end + 2, FIELD_BYTES_MAX, is_field_byte)? + 1)?;
    if input.byte(open)? != b'<' {
        return Ok(None);
    }
    let end = input.run(open + 1, FIELD_BYTES_MAX, is_field_byte)?;
    let is_value = ends_with_word(&input.text.as_bytes()[open + 1..end], &["value", "string"]);
    Ok((is_value && input.byte(end)? == b'>').then_some(end + 1))
}

/// Reads an object whose first field is the value, from the end of that field's name.
///
/// Returns where the value starts, and the range of the name.
pub(super) fn reversed(input: Input<'_>, field_end: usize) -> Decided<Option<(usize, Range<usize>)>> {
    let (before, field) = split_run(input.behind(field_end, FIELD_BYTES_MAX), is_field_byte);
    let is_first = match split_run(before, |byte| is_quote(byte) || byte.is_ascii_whitespace()).0 {
        [.., b'{' | b'-'] => true,
        tag => split_run(tag, is_field_byte).0.ends_with(b"<"),
    };
    if !is_first || !ends_with_word(field, &["value"]) {
        return Ok(None);
    }
    let Some(start) = operator(input, field_end)? else { return Ok(None) };
    let Some(name) = find_field(input, value(input, start)?.end, NAME_FIELDS)? else { return Ok(None) };
    Ok(Some((start, value(input, name)?)))
}
