//! Carries a provider's native response alongside its translation.
//!
//! A client that uses the provider's own format receives the native bytes unchanged, while the gateway reads
//! the translation.
//!
//! In a stream, the native event travels in lines named `original`, which other readers skip as the standard
//! for server-sent events requires. If one native event becomes several translated events, the last one
//! carries it and the others have an empty `original` line. A buffered response carries it in a JSON field of
//! the same name.
//!
//! Most native events only add output, and have two lines. Such an event is preceded by the length of its first
//! line, as in `original:26`, so that it is not split into lines again. Readers that do not use the length,
//! such as nodes of earlier releases, skip it because no space follows the colon.

use super::sse;
use bytes::Bytes;
use memchr::memmem::Finder;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::sync::LazyLock;

/// A chunk that counts as one token. No client sees it.
pub(crate) const PROGRESS_CHUNK: &[u8] =
    b"data: {\"choices\":[{\"index\":0,\"delta\":{\"content\":\".\"}}]}\n\n";
const PROGRESS_LINE: &[u8] = PROGRESS_CHUNK.split_at(PROGRESS_CHUNK.len() - 1).0;
const NAME: &[u8] = b"original:";
const NEXT_LINE: &[u8] = b"\noriginal: ";
const END: &[u8] = b"\n\n";

const FIELD: &[u8] = br#","original":"#;

/// Attaches a native event to the last translated event after offset `start`. If there is none, appends an
/// event that carries only the native one.
pub(crate) fn attach_event(event: &[u8], translated: &mut Vec<u8>, start: usize) {
    let mut lines = sse::lines(event).peekable();
    if lines.peek().is_none() {
        return;
    }
    if translated.len() > start {
        mark_all_but_last(translated, start);
        // Remove the blank line that ends the event.
        translated.pop();
    }
    write_lines(lines, translated);
}

/// Appends [`PROGRESS_LINE`], with a native event that only adds output.
pub(crate) fn attach_to_progress(event: &[u8], into: &mut Vec<u8>) {
    into.extend_from_slice(PROGRESS_LINE);
    let mut lines = sse::lines(event);
    let head = [lines.next(), lines.next(), lines.next()];
    if let [Some(first), Some(second), None] = head
        && let Ok(length @ ..100) = u8::try_from(first.len())
    {
        into.extend_from_slice(NAME);
        into.extend_from_slice(&[b'0' + length / 10, b'0' + length % 10]);
        for line in [first, second] {
            into.extend_from_slice(NEXT_LINE);
            into.extend_from_slice(line);
        }
        into.extend_from_slice(END);
    } else {
        write_lines(head.into_iter().flatten().chain(lines), into);
    }
}

/// Returns the two lines of a native event, if the length of the first precedes them. The second includes the
/// end of the event.
fn lines_by_length(attached: &[u8]) -> Option<(&[u8], &[u8])> {
    let [tens @ b'0'..=b'9', ones @ b'0'..=b'9', rest @ ..] = attached.strip_prefix(NAME)? else {
        return None;
    };
    let length = (tens - b'0') * 10 + (ones - b'0');
    let (first, rest) = rest.strip_prefix(NEXT_LINE)?.split_at_checked(length.into())?;
    Some((first, rest.strip_prefix(NEXT_LINE)?))
}

/// Checks whether [`attach_to_progress`] wrote an event, so that its lines need not be read.
pub(crate) fn is_progress(event: &[u8]) -> bool {
    event.strip_prefix(PROGRESS_LINE).is_some_and(|rest| rest.starts_with(NAME))
}

/// Returns a translated event without its attached native one, or the native one if it was not translated.
pub(crate) fn with_output_once(event: &[u8]) -> &[u8] {
    static ATTACHED: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(NEXT_LINE));
    event.strip_prefix(PROGRESS_LINE).unwrap_or_else(|| &event[..ATTACHED.find(event).unwrap_or(event.len())])
}

fn write_lines<'a>(lines: impl Iterator<Item = &'a [u8]>, into: &mut Vec<u8>) {
    for line in lines {
        into.extend_from_slice(NAME);
        into.push(b' ');
        into.extend_from_slice(line);
        into.push(b'\n');
    }
    into.push(b'\n');
}

/// Adds an empty `original` line to each event after `start` except the last, which carries their content.
fn mark_all_but_last(translated: &mut Vec<u8>, start: usize) {
    if memchr::memchr(b'\n', &translated[start..])
        .is_none_or(|end| start + end + END.len() >= translated.len())
    {
        return;
    }
    let events = translated.split_off(start);
    let mut rest = &*events;
    while let Some(end) = memchr::memmem::find(rest, END).filter(|end| end + END.len() < rest.len()) {
        translated.extend_from_slice(&rest[..=end]);
        translated.extend_from_slice(NAME);
        translated.extend_from_slice(END);
        rest = &rest[end + END.len()..];
    }
    translated.extend_from_slice(rest);
}

/// Appends the native event that is attached to a translated one, and returns it. It is empty if a later event
/// carries it.
pub(crate) fn extract_event<'a>(event: &[u8], into: &'a mut Vec<u8>) -> Option<&'a [u8]> {
    let event = event.trim_prefix(PROGRESS_LINE);
    let Some((first, second)) = lines_by_length(event) else { return extract_lines(event, into) };
    let start = into.len();
    into.extend_from_slice(first);
    into.push(b'\n');
    into.extend_from_slice(second);
    Some(&into[start..])
}

