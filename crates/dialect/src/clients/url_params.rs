//! The request parameters that some APIs put in the URL: the model and whether to stream.

/// What some APIs say in the address of a request, and others in its body.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UrlParams {
    /// The model.
    pub model: String,
    /// Whether the answer is to come as it grows.
    pub is_stream: bool,
}
