//! What a model accepts in a request. The built-in table and an operator's overrides share this format.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de};

/// Declares [`RequestRules`] with every field optional, and omitted from JSON when it is unset.
macro_rules! request_rules {
    ($($(#[$doc:meta])+ $field:ident: $kind:ty,)+) => {
        /// Facts about the requests that a model accepts. An unset field is taken from a more general rule.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(default, deny_unknown_fields)]
        pub struct RequestRules {
            $($(#[$doc])+
            #[serde(skip_serializing_if = "Option::is_none")]
            pub $field: Option<$kind>,)+
        }
    };
}

request_rules! {
    /// Which of OpenAI's APIs serves the model.
    api: OpenAiApi,
    /// The sampling parameters that it takes.
    sampling: Vec<SamplingParameter>,
    /// The sampling parameters that it still takes while it thinks.
    sampling_while_thinking: Vec<SamplingParameter>,
    /// Whether it takes `temperature` and `top_p` in one request.
    temperature_with_top_p: bool,
    /// The ways to control its thinking, the preferred one first. Empty if there is none.
    thinking: Vec<ThinkingControl>,
    /// When it thinks.
    thinks: Thinks,
    /// The effort levels that it takes.
    efforts: Vec<Effort>,
    /// Its smallest thinking budget, in tokens.
    thinking_budget_min: u64,
    /// Its largest thinking budget, in tokens.
    thinking_budget_max: u64,
    /// Whether its Responses API returns summaries of its reasoning. OpenAI's does so only to verified accounts.
    reasoning_summaries: bool,
    /// What it does with its earlier reasoning in a conversation.
    reasoning_history: ReasoningHistory,
    /// Whether a request can force it to call a tool.
    forced_tool: bool,
    /// The JSON Schema keywords that it rejects where a schema is enforced.
    rejected_schema_keywords: Vec<String>,
    /// What it requires of objects where a schema is enforced.
    schema_objects: SchemaObjects,
    /// Whether it takes a JSON response format beside tools.
    json_with_tools: bool,
    /// The kinds of media that it reads.
    media: Vec<MediaKind>,
    /// The prefixes of the `anthropic-beta` names that it takes.
    betas: Vec<String>,
    /// The most inputs in one embeddings request.
    embedding_inputs_max: u32,
    /// The form of a tool's name.
    tool_name: IdentifierPattern,
    /// The form of a tool call's id.
    call_id: IdentifierPattern,
    /// The most stop sequences.
    stop_sequences_max: u32,
    /// Whether a stop sequence may consist of whitespace alone.
    blank_stop_sequences: bool,
    /// Whether a system message may follow other messages.
    late_system_messages: bool,
    /// Whether the conversation may end with an assistant message.
    prefill: bool,
    /// Whether a user message may directly follow a tool result.
    user_after_tool: bool,
    /// Whether a tool result may hold images and files.
    media_in_tool_results: bool,
    /// Whether it takes `cache_control` marks.
    cache_marks: bool,
    /// Whether its provider runs a web search tool.
    web_search: bool,
    /// Whether its provider reads the billing line at the start of Claude Code's system prompt.
    billing_line: bool,
}

/// The API through which a model of OpenAI's dialect is called.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OpenAiApi {
    /// Chat completions.
    Chat,
    /// The Responses API.
    Responses,
    /// The Responses API for requests with tools, and otherwise chat completions.
    ResponsesForTools,
    /// The same, except that chat completions take tools from a client that sets no effort.
    ResponsesForToolsWithEffort,
}

/// A parameter that changes how tokens are sampled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SamplingParameter {
    /// `temperature`.
    Temperature,
    /// `top_p`.
    TopP,
    /// `top_k`.
    TopK,
    /// `frequency_penalty`.
    FrequencyPenalty,
    /// `presence_penalty`.
    PresencePenalty,
    /// `logit_bias`.
    LogitBias,
}

/// A way to tell a model how much to think.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ThinkingControl {
    /// The model decides, guided by an effort.
    Adaptive,
    /// A number of tokens.
    Budget,
    /// An effort level.
    Level,
}

/// When a model thinks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Thinks {
    /// Only if the request asks for it.
    OnRequest,
    /// Unless the request turns it off.
    ByDefault,
    /// Always. It rejects a request that turns thinking off.
    Always,
}

/// A level of reasoning effort, from the lowest to the highest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Effort {
    /// `minimal`.
    Minimal,
    /// `low`.
    Low,
    /// `medium`.
    Medium,
    /// `high`.
    High,
    /// `xhigh`.
    Xhigh,
    /// `max`.
    Max,
}

/// What a model does with its earlier reasoning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReasoningHistory {
    /// It rejects messages that have reasoning fields.
    Rejected,
    /// It does not need its reasoning back.
    Unused,
    /// It verifies Claude's signatures, which every reseller of Claude accepts.
    ClaudeSignatures,
    /// It reads `reasoning_content`.
    ReasoningContent,
    /// It rejects a tool call whose message has no `reasoning_content`.
    ReasoningContentRequired,
    /// It rejects a tool call whose message has no `reasoning_details`, as Gemini does at OpenRouter.
    ReasoningDetailsRequired,
    /// It takes the field `reasoning`, and rejects the other reasoning fields.
    ReasoningOnly,
}

/// What a model requires of the objects in an enforced schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SchemaObjects {
    /// Nothing.
    Any,
    /// `additionalProperties` is `false`.
    Closed,
    /// In strict mode `additionalProperties` is `false`, and every property is required.
    ClosedAndRequired,
}

/// A kind of content other than text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MediaKind {
    /// An image.
    Image,
    /// An audio clip.
    Audio,
    /// A file that is not text.
    File,
}

/// The form of a name or an id: ASCII letters, digits and some punctuation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct IdentifierPattern {
    /// The other characters that are allowed. If it is unset, all are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub punctuation: Option<String>,
    /// The least length.
    #[serde(default)]
    pub length_min: u16,
    /// The greatest length, at least 9.
    #[serde(deserialize_with = "length_max")]
    pub length_max: u16,
    /// Whether the first character must be a letter or an underscore.
    #[serde(default)]
    pub starts_with_letter: bool,
}

/// A rewritten identifier is a letter and a checksum of eight digits, or longer.
fn length_max<'de, D: Deserializer<'de>>(input: D) -> Result<u16, D::Error> {
    let length = u16::deserialize(input)?;
    if length < 9 { Err(de::Error::custom("length_max must be at least 9")) } else { Ok(length) }
}
