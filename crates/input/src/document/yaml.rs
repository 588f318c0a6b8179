//! Builds the tree from YAML's events, with a limit on what aliases may add.

use super::tree::{Content, Document, check_depth, exact_number};
use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The memory that copies of anchored values may take.
const COPIED_BYTES_MAX: usize = 16 << 20;

struct Reader<'a> {
    events: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Document>,
    copied_bytes: usize,
}

pub(super) fn parse(text: &str) -> Result<Document, String> {
    let mut reader = Reader { events: Parser::new_from_str(text), anchors: BTreeMap::new(), copied_bytes: 0 };
    let mut first = None;
    while let Some(document) = reader.value(0)? {
        let line = document.line;
        if !matches!(document.content, Content::Scalar(Value::Null)) && first.replace(document).is_some() {
            return Err(format!("line {line}: a second YAML document begins; a file has only one"));
        }
    }
    Ok(first.unwrap_or(Document { line: 1, content: Content::Table(Vec::new()) }))
}

impl Reader<'_> {
    /// Returns the next value, or `None` at the end of a collection or of the file.
    fn value(&mut self, depth: usize) -> Result<Option<Document>, String> {
        while let Some(event) = self.events.next() {
            let (event, span) = event
                .map_err(|error| format!("line {}: invalid YAML: {}", error.marker().line(), error.info()))?;
            let line = span.start.line();
            check_depth(depth, line)?;
            let (content, anchor) = match event {
                Event::Nothing | Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd => {
                    continue;
                }
                Event::StreamEnd | Event::SequenceEnd | Event::MappingEnd => break,
                Event::Scalar(.., Some(tag)) if !tag.is_yaml_core_schema() => {
                    return Err(format!("line {line}: YAML tags are not supported"));
                }
                Event::Scalar(text, ScalarStyle::Plain, anchor, None) => (plain(&text), anchor),
                Event::Scalar(text, _, anchor, _) => (Content::Scalar(text.into()), anchor),
                Event::SequenceStart(anchor, _) => (
                    Content::List(
                        std::iter::from_fn(|| self.value(depth + 1).transpose()).collect::<Result<_, _>>()?,
                    ),
                    anchor,
                ),
                Event::MappingStart(anchor, _) => (self.table(depth + 1)?, anchor),
                Event::Alias(anchor) => {
                    let anchored =
                        self.anchors.get(&anchor).ok_or(format!("line {line}: a value contains itself"))?;
                    count_copy(anchored, depth, line, &mut self.copied_bytes)?;
                    (anchored.content.clone(), 0)
                }
            };
            let value = Document { line, content };
            if anchor != 0 {
                count_copy(&value, depth, line, &mut self.copied_bytes)?;
                self.anchors.insert(anchor, value.clone());
            }
            return Ok(Some(value));
        }
        Ok(None)
    }

    /// Puts the fields of `<<` first, so that the table's own override them.
    fn table(&mut self, depth: usize) -> Result<Content, String> {
        let (mut fields, mut own, mut keys) = (Vec::new(), Vec::new(), BTreeSet::new());
        while let Some(key) = self.value(depth)?
            && let Some(Document { content, .. }) = self.value(depth)?
        {
            let (line, key) = (key.line, key.to_value());
            match (key.as_str().map_or_else(|| key.to_string(), str::to_owned), content) {
                (key, Content::Table(merged)) if key == "<<" => fields.extend(merged),
                (key, Content::List(tables)) if key == "<<" => {
                    for table in tables.into_iter().rev() {
                        let Content::Table(merged) = table.content else {
                            return Err(format!("line {line}: << takes mappings"));
                        };
                        fields.extend(merged);
                    }
                }
                (key, content) if keys.insert(key.clone()) => own.push((key, Document { line, content })),
                (key, _) => return Err(format!("line {line}: the key {key:?} occurs twice")),
            }
        }
        fields.extend(own);
        Ok(Content::Table(fields))
    }
}

fn count_copy(value: &Document, depth: usize, line: usize, bytes: &mut usize) -> Result<(), String> {
    check_depth(depth, line)?;
    *bytes += size_of::<Document>();
    match &value.content {
        Content::Decimal(text) => *bytes += text.len(),
        Content::Scalar(scalar) => *bytes += scalar.as_str().map_or(0, str::len),
        Content::List(items) => items.iter().try_for_each(|item| count_copy(item, depth + 1, line, bytes))?,
        Content::Table(fields) => {
            *bytes += fields.iter().map(|(key, _)| key.len()).sum::<usize>();
            fields.iter().try_for_each(|(_, field)| count_copy(field, depth + 1, line, bytes))?;
        }
    }
    if *bytes > COPIED_BYTES_MAX {
        Err(format!("line {line}: aliases expand to more than 16 MiB"))
    } else {
        Ok(())
    }
}

/// Unquoted text such as `007`, `12e34` and `no` stays text. A field's schema converts it where that is meant.
fn plain(text: &str) -> Content {
    Content::Scalar(match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" => true.into(),
        "false" | "False" | "FALSE" => false.into(),
        _ if text.contains('.') || text.parse::<i128>().is_ok_and(|it| it.to_string() == text) => {
            return exact_number(text);
        }
        _ => text.into(),
    })
}
