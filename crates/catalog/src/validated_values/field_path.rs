//! The path of a field in a request body, such as `metadata.team`.

use crate::validated_values::validated_string_serde::string_conversions;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The names of a field and its enclosing objects, outermost first and separated by dots.
///
/// `metadata` holds no objects, so the rest of a path that starts with it is one name, which may contain
/// dots.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct FieldPath(Arc<str>);

const LENGTH_MAX: usize = 128;
/// The most names in a path. Deeper fields are inside arrays, which a path cannot address.
const NAMES_MAX: usize = 4;
const METADATA: &str = "metadata";

/// The error for an invalid field path.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a field path: use up to {NAMES_MAX} names separated by dots, in at most {LENGTH_MAX} bytes"
)]
pub struct FieldPathError(String);

impl FieldPath {
    /// Parses a path.
    ///
    /// # Errors
    /// The path is too long or too deep, or one of its names is empty or has control characters.
    pub fn parse(text: &str) -> Result<Self, FieldPathError> {
        let path = Self(text.into());
        let is_good = text.len() <= LENGTH_MAX
            && path.names().count() <= NAMES_MAX
            && path.names().all(|name| !name.is_empty() && !name.chars().any(char::is_control));
        if is_good { Ok(path) } else { Err(FieldPathError(text.chars().take(LENGTH_MAX).collect())) }
    }

    /// Returns the names, outermost first.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let (first, rest) =
            self.0.split_once('.').map_or((&*self.0, None), |(first, rest)| (first, Some(rest)));
        let most = if first == METADATA { 1 } else { usize::MAX };
        std::iter::once(first).chain(rest.into_iter().flat_map(move |rest| rest.splitn(most, '.')))
    }

    fn as_str(&self) -> &str {
        &self.0
    }
}

string_conversions!(FieldPath, FieldPathError);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_made_of_names_and_metadata_of_one() {
        for (text, names) in [
            ("user", &["user"][..]),
            ("response_format.type", &["response_format", "type"]),
            ("metadata.a.b", &["metadata", "a.b"]),
            ("extra.metadata.a.b", &["extra", "metadata", "a", "b"]),
        ] {
            assert_eq!(FieldPath::parse(text).unwrap().names().collect::<Vec<_>>(), names);
        }
        for text in ["", ".", "a.", "a..b", "metadata.", "a.b.c.d.e", "a\nb", &"x".repeat(129)] {
            assert!(FieldPath::parse(text).is_err(), "{text:?}");
        }
    }
}
