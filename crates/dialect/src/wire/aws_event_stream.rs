//! Splits and decodes AWS event streams (`application/vnd.amazon.eventstream`), which Bedrock uses.
//!
//! Each message holds an event or an error. It consists of its total length, the length of its headers and a
//! checksum of both (four bytes each), then the headers, the payload and a checksum of everything before.

/// What stands before the headers.
const PRELUDE: usize = 12;

const CHECKSUM: usize = 4;

/// Finds the ends of messages in a stream that arrives in arbitrary pieces.
#[derive(Debug, Default)]
pub(crate) struct Splitter {
    at: At,
    prelude: [u8; PRELUDE],
}

#[derive(Clone, Copy, Debug)]
enum At {
    /// So much of the prelude has come.
    Prelude { read: usize },
    /// So much of the message is still to come.
    Message { left: usize },
    /// Where a length cannot be believed, nobody knows where the next message begins.
    Lost,
}

impl Default for At {
    fn default() -> Self {
        Self::Prelude { read: 0 }
    }
}

impl Splitter {
    /// The end of the first message in `bytes`, which go on where the last call stopped: after the end it gave, or after all its bytes when it gave
    /// none. What follows a broken prelude is given as it comes, and is no message.
    pub(crate) fn find_end(&mut self, bytes: &[u8]) -> Option<usize> {
        let mut at = 0;
        if let At::Prelude { read } = self.at {
            at = bytes.len().min(PRELUDE - read);
            self.prelude[read..read + at].copy_from_slice(&bytes[..at]);
            self.at = match length_of(&self.prelude) {
                _ if read + at < PRELUDE => At::Prelude { read: read + at },
                Some(length) => At::Message { left: length - PRELUDE },
                None => At::Lost,
            };
        }
        match self.at {
            At::Message { left } if bytes.len() - at >= left => {
                self.at = At::default();
                Some(at + left)
            }
            At::Message { left } => {
                self.at = At::Message { left: left - (bytes.len() - at) };
                None
            }
            At::Lost if !bytes.is_empty() => Some(bytes.len()),
            At::Prelude { .. } | At::Lost => None,
        }
    }
}

/// The length of a message with this prelude, if its checksum is right.
fn length_of(prelude: &[u8; PRELUDE]) -> Option<usize> {
    let (lengths, checksum) = prelude.split_at(PRELUDE - CHECKSUM);
    let length = usize::try_from(number(&lengths[..4])).ok()?;
    (number(checksum) == crc32fast::hash(lengths) && length >= PRELUDE + CHECKSUM).then_some(length)
}

/// A number, its highest byte first.
fn number(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |number, byte| number << 8 | u32::from(*byte))
}

/// What a message tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Message<'a> {
    /// Something that belongs to the answer.
    Event { name: &'a str, said: &'a [u8] },
    /// That there will be no more of it.
    Exception { name: &'a str, said: &'a [u8] },
    /// The same, by somebody on the way to whom the API is not known.
    Error { code: &'a str, message: &'a str },
}

impl<'a> Message<'a> {
    /// Reads a whole message; `None` if it was broken on the way.
    pub(crate) fn read(bytes: &'a [u8]) -> Option<Self> {
        let length = length_of(bytes.first_chunk()?)?;
        let (checked, checksum) = bytes.split_at_checked(bytes.len().checked_sub(CHECKSUM)?)?;
        if length != bytes.len() || number(checksum) != crc32fast::hash(checked) {
            return None;
        }
        let headers_length = usize::try_from(number(&bytes[4..8])).ok()?;
        let (headers, said) = checked[PRELUDE..].split_at_checked(headers_length)?;
        let headers = Headers::read(headers)?;
        Some(match headers.message_type {
            "exception" => Self::Exception { name: headers.exception_type, said },
            "error" => Self::Error { code: headers.error_code, message: headers.error_message },
            _ => Self::Event { name: headers.event_type, said },
        })
    }
}

/// Those headers of a message that say what it is.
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

