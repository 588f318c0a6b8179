//! Reads base64 as clients write it: in either alphabet, with or without padding and line breaks.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use std::borrow::Cow;

/// Converts base64 to the standard alphabet with padding, which every provider takes.
pub(crate) fn standard(data: Cow<'_, str>) -> Cow<'_, str> {
    if data.len().is_multiple_of(4) && memchr::memchr3(b'-', b'_', b'\n', data.as_bytes()).is_none() {
        return data;
    }
    let digits = data.trim_end().trim_end_matches('=').chars().filter(|digit| !digit.is_ascii_whitespace());
    let mut standard: String = digits
        .map(|digit| match digit {
            '-' => '+',
            '_' => '/',
            other => other,
        })
        .collect();
    standard.push_str(["", "", "==", "="][standard.len() % 4]);
    standard.into()
}

pub(crate) fn decode(data: &str) -> Option<Vec<u8>> {
    STANDARD.decode(&*standard(data.into())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_becomes_the_standard_one() {
        for spelling in ["+//+/w==", "-__-_w==", "-__-_w", "+//+\r\n/w==\n"] {
            assert_eq!(standard(spelling.into()), "+//+/w==", "{spelling:?}");
        }
    }
}
