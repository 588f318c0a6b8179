//! Decodes the messages and content blocks of a Messages API request.

use super::tools::decode_tool;
use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::chat::request::conversation::BILLING_LINE;
use crate::clients::unsupported_fields::{Losses, ToolList};
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::string_value;
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::borrow::Cow;

const CONTENT: &str = "messages.content";

/// A content block of any type.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Block<'a> {
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    text: Option<&'a RawValue>,
    /// An object, except in a search result.
    #[serde(borrow)]
    source: Option<&'a RawValue>,
    #[serde(borrow)]
    title: Option<&'a RawValue>,
    #[serde(borrow)]
    id: Option<&'a RawValue>,
    #[serde(borrow, alias = "tool_name")]
    name: Option<&'a RawValue>,
    #[serde(borrow)]
    input: Option<&'a RawValue>,
    #[serde(borrow)]
    tool_use_id: Option<&'a RawValue>,
    #[serde(borrow)]
    content: Option<&'a RawValue>,
    #[serde(borrow)]
    tool: Option<&'a RawValue>,
    #[serde(borrow)]
    definition: Option<&'a RawValue>,
    #[serde(borrow)]
    cache_control: Option<&'a RawValue>,
    #[serde(borrow)]
    context: Option<&'a RawValue>,
    #[serde(borrow)]
    citations: Option<&'a RawValue>,
    is_error: Option<bool>,
    tools: Option<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Source<'a> {
    #[serde(rename = "type")]
    kind: String,
    media_type: String,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
    #[serde(borrow)]
    content: Option<&'a RawValue>,
    url: String,
}

/// A decoder for the system prompt and the messages.
#[derive(Default)]
pub(super) struct MessageDecoder<'a> {
    /// The request.
    pub(super) root: Node<'a>,
    /// The content that is being decoded. Its part of the index is searched faster than the whole.
    pub(super) content: Node<'a>,
    pub(super) messages: Vec<Message<'a>>,
    /// The tools of the request, to which a message may add.
    pub(super) tools: ToolList<'a>,
    pub(super) losses: Losses,
    /// Whether any content may cost more than its bytes, so that the scan for billable features must read it.
    /// It is also set if a message was decoded by what its text says.
    pub(super) needs_scan: bool,
}

impl<'a> MessageDecoder<'a> {
    /// Returns whether it has left out a billing line.
    pub(super) fn system(&mut self, content: &'a RawValue) -> Result<bool, Untranslatable> {
        self.content = self.root.inner(content);
        let mut parts = self.parts(content)?;
        let n_parts = parts.len();
        parts.retain(|part| !matches!(part, Part::Text { text: Text::Raw(raw), .. } if raw.get().starts_with(BILLING_LINE)));
        let had_line = parts.len() < n_parts;
        self.push("system", parts);
        Ok(had_line)
    }

    pub(super) fn message(&mut self, message: &InputMessage<'a>) -> Result<(), Untranslatable> {
        self.needs_scan |= message.tools.is_some();
        self.content = self.root.inner(message.content);
        match (&*message.role, Text::of(message.content)) {
            ("system", _) => self.needs_scan |= self.system(message.content)?,
            ("user", Some(text)) => self.push("user", vec![Part::text(text)]),
            ("assistant", Some(text)) => self.push("assistant", vec![Part::text(text)]),
            ("user", None) => self.user(message.content)?,
            ("assistant", None) => self.assistant(message.content)?,
            (_, _) => return Err(Untranslatable::Unreadable { field: "messages.role" }),
        }
        Ok(())
    }

