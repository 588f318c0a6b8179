//! Matches field names of Google's APIs, which accept both camel case and snake case.

use super::json_scan::borrowed_value::Node;

/// Checks a field of Google's API, which takes `fileData` and `file_data` alike, against its camel-case name.
pub(crate) fn is_google_name(key: &str, camel_case: &str) -> bool {
    let letters = key.bytes().filter(|letter| *letter != b'_');
    letters
        .map(|letter| letter.to_ascii_lowercase())
        .eq(camel_case.bytes().map(|letter| letter.to_ascii_lowercase()))
}

/// Returns every value of a field of Google's API that is not `null`.
pub(crate) fn google_values<'a>(object: Node<'a>, camel_case: &str) -> impl Iterator<Item = Node<'a>> {
    let named = object.fields().filter(move |(name, _)| is_google_name(name, camel_case));
    named.map(|(_, value)| value).filter(|value| !value.is_null())
}
