//! The patterns by which the rows of `data/request_rules.json` name models.
//!
//! A pattern is the start of a name. One that ends with `+`, such as `gpt-5.6+`, stands for that version and all
//! later ones, so that a model which is newer than the table gets the newest rules of its family.

/// Higher numbers are dates or sizes, or Azure's `35` for 3.5.
const MAJOR_MAX: u8 = 19;

/// Checks whether a name starts with a pattern.
pub(super) fn starts(name: &str, pattern: &str) -> bool {
    let Some(oldest) = pattern.strip_suffix('+') else {
        // Version 5.1 is not the start of 5.10, although `large-2` is the start of the date in `large-2407`.
        let last_digits = || pattern.bytes().rev().take_while(u8::is_ascii_digit).count();
        return name.strip_prefix(pattern).is_some_and(|rest| n_digits(rest) != 1 || last_digits() != 1);
    };
    let (family, oldest) = oldest.split_at(oldest.find(|it: char| it.is_ascii_digit()).unwrap_or_default());
    let separator = if family.starts_with("claude-") { '-' } else { '.' };
    let versions =
        name.strip_prefix(family).and_then(|rest| version(rest, separator)).zip(version(oldest, separator));
    versions.is_some_and(|(own, oldest)| own >= oldest)
}

/// Checks whether any part of a name starts with a pattern.
pub(super) fn contains(name: &str, pattern: &str) -> bool {
    name.char_indices().any(|(at, _)| starts(&name[at..], pattern))
}

/// Reads the major and minor version at the start of a text.
fn version(text: &str, separator: char) -> Option<(u8, u8)> {
    let (major, rest) = number(text).filter(|(major, _)| *major <= MAJOR_MAX)?;
    Some((major, rest.strip_prefix(separator).and_then(number).map_or(0, |(minor, _)| minor)))
}

/// Reads a number that is neither a date nor a size such as `7b`, and returns it with the rest of the text.
fn number(text: &str) -> Option<(u8, &str)> {
    let (digits, rest) = text.split_at(n_digits(text));
    (digits.len() <= 2 && !rest.starts_with('b')).then_some((digits.parse().ok()?, rest))
}

fn n_digits(text: &str) -> usize {
    text.bytes().take_while(u8::is_ascii_digit).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_pattern_takes_later_versions_but_no_dates_or_sizes() {
        for (name, pattern, matches) in [
            ("gpt-5.6-sol$", "gpt-5.6+", true),
            ("gpt-5.10$", "gpt-5.6+", true),
            ("gpt-12$", "gpt-5.6+", true),
            ("gpt-5.5$", "gpt-5.6+", false),
            ("gpt-5-2025-08-07$", "gpt-5.6+", false),
            ("gpt-35-turbo$", "gpt-5.6+", false),
            ("gpt-oss-20b$", "gpt-5.6+", false),
            ("claude-opus-4-10$", "claude-opus-4-7+", true),
            ("claude-opus-4-20250514$", "claude-opus-4-7+", false),
            ("gemma-7b$", "gemma-4+", false),
            ("mistral-large-2411$", "mistral-large-4+", false),
        ] {
            assert_eq!(starts(name, pattern), matches, "{name} and {pattern}");
        }
    }

    #[test]
    fn a_version_is_not_the_start_of_a_longer_one() {
        assert!(!starts("gpt-5.10$", "gpt-5.1") && !starts("gemini-10-pro$", "gemini-1"));
        assert!(starts("gpt-5.1-codex$", "gpt-5.1") && starts("mistral-large-2407$", "mistral-large-2"));
        assert!(contains("größe-glm-6$", "glm-5.3+") && !contains("zai-glm-5.2$", "glm-5.3+"));
    }
}
