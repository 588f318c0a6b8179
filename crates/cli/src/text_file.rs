//! Reads text files as editors save them: with a byte order mark, in UTF-16, or with Windows line endings.

use crate::error::CliError;
use serde_json::Value;
use std::io::Read;
use std::path::Path;

/// No request to the admin API can be larger.
const BYTES_MAX: u64 = 32 << 20;

/// Returns a file's text, with `\n` between its lines.
pub(crate) fn read(path: &Path) -> Result<String, CliError> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|cause| CliError::Io { what: format!("read {}", path.display()), cause })?;
    decode(&bytes).map_err(|problem| CliError::Usage(format!("could not read {}: {problem}", path.display())))
}

/// Parses a file as JSON if its name ends in `.json`, and otherwise as TOML.
pub(crate) fn read_document(path: &Path) -> Result<Value, CliError> {
    let text = read(path)?;
    let parsed = if path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("json")) {
        serde_json::from_str(&text).map_err(|error| error.to_string())
    } else {
        toml::from_str(&text).map_err(|error| error.to_string())
    };
    parsed.map_err(|problem| CliError::Usage(format!("could not parse {}: {problem}", path.display())))
}

fn decode(bytes: &[u8]) -> Result<String, String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| match bytes.as_chunks() {
        (pairs, []) => String::from_utf16(&pairs.iter().copied().map(unit).collect::<Vec<_>>()).ok(),
        (_, _) => None,
    };
    let text = match bytes {
        _ if bytes.len() as u64 > BYTES_MAX => return Err(format!("it has more than {BYTES_MAX} bytes")),
        [0xFF, 0xFE, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8(bytes.to_vec()).ok(),
    };
    let text = text.filter(|text| !text.contains('\0')).ok_or("it is not UTF-8 text: save it as UTF-8")?;
    Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n"))
}

#[cfg(test)]
mod tests {
    use super::decode;

    #[test]
    fn a_text_reads_the_same_however_it_was_saved() {
        let saved = "\u{feff}Zoë\r\n😀\r\n";
        let little: Vec<u8> = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = saved.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [saved.as_bytes(), &little, &big, "Zoë\r😀\r".as_bytes()] {
            assert_eq!(decode(bytes).unwrap(), "Zoë\n😀\n");
        }
        for ambiguous in [b"Zo\xeb".as_slice(), b"Z\0o\0", &little[..5]] {
            assert!(decode(ambiguous).unwrap_err().contains("save it as UTF-8"));
        }
    }
}
