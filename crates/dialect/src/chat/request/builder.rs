//! Builds a chat request in the internal format, for clients that use another API.

use super::decode_tools::{CallForm, WebSearch};
use crate::wire::JsonBody;
use crate::wire::lazy_json_string::Text;
use quorate_raw_json::{RawValue, to_raw_value};
use serde::Serialize;
use serde_json::json;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A chat request under construction. Empty fields are not serialised.
#[derive(Default, Serialize)]
pub(crate) struct RequestBuilder<'a> {
    pub(crate) model: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) max_tokens: Option<u64>,
    pub(crate) messages: Vec<Message<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) tools: Vec<Tool<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) tool_choice: Option<ToolChoice<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) parallel_tool_calls: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) response_format: Option<ResponseFormat<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) user: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) logprobs: bool,
    /// How the model is to think, in Anthropic's format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) thinking: Option<Cow<'a, RawValue>>,
    /// Fields whose values are the same in both APIs.
    #[serde(flatten)]
    pub(crate) copied_fields: BTreeMap<&'static str, &'a RawValue>,
    /// The number of the client's `messages`, if their decoder saw only text, thinking, calls and their results.
    #[serde(skip)]
    pub(crate) n_text_messages: Option<u32>,
    stream: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    stream_options: Option<StreamOptions>,
}

#[derive(Serialize)]
struct StreamOptions {
    include_usage: bool,
}

/// A message.
#[derive(Default, Serialize)]
pub(crate) struct Message<'a> {
    pub(crate) role: &'static str,
    pub(crate) content: Content<'a>,
    /// The model's reasoning, for providers that need it back.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) thinking_blocks: Vec<Cow<'a, RawValue>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) tool_calls: Vec<Call<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) tool_call_id: Option<Cow<'a, str>>,
    /// Whether the tool failed, for providers that accept this flag.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_error: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cache_control: Option<&'a RawValue>,
}

/// A message's content.
#[derive(Default, Serialize)]
#[serde(untagged)]
pub(crate) enum Content<'a> {
    #[default]
    Empty,
    Text(Text<'a>),
    Parts(Vec<Part<'a>>),
}

/// A part of a message.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Part<'a> {
    Text {
        text: Text<'a>,
        /// Set if the text is a document that the client wants cited.
        #[serde(skip_serializing_if = "Option::is_none")]
        document_title: Option<Text<'a>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        cache_control: Option<&'a RawValue>,
    },
    ImageUrl {
        image_url: ImageUrl<'a>,
        #[serde(skip_serializing_if = "Option::is_none")]
        cache_control: Option<&'a RawValue>,
    },
    InputAudio {
        input_audio: Cow<'a, RawValue>,
    },
    File {
        file: File<'a>,
        #[serde(skip_serializing_if = "Option::is_none")]
        cache_control: Option<&'a RawValue>,
    },
    /// A type that only the client's API has, copied unchanged.
    #[serde(untagged)]
    Native(&'a RawValue),
}

#[derive(Serialize)]
pub(crate) struct ImageUrl<'a> {
    pub(crate) url: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) detail: Option<&'a RawValue>,
}

#[derive(Serialize)]
pub(crate) struct File<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) filename: Option<Cow<'a, str>>,
    pub(crate) file_data: Cow<'a, str>,
}

/// A tool call by the model.
#[derive(Serialize)]
pub(crate) struct Call<'a> {
    pub(super) id: Cow<'a, str>,
    #[serde(rename = "type")]
    kind: &'static str,
    pub(super) function: FunctionCall<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cache_control: Option<&'a RawValue>,
}

#[derive(Serialize)]
pub(super) struct FunctionCall<'a> {
    pub(super) name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) namespace: Option<Cow<'a, str>>,
    pub(super) arguments: Cow<'a, str>,
}

/// A tool that the model may call.
#[derive(Serialize)]
#[serde(untagged)]
pub(crate) enum Tool<'a> {
    Function {
        #[serde(rename = "type")]
        kind: &'static str,
        function: Function<'a>,
        #[serde(skip_serializing_if = "Option::is_none")]
        cache_control: Option<&'a RawValue>,
    },
    WebSearch {
        #[serde(rename = "type")]
        kind: &'static str,
        web_search: WebSearch<'a>,
    },
    /// A type that only the client's API has, copied unchanged.
    Native(&'a RawValue),
}

#[derive(Default, Serialize)]
pub(crate) struct Function<'a> {
    pub(crate) name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) namespace: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "CallForm::is_function")]
    pub(crate) call_form: CallForm,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) description: Option<Cow<'a, RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) parameters: Option<Cow<'a, RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) strict: Option<&'a RawValue>,
}

