//! Converts TOML's syntax tree.

use super::tree::{Content, Document, LineEnds, check_depth, exact_number};
use toml::de::{DeTable, DeValue, Error};

pub(super) fn parse(text: &str) -> Result<Document, String> {
    let lines = LineEnds::of(text);
    let table = DeTable::parse(text).map_err(|error| {
        let error = open_string_before(text, start_of(&error)).unwrap_or(error);
        let line = lines.line_at(start_of(&error));
        let is_yaml = text.lines().nth(line - 1).is_some_and(|it| it.contains(':') && !it.contains('='));
        let hint = if is_yaml { "; the name of a YAML file must end in .yaml" } else { "" };
        format!("line {line}: invalid TOML: {}{hint}", error.message())
    })?;
    convert(&DeValue::Table(table.into_inner()), 0, &lines, 0)
}

/// Finds a string without its closing quote. The parser first reports the damage that this does to later lines.
fn open_string_before(text: &str, end: usize) -> Option<Error> {
    let (_, errors) = DeTable::parse_recoverable(text.get(..end)?);
    errors.into_iter().find(|error| error.message().contains(" string") && start_of(error) < end)
}

fn start_of(error: &Error) -> usize {
    error.span().map_or(0, |span| span.start)
}

fn convert(value: &DeValue<'_>, offset: usize, lines: &LineEnds, depth: usize) -> Result<Document, String> {
    let (line, child) = (lines.line_at(offset), |value, offset| convert(value, offset, lines, depth + 1));
    check_depth(depth, line)?;
    let content = match value {
        DeValue::String(text) => Content::Scalar((**text).into()),
        DeValue::Boolean(flag) => Content::Scalar((*flag).into()),
        DeValue::Datetime(time) => Content::Scalar(time.to_string().into()),
        DeValue::Float(number) => exact_number(number.as_str()),
        DeValue::Integer(number) => {
            let number = i128::from_str_radix(number.as_str(), number.radix())
                .map_err(|error| format!("line {line}: {error}"))?;
            exact_number(&number.to_string())
        }
        DeValue::Array(items) => Content::List(
            items.iter().map(|it| child(it.get_ref(), it.span().start)).collect::<Result<_, _>>()?,
        ),
        DeValue::Table(table) => {
            let fields = table
                .iter()
                .map(|(key, it)| Ok((key.get_ref().to_string(), child(it.get_ref(), key.span().start)?)));
            Content::Table(fields.collect::<Result<_, String>>()?)
        }
    };
    Ok(Document { line, content })
}
