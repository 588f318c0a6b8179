//! A model of each family at each of its resellers, and the sending of a request to one.

use quorate_dialect::chat::{OutputLimitField, Rewrite};
use quorate_dialect::{
    ClientApi, Dialect, ReasoningKey, TargetModel, TranslatedRequest, Untranslatable, UrlParams, Vendor,
};
use quorate_domain::Tokens;
use quorate_fake_provider::strict::{self, Api, Rejection};
use serde_json::Value;

/// Each vendor with its models.
const MODELS: [(&str, &str); 13] = [
    ("openai", "gpt-4o gpt-4.1 o3 gpt-5 gpt-5.2 gpt-5.6 gpt-5.5-pro gpt-5.3-codex gpt-6-astra"),
    ("azure", "gpt-4o gpt-5.6"),
    (
        "anthropic",
        "claude-haiku-4-5 claude-opus-4-1 claude-opus-4-5 claude-opus-4-6 claude-opus-4-7 claude-opus-5 claude-sonnet-5-5",
    ),
    ("vertex-claude", "claude-sonnet-4-5@20250929 claude-sonnet-5-5"),
    (
        "bedrock",
        "us.anthropic.claude-sonnet-4-5-20250929-v1:0 global.anthropic.claude-opus-4-7 us.amazon.nova-pro-v1:0 us.meta.llama3-3-70b-instruct-v1:0",
    ),
    (
        "gemini",
        "gemini-2.0-flash gemini-2.5-flash gemini-2.5-pro gemini-3-flash-preview gemini-3.1-pro-preview",
    ),
    ("vertex", "gemini-2.5-flash gemini-3.1-pro-preview"),
    ("cohere", "command-a-03-2025 command-a-reasoning-08-2025"),
    ("deepseek", "deepseek-v4-pro deepseek-reasoner"),
    ("mistral", "mistral-large-latest mistral-small-latest"),
    ("groq", "openai/gpt-oss-120b llama-3.3-70b-versatile"),
    ("xai", "grok-4.3"),
    ("openrouter", "anthropic/claude-sonnet-4.5 google/gemini-3.1-pro-preview openai/gpt-5.6"),
];

pub(crate) const CLIENTS: [(&str, ClientApi); 4] = [
    ("Chat", ClientApi::OpenAi),
    ("Responses", ClientApi::Responses),
    ("Messages", ClientApi::Anthropic),
    ("Gemini", ClientApi::Gemini),
];

/// A model at a vendor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Target {
    pub(crate) vendor: &'static str,
    pub(crate) model: &'static str,
}

/// What a provider receives.
pub(crate) struct Sent {
    pub(crate) body: Value,
    pub(crate) ignored: Vec<String>,
    pub(crate) is_translated: bool,
    pub(crate) verdict: Result<(), Rejection>,
}

impl Target {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        MODELS
            .into_iter()
            .flat_map(|(vendor, models)| models.split(' ').map(move |model| Self { vendor, model }))
    }

    /// Prepares a request as the gateway does, and has the strict provider check it.
    pub(crate) fn send(
        self,
        client: ClientApi,
        request: &Value,
        is_stream: bool,
    ) -> Result<Sent, Untranslatable> {
        let vendor = Vendor::named(self.vendor).expect("the vendor is in the table");
        let (url_params, body) = (UrlParams { model: "m".to_owned(), is_stream }, request.to_string().into());
        let (mut chat, mut native) = client.decode_request(&body, &url_params).expect("the request is valid");
        native.iter_mut().for_each(|native| native.set_has_responses_api(vendor.has_responses));
        // The model catalogue sets this field.
        let takes_new_limit = matches!(self.vendor, "openai" | "azure") && !self.model.starts_with("gpt-4");
        let limit_field =
            if takes_new_limit { OutputLimitField::MaxCompletionTokens } else { OutputLimitField::MaxTokens };
        let target = TargetModel {
            dialect: vendor.dialect,
            vendor: Some(vendor),
            name: self.model,
            limit_field,
            ..TargetModel::default()
        };
        chat.set_target(&target, native.as_ref());
        let limit =
            chat.output_limit().map(|limit| (limit_field, chat.fitted_limit(limit.0, Tokens::new(8_192))));
        let changes = Rewrite { model: Some(self.model), output_limit: limit, include_usage: true };
        let prepared = chat.prepare(&target, native.as_ref(), &changes, ReasoningKey::default)?;
        // A chat request that only gains a tool keeps its conversation as it is.
        let is_translated = prepared.translation.is_some() && prepared.body.own_path.is_some();
        let (body, ignored) = (prepared.body.body, prepared.body.ignored);
        let request = match prepared.body.own_path {
            Some(path) => TranslatedRequest { path, body, ignored },
            None => TranslatedRequest { path: "chat/completions".into(), body, ignored }
                .with_vendor_fields(vendor.differences)?,
        };
        let TranslatedRequest { path, body, ignored } = request.with_vendor_path(vendor, None);
        let api = match vendor.dialect {
            Dialect::OpenAi if path == "responses" => Api::Responses,
            Dialect::OpenAi => Api::Chat,
            Dialect::Anthropic => Api::Messages,
            Dialect::Gemini => Api::Gemini,
            Dialect::Bedrock => Api::Converse,
            Dialect::Cohere => Api::Cohere,
        };
        let operator =
            serde_json::from_value(self.vendor.trim_end_matches("-claude").into()).expect("a strict vendor");
        let body = serde_json::from_slice(&body).expect("a request is JSON");
        let verdict = strict::check(api, operator, self.model, vendor.dialect.headers(), &body);
        Ok(Sent { body, ignored, is_translated, verdict })
    }
}
