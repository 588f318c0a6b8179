//! A response's id, model and creation time, for providers that do not report them.

use crate::wire::json_scan::borrowed_value::Node;

const START_BYTES: usize = 256;

/// A response's id, model and creation time, known in advance for providers that omit them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResponseMetadata {
    /// The response id.
    pub id: String,
    /// The provider's name for the model.
    pub model: String,
    /// The creation time, in seconds since the Unix epoch.
    pub created: u64,
}

impl ResponseMetadata {
    /// Creates the metadata for the response to `request`, a body in OpenAI's dialect.
    #[must_use]
    pub fn of(request: &[u8], id: String, created: u64) -> Self {
        // Clients mostly put the model first, and the rest is then not read. A name that is cut off is no text.
        let model_in = |json| Node::of(json).all("model").next().and_then(Node::text);
        let model = model_in(&request[..request.len().min(START_BYTES)]).or_else(|| model_in(request));
        let model = model.unwrap_or_default();
        Self { id, model: model.into_owned(), created }
    }
}

/// Creates metadata with only a creation time, in seconds since the Unix epoch.
impl From<u64> for ResponseMetadata {
    fn from(created: u64) -> Self {
        Self { created, ..Self::default() }
    }
}
