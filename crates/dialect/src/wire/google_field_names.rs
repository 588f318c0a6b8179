//! Matches field names of Google's APIs, which accept both camel case and snake case, and the URIs of its files.

use super::json_scan::borrowed_value::Node;

/// The host of Google's Files API, which serves all files of an account.
pub(crate) const GOOGLE_FILES_HOST: &str = "generativelanguage.googleapis.com";
/// The URI of a file at Google is this, followed by its name, such as `files/abc`.
pub const GOOGLE_FILES_URL: &str = "https://generativelanguage.googleapis.com/v1beta/";

/// Checks a field of Google's API, which takes `fileData` and `file_data` alike, against its camel-case name.
#[must_use]
pub fn is_google_name(key: &str, camel_case: &str) -> bool {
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
