//! Encodes a request of the internal format in a provider's dialect.

use crate::api::dialect::Dialect;
use crate::api::operation::Operation;
use crate::clients::completions;
use crate::providers::{anthropic, bedrock, cohere, gemini};
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;

impl Dialect {
    /// Encodes a valid request of the internal format in this dialect.
    ///
    /// # Errors
    /// The request uses a feature that the provider lacks.
    pub fn encode_request(
        self,
        operation: Operation,
        body: &Bytes,
    ) -> Result<TranslatedRequest, Untranslatable> {
        match (self, operation) {
            (Self::OpenAi, _) => Ok(TranslatedRequest {
                path: operation.path().into(),
                body: body.clone(),
                ignored: Vec::new(),
            }),
            (_, Operation::Completions) => {
                self.encode_request(Operation::Chat, &completions::request::decode(body)?)
            }
            (Self::Anthropic, Operation::Chat) => anthropic::request::encode(body),
            (Self::Gemini, Operation::Chat) => gemini::request::encode(body),
            (Self::Gemini, Operation::Embeddings) => gemini::embeddings::encode_request(body),
            (Self::Bedrock, Operation::Chat) => bedrock::request::encode(body),
            (Self::Bedrock, Operation::Embeddings) => bedrock::embeddings::encode_request(body),
            (Self::Cohere, Operation::Chat) => cohere::request::encode(body),
            (Self::Cohere, Operation::Embeddings) => cohere::embeddings::encode_request(body),
            (Self::Cohere, Operation::Rerank) => cohere::rerank::encode_request(body),
            (Self::Anthropic | Self::Gemini | Self::Bedrock | Self::Cohere, _) => {
                Err(Untranslatable::Unsupported { field: operation.path() })
            }
        }
    }
}
