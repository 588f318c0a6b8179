//! Builds the URL path of a Gemini model's method.

use crate::wire::percent_encoding::encode_segment;

/// Returns the path of a model's method, relative to the base URL.
pub(crate) fn method_path(model: &str, method: &str) -> String {
    format!("models/{}:{method}", encode_segment(model))
}
