//! Decodes the input items of a Responses API request into chat messages.

use super::tools::{TOOL_SEARCH, decode_tools};
use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::chat::sealed_reasoning_state::is_token;
use crate::clients::unsupported_fields::{Losses, ToolList};
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::string_value;
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;

const INPUT: &str = "input";

const CONTENT: &str = "input.content";

/// The items that record the work of a hosted tool. The message that follows has what the model made of it.
const HOSTED_ITEMS: [&str; 7] = [
    "code_interpreter_call",
    "file_search_call",
    "mcp_call",
    "mcp_list_tools",
    "tool_search_call",
    "tool_search_output",
    "web_search_call",
];

/// An input item of any type. A message may omit its `type`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Item<'a> {
    #[serde(rename = "type")]
    kind: Option<String>,
    role: Option<String>,
    #[serde(borrow)]
    content: Option<&'a RawValue>,
    #[serde(borrow)]
    call_id: Option<&'a RawValue>,
    #[serde(borrow)]
    name: Option<&'a RawValue>,
    namespace: Option<Cow<'a, str>>,
    /// A string in a function call, and an object in a search for tools.
    #[serde(borrow)]
    arguments: Option<&'a RawValue>,
    /// The text of a custom tool's call.
    #[serde(borrow)]
    input: Option<&'a RawValue>,
    #[serde(borrow)]
    output: Option<&'a RawValue>,
    #[serde(borrow)]
    tools: Option<Vec<&'a RawValue>>,
    #[serde(borrow)]
    encrypted_content: Option<&'a RawValue>,
}

/// A content part of any type.
#[derive(Default, Deserialize)]
#[serde(default)]
struct InputPart<'a> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(borrow)]
    text: Option<&'a RawValue>,
    #[serde(borrow)]
    refusal: Option<&'a RawValue>,
    image_url: Option<String>,
    #[serde(borrow)]
    detail: Option<&'a RawValue>,
    file_data: Option<String>,
    file_url: Option<String>,
    filename: Option<Cow<'a, str>>,
    #[serde(borrow)]
    input_audio: Option<&'a RawValue>,
}

/// A decoder for `input`.
#[derive(Default)]
pub(super) struct ItemDecoder<'a> {
    /// The request.
    pub(super) root: Node<'a>,
    pub(super) messages: Vec<Message<'a>>,
    /// The tools of the request, to which an item may add.
    pub(super) tools: ToolList<'a>,
    pub(super) losses: Losses,
}

impl<'a> ItemDecoder<'a> {
    /// Decodes a string, which has the given role, or a list of items.
    pub(super) fn decode(&mut self, input: &'a RawValue, role: &'static str) -> Result<(), Untranslatable> {
        if let Some(text) = Text::of(input) {
            self.push(role, Content::Text(text));
            return Ok(());
        }
        let unreadable = |_| Untranslatable::Unreadable { field: INPUT };
        for raw in self.root.decode_inner::<Vec<&RawValue>>(input).map_err(unreadable)? {
            self.item(raw, self.root.decode_inner(raw).map_err(unreadable)?)?;
        }
        Ok(())
    }

