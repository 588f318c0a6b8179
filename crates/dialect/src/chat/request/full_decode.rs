//! Decodes a chat request fully, for translation to a provider of another API.
//!
//! Schemas and arguments keep their original bytes, because the order of their fields affects the model.
//! Fields that no translator reads remain, so they can be reported as ignored.

use super::decode_content_parts::{Part, parts_of};
use super::decode_tools::{self, Tool, ToolChoice, ToolName, WebSearch};
use crate::chat::sealed_reasoning_state::ReasoningState;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::string_value;
use crate::wire::lazy_json_string::Text;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::{RawValue, RawValueBuf, to_raw_value};
use serde::Deserialize;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// A fully decoded chat request.
#[derive(Debug)]
pub(crate) struct ParsedRequest<'a> {
    pub(crate) model: Cow<'a, str>,
    pub(crate) is_stream: bool,
    /// The length of the body, which that of its translation is close to.
    pub(crate) n_bytes: usize,
    /// The output limit for each choice, in tokens.
    pub(crate) output_limit: Option<u64>,
    pub(crate) turns: Vec<Turn<'a>>,
    pub(crate) tools: Vec<Tool<'a>>,
    pub(crate) web_search: Option<WebSearch<'a>>,
    pub(crate) tool_choice: Option<ToolChoice<'a>>,
    pub(crate) stops: Vec<Cow<'a, str>>,
    pub(crate) format: ResponseFormat<'a>,
    pub(crate) effort: Option<Cow<'a, str>>,
    pub(crate) end_user: Option<Cow<'a, str>>,
    /// Which of OpenAI's two fields named the end user.
    pub(crate) end_user_field: &'static str,
    /// The names of the fields that were dropped so far.
    pub(crate) ignored: BTreeSet<String>,
    /// All other fields.
    pub(crate) rest: ObjectReader<'a>,
}

/// One message of the conversation.
#[derive(Debug)]
pub(crate) enum Turn<'a> {
    /// A system or developer message.
    System(Vec<Part<'a>>),
    /// A user message.
    User(Vec<Part<'a>>),
    /// An earlier response of the model.
    Assistant(Assistant<'a>),
    /// A tool result.
    Tool(ToolResult<'a>),
}

/// An earlier response of the model.
#[derive(Debug, Default)]
pub(crate) struct Assistant<'a> {
    /// The reasoning as the client sent it, until `fit` leaves only what the target can read.
    pub(crate) reasoning: ReasoningState,
    pub(crate) parts: Vec<Part<'a>>,
    pub(crate) calls: Vec<Call<'a>>,
}

/// The result of a tool call.
#[derive(Debug)]
pub(crate) struct ToolResult<'a> {
    /// The call's id.
    pub(crate) call: Cow<'a, str>,
    pub(crate) parts: Vec<Part<'a>>,
    /// Whether the result is an error, as in Anthropic's `is_error`.
    pub(crate) is_error: bool,
}

/// A tool call by the model.
#[derive(Debug)]
pub(crate) struct Call<'a> {
    pub(crate) id: Cow<'a, str>,
    pub(crate) tool: ToolName<'a>,
    /// Always a JSON object.
    pub(crate) arguments: RawValueBuf,
    /// Anthropic's `cache_control`.
    pub(crate) cache: Option<&'a RawValue>,
}

/// The required format of the response.
#[derive(Debug)]
pub(crate) enum ResponseFormat<'a> {
    Text,
    /// Any JSON.
    Json,
    Schema(NamedSchema<'a>),
}

/// The schema that the response must match.
#[derive(Debug, serde::Serialize, Deserialize)]
pub(crate) struct NamedSchema<'a> {
    #[serde(borrow, default)]
    pub(crate) name: Cow<'a, str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) strict: Option<bool>,
    #[serde(borrow)]
    pub(crate) schema: &'a RawValue,
}

impl<'a> Turn<'a> {
    pub(crate) const fn parts(&mut self) -> &mut Vec<Part<'a>> {
        match self {
            Self::System(parts)
            | Self::User(parts)
            | Self::Assistant(Assistant { parts, .. })
            | Self::Tool(ToolResult { parts, .. }) => parts,
        }
    }

    pub(crate) const fn as_assistant(&mut self) -> Option<&mut Assistant<'a>> {
        if let Self::Assistant(assistant) = self { Some(assistant) } else { None }
    }
}

