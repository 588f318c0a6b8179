//! Recognises the earlier turns that a request continues, and bounds its prompt by their usage plus what is new.
//!
//! A turn is named by a digest of everything that reaches the model. Any edit of the history, the tools or the
//! settings therefore gives other digests, for which no usage is known.

use super::ChatRequest;
use super::billable_features::Features;
use super::billable_features::hosted_tool_types::HostedTool;
use super::prompt_token_bound::{ModelBounds, normalisation_growth};
use super::tokenized_bound::NON_PROMPT_FIELDS;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::operation::Operation;
use crate::wire::json_scan::borrowed_value::Node;
use quorate_domain::Tokens;
use sha2::{Digest, Sha256};

/// The start of the line that Claude Code puts before its system prompt, as JSON. The line is for Anthropic,
/// and differs in every request.
pub(crate) const BILLING_LINE: &str = "\"x-anthropic-billing-header:";

/// Precedes the id of the previous interaction, which the view of an interaction has as its `cachedContent`.
pub(crate) const STORED_INTERACTION: &str = "interactions/";

/// Fields that agents move or change from turn to turn, and that no model reads.
const MARKS: &[&str] = &["cache_control", "client_metadata", "prompt_cache_breakpoint"];

/// The most messages that a request can add and still be recognised. Each parallel tool call adds up to two.
const NEW_MESSAGES_MAX: usize = 63;

/// The part of a prompt that an earlier turn's usage covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KnownPart {
    /// The settings, and this many of the messages.
    Messages(usize),
    /// The conversation that the provider stores, and nothing of the body.
    Stored,
}

/// A chat request as a turn of a conversation.
#[derive(Clone, Copy, Debug)]
pub struct Conversation<'a> {
    request: &'a ChatRequest,
    api: ClientApi,
    root: Node<'a>,
}

impl<'a> Conversation<'a> {
    /// Returns `None` unless the request's usage tells the size of its prompt, and that size cannot change.
    #[must_use]
    pub fn of(request: &'a ChatRequest) -> Option<Self> {
        let features = request.features();
        // An OpenAI conversation grows between two requests that are alike.
        let can_grow =
            features.has_opaque_content && request.client_json().root().all("conversation").next().is_some();
        let is_stable = request.operation() == Operation::Chat
            && !features.has_linked_media
            && !features.has_hidden_pass
            && !features.hosted.iter().any(|it| it.tool == HostedTool::ToolSearch)
            && features.without_allowance.is_none()
            && !can_grow;
        is_stable.then(|| Self { request, api: request.native().0, root: request.client_json().root() })
    }

    /// Returns the digest of the request up to each of its last messages. The last is that of the whole request.
    ///
    /// A request that ends with the model's own words has none, because these may be trimmed until another message
    /// follows them.
    #[must_use]
    pub fn digests(&self) -> Vec<(KnownPart, [u8; 32])> {
        if !self.messages().last().is_some_and(is_input) {
            return Vec::new();
        }
        let mut hasher = Sha256::new_with_prefix([self.api as u8]);
        for (name, value) in self.root.fields() {
            if name != self.list_name() && !NON_PROMPT_FIELDS.contains(&&*name) {
                hash_field(&mut hasher, &name, value, name == "system" && self.api == ClientApi::Anthropic);
            }
        }
        let oldest = self.messages().count().saturating_sub(NEW_MESSAGES_MAX);
        let digest = |(message, count): (Node<'_>, usize)| {
            hasher.update([0]);
            hasher.update(if message.is_object() { "" } else { message.raw() });
            message
                .fields()
                .for_each(|(name, value)| hash_field(&mut hasher, &name, value, name == "content"));
            (count >= oldest && is_input(message))
                .then(|| (KnownPart::Messages(count), hasher.clone().finalize().into()))
        };
        self.messages().zip(1..).filter_map(digest).collect()
    }

    /// Returns the provider's id of the stored turn that the request continues.
    #[must_use]
    pub fn previous_id(&self) -> Option<String> {
        if self.api == ClientApi::Gemini {
            return self.root.text_at("cachedContent")?.strip_prefix(STORED_INTERACTION).map(str::to_owned);
        }
        let id = if self.request.has_thread() {
            self.root.get("thread")?.text_at("previous_message_id")
        } else {
            self.root.text_at("previous_response_id").filter(|_| self.request.has_stored_context())
        };
        Some(id?.into_owned())
    }

