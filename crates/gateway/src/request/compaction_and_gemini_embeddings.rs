//! Requests that are routed and billed as an ordinary operation but have a wire format of their own:
//! Responses compaction as a chat request, and Gemini's embeddings as an embeddings request.

use quorate_dialect::operations::Compaction;
use quorate_dialect::{EmbedContent, Untranslatable, UpstreamBody};
use quorate_domain::Tokens;
use quorate_upstream::Provider;

/// A decoded request to such an endpoint.
#[derive(Clone, Debug)]
pub(crate) enum NativeCall {
    Compaction(Compaction),
    GeminiEmbed(EmbedContent),
}

impl NativeCall {
    /// Returns the body for a provider.
    ///
    /// # Errors
    /// The provider has no such endpoint, or the output limit was lowered and the endpoint takes none.
    pub(crate) fn upstream_body(
        &self,
        provider: &Provider,
        upstream_model: &str,
        lowered_limit: Option<Tokens>,
    ) -> Result<UpstreamBody, Untranslatable> {
        match self {
            Self::Compaction(_) if lowered_limit.is_some() => {
                Err(Untranslatable::Unsupported { field: "max_output_tokens" })
            }
            Self::Compaction(call) => call.upstream_body(upstream_model, provider.has_responses()),
            Self::GeminiEmbed(call) => call.upstream_body(upstream_model, provider.dialect()),
        }
    }
}
