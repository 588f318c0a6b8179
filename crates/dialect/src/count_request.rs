//! Builds the request that asks a provider's free counting endpoint for the size of a prompt.

use crate::features::is_google_name;
use crate::json::Node;
use crate::{Dialect, Operation, Paths, Translated, Vendor, Wording, original};
use bytes::Bytes;
use quorate_domain::Tokens;

/// The fields that each endpoint takes. It rejects the others.
const MESSAGES_FIELDS: &str =
    "cache_control context_management messages model output_config system thinking tool_choice tools";
const RESPONSES_FIELDS: &str = "conversation input instructions model parallel_tool_calls \
    previous_response_id reasoning text tool_choice tools truncation";
const VERTEX_FIELDS: &str = "contents generationConfig systemInstruction tools";

/// The field in which the Gemini API takes a whole request to count.
const GEMINI_WRAPPER: &str = "generateContentRequest";

/// A request to a counting endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountRequest {
    /// The path and the body.
    pub upstream: Wording,
    /// The bytes of the fields that the endpoint does not take. Some reach the prompt, as `output_format` does.
    pub omitted_bytes: u64,
}

/// Returns the request inside a Gemini client's `:countTokens` body, or else the body itself.
#[must_use]
pub fn unwrap_count_request(body: Bytes) -> Bytes {
    let is_json = || serde_json::from_slice::<serde::de::IgnoredAny>(&body).is_ok();
    let inner = Node::of(&body).fields().find(|(name, _)| is_google_name(name, GEMINI_WRAPPER));
    match inner.map(|(_, inner)| inner).filter(|inner| inner.is_object() && is_json()) {
        Some(inner) => body.slice(inner.span(&body)),
        None => body,
    }
}

impl Wording {
    /// Undoes [`unwrap_count_request`] for this provider. Only a body that was wrapped names a model.
    #[must_use]
    pub fn rewrapped(self, dialect: Dialect, vendor: Option<&Vendor>) -> Self {
        let was_wrapped = dialect == Dialect::Gemini && Node::of(&self.body).get("model").is_some();
        let wrapped = was_wrapped.then(|| self.count_request(dialect, vendor)).flatten();
        wrapped.map_or(self, |wrapped| wrapped.upstream)
    }

    /// Converts a chat request into the request that counts its prompt.
    ///
    /// Returns `None` if the provider has no such endpoint or the request cannot be translated for it.
    #[must_use]
    pub fn count_request(&self, dialect: Dialect, vendor: Option<&Vendor>) -> Option<CountRequest> {
        let Translated { path, body, .. } = match &self.own_path {
            Some(path) => Translated { path: path.clone(), body: self.body.clone(), ignored: Vec::new() },
            None if matches!(dialect, Dialect::Anthropic | Dialect::Gemini) => {
                dialect.request(Operation::Chat, &self.body).ok()?
            }
            None => return None,
        };
        let (request, all_bytes) = (Node::of(&body), body.len());
        let listed =
            |fields: &str| object(request, |name| fields.split(' ').any(|own| is_google_name(name, own)));
        let (path, body) = match (dialect, vendor) {
            (Dialect::Anthropic, _) => {
                ("messages/count_tokens".to_owned(), format!("{{{}}}", listed(MESSAGES_FIELDS)))
            }
            (Dialect::OpenAi, Some(Vendor { name: "openai", .. })) if path == "responses" => {
                ("responses/input_tokens".to_owned(), format!("{{{}}}", listed(RESPONSES_FIELDS)))
            }
            (Dialect::Gemini, _) => {
                let (model, _method) = path.rsplit_once(':')?;
                let body = if vendor.is_some_and(|vendor| vendor.paths == Paths::Predict) {
                    format!("{{{}}}", listed(VERTEX_FIELDS))
                } else {
                    // Without this wrapper the Gemini API counts `contents` alone.
                    let (name, rest) =
                        (serde_json::Value::from(model), object(request, |name| name != "model"));
                    format!(r#"{{"{GEMINI_WRAPPER}":{{"model":{name},{rest}}}}}"#)
                };
                (format!("{model}:countTokens"), body)
            }
            (Dialect::OpenAi | Dialect::Bedrock | Dialect::Cohere, _) => return None,
        };
        let omitted_bytes = all_bytes.saturating_sub(body.len()) as u64;
        Some(CountRequest { upstream: Self::own(body.into(), path.into()), omitted_bytes })
    }
}

/// Reads the response of a counting endpoint.
#[must_use]
pub fn counted_tokens(response: &[u8]) -> Option<Tokens> {
    #[derive(serde::Deserialize)]
    struct Count {
        #[serde(alias = "totalTokens")]
        input_tokens: u64,
    }
    let native = original::of_answer(response).unwrap_or(response);
    let Count { input_tokens } = serde_json::from_slice(native).ok()?;
    (input_tokens > 0).then_some(Tokens::new(input_tokens))
}

/// Writes the fields that `keeps` selects, without braces.
fn object(request: Node<'_>, keeps: impl Fn(&str) -> bool) -> String {
    let kept = request.fields().filter(|(name, _)| keeps(name));
    let written = kept.map(|(name, value)| format!("{}:{}", serde_json::Value::from(name), value.raw()));
    written.collect::<Vec<_>>().join(",")
}
