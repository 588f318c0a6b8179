//! Converts between bytes and the text of the case files: wrapped JSON, and streams with one event a line.
//!
//! An ordinary event is written as its JSON alone. `…` repeats the previous event up to the same field. A
//! line that begins with `|` holds raw bytes, with `␍` and `␊` for line endings.

use crate::aws_event_stream;
use std::fmt::Write;

const WIDTH: usize = 140;
/// The shortest common prefix that is abbreviated.
const LEFT_OUT_MIN: usize = 16;

/// Removes insignificant whitespace from JSON. Other text is unchanged.
pub(crate) fn minified(json: &str) -> String {
    if serde_json::from_str::<serde::de::IgnoredAny>(json).is_err() {
        return json.to_owned();
    }
    let (mut is_text, mut is_escaped) = (false, false);
    json.chars()
        .filter(|&next| {
            let is_kept = is_text || !next.is_ascii_whitespace();
            is_text ^= next == '"' && !is_escaped;
            is_escaped = next == '\\' && !is_escaped;
            is_kept
        })
        .collect()
}

/// Wraps JSON into lines. Other text is unchanged.
pub(crate) fn wrap_json(json: &str) -> String {
    let json = minified(json);
    let is_json = serde_json::from_str::<serde::de::IgnoredAny>(&json).is_ok();
    if is_json { indented(&json, 0) } else { json }
}

fn indented(json: &str, depth: usize) -> String {
    if json.chars().count() + depth <= WIDTH || !json.starts_with(['{', '[']) {
        return json.to_owned();
    }
    let (mut text, mut column) = (json[..1].to_owned(), depth + 1);
    for (place, entry) in entries(json).into_iter().enumerate() {
        let value = value_of(entry);
        let (name, value) = entry.split_at(entry.len() - value.len());
        let entry = format!("{name}{}", indented(value, depth + 1));
        let length = entry.chars().count();
        if place > 0 {
            text.push(',');
            column += 1;
        }
        if place > 0 && (column + length > WIDTH || entry.contains('\n')) {
            write!(text, "\n{:1$}", "", depth + 1).expect("writing to memory does not fail");
            column = depth + 1;
        }
        column = if entry.contains('\n') { WIDTH } else { column + length };
        text += &entry;
    }
    text + &json[json.len() - 1..]
}

/// Splits an object into its fields, or an array into its values.
fn entries(json: &str) -> Vec<&str> {
    let inner = &json[1..json.len() - 1];
    let (mut depth, mut is_text, mut is_escaped) = (0, false, false);
    inner
        .split(|next: char| {
            match next {
                '"' if !is_escaped => is_text = !is_text,
                '{' | '[' if !is_text => depth += 1,
                '}' | ']' if !is_text => depth -= 1,
                _ => {}
            }
            is_escaped = next == '\\' && !is_escaped;
            next == ',' && !is_text && depth == 0
        })
        .collect()
}

/// Returns the value of an entry, without the field name if it has one.
fn value_of(entry: &str) -> &str {
    let mut name = serde_json::Deserializer::from_str(entry).into_iter::<String>();
    if name.next().is_none_or(|name| name.is_err()) {
        return entry;
    }
    entry[name.byte_offset()..].strip_prefix(':').unwrap_or(entry)
}

/// The event framing of a stream.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Frame {
    /// `data: …`
    Data,
    /// `data: …` with CRLF.
    Crlf,
    /// `event: …` with the payload's type, followed by `data: …`.
    Named,
    /// Bedrock's binary messages, whose text form [`aws_event_stream`] defines.
    Message,
}

