//! Decodes a chat request fully, for translation to a provider of another dialect.
//!
//! Schemas and arguments keep their original bytes, because the order of their fields affects the model.
//! Fields that no translator reads remain, so they can be reported as ignored.

use super::decode_content_parts::{Part, parts_of};
use crate::wire::json_scan::string_value;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// A fully decoded chat request.
#[derive(Debug)]
pub(crate) struct ParsedRequest<'a> {
    pub(crate) model: Cow<'a, str>,
    pub(crate) is_stream: bool,
    /// The output limit for each choice, in tokens.
    pub(crate) output_limit: Option<u64>,
    pub(crate) turns: Vec<Turn<'a>>,
    pub(crate) tools: Vec<Tool<'a>>,
    pub(crate) tool_choice: Option<ToolChoice<'a>>,
    pub(crate) stops: Vec<Cow<'a, str>>,
    pub(crate) format: ResponseFormat<'a>,
    pub(crate) effort: Option<Cow<'a, str>>,
    pub(crate) end_user: Option<Cow<'a, str>>,
    /// The names of message fields that are not translated.
    pub(crate) unknown_fields: BTreeSet<String>,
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
    Assistant {
        thoughts: Vec<&'a RawValue>,
        parts: Vec<Part<'a>>,
        calls: Vec<Call<'a>>,
        /// Provider-specific data in `extra_content`, which the provider expects back.
        extra: Option<&'a RawValue>,
    },
    /// A tool result.
    Tool {
        call: Cow<'a, str>,
        parts: Vec<Part<'a>>,
        /// Whether the result is an error, as in Anthropic's `is_error`.
        is_error: bool,
    },
}

/// A tool call by the model.
#[derive(Debug)]
pub(crate) struct Call<'a> {
    pub(crate) id: Cow<'a, str>,
    pub(crate) name: Cow<'a, str>,
    /// Always a JSON object.
    pub(crate) arguments: Box<RawValue>,
    /// Provider-specific data in `extra_content`, which the provider expects back.
    pub(crate) extra: Option<&'a RawValue>,
}

/// A tool that a model may call.
#[derive(Debug, Deserialize)]
pub(crate) struct Tool<'a> {
    #[serde(borrow)]
    pub(crate) name: Cow<'a, str>,
    #[serde(borrow, default)]
    pub(crate) description: Option<&'a RawValue>,
    #[serde(borrow, default)]
    pub(crate) parameters: Option<&'a RawValue>,
    #[serde(borrow, default)]
    pub(crate) strict: Option<&'a RawValue>,
    /// Anthropic's `cache_control` breakpoint. In the JSON it is a sibling of `function`.
    #[serde(skip)]
    pub(crate) cache: Option<&'a RawValue>,
}

/// The constraint on which tools the model calls.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ToolChoice<'a> {
    Auto,
    None,
    Any,
    Only(Cow<'a, str>),
}

/// The required format of the response.
#[derive(Debug)]
pub(crate) enum ResponseFormat<'a> {
    Text,
    /// Any JSON.
    Json,
    /// JSON that matches this schema.
    Schema(&'a RawValue),
}

impl<'a> Tool<'a> {
    /// Returns the parameter schema, or an empty one, for providers that require a schema on every tool.
    pub(crate) fn schema(&self) -> Cow<'a, RawValue> {
        let empty_schema = || RawValue::from_string(r#"{"type":"object","properties":{}}"#.to_owned());
        self.parameters.map_or_else(|| Cow::Owned(empty_schema().expect("it is JSON")), Cow::Borrowed)
    }
}

impl<'a> ParsedRequest<'a> {
    /// Decodes a body that [`ChatRequest`](super::ChatRequest) has accepted.
    ///
    /// # Errors
    /// The request is malformed, or uses a feature that only OpenAI's dialect has.
    pub(crate) fn read(body: &'a [u8]) -> Result<Self, Untranslatable> {
        Self::of(ObjectReader::of(body)?)
    }

    /// Decodes the fields that remain after a dialect has taken those that only it supports.
    ///
    /// # Errors
    /// As [`ParsedRequest::read`].
    pub(crate) fn of(mut rest: ObjectReader<'a>) -> Result<Self, Untranslatable> {
        if rest.take::<u64>("n")?.is_some_and(|n| n > 1) {
            return Err(Untranslatable::Unsupported { field: "n" });
        }
        for field in ["functions", "logprobs", "audio", "plugins", "prediction", "web_search_options"] {
            let is_enabled = |value: &RawValue| value.get() != "false" && value.get() != "[]";
            if rest.take::<&RawValue>(field)?.is_some_and(is_enabled) {
                return Err(Untranslatable::Unsupported { field });
            }
        }
        // Translated streams always report their usage.
        rest.take::<&RawValue>("stream_options")?;
        let limits = (rest.take("max_tokens")?, rest.take("max_completion_tokens")?);
        let users = (rest.take::<Cow<'_, str>>("user")?, rest.take::<Cow<'_, str>>("safety_identifier")?);
        let mut unknown_fields = BTreeSet::new();
        let messages: Vec<ObjectReader<'a>> = rest.take("messages")?.unwrap_or_default();
        let turns = messages.into_iter().map(|message| turn(message, &mut unknown_fields));
        Ok(Self {
            model: rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?,
            is_stream: rest.take("stream")?.unwrap_or(false),
            output_limit: limits.0.max(limits.1),
            turns: turns.collect::<Result<_, _>>()?,
            tools: tools(rest.take("tools")?.unwrap_or_default())?,
            tool_choice: rest.take("tool_choice")?.map(tool_choice).transpose()?,
            stops: rest.take("stop")?.map_or(Ok(Vec::new()), stops)?,
            format: rest.take("response_format")?.map_or(Ok(ResponseFormat::Text), format)?,
            effort: rest.take("reasoning_effort")?,
            end_user: users.1.or(users.0).filter(|user| !user.is_empty()),
            unknown_fields,
            rest,
        })
    }

