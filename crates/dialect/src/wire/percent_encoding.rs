//! Percent-encodes a model name for use in a URL path.

use std::fmt::Write;

/// Encodes a model name as one path segment.
pub(crate) fn encode_segment(model: &str) -> String {
    let mut escaped = String::with_capacity(model.len());
    for byte in model.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~@".contains(&byte) {
            escaped.push(byte.into());
        } else {
            write!(escaped, "%{byte:02X}").expect("writing to memory does not fail");
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_model_name_cannot_escape_its_path_segment() {
        assert_eq!(encode_segment("gemini-3.8-flash"), "gemini-3.8-flash");
        assert_eq!(encode_segment("../a?b#é:0"), "..%2Fa%3Fb%23%C3%A9%3A0");
    }
}
