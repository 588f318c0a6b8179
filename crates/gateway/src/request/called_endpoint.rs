//! Describes the model endpoint that a client called, which decides how its body is decoded.

use quorate_dialect::{ClientApi, EmbedMethod, Operation, UrlParams};

/// An endpoint that takes a request for a model.
pub(crate) struct Endpoint {
    pub(crate) api: ClientApi,
    pub(crate) operation: Operation,
    /// The model and streaming mode, for APIs that put them in the URL.
    pub(crate) address: UrlParams,
    pub(crate) format: BodyFormat,
}

/// The format of an endpoint's request body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BodyFormat {
    /// The API's usual format for the operation.
    Standard,
    /// Gemini's `:countTokens`, whose body may wrap the request to count.
    GeminiCount,
    /// A compaction of the Responses API.
    Compaction,
    /// Gemini's `:embedContent` or `:batchEmbedContents`.
    GeminiEmbed(EmbedMethod),
    /// A request of Google's Interactions API.
    Interaction,
}

impl Endpoint {
    /// Describes an endpoint with a standard body that names its model.
    pub(crate) fn new(api: ClientApi, operation: Operation) -> Self {
        Self { api, operation, address: UrlParams::default(), format: BodyFormat::Standard }
    }
}
