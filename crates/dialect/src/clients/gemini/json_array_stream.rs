//! Frames a stream as one JSON array, as `:streamGenerateContent` does without `?alt=sse`.

use crate::wire::sse::{self, Event};

/// Writes each server-sent event as one element.
#[derive(Debug, Default)]
pub(crate) struct JsonArray {
    has_elements: bool,
    is_closed: bool,
}

impl JsonArray {
    /// Appends one event. A keep-alive comment becomes whitespace.
    pub(crate) fn push(&mut self, event: &[u8], out: &mut Vec<u8>) {
        if sse::is_comment(event) {
            return out.push(b'\n');
        }
        out.extend_from_slice(if self.has_elements { b",\r\n" } else { b"[" });
        self.has_elements = true;
        // Google sends an error inside a stream as bare JSON, without `data:`.
        out.extend_from_slice(Event::read(event).data.as_deref().unwrap_or(event));
    }

    /// Ends the array. `rest` is what followed the last complete event. Further calls write nothing.
    pub(crate) fn close(&mut self, rest: &[u8], out: &mut Vec<u8>) {
        if !self.is_closed {
            self.push(rest, out);
            out.extend_from_slice(if self.has_elements { b"]" } else { b"[]" });
            self.is_closed = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::translate::encode_client_stream::StreamEncoder;
    use serde_json::{Value, json};

    #[test]
    fn events_become_elements_wherever_the_chunks_end() {
        let stream = b": wait\n\ndata: {\"a\":1}\r\n\r\n: wait\n\ndata: {\"a\":2}\n\n{\"error\":{}}";
        for (stream, expected) in
            [(&stream[..], json!([{"a": 1}, {"a": 2}, {"error": {}}])), (b"", json!([]))]
        {
            for size in 1..=stream.len().max(1) {
                let mut encoder = StreamEncoder::json_array();
                let mut body: Vec<u8> = stream.chunks(size).flat_map(|chunk| encoder.feed(chunk)).collect();
                body.extend(encoder.close());
                assert_eq!(serde_json::from_slice::<Value>(&body).unwrap(), expected);
                assert!(encoder.close().is_empty());
            }
        }
    }
}
