//! The request parameters that some APIs put in the URL: the model and whether to stream.

/// The request parameters that some APIs put in the URL instead of the body.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UrlParams {
    /// The requested model.
    pub model: String,
    /// Whether the response is streamed.
    pub is_stream: bool,
}