/// The constraint on which tools the model calls.
#[derive(Serialize)]
#[serde(untagged)]
pub(crate) enum ToolChoice<'a> {
    Mode(&'static str),
    Only {
        #[serde(rename = "type")]
        kind: &'static str,
        function: Function<'a>,
    },
}

/// The required format of the response.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum ResponseFormat<'a> {
    JsonObject,
    JsonSchema { json_schema: Schema<'a> },
}

#[derive(Serialize)]
pub(crate) struct Schema<'a> {
    pub(crate) name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) strict: Option<bool>,
    pub(crate) schema: Cow<'a, RawValue>,
}

impl<'a> RequestBuilder<'a> {
    /// Sets whether to stream. A stream always requests its usage.
    pub(crate) const fn stream(&mut self, is_stream: bool) {
        self.stream = is_stream;
        self.stream_options = if is_stream { Some(StreamOptions { include_usage: true }) } else { None };
    }

    /// Copies a field whose value is the same in both APIs, unless it is missing or `null`.
    pub(crate) fn copy_field(&mut self, field: &'static str, value: Option<&'a RawValue>) {
        self.copied_fields.extend(value.filter(|value| value.get() != "null").map(|value| (field, value)));
    }

    /// Serialises the request, which is expected to have about `size` bytes.
    ///
    /// A message without content gets an empty string, because only messages with tool calls may have `null`.
    pub(crate) fn body(mut self, size: usize) -> JsonBody {
        for message in &mut self.messages {
            if matches!(message.content, Content::Empty) && message.tool_calls.is_empty() {
                message.content = Content::Text("".into());
            }
        }
        let mut body = Vec::with_capacity(size + size / 8 + 256);
        serde_json::to_writer(&mut body, &self).expect("strings, numbers and raw JSON always serialise");
        JsonBody::around_request(body.into())
    }
}

impl<'a> Content<'a> {
    /// Builds the content from parts. A single text part without `cache_control` becomes a plain string.
    pub(crate) fn of(parts: Vec<Part<'a>>) -> Self {
        match parts.as_slice() {
            [] => Self::Empty,
            [Part::Text { text, document_title: None, cache_control: None }] => Self::Text(text.clone()),
            [_, ..] => Self::Parts(parts),
        }
    }
}

impl<'a> Part<'a> {
    pub(crate) const fn text(text: Text<'a>) -> Self {
        Self::Text { text, document_title: None, cache_control: None }
    }

    pub(crate) const fn image(image_url: ImageUrl<'a>) -> Self {
        Self::ImageUrl { image_url, cache_control: None }
    }

    pub(crate) const fn file(file: File<'a>) -> Self {
        Self::File { file, cache_control: None }
    }

    /// Adds a cache mark.
    pub(crate) fn marked(mut self, mark: Option<&'a RawValue>) -> Self {
        if let Self::Text { cache_control, .. }
        | Self::ImageUrl { cache_control, .. }
        | Self::File { cache_control, .. } = &mut self
        {
            *cache_control = mark.or(*cache_control);
        }
        self
    }
}

impl Message<'_> {
    /// Adds a token with reasoning state, as the signature of a thinking block.
    pub(crate) fn add_reasoning_token(&mut self, token: &str) {
        let block = to_raw_value(&json!({ "type": "thinking", "signature": token }));
        self.thinking_blocks.extend(block.ok().map(Cow::Owned));
    }
}

impl<'a> Call<'a> {
    pub(crate) const fn new(id: Cow<'a, str>, name: Cow<'a, str>, arguments: Cow<'a, str>) -> Self {
        Self {
            id,
            kind: "function",
            function: FunctionCall { name, namespace: None, arguments },
            cache_control: None,
        }
    }

    pub(crate) fn in_namespace(mut self, namespace: Option<Cow<'a, str>>) -> Self {
        self.function.namespace = namespace;
        self
    }
}

impl<'a> Tool<'a> {
    pub(crate) const fn function(function: Function<'a>, cache_control: Option<&'a RawValue>) -> Self {
        Self::Function { kind: "function", function, cache_control }
    }

    pub(crate) const fn web_search(web_search: WebSearch<'a>) -> Self {
        Self::WebSearch { kind: "web_search", web_search }
    }
}

impl<'a> ToolChoice<'a> {
    pub(crate) fn only(name: Cow<'a, str>, namespace: Option<Cow<'a, str>>) -> Self {
        Self::Only { kind: "function", function: Function { name, namespace, ..Function::default() } }
    }
}
