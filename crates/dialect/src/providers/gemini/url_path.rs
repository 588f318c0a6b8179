//! Builds the URL path of a Gemini model's method.

use crate::wire::percent_encoding::encode_segment;

/// Where a method of a model is, below the base URL.
pub(crate) fn method_path(model: &str, method: &str) -> String {
    format!("models/{}:{method}", encode_segment(model))
}