    /// Decodes a list of blocks, or one block.
    fn read<T: Deserialize<'a>>(&self, raw: &'a RawValue) -> Result<T, Untranslatable> {
        self.content.decode_inner(raw).map_err(|_| Untranslatable::Unreadable { field: CONTENT })
    }

    fn push(&mut self, role: &'static str, parts: Vec<Part<'a>>) {
        if !parts.is_empty() {
            self.messages.push(Message { role, content: Content::of(parts), ..Message::default() });
        }
    }

    /// Decodes a user message. Its tool results become separate messages, which come first.
    fn user(&mut self, content: &'a RawValue) -> Result<(), Untranslatable> {
        let mut parts = Vec::new();
        for raw in self.read::<Vec<_>>(content)? {
            let block: Block<'a> = self.read(raw)?;
            if block.kind != "tool_result" {
                self.add_part(raw, &block, &mut parts)?;
                continue;
            }
            self.needs_scan |= block.tools.is_some();
            let result = block.content.map_or(Ok(Vec::new()), |content| self.parts(content))?;
            self.messages.push(Message {
                role: "tool",
                content: Content::of(result),
                tool_call_id: block.tool_use_id.and_then(string_value),
                is_error: block.is_error.unwrap_or(false),
                cache_control: block.cache_control,
                ..Message::default()
            });
        }
        self.push("user", parts);
        Ok(())
    }

    fn assistant(&mut self, content: &'a RawValue) -> Result<(), Untranslatable> {
        let (mut message, mut parts) = (Message { role: "assistant", ..Message::default() }, Vec::new());
        for raw in self.read::<Vec<_>>(content)? {
            let block: Block<'a> = self.read(raw)?;
            match &*block.kind {
                "thinking" | "redacted_thinking" => message.thinking_blocks.push(Cow::Borrowed(raw)),
                "tool_use" => message.tool_calls.push(call(&block)?),
                // The work of a hosted tool. The text that follows has what the model made of it.
                kind if kind.ends_with("_tool_use") || kind.ends_with("_tool_result") => {
                    self.needs_scan = true;
                    self.losses.ignore_if(true, &format!("{CONTENT}.{kind}"));
                }
                _ => self.add_part(raw, &block, &mut parts)?,
            }
        }
        self.messages.push(Message { content: Content::of(parts), ..message });
        Ok(())
    }

    /// Decodes content, which is a string or a list of blocks.
    fn parts(&mut self, content: &'a RawValue) -> Result<Vec<Part<'a>>, Untranslatable> {
        if let Some(text) = Text::of(content) {
            return Ok(vec![Part::text(text)]);
        }
        let mut parts = Vec::new();
        for raw in self.read::<Vec<_>>(content)? {
            self.add_part(raw, &self.read(raw)?, &mut parts)?;
        }
        Ok(parts)
    }

    fn add_part(
        &mut self,
        raw: &'a RawValue,
        block: &Block<'a>,
        parts: &mut Vec<Part<'a>>,
    ) -> Result<(), Untranslatable> {
        self.needs_scan |= block.kind != "text";
        let source: Source<'a> = block.source.and_then(|raw| self.read(raw).ok()).unwrap_or_default();
        self.losses.ignore_if(block.context.is_some(), "messages.content.context");
        self.losses
            .ignore_if(block.citations.is_some_and(|it| it.get() != "[]"), "messages.content.citations");
        self.losses.ignore_if(block.title.is_some() && source.kind == "text", "messages.content.title");
        // Only the content that the scan for billable features reads, so that no media go unreserved.
        let content = if block.kind == "document" {
            source.content.filter(|_| source.kind == "content")
        } else {
            block.content
        };
        let part = match (&*block.kind, content) {
            ("text", _) => block.text.and_then(Text::of).map(Part::text),
            ("image", _) => {
                source.to_url().map(|url| Part::image(ImageUrl { url: url.into(), detail: None }))
            }
            ("document" | "search_result", Some(content)) => {
                let labels = [block.title, block.source].into_iter().flatten().filter_map(Text::of);
                parts.extend(labels.map(Part::text).chain(self.parts(content)?));
                parts.pop()
            }
            ("document", None) => document(&source, block),
            ("tool_reference", _) => tool_notice(block.name, "now"),
            (kind @ ("tool_addition" | "tool_removal"), _) => {
                let tool: Block<'a> = block.tool.map(|tool| self.read(tool)).transpose()?.unwrap_or_default();
                tool.definition
                    .map(|definition| decode_tool(self.root, definition, &mut self.tools))
                    .transpose()?;
                let defined = tool.definition.map(|it| self.read::<Block<'a>>(it)).transpose()?;
                let name = tool.name.or(defined.and_then(|it| it.name));
                tool_notice(name, if kind == "tool_addition" { "now" } else { "no longer" })
            }
            (_, _) => None,
        };
        parts.push(
            part.map_or_else(
                || self.losses.native_part(raw, CONTENT),
                |part| part.marked(block.cache_control),
            ),
        );
        Ok(())
    }
}

/// A message of the request.
#[derive(Deserialize)]
pub(super) struct InputMessage<'a> {
    #[serde(borrow)]
    role: Cow<'a, str>,
    #[serde(borrow)]
    content: &'a RawValue,
    tools: Option<IgnoredAny>,
}

/// Writes a block that loads or removes a tool as text.
fn tool_notice<'a>(name: Option<&RawValue>, when: &str) -> Option<Part<'a>> {
    Some(Part::text(format!("The tool {} is {when} available.", string_value(name?)?).into()))
}

fn call<'a>(block: &Block<'a>) -> Result<Call<'a>, Untranslatable> {
    let text = |value: Option<&'a RawValue>| {
        value.and_then(string_value).ok_or(Untranslatable::Unreadable { field: CONTENT })
    };
    let mut call =
        Call::new(text(block.id)?, text(block.name)?, block.input.map_or("{}", RawValue::get).into());
    call.cache_control = block.cache_control;
    Ok(call)
}

fn document<'a>(source: &Source<'a>, block: &Block<'a>) -> Option<Part<'a>> {
    if source.kind == "text" {
        let document_title =
            block.citations.map(|_| block.title.and_then(Text::of).unwrap_or_else(|| "".into()));
        return Some(Part::Text { text: Text::of(source.data?)?, document_title, cache_control: None });
    }
    Some(Part::file(File {
        filename: block.title.and_then(string_value),
        file_data: source.to_url()?.into(),
    }))
}

impl Source<'_> {
    /// Returns the source's URL. Inline data becomes a `data:` URL (RFC 2397).
    fn to_url(&self) -> Option<String> {
        match self.kind.as_str() {
            "url" => Some(self.url.clone()),
            "base64" => {
                let bytes = self.data.and_then(string_value)?;
                Some(format!("data:{};base64,{bytes}", self.media_type))
            }
            _ => None,
        }
    }
}