/// The value of a header of this kind, and what follows it.
fn value(kind: u8, bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let length = match kind {
        // Yes and no.
        0 | 1 => 0,
        // Numbers, of one to eight bytes.
        2..=5 => 1 << (kind - 2),
        // Bytes and texts, with their length before them.
        6 | 7 => {
            let (length, rest) = bytes.split_at_checked(2)?;
            return rest.split_at_checked(usize::try_from(number(length)).ok()?);
        }
        // A time, and what is unique.
        8 => 8,
        9 => 16,
        _ => return None,
    };
    bytes.split_at_checked(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The message of an event as it is written in Amazon's own tests of the format: a header of a text, and `{'foo':'bar'}`.
    const KNOWN: &[u8] = b"\x00\x00\x00\x3d\x00\x00\x00\x20\x07\xfd\x83\x96\x0ccontent-type\x07\x00\x10application/json{'foo':'bar'}\x8d\x9c\x08\xb1";

    fn message(headers: &[u8], said: &[u8]) -> Vec<u8> {
        let length = |length: usize| u32::try_from(length).unwrap().to_be_bytes();
        let mut bytes = length(PRELUDE + headers.len() + said.len() + CHECKSUM).to_vec();
        bytes.extend(length(headers.len()));
        bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
        bytes.extend([headers, said].concat());
        bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
        bytes
    }

    #[test]
    fn a_message_is_read_with_headers_of_every_kind_before_its_own() {
        assert_eq!(Message::read(KNOWN), Some(Message::Event { name: "", said: b"{'foo':'bar'}" }));
        let sized = [(0, 0), (1, 0), (2, 1), (3, 2), (4, 4), (5, 8), (8, 8), (9, 16)];
        let mut headers: Vec<u8> =
            sized.iter().flat_map(|(kind, size)| [&[1, b'x', *kind][..], &vec![7; *size]].concat()).collect();
        headers.extend(b"\x01b\x06\x00\x02\xff\xff\x0d:message-type\x07\x00\x09exception\x0f:exception-type\x07\x00\x03odd");
        let read = message(&headers, b"{}");
        assert_eq!(Message::read(&read), Some(Message::Exception { name: "odd", said: b"{}" }));
        let error = message(
            b"\x0d:message-type\x07\x00\x05error\x0b:error-code\x07\x00\x01c\x0e:error-message\x07\x00\x01m",
            b"",
        );
        assert_eq!(Message::read(&error), Some(Message::Error { code: "c", message: "m" }));
    }

    #[test]
    fn a_message_with_any_byte_changed_or_missing_is_none() {
        for at in 0..KNOWN.len() {
            let mut broken = KNOWN.to_vec();
            broken[at] ^= 4;
            assert_eq!(Message::read(&broken), None, "changed at {at}");
            assert_eq!(Message::read(&KNOWN[..at]), None, "cut at {at}");
        }
        assert_eq!(Message::read(&message(b"\x01x\x0a", b"")), None, "a header of an unknown kind");
        assert_eq!(Message::read(&message(b"\x09x", b"")), None, "a header that does not end");
    }

    #[test]
    fn ends_are_found_wherever_the_stream_is_cut_and_none_after_a_broken_length() {
        let stream = [KNOWN, KNOWN].concat();
        for at in 0..=stream.len() {
            let (mut splitter, mut ends, mut begun) = (Splitter::default(), Vec::new(), 0);
            for piece in [&stream[..at], &stream[at..]] {
                let mut rest = piece;
                while let Some(end) = splitter.find_end(rest) {
                    ends.push(begun + piece.len() - rest.len() + end);
                    rest = &rest[end..];
                }
                begun += piece.len();
            }
            assert_eq!(ends, [KNOWN.len(), stream.len()], "cut at {at}");
        }
        let mut splitter = Splitter::default();
        assert_eq!(splitter.find_end(b"HTTP/1.1 502 Bad Gateway"), Some(24));
        assert_eq!((splitter.find_end(KNOWN), splitter.find_end(b"")), (Some(KNOWN.len()), None));
    }
}