    fn item(&mut self, raw: &'a RawValue, mut item: Item<'a>) -> Result<(), Untranslatable> {
        let kind = item.kind.as_deref().unwrap_or("message");
        let adds_tools = matches!(kind, "additional_tools" | "message" | "tool_search_output");
        let added = item.tools.take().filter(|_| adds_tools).unwrap_or_default();
        let loaded = decode_tools(self.root, added, None, &mut self.tools)?;
        match (kind, item.call_id) {
            ("message", _) => self.message(&item)?,
            ("function_call" | "custom_tool_call", _) | ("tool_search_call", Some(_)) => {
                let call = call(item).ok_or(Untranslatable::Unreadable { field: INPUT })?;
                self.assistant().tool_calls.push(call);
            }
            ("function_call_output" | "custom_tool_call_output", _) => {
                let output =
                    self.content(item.output.ok_or(Untranslatable::Unreadable { field: "input.output" })?)?;
                self.push("tool", output).tool_call_id = item.call_id.and_then(string_value);
            }
            ("tool_search_output", Some(id)) => {
                let output = format!("These tools are now available: [{}]", loaded.join(", "));
                self.push("tool", Content::Text(output.into())).tool_call_id = string_value(id);
            }
            ("additional_tools", _) => {}
            ("reasoning", _) => match item.encrypted_content.and_then(string_value).filter(|it| is_token(it))
            {
                Some(token) => self.assistant().add_reasoning_token(&token),
                None => self.losses.ignore_if(true, "input.reasoning"),
            },
            (kind, _) if HOSTED_ITEMS.contains(&kind) => {
                self.losses.ignore_if(true, &format!("input.{kind}"));
            }
            (_, _) => {
                let part = self.losses.native_part(raw, INPUT);
                self.push("user", Content::Parts(vec![part]));
            }
        }
        Ok(())
    }

    fn push(&mut self, role: &'static str, content: Content<'a>) -> &mut Message<'a> {
        self.messages.push(Message { role, content, ..Message::default() });
        self.messages.last_mut().expect("it was just added")
    }

    /// Returns the last message if it is the model's, or else a new one.
    fn assistant(&mut self) -> &mut Message<'a> {
        if self.messages.last().is_none_or(|last| last.role != "assistant") {
            return self.push("assistant", Content::Empty);
        }
        self.messages.last_mut().expect("it was just checked")
    }

    fn message(&mut self, item: &Item<'a>) -> Result<(), Untranslatable> {
        let role = match item.role.as_deref() {
            Some("user") => "user",
            Some("assistant") => "assistant",
            Some("system" | "developer") => "system",
            _ => return Err(Untranslatable::Unreadable { field: "input.role" }),
        };
        let content = self.content(item.content.ok_or(Untranslatable::Unreadable { field: CONTENT })?)?;
        self.push(role, content);
        Ok(())
    }

    fn content(&mut self, content: &'a RawValue) -> Result<Content<'a>, Untranslatable> {
        if let Some(text) = Text::of(content) {
            return Ok(Content::Text(text));
        }
        let unreadable = |_| Untranslatable::Unreadable { field: CONTENT };
        let mut parts = Vec::new();
        for raw in self.root.decode_inner::<Vec<&RawValue>>(content).map_err(unreadable)? {
            let known = part(self.root.decode_inner(raw).map_err(unreadable)?);
            parts.push(known.unwrap_or_else(|| self.losses.native_part(raw, CONTENT)));
        }
        Ok(Content::of(parts))
    }
}

/// Converts the call of any tool that the client runs to the call of its function.
fn call(item: Item<'_>) -> Option<Call<'_>> {
    let arguments = match (item.input, item.arguments) {
        (Some(input), _) => format!(r#"{{"input":{}}}"#, input.get()).into(),
        (None, Some(arguments)) => string_value(arguments).unwrap_or_else(|| arguments.get().into()),
        (None, None) => "{}".into(),
    };
    let is_search = item.kind.as_deref() == Some("tool_search_call");
    let name = if is_search { TOOL_SEARCH.into() } else { string_value(item.name?)? };
    Some(Call::new(string_value(item.call_id?)?, name, arguments).in_namespace(item.namespace))
}

fn part(input: InputPart<'_>) -> Option<Part<'_>> {
    match input.kind.as_str() {
        "input_text" | "output_text" | "text" => input.text.and_then(Text::of).map(Part::text),
        "refusal" => input.refusal.and_then(Text::of).map(Part::text),
        "input_image" => Some(Part::image(ImageUrl { url: input.image_url?.into(), detail: input.detail })),
        "input_file" => Some(Part::file(File {
            filename: input.filename,
            file_data: input.file_data.or(input.file_url)?.into(),
        })),
        "input_audio" => {
            input.input_audio.map(|audio| Part::InputAudio { input_audio: Cow::Borrowed(audio) })
        }
        _ => None,
    }
}
