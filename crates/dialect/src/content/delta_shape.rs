//! Recognises the events of a stream that differ from an earlier one only in their text.
//!
//! Nearly all events are such deltas. Comparing their bytes is far cheaper than finding their fields.

use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::{end_of_valid_string, span_of};
use std::ops::Range;

/// The top-level fields that change from event to event, and have no text. Only their numbers may differ.
const COUNTERS: [&str; 3] = ["created", "usage", "usageMetadata"];
/// The top-level fields with random padding.
const PADDING: [&str; 2] = ["obfuscation", "p"];

/// An event, and its values that may differ.
pub(super) struct DeltaShape {
    event: Vec<u8>,
    /// In the order of the event.
    holes: Vec<(Range<usize>, Hole)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Hole {
    Text,
    Padding,
    Counter,
    SequenceNumber,
}

/// An event of a known shape.
pub(super) struct Delta<'a> {
    pub(super) event: &'a [u8],
    /// Its text, as a JSON string.
    pub(super) text: &'a str,
    pub(super) sequence_number: Option<u64>,
}

impl DeltaShape {
    /// Takes an event, its data and its only text, which must be borrowed from it.
    pub(super) fn of(event: &[u8], data: Node<'_>, text: Node<'_>) -> Self {
        let mut holes = vec![(text, Hole::Text)];
        for (name, value) in data.fields() {
            match &*name {
                "sequence_number" if value.count().is_some() => holes.push((value, Hole::SequenceNumber)),
                name if PADDING.contains(&name) && value.text().is_some() => {
                    holes.push((value, Hole::Padding));
                }
                name if COUNTERS.contains(&name) => {
                    let values = value.fields().map(|(_, inner)| inner).chain([value]);
                    holes.extend(values.filter(|it| it.count().is_some()).map(|it| (it, Hole::Counter)));
                }
                _ => {}
            }
        }
        let mut holes: Vec<_> = holes.into_iter().map(|(value, hole)| (value.span(event), hole)).collect();
        holes.sort_unstable_by_key(|(span, _)| span.start);
        Self { event: event.to_vec(), holes }
    }

    /// Returns the length of the event that gave it.
    pub(super) const fn len(&self) -> usize {
        self.event.len()
    }

    /// Returns the event with which these bytes start, if it is complete and has this shape.
    pub(super) fn first_in<'a>(&self, bytes: &'a [u8]) -> Option<Delta<'a>> {
        let (mut rest, mut compared, mut text, mut sequence_number) = (bytes, 0, "", None);
        for (span, hole) in &self.holes {
            rest = rest.strip_prefix(&self.event[compared..span.start])?;
            compared = span.end;
            // Neither kind of value can have a line break, so the event has the same lines.
            let length = match hole {
                Hole::Text | Hole::Padding => end_of_valid_string(rest)?,
                Hole::Counter | Hole::SequenceNumber => end_of_count(rest)?,
            };
            let value = str::from_utf8(rest.split_off(..length)?).ok()?;
            match hole {
                Hole::Text => text = value,
                Hole::SequenceNumber => sequence_number = Some(value.parse().ok()?),
                Hole::Padding | Hole::Counter => {}
            }
        }
        rest = rest.strip_prefix(&self.event[compared..])?;
        Some(Delta { event: &bytes[..bytes.len() - rest.len()], text, sequence_number })
    }
}

impl Delta<'_> {
    /// Appends the event with another JSON string as its text.
    pub(super) fn write_with(&self, text: &str, out: &mut Vec<u8>) {
        let Range { start, end } = span_of(self.text, self.event);
        for bytes in [&self.event[..start], text.as_bytes(), &self.event[end..]] {
            out.extend_from_slice(bytes);
        }
    }
}

fn end_of_count(bytes: &[u8]) -> Option<usize> {
    match bytes.first()? {
        b'0' => Some(1),
        b'1'..=b'9' => bytes.iter().position(|byte| !byte.is_ascii_digit()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVENT: &str = "data: {\"delta\":\"a\",\"note\":\"n\",\"obfuscation\":\"x\",\"usage\":{\"n\":1},\"sequence_number\":1}\n\n";

    fn matched(event: &str) -> Option<(String, Option<u64>)> {
        let data = Node::of_text(EVENT["data: ".len()..].trim_end());
        let shape = DeltaShape::of(EVENT.as_bytes(), data, data.get("delta").unwrap());
        shape.first_in(event.as_bytes()).map(|delta| (delta.text.to_owned(), delta.sequence_number))
    }

    #[test]
    fn only_the_text_the_padding_and_the_counters_may_differ() {
        let next = EVENT.replace(r#""a""#, r#""\"é""#).replace('x', "yy").replace('1', "20");
        assert_eq!(matched(&next), Some((r#""\"é""#.to_owned(), Some(20))));
        let others =
            [(r#":"n""#, r#":"a secret""#), (r#""a""#, r#""a","b":"c""#), (r#""a""#, "\"a\ndata: b\"")];
        for (old, new) in
            others.into_iter().chain([(":1}", r#":"a secret"}"#), (":1}", ":01}"), ("\n\n", "\n")])
        {
            assert_eq!(matched(&EVENT.replace(old, new)), None, "{new}");
        }
    }
}
