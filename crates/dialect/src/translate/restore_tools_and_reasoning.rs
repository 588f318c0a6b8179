//! Undoes in a response what fitting did to its request, and packs its reasoning state for the client.
//!
//! It works on the internal format, so the client's encoder needs no knowledge of the target.

use super::answer_call_to_text::AnswerCall;
use super::tool_call_to_function_call::FunctionCall;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::dialect::Dialect;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::response::chunk_writer::unreadable_event;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::chat::sealed_reasoning_state::{ReasoningKey, ReasoningState};
use crate::fit_request_to_model::target_and_dropped_fields::AnswerTool;
use crate::fit_request_to_model::tool_names::RenamedTools;
use crate::wire::editable_json::Json;
use crate::wire::sse::{Event, write_json_event};
use memchr::memmem::Finder;
use quorate_raw_json::to_raw_value;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::mem;
use std::sync::{Arc, LazyLock};

/// Fragments of the field names that make an event worth reading. Plain text has none.
static MARKERS: LazyLock<[Finder<'static>; 4]> = LazyLock::new(|| {
    [r#""tool_calls""#, r#""reasoning"#, r#""thinking"#, r#""extra_content""#].map(Finder::new)
});

/// What the decoding of a response needs to know of its translated request.
#[derive(Debug)]
pub struct Translation {
    pub(super) client: ClientApi,
    pub(super) api: ProviderApi,
    /// Whether the provider got the client's own request with a tool added, so that reasoning passes unchanged.
    pub(super) is_native: bool,
    pub(super) dialect: Dialect,
    /// The provider's name for the model.
    pub(super) model: String,
    pub(super) is_claude: bool,
    /// Whether the model needs the text of its reasoning back.
    pub(super) returns_text: bool,
    pub(super) renamed: RenamedTools,
    /// The tool whose call is the response's text.
    pub(super) answer_tool: Option<AnswerTool>,
    /// Whether the client expects a call in the legacy field `function_call`.
    pub(super) returns_function_call: bool,
    pub(super) key: ReasoningKey,
}

/// The state of restoring one response.
#[derive(Debug)]
pub(super) struct Restorer {
    translation: Arc<Translation>,
    metadata: ResponseMetadata,
    /// The reasoning since the last token, if there was any.
    pending: Option<Pending>,
    has_begun: bool,
    /// Whether any event had data. A stream in which none of it was a chunk is not an empty response.
    has_data: bool,
    has_called: bool,
    /// The number of thinking blocks that a chat client's stream has completed.
    n_blocks: usize,
    /// The calls that are converted, by the index of their choice.
    converted: BTreeMap<u8, (AnswerCall, FunctionCall)>,
}

#[derive(Debug, Default)]
struct Pending {
    state: ReasoningState,
    /// All visible reasoning.
    text: String,
    /// The text of the thinking block that has no signature yet.
    unsigned: String,
    details: Vec<Value>,
}

impl Restorer {
    pub(super) fn new(translation: Arc<Translation>, metadata: ResponseMetadata) -> Self {
        Self {
            translation,
            metadata,
            pending: None,
            has_begun: false,
            has_data: false,
            has_called: false,
            n_blocks: 0,
            converted: BTreeMap::new(),
        }
    }

    /// Restores a buffered response, which must be valid JSON. Returns `None` if nothing had to change.
    pub(super) fn response(&mut self, json: &[u8]) -> Option<bytes::Bytes> {
        self.restore(json, "message")
    }

    /// Restores one event of a stream, and appends it to `out`.
    pub(super) fn event(&mut self, event: &[u8], out: &mut Vec<u8>) {
        let is_plain = self.has_begun
            && self.pending.is_none()
            && self.translation.answer_tool.is_none()
            && !MARKERS.iter().any(|it| it.find(event).is_some());
        let data = if is_plain { None } else { Event::read(event).data };
        if !self.has_begun
            && data.as_ref().is_some_and(|data| data.trim_ascii() == b"[DONE]")
            && self.has_data
        {
            return out.extend_from_slice(unreadable_event());
        }
        self.has_data |= data.is_some();
        let data = data.filter(|data| serde_json::from_slice::<IgnoredAny>(data).is_ok());
        match data.and_then(|data| self.restore(&data, "delta")) {
            Some(restored) => write_json_event(&restored, out),
            None => out.extend_from_slice(event),
        }
    }

    fn restore(&mut self, json: &[u8], message_field: &'static str) -> Option<bytes::Bytes> {
        let mut response = Json::of(json);
        response.get("choices")?;
        if !mem::replace(&mut self.has_begun, true) {
            for (field, default) in [("id", &self.metadata.id), ("model", &self.metadata.model)] {
                if response.text_at(field).is_none_or(|text| text.is_empty()) {
                    response.set(field, Json::string(default));
                }
            }
        }
        for choice in response.items_of("choices") {
            if let Some(tool) = &self.translation.answer_tool {
                self.converted.entry(index_of(choice)).or_default().0.rewrite(choice, message_field, tool);
            }
            let is_last = message_field == "message" || choice.get("finish_reason").is_some();
            if choice.get(message_field).is_none() && self.pending.is_some() {
                choice.set(message_field, Json::object([]));
            }
            if let Some(message) = choice.get(message_field).filter(|_| !self.translation.is_native) {
                self.message(message, is_last, message_field == "delta");
                if message_field == "delta" && ProviderApi::Chat.is_native_for(self.translation.client) {
                    self.number_blocks(message);
                }
            }
            if self.translation.returns_function_call {
                self.converted.entry(index_of(choice)).or_default().1.rewrite(choice, message_field);
            }
        }
        response.edited()
    }

