//! Splits and decodes AWS event streams (`application/vnd.amazon.eventstream`), which Bedrock uses.
//!
//! Each message holds an event or an error. It consists of its total length, the length of its headers and a
//! checksum of both (four bytes each), then the headers, the payload and a checksum of everything before.

/// The length of the prelude, which precedes the headers.
const PRELUDE: usize = 12;

const CHECKSUM: usize = 4;

/// A scanner that finds message boundaries in a stream that arrives in arbitrary chunks.
#[derive(Debug, Default)]
pub(crate) struct Splitter {
    at: State,
    prelude: [u8; PRELUDE],
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// Inside the prelude, of which `read` bytes have arrived.
    Prelude { read: usize },
    /// Inside a message, of which `left` bytes are outstanding.
    Message { left: usize },
    /// After a corrupt prelude. The start of the next message cannot be found.
    Corrupt,
}

impl Default for State {
    fn default() -> Self {
        Self::Prelude { read: 0 }
    }
}

impl Splitter {
    /// Returns the end offset of the first message in `bytes`. The input must continue where the last call
    /// stopped: at the offset it returned, or after all its bytes if it returned `None`. After a corrupt
    /// prelude, each chunk is returned in full and is not a valid message.
    pub(crate) fn find_end(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut at = 0;
        if let State::Prelude { read } = self.at {
            at = bytes.len().min(PRELUDE - read);
            self.prelude[read..read + at].copy_from_slice(&bytes[..at]);
            self.at = match length_of(&self.prelude) {
                _ if read + at < PRELUDE => State::Prelude { read: read + at },
                Some(length) => State::Message { left: length - PRELUDE },
                None => State::Corrupt,
            };
        }
        match self.at {
            State::Message { left } if bytes.len() - at >= left => {
                self.at = State::default();
                Some(at + left)
            }
            State::Message { left } => {
                self.at = State::Message { left: left - (bytes.len() - at) };
                None
            }
            State::Corrupt if !bytes.is_empty() => Some(bytes.len()),
            State::Prelude { .. } | State::Corrupt => None,
        }
    }
}

/// Returns the message length in a prelude, or `None` if the checksum or the length is invalid.
fn length_of(prelude: &[u8; PRELUDE]) -> Option<usize> {
    let (lengths, checksum) = prelude.split_at(PRELUDE - CHECKSUM);
    let length = usize::try_from(read_be(&lengths[..4])).ok()?;
    (read_be(checksum) == crc32fast::hash(lengths) && length >= PRELUDE + CHECKSUM).then_some(length)
}

/// Decodes a big-endian integer.
fn read_be(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |read_be, byte| read_be << 8 | u32::from(*byte))
}

/// A decoded message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Message<'a> {
    /// An event of the response.
    Event { name: &'a str, payload: &'a [u8] },
    /// An exception defined by the API, which ends the response.
    Exception { name: &'a str, payload: &'a [u8] },
    /// An error that the API does not define, such as one from an intermediary. It also ends the response.
    Error { code: &'a str, message: &'a str },
}

impl<'a> Message<'a> {
    /// Decodes a complete message. Returns `None` if it is corrupt.
    pub(crate) fn read(bytes: &'a [u8]) -> Option<Self> {
        let length = length_of(bytes.first_chunk()?)?;
        let (checked, checksum) = bytes.split_at_checked(bytes.len().checked_sub(CHECKSUM)?)?;
        if length != bytes.len() || read_be(checksum) != crc32fast::hash(checked) {
            return None;
        }
        let headers_length = usize::try_from(read_be(&bytes[4..8])).ok()?;
        let (headers, payload) = checked[PRELUDE..].split_at_checked(headers_length)?;
        let headers = Headers::read(headers)?;
        Some(match headers.message_type {
            "exception" => Self::Exception { name: headers.exception_type, payload },
            "error" => Self::Error { code: headers.error_code, message: headers.error_message },
            _ => Self::Event { name: headers.event_type, payload },
        })
    }
}

/// The headers that identify a message's type.
#[derive(Default)]
struct Headers<'a> {
    message_type: &'a str,
    event_type: &'a str,
    exception_type: &'a str,
    error_code: &'a str,
    error_message: &'a str,
}

