//! Decodes a chat request fully, for translation to a provider of another dialect.
//!
//! Schemas and arguments keep their original bytes, because the order of their fields affects the model.
//! Fields that no translator reads remain, so they can be reported as ignored.

use super::content_parts::{Part, parts_of};
use crate::wire::json::string_value;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// What a request says.
#[derive(Debug)]
pub(crate) struct ParsedRequest<'a> {
    pub(crate) model: Cow<'a, str>,
    pub(crate) is_stream: bool,
    /// For each choice, in tokens.
    pub(crate) output_limit: Option<u64>,
    pub(crate) turns: Vec<Turn<'a>>,
    pub(crate) tools: Vec<Tool<'a>>,
    pub(crate) tool_choice: Option<ToolChoice<'a>>,
    pub(crate) stops: Vec<Cow<'a, str>>,
    pub(crate) format: ResponseFormat<'a>,
    pub(crate) effort: Option<Cow<'a, str>>,
    pub(crate) end_user: Option<Cow<'a, str>>,
    /// Fields of messages that nobody here has a word for.
    pub(crate) unheard: BTreeSet<String>,
    /// All other fields.
    pub(crate) rest: ObjectReader<'a>,
}

/// What one side says before the other answers.
#[derive(Debug)]
pub(crate) enum Turn<'a> {
    /// The operator of the application.
    System(Vec<Part<'a>>),
    /// The person.
    User(Vec<Part<'a>>),
    /// The model.
    Assistant {
        thoughts: Vec<&'a RawValue>,
        parts: Vec<Part<'a>>,
        calls: Vec<Call<'a>>,
        /// What its provider gave with it beyond OpenAI's words, and wants back.
        extra: Option<&'a RawValue>,
    },
    /// What a tool gave back.
    Tool {
        call: Cow<'a, str>,
        parts: Vec<Part<'a>>,
        /// Whether that is why it failed, as clients of Anthropic's API say it.
        is_error: bool,
    },
}

/// A tool that a model called.
#[derive(Debug)]
pub(crate) struct Call<'a> {
    pub(crate) id: Cow<'a, str>,
    pub(crate) name: Cow<'a, str>,
    /// An object.
    pub(crate) arguments: Box<RawValue>,
    /// What its provider gave with it beyond OpenAI's words, and wants back.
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
    /// Where the provider may keep what it has read up to here, in Anthropic's words. It stands beside the function.
    #[serde(skip)]
    pub(crate) cache: Option<&'a RawValue>,
}

/// Whether the model must call a tool.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ToolChoice<'a> {
    Auto,
    None,
    Any,
    Only(Cow<'a, str>),
}

/// What form the answer must have.
#[derive(Debug)]
pub(crate) enum ResponseFormat<'a> {
    Text,
    /// Some JSON.
    Json,
    /// JSON of this schema.
    Schema(&'a RawValue),
}

impl<'a> Tool<'a> {
    /// The form of its arguments, for providers that want one from every tool.
    pub(crate) fn schema(&self) -> Cow<'a, RawValue> {
        let nothing = || RawValue::from_string(r#"{"type":"object","properties":{}}"#.to_owned());
        self.parameters.map_or_else(|| Cow::Owned(nothing().expect("it is JSON")), Cow::Borrowed)
    }
}

impl<'a> ParsedRequest<'a> {
    /// Takes a body apart that [`ChatRequest`](super::ChatRequest) has accepted.
    ///
    /// # Errors
    /// It asks for something that OpenAI's dialect alone has.
    pub(crate) fn read(body: &'a [u8]) -> Result<Self, Untranslatable> {
        Self::of(ObjectReader::of(body)?)
    }

    /// The same of the fields that are left when a dialect has taken those that others lack.
    ///
    /// # Errors
    /// As [`ParsedRequest::read`].
    pub(crate) fn of(mut rest: ObjectReader<'a>) -> Result<Self, Untranslatable> {
        if rest.take::<u64>("n")?.is_some_and(|n| n > 1) {
            return Err(Untranslatable::Unsupported { field: "n" });
        }
        for field in ["functions", "logprobs", "audio", "plugins", "prediction", "web_search_options"] {
            let is_asked = |value: &RawValue| value.get() != "false" && value.get() != "[]";
            if rest.take::<&RawValue>(field)?.is_some_and(is_asked) {
                return Err(Untranslatable::Unsupported { field });
            }
        }
        // Whose usage is told anyway.
        rest.take::<&RawValue>("stream_options")?;
        let limits = (rest.take("max_tokens")?, rest.take("max_completion_tokens")?);
        let users = (rest.take::<Cow<'_, str>>("user")?, rest.take::<Cow<'_, str>>("safety_identifier")?);
        let mut unheard = BTreeSet::new();
        let messages: Vec<ObjectReader<'a>> = rest.take("messages")?.unwrap_or_default();
        let turns = messages.into_iter().map(|message| turn(message, &mut unheard));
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
            unheard,
            rest,
        })
    }

    /// The names of all that is left.
    pub(crate) fn ignored_fields(&self) -> impl Iterator<Item = &str> {
        self.unheard.iter().map(String::as_str).chain(self.rest.remaining())
    }
}