impl<'a> ParsedRequest<'a> {
    /// Decodes a body that [`ChatRequest`](super::ChatRequest) has accepted.
    ///
    /// # Errors
    /// The request is malformed, or uses a feature that cannot be translated.
    pub(crate) fn read(root: Node<'a>) -> Result<Self, Untranslatable> {
        let mut rest = ObjectReader::of_node(root)?;
        if rest.take::<u64>("n")?.is_some_and(|n| n > 1) {
            return Err(Untranslatable::Unsupported { field: "n" });
        }
        for field in ["functions", "audio", "plugins", "prediction"] {
            rest.reject(field)?;
        }
        // Translated streams always report their usage.
        rest.take::<&RawValue>("stream_options")?;
        let limits = (rest.take("max_tokens")?, rest.take("max_completion_tokens")?);
        let users = (rest.take::<Cow<'_, str>>("user")?, rest.take::<Cow<'_, str>>("safety_identifier")?);
        let mut ignored = BTreeSet::new();
        let search_options = rest.take::<ObjectReader<'_>>("web_search_options").unwrap_or_default();
        ignored.extend(
            search_options
                .iter()
                .flat_map(ObjectReader::remaining)
                .map(|it| format!("web_search_options.{it}")),
        );
        let messages: Vec<ObjectReader<'a>> = rest.take("messages")?.unwrap_or_default();
        let turns = messages.into_iter().map(|message| turn(root, message, &mut ignored));
        let (mut tools, web_search) = decode_tools::tools(rest.take("tools")?.unwrap_or_default())?;
        let choice = rest.take("tool_choice")?.map(|choice| decode_tools::tool_choice(choice, &mut tools));
        Ok(Self {
            model: rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?,
            n_bytes: root.raw().len(),
            is_stream: rest.take("stream")?.unwrap_or(false),
            output_limit: limits.0.max(limits.1),
            turns: turns.collect::<Result<_, _>>()?,
            tool_choice: choice.transpose()?,
            tools,
            web_search: web_search.or(search_options.map(|_| WebSearch::default())),
            stops: rest.take("stop")?.map_or(Ok(Vec::new()), stops)?,
            format: rest.take("response_format")?.map_or(Ok(ResponseFormat::Text), format)?,
            effort: rest.take("reasoning_effort")?,
            end_user_field: if users.1.is_some() { "safety_identifier" } else { "user" },
            end_user: users.1.or(users.0).filter(|user| !user.is_empty()),
            ignored,
            rest,
        })
    }

    /// Checks whether an image has a resolution setting, which only OpenAI's APIs take.
    pub(crate) fn has_image_detail(&mut self) -> bool {
        let mut parts = self.turns.iter_mut().flat_map(Turn::parts);
        parts.any(|part| matches!(part, Part::Image { detail: Some(_), .. }))
    }

    /// Records a field as ignored if it is present.
    pub(crate) fn ignore_if(&mut self, is_present: bool, field: &str) {
        self.ignored.extend(is_present.then(|| field.to_owned()));
    }

    /// Returns the names of all fields that were dropped or not consumed.
    pub(crate) fn ignored_fields(&self) -> Vec<String> {
        self.ignored.iter().map(String::as_str).chain(self.rest.remaining()).map(str::to_owned).collect()
    }
}

#[derive(Deserialize)]
struct WireCall<'a> {
    #[serde(borrow, default)]
    id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    function: Option<WireFunction<'a>>,
    #[serde(borrow, default)]
    extra_content: Option<&'a RawValue>,
    #[serde(borrow, default)]
    cache_control: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct WireFunction<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(default)]
    namespace: Option<Cow<'a, str>>,
    #[serde(default)]
    arguments: Option<String>,
}

