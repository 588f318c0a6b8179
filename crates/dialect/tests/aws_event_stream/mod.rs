//! Builds binary Bedrock streams from text, in which each line has an event's name and its JSON.
//!
//! An event that is named as an exception is framed as one. A line that begins with `|` holds raw bytes.

/// All headers of a message: whether it is an event or an exception, and which.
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

/// A message with checksums that are right, whatever it says.
pub(crate) fn message(headers: &[u8], said: &[u8]) -> Vec<u8> {
    let length = |length: usize| u32::try_from(length).expect("it is short").to_be_bytes();
    let mut message = [length(headers.len() + said.len() + 16), length(headers.len())].concat();
    message.extend(crc32fast::hash(&message).to_be_bytes());
    message.extend([headers, said].concat());
    message.extend(crc32fast::hash(&message).to_be_bytes());
    message
}

/// The bytes of a stream that was written down.
pub(crate) fn stream(written: &str) -> Vec<u8> {
    let framed = |line: &str| match (line.strip_prefix('|'), line.split_once(' ')) {
        (Some(bytes), _) => bytes.as_bytes().to_vec(),
        (None, Some((name, said))) => message(&headers(name), said.as_bytes()),
        (None, None) => message(&headers(line), b""),
    };
    written.lines().filter(|line| !line.is_empty()).flat_map(framed).collect()
}
