//! Decides whether a response is complete, successful, not empty and free of side effects.
//!
//! The lists name what is safe to replay, so a new finish reason, item, block or part is not cached.

use super::cacheable_request::{SEARCH_TOOLS, is_listed, is_listed_field};
use super::json_events::JsonEvents;
use super::text_fields::{is_string, parse};
use super::tool_calls::{Calls, ToolCall, calls_of_message, field, index_of, list, string_at, text_or_json};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::chat::response::finish_reason::Finish;
use crate::wire::json_scan::borrowed_value::Node;
use std::collections::BTreeMap;

/// The fields of a chat message or delta that accompany an answer.
const MESSAGE_ASIDES: &str = "role annotations channel citations extra_content function_call index name \
    reasoning reasoning_content reasoning_details reasoning_text thinking thinking_blocks thought_signature token_id";
/// The types of blocks, deltas, items and content parts that hold the answer's text.
const TEXTS: &str = "text text_delta output_text";
/// Those that ask the client to run a tool.
const CLIENT_CALLS: &str =
    "tool_use function_call custom_tool_call apply_patch_call computer_call local_shell_call shell_call";
/// Those that accompany an answer: reasoning, citations, summaries and searches.
const ASIDES: &str = "citations_delta compaction compaction_delta file_search_call input_json_delta reasoning \
    redacted_thinking reference signature_delta thinking thinking_delta tool_search_call tool_search_output \
    tool_search_tool_result web_search_call web_search_tool_result x_search_call";
/// The fields of Gemini's parts that answer, besides `text`.
const PART_ANSWERS: &str = "functionCall inlineData";
const PART_ASIDES: &str = "text thought thoughtSignature partMetadata";
/// The values of `toolType` with which Gemini reports a search.
const GEMINI_SEARCHES: &str = "FILE_SEARCH GOOGLE_MAPS GOOGLE_SEARCH_IMAGE GOOGLE_SEARCH_WEB";

/// The check of one response of a chat or completions API.
pub struct AnswerCheck {
    events: JsonEvents,
    answer: Answer,
}

struct Answer {
    api: ClientApi,
    is_stream: bool,
    /// The APIs without choices have the one with index 0.
    choices: BTreeMap<u64, Choice>,
    calls: Calls,
    is_safe: bool,
}

/// The methods of a choice return whether what they have read is safe.
#[derive(Default)]
struct Choice {
    has_content: bool,
    has_ended: bool,
}

/// Returns whether a whole response or stream in this API's format may be cached.
#[must_use]
pub fn is_cacheable_answer(api: ClientApi, body: &[u8], is_stream: bool) -> bool {
    let mut check = AnswerCheck::new(api, is_stream);
    check.feed(body);
    check.events.close(|data| check.answer.read(data));
    !check.has_flaw()
        && !check.answer.choices.is_empty()
        && check.answer.choices.values().all(|choice| choice.has_content)
}

/// Returns whether an embeddings response of OpenAI's or Gemini's API has vectors, none of which is empty.
#[must_use]
pub fn has_vectors(body: &[u8]) -> bool {
    let items = parse(body).and_then(|response| field(response, &["data", "embeddings", "embedding"]));
    let has_vector = |item| field(item, &["embedding", "values"]).is_some_and(is_filled);
    items.is_some_and(|items| items.is_set() && items.items().all(has_vector))
}

impl AnswerCheck {
    /// Starts a response in the internal format. A native stream is only partly decoded into that format, so its
    /// events are left to [`is_cacheable_answer`].
    #[must_use]
    pub fn of_internal_format(is_stream: bool) -> Self {
        let mut check = Self::new(ClientApi::OpenAi, is_stream);
        check.events.skips_native = true;
        check
    }

    fn new(api: ClientApi, is_stream: bool) -> Self {
        let answer =
            Answer { api, is_stream, choices: BTreeMap::new(), calls: Calls::default(), is_safe: true };
        Self { events: JsonEvents::default(), answer }
    }