    /// Returns the settings that decide how much of a stored conversation the model reads.
    #[must_use]
    pub fn context_settings(&self) -> String {
        let context = self.root.all("reasoning").flat_map(|it| it.all("context"));
        let thinking = self.root.all("thinking").flat_map(|it| it.all("type"));
        let editing = self.root.all("truncation").chain(self.root.all("context_management"));
        context.chain(thinking).chain(editing).map(Node::raw).collect()
    }

    /// Returns the most tokens that the prompt can have beyond a known part, unless that has no bound.
    #[must_use]
    pub fn added_to(&self, known: KnownPart, model: &ModelBounds) -> Option<Tokens> {
        let is_id = |name: &str| matches!(name, "cachedContent" | "previous_response_id" | "thread");
        let new: Vec<_> = match known {
            KnownPart::Stored => self.root.fields().filter(|(name, _)| !is_id(name)).collect(),
            KnownPart::Messages(count) => {
                let lines = self.root.all("system").flat_map(Node::items).filter(|it| is_billing_line(*it));
                let messages = self.messages().skip(count).map(|it| (self.list_name().into(), it));
                lines.map(|line| ("system".into(), line)).chain(messages).collect()
            }
        };
        let features = Features::of_fields(self.api, self.request.client_json(), &new);
        let has_stored_item = self.request.has_stored_context()
            && new.iter().flat_map(|(_, value)| value.items()).any(is_stored_reasoning);
        if has_stored_item || features.loads_tools || features.has_opaque_content {
            return None;
        }
        let size = |value: Node<'_>| value.raw().len() as u64 + normalisation_growth(value.raw().as_bytes());
        let bytes: u64 = new.iter().map(|(name, value)| name.len() as u64 + size(*value)).sum();
        let text = Tokens::new(bytes - features.media_bytes() + features.translated_tool_tokens);
        let media = self.request.media_bound(&features, model).ok()?;
        Some(text.saturating_add(media).saturating_add(self.request.overhead(&model.overhead)))
    }

    const fn list_name(&self) -> &'static str {
        match self.api {
            ClientApi::Responses => "input",
            ClientApi::Gemini => "contents",
            ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions | ClientApi::Anthropic => {
                "messages"
            }
        }
    }

    fn messages(&self) -> impl Iterator<Item = Node<'a>> {
        self.root.get(self.list_name()).into_iter().flat_map(Node::items)
    }
}

/// Hashes a field. Among `has_blocks`, a string equals a text block, which clients turn it into to mark it.
fn hash_field(hasher: &mut Sha256, name: &str, value: Node<'_>, has_blocks: bool) {
    if MARKS.contains(&name) {
        return;
    }
    // JSON has no control characters other than white space, so these separate its values.
    hasher.update([1]);
    hasher.update((name.len() as u64).to_le_bytes());
    hasher.update(name);
    if !has_blocks {
        return hasher.update(value.raw());
    }
    for block in value.items().filter(|it| name != "system" || !is_billing_line(*it)) {
        if !block.is_object() {
            hash_field(hasher, "text", block, false);
        }
        let fields = block.fields().filter(|(name, value)| (&**name, value.raw()) != ("type", r#""text""#));
        fields.for_each(|(name, value)| hash_field(hasher, &name, value, false));
        hasher.update([2]);
    }
    hasher.update([3]);
}

/// Checks whether a message is the user's, the system's or a tool's.
fn is_input(message: Node<'_>) -> bool {
    match message.text_at("role").as_deref() {
        Some(role) => matches!(role, "user" | "tool" | "function" | "system" | "developer"),
        None => message.text_at("type").is_none_or(|kind| kind.ends_with("_output")),
    }
}

fn is_billing_line(block: Node<'_>) -> bool {
    block.get("text").is_some_and(|text| text.raw().starts_with(BILLING_LINE))
}

fn is_stored_reasoning(item: Node<'_>) -> bool {
    item.text_at("type").as_deref() == Some("reasoning")
        && item.text_at("encrypted_content").is_none_or(|content| content.is_empty())
}

#[cfg(test)]
mod tests;