impl Frame {
    fn around(self, json: &str) -> String {
        let kind = || json.split(r#""type":""#).nth(1).and_then(|rest| rest.split('"').next());
        match (self, kind()) {
            (Self::Named, Some(kind)) => format!("event: {kind}\ndata: {json}\n\n"),
            (Self::Crlf, _) => format!("data: {json}\r\n\r\n"),
            (Self::Named | Self::Data | Self::Message, _) => format!("data: {json}\n\n"),
        }
    }

    /// Converts the text form of a stream into its bytes.
    pub(crate) fn stream(self, written: &str) -> Vec<u8> {
        if self == Self::Message {
            return aws_event_stream::stream(written);
        }
        let (mut stream, mut before) = (String::new(), String::new());
        for line in written.lines().filter(|line| !line.is_empty()) {
            if let Some(bytes) = line.strip_prefix('|') {
                stream += &bytes.replace('␍', "\r").replace('␊', "\n");
                continue;
            }
            let event = match line.strip_prefix('…') {
                None => line.to_owned(),
                Some(rest) => {
                    let at = before.find(field(rest)).expect("the event before has the same field");
                    format!("{}{rest}", &before[..at])
                }
            };
            stream += &self.around(&event);
            before = event;
        }
        stream.into_bytes()
    }

    /// Converts a stream into its text form.
    pub(crate) fn written(self, stream: &str) -> String {
        let (mut written, mut before) = (String::new(), "");
        for event in events(stream) {
            match self.inner(event) {
                Some(inner) => {
                    written += &shortened(inner, before);
                    before = inner;
                }
                None => written += &format!("|{}", event.replace('\r', "␍").replace('\n', "␊")),
            }
            written.push('\n');
        }
        written
    }

    /// Returns the data of an event, if it has the usual framing.
    fn inner(self, event: &str) -> Option<&str> {
        let inner = event.split_once("data: ")?.1.trim_end_matches(['\r', '\n']);
        (self.around(inner) == event).then_some(inner)
    }
}

/// Splits a stream into events, including their terminators.
pub(crate) fn events(stream: &str) -> impl Iterator<Item = &str> {
    stream.split_inclusive("\n\n").flat_map(|events| events.split_inclusive("\r\n\r\n"))
}

/// Returns the field name at the start of `rest`, including the quotes.
fn field(rest: &str) -> &str {
    let end = rest[1..].find('"').map_or(rest.len(), |end| end + 2);
    &rest[..end]
}

fn shortened(event: &str, before: &str) -> String {
    if event.len() <= LEFT_OUT_MIN {
        return event.to_owned();
    }
    let common = event.bytes().zip(before.bytes()).take_while(|(one, other)| one == other).count();
    let is_field = |at: usize| {
        event.as_bytes()[at] == b'"'
            && matches!(event.as_bytes()[at - 1], b'{' | b',')
            && before.find(field(&event[at..])) == Some(at)
    };
    let common = (0..=common.min(event.len() - 1)).rev().find(|at| event.is_char_boundary(*at)).unwrap_or(0);
    match (LEFT_OUT_MIN..=common).rev().find(|at| is_field(*at)) {
        Some(at) => format!("…{}", &event[at..]),
        None => event.to_owned(),
    }
}

/// Describes the differences between two case files, section by section.
pub(crate) fn difference(old: &str, new: &str) -> String {
    let sections = |text: &str| -> Vec<Vec<String>> {
        let mut sections = vec![Vec::new()];
        for line in text.lines() {
            if line.starts_with("==") || line.starts_with("--") {
                sections.push(Vec::new());
            }
            sections.last_mut().expect("there is one").push(line.to_owned());
        }
        sections
    };
    let (old, new) = (sections(old), sections(new));
    let mut rendered = String::new();
    for place in 0..old.len().max(new.len()) {
        let [old, new] = [&old, &new].map(|all| all.get(place).cloned().unwrap_or_default());
        if old == new {
            continue;
        }
        let same = |at: &usize| old.get(*at) == new.get(*at);
        let begun = (0..old.len().min(new.len())).take_while(same).count();
        rendered += &new.first().or(old.first()).cloned().unwrap_or_default();
        for (sign, lines) in [('-', &old), ('+', &new)] {
            lines[begun..].iter().for_each(|line| rendered += &format!("\n{sign} {line}"));
        }
        rendered.push('\n');
    }
    rendered
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_round_trips_through_its_text_form() {
        let stream = "data: {\"id\":\"c\",\"n\":[{\"delta\":{\"a\":\"1\"}}]}\n\ndata: {\"id\":\"c\",\"n\":[{\"delta\":{\"a\":\"2\"}}]}\n\n: hm\r\n\r\ndata: [DONE]";
        let written = Frame::Data.written(stream);
        assert_eq!(
            written,
            "{\"id\":\"c\",\"n\":[{\"delta\":{\"a\":\"1\"}}]}\n…\"a\":\"2\"}}]}\n|: hm␍␊␍␊\n|data: [DONE]\n"
        );
        assert_eq!(Frame::Data.stream(&written), stream.as_bytes());
    }

    #[test]
    fn long_json_is_broken_between_its_fields() {
        let long = "x".repeat(WIDTH);
        assert_eq!(
            wrap_json(&format!(r#"{{"a": 1,"b":[{{"c,":"{long}"}}, 2]}}"#)),
            format!("{{\"a\":1,\n \"b\":[{{\"c,\":\"{long}\"}},\n  2]}}")
        );
    }
}