    /// Returns the names of all fields that were not consumed.
    pub(crate) fn ignored_fields(&self) -> impl Iterator<Item = &str> {
        self.unknown_fields.iter().map(String::as_str).chain(self.rest.remaining())
    }
}

#[derive(Deserialize)]
struct WireCall<'a> {
    #[serde(borrow)]
    id: Cow<'a, str>,
    #[serde(borrow, default)]
    function: Option<WireFunction<'a>>,
    #[serde(borrow, default)]
    extra_content: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct WireFunction<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(default)]
    arguments: String,
}

fn turn<'a>(
    mut message: ObjectReader<'a>,
    unknown_fields: &mut BTreeSet<String>,
) -> Result<Turn<'a>, Untranslatable> {
    let role =
        message.take::<Cow<'a, str>>("role")?.ok_or(Untranslatable::Unreadable { field: "messages" })?;
    let content = message.take::<&RawValue>("content")?;
    let mut parts = content.map_or(Ok(Vec::new()), |content| parts_of(content, unknown_fields))?;
    let turn = match &*role {
        "system" | "developer" => Turn::System(parts),
        "user" => Turn::User(parts),
        "assistant" => {
            parts.extend(message.take::<&RawValue>("refusal")?.and_then(string_value).map(Part::text));
            // LiteLLM and compatible clients send the model's reasoning back in this field.
            let thoughts: Vec<&RawValue> = message.take("thinking_blocks")?.unwrap_or_default();
            // The same reasoning without signatures, which no provider needs back.
            message.take::<&RawValue>("reasoning_content")?;
            let calls: Vec<WireCall<'a>> = message.take("tool_calls")?.unwrap_or_default();
            let calls = calls.into_iter().map(call).collect::<Result<_, _>>()?;
            // `extra_content` is the name in Google's OpenAI-compatible API.
            Turn::Assistant { thoughts, parts, calls, extra: message.take("extra_content")? }
        }
        "tool" => {
            let call = message.take::<&RawValue>("tool_call_id")?.and_then(string_value);
            let call = call.ok_or(Untranslatable::Unreadable { field: "messages.tool_call_id" })?;
            Turn::Tool { call, parts, is_error: message.take("is_error")?.unwrap_or(false) }
        }
        _ => return Err(Untranslatable::Unsupported { field: "messages.role" }),
    };
    unknown_fields.extend(message.remaining().map(|field| format!("messages.{field}")));
    Ok(turn)
}

fn call(wire: WireCall<'_>) -> Result<Call<'_>, Untranslatable> {
    let function = wire.function.ok_or(Untranslatable::Unsupported { field: "messages.tool_calls" })?;
    let arguments = if function.arguments.trim().is_empty() { "{}".to_owned() } else { function.arguments };
    let unreadable = || Untranslatable::Unreadable { field: "messages.tool_calls.function.arguments" };
    let arguments = RawValue::from_string(arguments).map_err(|_| unreadable())?;
    if !arguments.get().starts_with('{') {
        return Err(unreadable());
    }
    Ok(Call { id: wire.id, name: function.name, arguments, extra: wire.extra_content })
}

#[derive(Deserialize)]
struct WireTool<'a> {
    #[serde(borrow, default)]
    function: Option<Tool<'a>>,
    #[serde(borrow, default)]
    cache_control: Option<&'a RawValue>,
}

fn tools(wire: Vec<WireTool<'_>>) -> Result<Vec<Tool<'_>>, Untranslatable> {
    // Hosted tools are specific to one provider and cannot be translated.
    let functions: Option<_> = wire.into_iter().map(tool).collect();
    functions.ok_or(Untranslatable::Unsupported { field: "tools" })
}

fn tool(WireTool { function, cache_control }: WireTool<'_>) -> Option<Tool<'_>> {
    Some(Tool { cache: cache_control, ..function? })
}

fn tool_choice(value: &RawValue) -> Result<ToolChoice<'_>, Untranslatable> {
    #[derive(Deserialize)]
    struct NamedChoice<'a> {
        #[serde(borrow)]
        function: Tool<'a>,
    }
    match value.get() {
        r#""auto""# => Ok(ToolChoice::Auto),
        r#""none""# => Ok(ToolChoice::None),
        r#""required""# => Ok(ToolChoice::Any),
        other => serde_json::from_str::<NamedChoice<'_>>(other)
            .map(|only| ToolChoice::Only(only.function.name))
            .map_err(|_| Untranslatable::Unsupported { field: "tool_choice" }),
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
        json_schema: Option<WireSchema<'a>>,
    }
    #[derive(Deserialize)]
    struct WireSchema<'a> {
        #[serde(borrow)]
        schema: &'a RawValue,
    }
    let unreadable = || Untranslatable::Unreadable { field: "response_format" };
    let wire: WireFormat<'_> = serde_json::from_str(value.get()).map_err(|_| unreadable())?;
    match (&*wire.kind, wire.json_schema) {
        ("text", _) => Ok(ResponseFormat::Text),
        ("json_object", _) => Ok(ResponseFormat::Json),
        ("json_schema", Some(named)) => Ok(ResponseFormat::Schema(named.schema)),
        ("json_schema", None) => Err(unreadable()),
        (_, _) => Err(Untranslatable::Unsupported { field: "response_format" }),
    }
}
