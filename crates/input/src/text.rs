//! Reads text files as editors save them: with a byte order mark, in UTF-16, or with Windows line endings.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// The usual limit. No request to the admin API can be larger.
const BYTES_MAX: u64 = 32 << 20;

/// Returns a file's text, with `\n` between its lines.
///
/// # Errors
/// It cannot be read. The kind is `InvalidData` if it is not text, or has more than 32 MiB.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    read_up_to(path.as_ref(), BYTES_MAX)
}

/// The same with another limit.
///
/// # Errors
/// As for [`read`].
pub fn read_up_to(path: &Path, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(bytes_max + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > bytes_max {
        return Err(io::Error::new(ErrorKind::InvalidData, format!("it has more than {bytes_max} bytes")));
    }
    decode(bytes)
}

/// Decodes a file's content.
///
/// # Errors
/// It is neither UTF-8, nor UTF-16 with a byte order mark.
pub fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| match bytes.as_chunks() {
        (pairs, []) => String::from_utf16(&pairs.iter().copied().map(unit).collect::<Vec<_>>()).ok(),
        (_, _) => None,
    };
    let text = match bytes.as_slice() {
        [0xFF, 0xFE, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0x1F, 0x8B, ..] | [b'P', b'K', 3, 4, ..] | [0x28, 0xB5, 0x2F, 0xFD, ..] => {
            let advice = "it is compressed, not UTF-8 text: unpack it, or export it as text";
            return Err(io::Error::new(ErrorKind::InvalidData, advice));
        }
        _ => String::from_utf8(bytes).ok(),
    };
    let not_text = || io::Error::new(ErrorKind::InvalidData, "it is not UTF-8 text: save it as UTF-8");
    let text = text.filter(|text| !text.contains('\0')).ok_or_else(not_text)?;
    let text = text.trim_start_matches('\u{feff}');
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text() {
        let utf16 = |unit: fn(u16) -> [u8; 2]| "\u{feff}é\r\nb".encode_utf16().flat_map(unit).collect();
        for bytes in
            ["\u{feff}é\r\nb".into(), "é\rb".into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
        {
            assert_eq!(decode(bytes).unwrap(), "é\nb");
        }
        assert!(decode(b"\xe9".into()).is_err() && decode(b"a\0b\0".into()).is_err());
        assert!(decode(b"\x1f\x8b\x08".into()).unwrap_err().to_string().contains("unpack it"));
    }
}