fn extract_lines<'a>(event: &[u8], into: &'a mut Vec<u8>) -> Option<&'a [u8]> {
    let (start, mut lines) =
        (into.len(), sse::lines(event).filter_map(|it| it.strip_prefix(NAME)).peekable());
    lines.peek()?;
    for line in lines.filter_map(|line| line.strip_prefix(b" ")) {
        into.extend_from_slice(line);
        into.push(b'\n');
    }
    into.extend((into.len() > start).then_some(b'\n'));
    Some(&into[start..])
}

/// Writes the attached native event for the client. An event without one is dropped, unless it is an error
/// that the gateway generated.
pub(crate) fn forward_event(event: &[u8], into: &mut Vec<u8>) {
    if extract_event(event, into).is_none() && memchr::memmem::find(event, br#""error""#).is_some() {
        into.extend_from_slice(event);
    }
}

/// Attaches the native body to a translated response, if both are JSON. Otherwise returns `translated`.
pub(crate) fn attach_body(translated: Bytes, original: &[u8]) -> Bytes {
    let is_json = serde_json::from_slice::<&RawValue>(original).is_ok();
    match translated.strip_suffix(b"}") {
        Some(fields) if is_json && fields.len() > 1 => [fields, FIELD, original, b"}"].concat().into(),
        Some(_) | None => translated,
    }
}

/// Returns the native body attached to a translated response, if any.
pub(crate) fn extract_body(response: &[u8]) -> Option<&[u8]> {
    #[derive(Deserialize)]
    struct Envelope<'a> {
        #[serde(borrow)]
        original: &'a RawValue,
    }
    static ATTACHED: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(FIELD));
    ATTACHED.find(response)?;
    // Serde would also deserialise the struct from an array.
    let is_object = response.trim_ascii_start().starts_with(b"{");
    serde_json::from_slice::<Envelope<'_>>(response)
        .ok()
        .filter(|_| is_object)
        .map(|envelope| envelope.original.get().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::sse::Event;

    #[test]
    fn an_attached_event_is_invisible_to_sse_readers() {
        let mut translated = b"data: {}\n\n".to_vec();
        attach_event(b"event: ping\r\ndata: {\"a\":1}\r\n\r\n", &mut translated, 0);
        let text = String::from_utf8(translated.clone()).unwrap();
        assert_eq!(text, "data: {}\noriginal: event: ping\noriginal: data: {\"a\":1}\n\n");
        assert_eq!(Event::read(&translated).data.unwrap(), &b"{}"[..]);
        assert_eq!(extract_event(&translated, &mut Vec::new()).unwrap(), b"event: ping\ndata: {\"a\":1}\n\n");
        assert_eq!(extract_event(b"data: {}\n\n", &mut Vec::new()), None);
    }

    #[test]
    fn a_progress_event_reads_the_same_with_and_without_its_length() {
        for (length, end) in (1..300).flat_map(|length| ["\n", "\r\n", "\r"].map(|end| (length, end))) {
            let lines = ["e".repeat(length), "data: {}".into(), "original: 1".into(), "id: 1".into()];
            for count in 1..=lines.len() {
                let event = |end: &str| (lines[..count].join(end) + end + end).into_bytes();
                let mut attached = Vec::new();
                attach_to_progress(&event(end), &mut attached);
                assert!(is_progress(&attached));
                assert_eq!(Event::read(&attached).data, Event::read(PROGRESS_CHUNK).data);
                let has_length = lines_by_length(&attached[PROGRESS_LINE.len()..]).is_some();
                assert_eq!(has_length, count == 2 && length < 100);
                assert_eq!(extract_event(&attached, &mut b"before".to_vec()).unwrap(), event("\n"));
                assert_eq!(extract_lines(&attached, &mut Vec::new()).unwrap(), event("\n"));
            }
        }
    }

    #[test]
    fn a_wrong_length_is_ignored() {
        for length in 0..200 {
            let event = format!("original:{length:02}\noriginal: event: a\noriginal: data: b\n\n");
            assert_eq!(extract_event(event.as_bytes(), &mut Vec::new()).unwrap(), b"event: a\ndata: b\n\n");
        }
    }

    #[test]
    fn the_last_translated_event_carries_the_native_one() {
        let mut translated = b"data: 0\n\ndata: 1\n\ndata: 2\n\n".to_vec();
        attach_event(b"data: a\n\n", &mut translated, 9);
        assert_eq!(translated, b"data: 0\n\ndata: 1\noriginal:\n\ndata: 2\noriginal: data: a\n\n");
        assert_eq!(extract_event(b"data: 1\noriginal:\n\n", &mut Vec::new()).unwrap(), b"");
    }

    #[test]
    fn an_untranslated_event_is_attached_alone_and_a_blank_one_is_dropped() {
        let mut translated = b"data: 1\n\n".to_vec();
        attach_event(b": hm\n\n", &mut translated, 9);
        attach_event(b"\n", &mut translated, 9);
        assert_eq!(translated, b"data: 1\n\noriginal: : hm\n\n");
    }

    #[test]
    fn an_attached_body_keeps_its_bytes() {
        let both = attach_body(Bytes::from_static(br#"{"a":1}"#), br#"{ "b" : 1e0 }"#);
        assert_eq!(both, r#"{"a":1,"original":{ "b" : 1e0 }}"#);
        assert_eq!(extract_body(&both).unwrap(), br#"{ "b" : 1e0 }"#);
        assert_eq!(attach_body(Bytes::from_static(br#"{"a":1}"#), b"<html>"), r#"{"a":1}"#);
        assert_eq!(extract_body(br#"{"a":1}"#), None);
        assert_eq!(extract_body(br#"[{"a":1}]"#), None);
    }
}
