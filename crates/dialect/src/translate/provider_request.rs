//! Encodes a request of the internal format in a provider's dialect.

use crate::api::dialect::Dialect;
use crate::api::operation::Operation;
use crate::clients::completions;
use crate::providers::{anthropic, bedrock, cohere, gemini};
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::Translated;
use bytes::Bytes;

impl Dialect {
    /// A request, which is valid in OpenAI's dialect, in this one.
    ///
    /// # Errors
    /// It asks for something that the provider does not have.
    pub fn request(self, operation: Operation, body: &Bytes) -> Result<Translated, Untranslatable> {
        match (self, operation) {
            (Self::OpenAi, _) => {
                Ok(Translated { path: operation.path().into(), body: body.clone(), ignored: Vec::new() })
            }
            (_, Operation::Completions) => {
                self.request(Operation::Chat, &completions::request::as_chat(body)?)
            }
            (Self::Anthropic, Operation::Chat) => anthropic::request::request(body),
            (Self::Gemini, Operation::Chat) => gemini::request::request(body),
            (Self::Gemini, Operation::Embeddings) => gemini::embeddings::embeddings(body),
            (Self::Bedrock, Operation::Chat) => bedrock::request::request(body),
            (Self::Bedrock, Operation::Embeddings) => bedrock::embeddings::embeddings(body),
            (Self::Cohere, Operation::Chat) => cohere::request::request(body),
            (Self::Cohere, Operation::Embeddings) => cohere::embeddings::embeddings(body),
            (Self::Cohere, Operation::Rerank) => cohere::rerank::rerank(body),
            (Self::Anthropic | Self::Gemini | Self::Bedrock | Self::Cohere, _) => {
                Err(Untranslatable::Unsupported { field: operation.path() })
            }
        }
    }
}
