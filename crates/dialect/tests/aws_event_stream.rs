//! Builds binary Bedrock streams from text, in which each line has an event's name and its JSON.
//!
//! An event that is named as an exception is framed as one. A line that begins with `|` holds raw bytes.

/// Encodes the headers of an event or exception with this name.
pub(crate) fn headers(name: &str) -> Vec<u8> {
    let kind = if name.ends_with("Exception") { "exception" } else { "event" };
    let headers =
        [(":message-type", kind), (&*format!(":{kind}-type"), name), (":content-type", "application/json")];
    let header = |(name, value): (&str, &str)| {
        let size = |text: &str| u8::try_from(text.len()).expect("it is short");
        [&[size(name)], name.as_bytes(), &[7, 0, size(value)], value.as_bytes()].concat()
    };
    headers.into_iter().flat_map(header).collect()
}

/// Frames any headers and payload as a message with valid checksums.
pub(crate) fn message(headers: &[u8], payload: &[u8]) -> Vec<u8> {
    let length = |length: usize| u32::try_from(length).expect("it is short").to_be_bytes();
    let mut message = [length(headers.len() + payload.len() + 16), length(headers.len())].concat();
    message.extend(crc32fast::hash(&message).to_be_bytes());
    message.extend([headers, payload].concat());
    message.extend(crc32fast::hash(&message).to_be_bytes());
    message
}

/// Converts the text form of a stream into its bytes.
pub(crate) fn stream(written: &str) -> Vec<u8> {
    let framed = |line: &str| match (line.strip_prefix('|'), line.split_once(' ')) {
        (Some(bytes), _) => bytes.as_bytes().to_vec(),
        (None, Some((name, payload))) => message(&headers(name), payload.as_bytes()),
        (None, None) => message(&headers(line), b""),
    };
    written.lines().filter(|line| !line.is_empty()).flat_map(framed).collect()
}