fn turn<'a>(
    root: Node<'a>,
    mut message: ObjectReader<'a>,
    ignored: &mut BTreeSet<String>,
) -> Result<Turn<'a>, Untranslatable> {
    let role =
        message.take::<Cow<'a, str>>("role")?.ok_or(Untranslatable::Unreadable { field: "messages" })?;
    let mut parts =
        message.take_raw("content").map_or(Ok(Vec::new()), |content| parts_of(root, content, ignored))?;
    parts.extend(message.take_raw("refusal").and_then(Text::of).map(Part::Text));
    parts.extend(message.take_raw("cache_control").map(Part::CacheMark));
    let turn = match &*role {
        "system" | "developer" => Turn::System(parts),
        // A legacy result that follows a call has become a tool result by now.
        "user" | "function" => Turn::User(parts),
        "assistant" => Turn::Assistant(assistant(&mut message, parts)?),
        "tool" => {
            let call = message.take_raw("tool_call_id").and_then(string_value);
            let call = call.ok_or(Untranslatable::Unreadable { field: "messages.tool_call_id" })?;
            Turn::Tool(ToolResult { call, parts, is_error: message.take("is_error")?.unwrap_or(false) })
        }
        _ => return Err(Untranslatable::Unsupported { field: "messages.role" }),
    };
    ignored.extend(message.remaining().map(|field| format!("messages.{field}")));
    Ok(turn)
}

fn assistant<'a>(
    message: &mut ObjectReader<'a>,
    parts: Vec<Part<'a>>,
) -> Result<Assistant<'a>, Untranslatable> {
    // The same reasoning without signatures, which no provider of another API needs back.
    message.take_raw("reasoning_content");
    let calls: Vec<WireCall<'a>> = message.take("tool_calls")?.unwrap_or_default();
    let mut extras = calls.iter().map(|call| call.extra_content).chain([message.take_raw("extra_content")]);
    let reasoning = ReasoningState {
        // LiteLLM and compatible clients send the model's reasoning back in this field.
        blocks: message.take("thinking_blocks")?.unwrap_or_default(),
        signature: extras.find_map(|extra| thought_signature(extra?)),
        ..ReasoningState::default()
    };
    Ok(Assistant { reasoning, parts, calls: calls.into_iter().map(call).collect::<Result<_, _>>()? })
}

/// Reads Gemini's signature from `extra_content`, where Google's OpenAI-compatible API puts it.
fn thought_signature(extra: &RawValue) -> Option<String> {
    let extra: serde_json::Value = serde_json::from_str(extra.get()).ok()?;
    Some(extra.pointer("/google/thought_signature")?.as_str()?.to_owned())
}

fn call(wire: WireCall<'_>) -> Result<Call<'_>, Untranslatable> {
    let WireFunction { name, namespace, arguments } =
        wire.function.ok_or(Untranslatable::Unsupported { field: "messages.tool_calls" })?;
    Ok(Call {
        id: wire.id.and_then(string_value).unwrap_or_default(),
        tool: ToolName { name, namespace },
        arguments: arguments_object(&arguments.unwrap_or_default()),
        cache: wire.cache_control,
    })
}

/// Converts a call's arguments to an object. Invalid arguments, such as those truncated by the output limit,
/// are wrapped in `INVALID_JSON`, as Anthropic's guide to tool streaming recommends.
pub(crate) fn arguments_object(arguments: &str) -> RawValueBuf {
    let arguments = if arguments.trim().is_empty() { "{}" } else { arguments };
    match serde_json::from_str::<RawValueBuf>(arguments) {
        Ok(object) if object.get().starts_with('{') => object,
        Ok(_) | Err(_) => {
            to_raw_value(&serde_json::json!({ "INVALID_JSON": arguments })).expect("a string serialises")
        }
    }
}

fn stops(value: &RawValue) -> Result<Vec<Cow<'_, str>>, Untranslatable> {
    if let Some(stop) = string_value(value) {
        return Ok(vec![stop]);
    }
    serde_json::from_str(value.get()).map_err(|_| Untranslatable::Unreadable { field: "stop" })
}

fn format(value: &RawValue) -> Result<ResponseFormat<'_>, Untranslatable> {
    #[derive(Deserialize)]
    struct WireFormat<'a> {
        #[serde(borrow, rename = "type")]
        kind: Cow<'a, str>,
        #[serde(borrow, default)]
        json_schema: Option<NamedSchema<'a>>,
    }
    let unreadable = || Untranslatable::Unreadable { field: "response_format" };
    let wire: WireFormat<'_> = serde_json::from_str(value.get()).map_err(|_| unreadable())?;
    match (&*wire.kind, wire.json_schema) {
        ("text", _) => Ok(ResponseFormat::Text),
        ("json_object", _) => Ok(ResponseFormat::Json),
        ("json_schema", Some(named)) => Ok(ResponseFormat::Schema(named)),
        ("json_schema", None) => Err(unreadable()),
        (_, _) => Err(Untranslatable::Unsupported { field: "response_format" }),
    }
}