    /// Takes the next bytes of a stream, or all of a buffered response.
    pub fn feed(&mut self, chunk: &[u8]) {
        if self.answer.is_stream {
            self.events.feed(chunk, |data| self.answer.read(data));
        } else {
            self.answer.read(chunk);
        }
    }

    /// Returns whether the response has something that is not known to be safe, or an unfinished choice or call.
    #[must_use]
    pub fn has_flaw(&self) -> bool {
        let Answer { is_safe, choices, calls, .. } = &self.answer;
        !(*is_safe
            && choices.values().all(|choice| choice.has_ended)
            && calls.iter().all(ToolCall::is_well_formed))
    }
}

impl Answer {
    fn read(&mut self, data: &[u8]) {
        if data.trim_ascii() == b"[DONE]" {
            let is_chat = matches!(self.api, ClientApi::OpenAi | ClientApi::Completions);
            return self.choices.values_mut().for_each(|choice| choice.has_ended |= is_chat);
        }
        self.is_safe = self.is_safe && parse(data).is_some_and(|event| self.read_event(event));
    }

    fn read_event(&mut self, event: Node<'_>) -> bool {
        self.calls.read(event);
        let (choices, is_stream) = (&mut self.choices, self.is_stream);
        match self.api {
            _ if has(event, "error") => false,
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => list(event, "choices")
                .all(|it| choices.entry(index_of(it)).or_default().read_chat(it, is_stream)),
            ClientApi::Gemini => {
                !event.all("promptFeedback").any(|feedback| has(feedback, "blockReason"))
                    && list(event, "candidates")
                        .all(|it| choices.entry(index_of(it)).or_default().read_candidate(it))
            }
            ClientApi::Anthropic if is_stream => choices.entry(0).or_default().read_messages_event(event),
            ClientApi::Anthropic => choices.entry(0).or_default().read_message(event),
            ClientApi::Responses if is_stream => choices.entry(0).or_default().read_responses_event(event),
            ClientApi::Responses => choices.entry(0).or_default().read_response(event),
        }
    }
}

impl Choice {
    /// Reads the finish reason in a field, and the provider's own beside it.
    fn read_end(&mut self, object: Node<'_>, name: &str) -> bool {
        self.has_ended |= has(object, name);
        let is_normal =
            |reason| matches!(Finish::of(&text_or_json(reason), None), Finish::Stop | Finish::ToolCalls);
        object.all(name).chain(object.all("native_finish_reason")).all(is_normal) && !has(object, "error")
    }

    fn read_text(&mut self, text: Option<Node<'_>>) -> bool {
        self.has_content = self.has_content || text.is_some_and(|text| !text_or_json(text).trim().is_empty());
        text.is_none_or(is_string)
    }

    fn read_chat(&mut self, choice: Node<'_>, is_stream: bool) -> bool {
        // Some servers give no reason for a normal end. Their streams are complete with `[DONE]`.
        self.has_ended |= !is_stream;
        let message = field(choice, &["message", "delta"]).unwrap_or_default();
        self.has_content = self.has_content
            || calls_of_message(message).next().is_some()
            || has(message, "images")
            || message.all("audio").any(|audio| has(audio, "data"));
        let is_safe =
            message.fields().filter(|(_, value)| is_filled(*value)).all(|(name, value)| match &*name {
                "content" => value.items().all(|part| self.read_block(part)),
                "audio" | "images" => true,
                "tool_calls" => {
                    value.items().all(|it| matches!(&*string_at(it, &["type"]), "" | "function" | "custom"))
                }
                // Groq's.
                "executed_tools" => value.items().all(|tool| string_at(tool, &["type"]) == "search"),
                // LiteLLM's, when it is the provider.
                "provider_specific_fields" => {
                    value.fields().all(|(name, it)| !is_filled(it) || is_listed(MESSAGE_ASIDES, &name))
                }
                name => is_listed(MESSAGE_ASIDES, name),
            });
        is_safe && self.read_text(choice.get("text")) && self.read_end(choice, "finish_reason")
    }