#[derive(Deserialize)]
struct WrittenCall<'a> {
    #[serde(borrow)]
    id: Cow<'a, str>,
    #[serde(borrow, default)]
    function: Option<WrittenFunction<'a>>,
    #[serde(borrow, default)]
    extra_content: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct WrittenFunction<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(default)]
    arguments: String,
}

fn turn<'a>(
    mut message: ObjectReader<'a>,
    unheard: &mut BTreeSet<String>,
) -> Result<Turn<'a>, Untranslatable> {
    let role =
        message.take::<Cow<'a, str>>("role")?.ok_or(Untranslatable::Unreadable { field: "messages" })?;
    let content = message.take::<&RawValue>("content")?;
    let mut parts = content.map_or(Ok(Vec::new()), |content| parts_of(content, unheard))?;
    let turn = match &*role {
        "system" | "developer" => Turn::System(parts),
        "user" => Turn::User(parts),
        "assistant" => {
            parts.extend(message.take::<&RawValue>("refusal")?.and_then(string_value).map(Part::text));
            // As LiteLLM and those after it hand back what a model thought.
            let thoughts: Vec<&RawValue> = message.take("thinking_blocks")?.unwrap_or_default();
            // The same without signatures, which no model wants back.
            message.take::<&RawValue>("reasoning_content")?;
            let calls: Vec<WrittenCall<'a>> = message.take("tool_calls")?.unwrap_or_default();
            let calls = calls.into_iter().map(call).collect::<Result<_, _>>()?;
            // As Google's own layer for clients of OpenAI's API names it.
            Turn::Assistant { thoughts, parts, calls, extra: message.take("extra_content")? }
        }
        "tool" => {
            let call = message.take::<&RawValue>("tool_call_id")?.and_then(string_value);
            let call = call.ok_or(Untranslatable::Unreadable { field: "messages.tool_call_id" })?;
            Turn::Tool { call, parts, is_error: message.take("is_error")?.unwrap_or(false) }
        }
        _ => return Err(Untranslatable::Unsupported { field: "messages.role" }),
    };
    unheard.extend(message.remaining().map(|field| format!("messages.{field}")));
    Ok(turn)
}

fn call(written: WrittenCall<'_>) -> Result<Call<'_>, Untranslatable> {
    let function = written.function.ok_or(Untranslatable::Unsupported { field: "messages.tool_calls" })?;
    let arguments = if function.arguments.trim().is_empty() { "{}".to_owned() } else { function.arguments };
    let unreadable = || Untranslatable::Unreadable { field: "messages.tool_calls.function.arguments" };
    let arguments = RawValue::from_string(arguments).map_err(|_| unreadable())?;
    if !arguments.get().starts_with('{') {
        return Err(unreadable());
    }
    Ok(Call { id: written.id, name: function.name, arguments, extra: written.extra_content })
}

#[derive(Deserialize)]
struct WrittenTool<'a> {
    #[serde(borrow, default)]
    function: Option<Tool<'a>>,
    #[serde(borrow, default)]
    cache_control: Option<&'a RawValue>,
}

fn tools(written: Vec<WrittenTool<'_>>) -> Result<Vec<Tool<'_>>, Untranslatable> {
    // Tools that a provider runs itself are its own.
    let functions: Option<_> = written.into_iter().map(tool).collect();
    functions.ok_or(Untranslatable::Unsupported { field: "tools" })
}

fn tool(WrittenTool { function, cache_control }: WrittenTool<'_>) -> Option<Tool<'_>> {
    Some(Tool { cache: cache_control, ..function? })
}

fn tool_choice(value: &RawValue) -> Result<ToolChoice<'_>, Untranslatable> {
    #[derive(Deserialize)]
    struct Only<'a> {
        #[serde(borrow)]
        function: Tool<'a>,
    }
    match value.get() {
        r#""auto""# => Ok(ToolChoice::Auto),
        r#""none""# => Ok(ToolChoice::None),
        r#""required""# => Ok(ToolChoice::Any),
        other => serde_json::from_str::<Only<'_>>(other)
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
    struct Written<'a> {
        #[serde(borrow, rename = "type")]
        kind: Cow<'a, str>,
        #[serde(borrow, default)]
        json_schema: Option<Named<'a>>,
    }
    #[derive(Deserialize)]
    struct Named<'a> {
        #[serde(borrow)]
        schema: &'a RawValue,
    }
    let unreadable = || Untranslatable::Unreadable { field: "response_format" };
    let written: Written<'_> = serde_json::from_str(value.get()).map_err(|_| unreadable())?;
    match (&*written.kind, written.json_schema) {
        ("text", _) => Ok(ResponseFormat::Text),
        ("json_object", _) => Ok(ResponseFormat::Json),
        ("json_schema", Some(named)) => Ok(ResponseFormat::Schema(named.schema)),
        ("json_schema", None) => Err(unreadable()),
        (_, _) => Err(Untranslatable::Unsupported { field: "response_format" }),
    }
}
