//! Reads and writes server-sent events with the fields that make a stream resumable.

use super::sse::{BYTE_ORDER_MARK, Event, Splitter, field, lines, write_json_event};
use bytes::Bytes;

/// One event. A comment has none of the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerEvent {
    /// The position after which a client can resume the stream.
    pub id: Option<String>,
    /// The milliseconds for which a client should wait before it reconnects.
    pub retry: Option<u64>,
    /// JSON, or nothing.
    pub data: Bytes,
}

/// Splits a stream into events.
#[derive(Debug, Default)]
pub struct EventReader {
    splitter: Splitter,
    incomplete: Vec<u8>,
}

impl EventReader {
    /// Takes bytes off a chunk until an event is complete. Returns `None` once the chunk is empty.
    pub fn next_event(&mut self, chunk: &mut Bytes) -> Option<ServerEvent> {
        let end = self.splitter.find_end(chunk);
        self.incomplete.extend_from_slice(&chunk.split_to(end.unwrap_or(chunk.len())));
        let is_complete = end.is_some() || (self.splitter.is_at_an_end() && !self.incomplete.is_empty());
        is_complete.then(|| ServerEvent::read(&std::mem::take(&mut self.incomplete)))
    }

    /// Returns the length of the event that is still incomplete.
    #[must_use]
    pub const fn buffered_bytes(&self) -> usize {
        self.incomplete.len()
    }
}

impl ServerEvent {
    fn read(block: &[u8]) -> Self {
        let block = block.trim_prefix(BYTE_ORDER_MARK);
        let last = |name: &[u8]| str::from_utf8(lines(block).filter_map(|it| field(it, name)).last()?).ok();
        // Clients ignore events of other types, such as pings.
        let is_message = matches!(last(b"event"), None | Some("" | "message"));
        Self {
            id: last(b"id").map(str::to_owned),
            retry: last(b"retry").and_then(|it| it.parse().ok()),
            data: Event::read(block)
                .data
                .filter(|_| is_message)
                .map(|it| Bytes::copy_from_slice(it.trim_ascii()))
                .unwrap_or_default(),
        }
    }

    /// Returns the event as it is sent.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let id = self.id.iter().map(|id| format!("id: {id}\n"));
        let fields: String = id.chain(self.retry.map(|retry| format!("retry: {retry}\n"))).collect();
        let mut bytes = fields.into_bytes();
        match (self.data.is_empty(), &self.id) {
            (true, None) => bytes.extend_from_slice(b":\n\n"),
            (true, Some(_)) => write_json_event(b"", &mut bytes),
            (false, _) => {
                bytes.extend_from_slice(b"event: message\n");
                write_json_event(&self.data, &mut bytes);
            }
        }
        bytes.into()
    }
}

impl From<Bytes> for ServerEvent {
    fn from(data: Bytes) -> Self {
        Self { data, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_do_not_depend_on_line_ends_or_chunks() {
        let stream =
            "\u{feff}id: 7\nretry: 500\ndata:\n\n: hello\n\nevent: ping\ndata: 1\n\ndata: {\ndata: }\n\n";
        for (line_end, size) in
            ["\n", "\r\n", "\r"].into_iter().flat_map(|it| (1..70).map(move |size| (it, size)))
        {
            let (mut reader, mut events) = (EventReader::default(), Vec::new());
            for mut chunk in
                stream.replace('\n', line_end).as_bytes().chunks(size).map(Bytes::copy_from_slice)
            {
                events.extend(std::iter::from_fn(|| reader.next_event(&mut chunk)).map(|it| it.encode()));
            }
            events.retain(|it| it != ":\n\n");
            assert_eq!(events, ["id: 7\nretry: 500\ndata: \n\n", "event: message\ndata: { }\n\n"]);
        }
    }
}