impl<'a> Headers<'a> {
    fn read(mut bytes: &'a [u8]) -> Option<Self> {
        let mut headers = Self::default();
        while let Some((name_length, rest)) = bytes.split_first() {
            let (name, rest) = rest.split_at_checked((*name_length).into())?;
            let (kind, rest) = rest.split_first()?;
            let (value, rest) = value(*kind, rest)?;
            bytes = rest;
            let header = match name {
                b":message-type" => &mut headers.message_type,
                b":event-type" => &mut headers.event_type,
                b":exception-type" => &mut headers.exception_type,
                b":error-code" => &mut headers.error_code,
                b":error-message" => &mut headers.error_message,
                _ => continue,
            };
            *header = std::str::from_utf8(value).ok()?;
        }
        Some(headers)
    }
}

/// Splits `bytes` into a header value of type `kind` and the remainder.
fn value(kind: u8, bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let length = match kind {
        // Booleans.
        0 | 1 => 0,
        // Integers of one to eight bytes.
        2..=5 => 1 << (kind - 2),
        // Byte arrays and strings, with a length prefix.
        6 | 7 => {
            let (length, rest) = bytes.split_at_checked(2)?;
            return rest.split_at_checked(usize::try_from(read_be(length)).ok()?);
        }
        // A timestamp and a UUID.
        8 => 8,
        9 => 16,
        _ => return None,
    };
    bytes.split_at_checked(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A message from Amazon's test suite for the format, with one string header and the payload
    /// `{'foo':'bar'}`.
    const KNOWN: &[u8] = b"\x00\x00\x00\x3d\x00\x00\x00\x20\x07\xfd\x83\x96\x0ccontent-type\x07\x00\x10application/json{'foo':'bar'}\x8d\x9c\x08\xb1";

    fn message(headers: &[u8], payload: &[u8]) -> Vec<u8> {
        let length = |length: usize| u32::try_from(length).unwrap().to_be_bytes();
        let mut bytes = length(PRELUDE + headers.len() + payload.len() + CHECKSUM).to_vec();
        bytes.extend(length(headers.len()));
        bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
        bytes.extend([headers, payload].concat());
        bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
        bytes
    }

    #[test]
    fn a_message_decodes_with_headers_of_every_type() {
        assert_eq!(Message::read(KNOWN), Some(Message::Event { name: "", payload: b"{'foo':'bar'}" }));
        let sized = [(0, 0), (1, 0), (2, 1), (3, 2), (4, 4), (5, 8), (8, 8), (9, 16)];
        let mut headers: Vec<u8> =
            sized.iter().flat_map(|(kind, size)| [&[1, b'x', *kind][..], &vec![7; *size]].concat()).collect();
        headers.extend(b"\x01b\x06\x00\x02\xff\xff\x0d:message-type\x07\x00\x09exception\x0f:exception-type\x07\x00\x03odd");
        let read = message(&headers, b"{}");
        assert_eq!(Message::read(&read), Some(Message::Exception { name: "odd", payload: b"{}" }));
        let error = message(
            b"\x0d:message-type\x07\x00\x05error\x0b:error-code\x07\x00\x01c\x0e:error-message\x07\x00\x01m",
            b"",
        );
        assert_eq!(Message::read(&error), Some(Message::Error { code: "c", message: "m" }));
    }

    #[test]
    fn a_corrupt_or_truncated_message_is_rejected() {
        for at in 0..KNOWN.len() {
            let mut broken = KNOWN.to_vec();
            broken[at] ^= 4;
            assert_eq!(Message::read(&broken), None, "changed at {at}");
            assert_eq!(Message::read(&KNOWN[..at]), None, "cut at {at}");
        }
        assert_eq!(Message::read(&message(b"\x01x\x0a", b"")), None, "a header of an unknown kind");
        assert_eq!(Message::read(&message(b"\x09x", b"")), None, "a truncated header");
    }

    #[test]
    fn boundaries_are_found_at_any_split_but_not_after_a_corrupt_prelude() {
        let stream = [KNOWN, KNOWN].concat();
        for at in 0..=stream.len() {
            let (mut splitter, mut ends, mut offset) = (Splitter::default(), Vec::new(), 0);
            for chunk in [&stream[..at], &stream[at..]] {
                let mut rest = chunk;
                while let Some(end) = splitter.find_end(rest) {
                    ends.push(offset + chunk.len() - rest.len() + end);
                    rest = &rest[end..];
                }
                offset += chunk.len();
            }
            assert_eq!(ends, [KNOWN.len(), stream.len()], "cut at {at}");
        }
        let mut splitter = Splitter::default();
        assert_eq!(splitter.find_end(b"HTTP/1.1 502 Bad Gateway"), Some(24));
        assert_eq!((splitter.find_end(KNOWN), splitter.find_end(b"")), (Some(KNOWN.len()), None));
    }
}
