//! Builds the URL path of a Gemini model's method.

use crate::wire::percent_encoding::escaped;

/// Where a method of a model is, below the base URL.
pub(crate) fn path_of(model: &str, method: &str) -> String {
    format!("models/{}:{method}", escaped(model))
}