    fn read_candidate(&mut self, candidate: Node<'_>) -> bool {
        let mut parts = candidate.all("content").flat_map(|content| list(content, "parts"));
        parts.all(|part| self.read_part(part))
            && !candidate.all("urlContextMetadata").any(|it| has(it, "urlMetadata"))
            && self.read_end(candidate, "finishReason")
    }

    fn read_part(&mut self, part: Node<'_>) -> bool {
        let is_answer = !has(part, "thought");
        part.fields().filter(|(_, value)| !value.is_null()).all(|(name, value)| match &*name {
            "text" if is_answer => self.read_text(Some(value)),
            "toolCall" | "toolResponse" => is_listed(GEMINI_SEARCHES, &string_at(value, &["toolType"])),
            name if is_listed_field(PART_ANSWERS, name) => {
                self.has_content |= is_answer;
                true
            }
            name => is_listed_field(PART_ASIDES, name),
        })
    }

    fn read_messages_event(&mut self, event: Node<'_>) -> bool {
        let inner = field(event, &["delta", "content_block", "message"]).unwrap_or_default();
        match &*string_at(event, &["type"]) {
            "message_start" | "message_delta" => self.read_message(inner),
            "content_block_start" | "content_block_delta" => self.read_block(inner),
            kind => matches!(kind, "content_block_stop" | "message_stop" | "ping"),
        }
    }

    fn read_message(&mut self, message: Node<'_>) -> bool {
        list(message, "content").all(|block| self.read_block(block))
            && !has(message, "container")
            && self.read_end(message, "stop_reason")
    }

    /// The other events belong to an item, which is read when it is done.
    fn read_responses_event(&mut self, event: Node<'_>) -> bool {
        match &*string_at(event, &["type"]) {
            "response.output_item.done" => event.all("item").all(|item| self.read_item(item)),
            "response.completed" => event.all("response").all(|response| self.read_response(response)),
            kind => !matches!(kind, "error" | "response.failed" | "response.incomplete"),
        }
    }

    fn read_response(&mut self, response: Node<'_>) -> bool {
        list(response, "output").all(|item| self.read_item(item))
            && !response.all("incomplete_details").any(|details| has(details, "reason"))
            && self.read_end(response, "status")
    }

    fn read_item(&mut self, item: Node<'_>) -> bool {
        let is_safe = match &*string_at(item, &["type"]) {
            "message" => list(item, "content").all(|part| self.read_block(part)),
            _ => self.read_block(item),
        };
        is_safe && matches!(&*string_at(item, &["status"]), "" | "completed")
    }

    fn read_block(&mut self, block: Node<'_>) -> bool {
        let is_for_client = || string_at(block, &["execution"]) == "client";
        match &*string_at(block, &["type"]) {
            _ if is_string(block) => self.read_text(Some(block)),
            kind if is_listed(TEXTS, kind) => self.read_text(block.get("text")),
            kind if is_listed(CLIENT_CALLS, kind) || (kind == "tool_search_call" && is_for_client()) => {
                self.has_content = true;
                block.all("environment").all(|it| string_at(it, &["type"]) == "local")
            }
            "server_tool_use" => is_listed(SEARCH_TOOLS, &string_at(block, &["name"])),
            // A search that failed has an error in place of its results.
            kind => {
                is_listed(ASIDES, kind) && !block.all("content").any(|content| has(content, "error_code"))
            }
        }
    }
}

fn has(object: Node<'_>, name: &str) -> bool {
    object.all(name).any(is_filled)
}

fn is_filled(value: Node<'_>) -> bool {
    value.is_set() && !matches!(value.raw(), r#""""# | "{}")
}
