//! Converts a chat request into the request for a provider's free token counting endpoint.

use crate::api_and_operation_enums::dialect::Dialect;
use crate::api_and_operation_enums::operation::Operation;
use crate::chat::request::full_decode::ParsedRequest;
use crate::operations::count_tokens::{CountRequest, GEMINI_WRAPPER};
use crate::providers::responses;
use crate::vendors::Vendor;
use crate::vendors::dialect_differences::PathStyle;
use crate::wire::google_field_names::is_google_name;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::percent_encoding::encode_segment;
use crate::wire::translated_request::TranslatedRequest;
use crate::wire::upstream_body::UpstreamBody;

/// The fields that each endpoint accepts. It rejects the others.
const MESSAGES_FIELDS: &str =
    "cache_control context_management messages model output_config system thinking tool_choice tools";

const RESPONSES_FIELDS: &str = "conversation input instructions model parallel_tool_calls \
    previous_response_id reasoning text tool_choice tools truncation";

const VERTEX_FIELDS: &str = "contents generationConfig systemInstruction tools";

const BEDROCK_FIELDS: &str = "additionalModelRequestFields messages system toolConfig";

/// The vendors that count a chat completion request: the path below their base URL, and the fields that it reads.
const CHAT_COUNTERS: &[(&str, &str, &str)] = &[
    ("llama-cpp", "chat/completions/input_tokens", "chat_template_kwargs messages model tools"),
    ("moonshot", "tokenizers/estimate-token-count", "messages model"),
    ("vllm", "../tokenize", "chat_template chat_template_kwargs messages mm_processor_kwargs model tools"),
    ("zai", "tokenizer", "messages model tools"),
];

/// The most tokens by which a message is longer in a chat completion than in the Responses API.
const MESSAGE_FRAMING: usize = 4;

/// Each lost field takes a pass over the request.
const LOST_FIELDS_MAX: usize = 16;

impl UpstreamBody {
    /// Undoes [`crate::operations::unwrap_count_request`] for this provider. Only a body that was wrapped
    /// names a model.
    #[must_use]
    pub fn rewrap_count_request(self, dialect: Dialect, vendor: Option<&Vendor>) -> Self {
        let was_wrapped = dialect == Dialect::Gemini && Node::of(&self.body).get("model").is_some();
        let wrapped = was_wrapped.then(|| self.count_request(dialect, vendor)).flatten();
        wrapped.map_or(self, |wrapped| wrapped.upstream)
    }

    /// Converts a chat request into the request that counts its prompt.
    ///
    /// Returns `None` if the provider has no such endpoint or the request cannot be translated for it.
    #[must_use]
    pub fn count_request(&self, dialect: Dialect, vendor: Option<&Vendor>) -> Option<CountRequest> {
        self.count_request_of("", dialect, vendor)
    }