    fn message(&mut self, message: &mut Json<'_>, is_last: bool, is_stream: bool) {
        let Translation { client, is_claude, renamed, .. } = &*self.translation;
        let (client, is_chat) = (*client, ProviderApi::Chat.is_native_for(*client));
        let mut has_calls = false;
        for function in message.items_of("tool_calls").filter_map(|call| call.get("function")) {
            has_calls = true;
            let Some(tool) = function.text_at("name").and_then(|name| renamed.get(&name)) else { continue };
            function.set("name", Json::string(&tool.name));
            if client == ClientApi::Responses {
                function.set("namespace", Json::literal(json!(tool.namespace).to_string()));
                function.set("call_form", Json::literal(json!(tool.call_form).to_string()));
            }
        }
        if *is_claude && (is_chat || client == ClientApi::Anthropic) {
            return;
        }
        self.collect(message, is_chat);
        // The token on a first call tells a later Gemini target that the call is another model's.
        if client == ClientApi::Gemini && has_calls && !self.has_called {
            self.pending.get_or_insert_default();
        }
        self.has_called |= has_calls;
        let has_text =
            message.get("content").is_some_and(|text| text.raw().starts_with('"') && text.raw() != r#""""#);
        if !(is_last || has_calls || (has_text && client != ClientApi::Gemini)) {
            return;
        }
        let Some(Pending { mut state, text, details, .. }) = self.pending.take() else { return };
        state.details = details.iter().filter_map(|detail| to_raw_value(detail).ok()).collect();
        // Gemini signs a text at its end, and does without that signature. As a last thinking block it would
        // hide the text from clients that show only the last block.
        let is_late =
            is_stream && client == ClientApi::Anthropic && is_last && !self.has_called && text.is_empty();
        if !(is_late || (is_chat && state.is_empty())) {
            let (thinking, signature) =
                (if is_stream { "" } else { &text }, self.translation.key.seal(&state));
            let block = [("type", "thinking"), ("thinking", thinking), ("signature", &signature)];
            message.set(
                "thinking_blocks",
                Json::list([Json::object(block.map(|(name, it)| (name, Json::string(it))))]),
            );
        }
    }

    /// Numbers the thinking blocks of a delta. OpenAI's SDK joins the entries of a list by `index`, and fails
    /// on one that has none.
    fn number_blocks(&mut self, delta: &mut Json<'_>) {
        for block in delta.items_of("thinking_blocks") {
            block.set("index", Json::literal(self.n_blocks.to_string()));
            self.n_blocks += usize::from(block.get("signature").is_some() || block.get("data").is_some());
        }
    }

    /// Collects the reasoning in a message or a delta, and removes its provider-specific forms.
    fn collect(&mut self, message: &mut Json<'_>, is_chat: bool) {
        let texts = ["reasoning_content", "reasoning"].map(|field| message.text_at(field));
        // Mistral has its reasoning in a list of content parts.
        let in_parts = || {
            message
                .items_of("content")
                .flat_map(|part| part.items_of("thinking"))
                .filter_map(|it| it.text_at("text"))
                .collect()
        };
        let text: String = texts.into_iter().flatten().find(|text| !text.is_empty()).unwrap_or_else(in_parts);
        if !text.is_empty() {
            let pending = self.pending.get_or_insert_default();
            pending.text.push_str(&text);
            pending.state.text.extend(self.translation.returns_text.then_some(text));
        }
        for block in take_list(message, "thinking_blocks") {
            self.pending.get_or_insert_default().add_block(block);
        }
        for detail in take_list(message, "reasoning_details") {
            self.pending.get_or_insert_default().add_detail(detail);
        }
        // A chat client gets Gemini's signature where Google's own API puts it.
        let signature =
            |owner: &mut Json<'_>| owner.at(&["extra_content", "google"])?.text_at("thought_signature");
        let on_call = message.items_of("tool_calls").find_map(signature);
        if let Some(signature) = on_call.or_else(|| signature(message)).filter(|_| !is_chat) {
            self.pending.get_or_insert_default().state.signature = Some(signature);
        }
    }
}

fn index_of(choice: &mut Json<'_>) -> u8 {
    choice.get("index").and_then(|index| index.raw().parse().ok()).unwrap_or(0)
}

fn take_list(message: &mut Json<'_>, field: &str) -> Vec<Value> {
    message.remove(field).and_then(|list| serde_json::from_str(list.raw()).ok()).unwrap_or_default()
}

impl Pending {
    /// Adds a thinking block or a fragment of one. A block is complete with its signature.
    fn add_block(&mut self, mut block: Value) {
        self.unsigned.push_str(block["thinking"].as_str().unwrap_or_default());
        if block["signature"].is_string() {
            block["thinking"] = mem::take(&mut self.unsigned).into();
        } else if !block["data"].is_string() {
            return;
        }
        self.state.blocks.extend(to_raw_value(&block).ok());
    }

    /// Adds an entry of `reasoning_details`. OpenRouter streams a text as entries with one type and index.
    fn add_detail(&mut self, detail: Value) {
        let continues = |last: &&mut Value| {
            matches!(detail["type"].as_str(), Some("reasoning.text" | "reasoning.summary"))
                && ["type", "index"].iter().all(|field| last[field] == detail[field])
                && last["signature"].as_str().is_none_or(str::is_empty)
        };
        let (Some(last), Some(fields)) = (self.details.last_mut().filter(continues), detail.as_object())
        else {
            return self.details.push(detail);
        };
        for (name, value) in fields.iter().filter(|(_, value)| !value.is_null()) {
            match (name.as_str(), &mut last[name], value.as_str()) {
                ("text" | "summary", Value::String(text), Some(more)) => text.push_str(more),
                (_, old, _) => *old = value.clone(),
            }
        }
    }
}