    /// Does the same for a request that may name a deployment of `base_model`.
    #[doc(hidden)]
    #[must_use]
    pub fn count_request_of(
        &self,
        base_model: &str,
        dialect: Dialect,
        vendor: Option<&Vendor>,
    ) -> Option<CountRequest> {
        let TranslatedRequest { path, body, .. } = match &self.own_path {
            Some(path) => {
                TranslatedRequest { path: path.clone(), body: self.body.clone(), ignored: Vec::new() }
            }
            None => dialect.encode_request(Operation::Chat, &self.body).ok()?,
        };
        let (request, all_bytes) = (Node::of(&body), body.len());
        let listed = |fields: &str| {
            object(request, |name| fields.split(' ').any(|accepted| is_google_name(name, accepted)))
        };
        let (path, body) = match (dialect, vendor) {
            (Dialect::Anthropic, _) => {
                ("messages/count_tokens".to_owned(), format!("{{{}}}", listed(MESSAGES_FIELDS)))
            }
            (Dialect::OpenAi, Some(Vendor { name: "openai", .. })) if path == "responses" => {
                ("responses/input_tokens".to_owned(), format!("{{{}}}", listed(RESPONSES_FIELDS)))
            }
            (Dialect::Gemini, _) => {
                let (model, _method) = path.rsplit_once(':')?;
                let body = if vendor.is_some_and(|vendor| vendor.paths == PathStyle::Predict) {
                    format!("{{{}}}", listed(VERTEX_FIELDS))
                } else {
                    // Without this wrapper the Gemini API counts `contents` alone.
                    let (name, rest) =
                        (serde_json::Value::from(model), object(request, |name| name != "model"));
                    format!(r#"{{"{GEMINI_WRAPPER}":{{"model":{name},{rest}}}}}"#)
                };
                (format!("{model}:countTokens"), body)
            }
            (Dialect::OpenAi, Some(vendor)) if request.get("messages").is_some() => {
                if vendor.name == "openai" {
                    return count_as_response(request, vendor);
                }
                let (_, path, fields) = CHAT_COUNTERS.iter().find(|(name, ..)| *name == vendor.name)?;
                // These vendors do not say that they count media in full.
                let contents = request.all("messages").flat_map(Node::items).flat_map(|it| it.all("content"));
                let mut parts = contents.flat_map(Node::items).filter(|part| part.is_object());
                parts.all(|part| part.text_at("type").as_deref() == Some("text")).then_some(())?;
                ((*path).to_owned(), format!("{{{}}}", listed(fields)))
            }
            (Dialect::Bedrock, _) => {
                // Bedrock counts only for Claude, and takes no inference profile such as `eu.anthropic.…`.
                let names = [encode_segment(base_model), path.into_owned()];
                let model = names.iter().find_map(|it| it[it.find("anthropic.")?..].split('/').next())?;
                let body = format!(r#"{{"input":{{"converse":{{{}}}}}}}"#, listed(BEDROCK_FIELDS));
                (format!("model/{model}/count-tokens"), body)
            }
            (Dialect::OpenAi | Dialect::Cohere, _) => return None,
        };
        let omitted_bytes = all_bytes.saturating_sub(body.len()) as u64;
        // These dialects would decode the response as a model's.
        let is_unread = matches!(dialect, Dialect::OpenAi | Dialect::Bedrock);
        Some(CountRequest {
            upstream: Self { is_unread, ..Self::native(body.into(), path.into()) },
            omitted_bytes,
        })
    }
}

/// Counts a chat completion request at OpenAI, which counts only in the Responses API.
fn count_as_response(request: Node<'_>, openai: &Vendor) -> Option<CountRequest> {
    let translated = responses::request::encode(ParsedRequest::read(request).ok()?, false, false).ok()?;
    // The translation keeps only the allowed tools, although the provider gets all.
    let has_allowed_tools = request.all("tool_choice").any(|it| it.all("allowed_tools").next().is_some());
    if has_allowed_tools || translated.ignored.len() > LOST_FIELDS_MAX {
        return None;
    }
    let mut count = UpstreamBody::native(translated.body, translated.path)
        .count_request(Dialect::OpenAi, Some(openai))?;
    // A field of the request or of a message that loses anything in the translation counts by its bytes too.
    let messages = || request.all("messages").flat_map(Node::items);
    let lost = translated
        .ignored
        .iter()
        .map(String::as_str)
        .chain(["response_format"])
        .filter(|path| !path.ends_with("cache_control"))
        .map(|path| {
            let mut names = path.split('.');
            let bytes = |object: Node<'_>, name| object.all(name).map(|it| it.raw().len()).sum::<usize>();
            match (names.next().unwrap_or_default(), names.next()) {
                ("messages", Some(name)) => messages().map(|message| bytes(message, name)).sum(),
                (name, _) => bytes(request, name),
            }
        });
    count.omitted_bytes += (lost.sum::<usize>() + messages().count() * MESSAGE_FRAMING) as u64;
    Some(count)
}

/// Writes the fields that `keeps` selects, without braces.
fn object(request: Node<'_>, keeps: impl Fn(&str) -> bool) -> String {
    let kept = request.fields().filter(|(name, _)| keeps(name));
    let entries = kept.map(|(name, value)| format!("{}:{}", serde_json::Value::from(name), value.raw()));
    entries.collect::<Vec<_>>().join(",")
}
