//! A chat completion request: its unchanged body and the few fields that decide route and cost.
//!
//! `parse_body` reads it, and other submodules compute its cost bounds and edit its body. `full_decode` decodes
//! it fully for translation to a provider, and `builder` writes it for clients of other APIs.

mod billable_features;
pub(crate) mod builder;
mod cap_thinking_and_tools;
pub(crate) mod conversation;
pub(crate) mod cost_bound_options;
pub(crate) mod decode_content_parts;
pub(crate) mod decode_tools;
mod decoded_messages;
pub(crate) mod from_other_api;
pub(crate) mod full_decode;
mod image_url_media_type;
mod inline_media;
mod message_and_media_counts;
pub(crate) mod native_body_rewrite;
pub(crate) mod open_work;
mod parse_body;
mod prompt_text;
pub(crate) mod prompt_token_bound;
mod prompt_token_minimum;
mod required_capabilities;
mod response_format;
pub(crate) mod routing_preferences;
pub(crate) mod scan_top_level_fields;
pub(crate) mod splice_model_and_limit;
mod stored_state;
mod target_api;
pub(crate) mod tokenized_bound;
pub(crate) mod unbounded_cost_reason;
pub(crate) mod usage_bound;

use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::dialect::Dialect;
use crate::api_and_operation_enums::operation::Operation;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::wire::JsonBody;
use crate::wire::typed_fields::StringField;
use billable_features::Features;
pub(crate) use billable_features::classify_tools::updated_tools;
use builder::RequestBuilder;
use bytes::Bytes;
use cost_bound_options::BoundOptions;
use message_and_media_counts::MediaCounts;
use quorate_domain::Tokens;
use response_format::OutputFormat;
use routing_preferences::RoutingPreferences;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// The most bytes that a legacy completion request grows by when it is converted to a chat request.
const FRAMING_BYTES: usize = r#""messages":[{"role":"user","content":}]"#.len() - r#""prompt":"#.len();

/// A chat completion request: its original body and the fields that decide route and cost.
#[derive(Clone, Debug)]
pub struct ChatRequest {
    operation: Operation,
    /// The body to which the positions below refer. It has no messages or tools if `deferred` is set.
    body: JsonBody,
    /// The whole body of a request in another API, which is written only if something must read it.
    deferred: Option<Arc<DeferredBody>>,
    /// The offset after the body's opening brace, where fields can be inserted.
    insert_at: usize,
    model: StringField,
    usage_option: UsageOption,
    /// The positions of `max_tokens` and `max_completion_tokens`.
    stated_limits: [StatedLimit; 2],
    stream: bool,
    output_limit: Option<OutputLimit>,
    n_choices: u64,
    /// Boxed, because most requests do not set it.
    service_tier: Option<Box<StringField>>,
    end_user: Option<StringField>,
    n_messages: u32,
    n_tools: u32,
    /// Whether tools are declared in the legacy field `functions`.
    has_functions: bool,
    format: OutputFormat,
    /// The tokens that the target dialect adds for tools and schemas.
    dialect_tool_overhead: Tokens,
    /// The length of the native body, if the provider receives that instead of `body`.
    native_len: Option<usize>,
    /// Whether a provider that receives the native body adds stored context to it.
    uses_stored_context: bool,
    /// Whether a legacy completion's prompt is sent as a chat message.
    wraps_prompt: bool,
    media: MediaCounts,
    prediction_bytes: u64,
    /// The bytes that normalisation can add to the body as the client sent it, and to its translation.
    growth: [OnceLock<u64>; 2],
    /// `None` for a chat request that is plain text, which is not scanned.
    scanned: Option<Arc<Scanned>>,
    bound_options: BoundOptions,
    /// The most tokens of an image of a width and a height, if the target has such a rule.
    image_rule: Option<fn(u64, u64) -> u64>,
    destination: Destination,
    preferences: Option<Box<RoutingPreferences>>,
}

/// A client's request, which can be decoded again.
pub(crate) trait Source: fmt::Debug + Send + Sync {
    fn decode(&self) -> RequestBuilder<'_>;
}

#[derive(Debug)]
struct DeferredBody {
    source: Box<dyn Source>,
    /// See [`RequestBuilder::n_text_messages`].
    n_text_messages: Option<u32>,
    /// The bytes of the messages and tools less their media, if known without writing them ([`decoded_messages`]).
    added_len: OnceLock<Option<usize>>,
    written: OnceLock<InternalBody>,
}

/// A request of another API in the internal format.
#[derive(Debug)]
struct InternalBody {
    body: JsonBody,
    /// The bytes of its images, audio and files.
    media_bytes: u64,
}

/// How a request reaches its target.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Destination {
    pub(crate) api: ProviderApi,
    /// Whether the provider receives the client's own request. Otherwise it runs no hosted tool but a mapped
    /// web search.
    pub(crate) is_native: bool,
    pub(crate) maps_search: bool,
    /// Whether the search is left out under a budget: it has no bound, and the client merely offers it.
    pub(crate) is_search_optional: bool,
    /// Whether legacy functions and their calls are sent as tools.
    pub(crate) converts_functions: bool,
    /// Whether the response's schema is sent as a tool.
    pub(crate) adds_answer_tool: bool,
    /// Whether an output limit above the model's maximum is lowered to it.
    pub(crate) clamps_limit: bool,
}

impl Destination {
    /// The destination before a target is set. Bounds then count everything that the client asked for.
    const NATIVE: Self = Self {
        api: ProviderApi::Chat,
        is_native: true,
        maps_search: false,
        is_search_optional: false,
        converts_functions: false,
        adds_answer_tool: false,
        clamps_limit: false,
    };
}

/// A request as its client sent it, and its billable features.
#[derive(Debug)]
struct Scanned {
    api: ClientApi,
    body: JsonBody,
    features: Features,
}

impl Scanned {
    fn of(api: ClientApi, body: &JsonBody) -> Arc<Self> {
        Arc::new(Self { api, body: body.clone(), features: Features::of(api, body) })
    }
}

/// The client's output limit for each choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutputLimit(pub Tokens);

/// The state of an output limit field in the body.
#[derive(Clone, Debug, PartialEq, Eq)]
enum StatedLimit {
    /// The field is missing.
    Absent,
    /// The field is `null`.
    Null(Range<usize>),
    /// The field holds a number.
    Number(Range<usize>),
}

/// The state of `stream_options.include_usage`, with the position at which to enable it.
#[derive(Clone, Debug, PartialEq, Eq)]
enum UsageOption {
    /// There is no `stream_options`.
    Absent,
    /// `stream_options` is `null`: the whole value may be replaced.
    Null(Range<usize>),
    /// `stream_options` is an object without the field, which can be inserted at `insert_at`.
    Unset { insert_at: usize, empty: bool },
    /// `include_usage` is false or null: its value may be replaced.
    No(Range<usize>),
    /// The client wants the usage chunk.
    Yes,
}

impl ChatRequest {
    /// Sets the dialect of the provider for which bounds are computed.
    ///
    /// `native_len` is the length of the native body, if the provider receives that. The internal form may
    /// lack some of its content.
    pub const fn set_target_dialect(&mut self, dialect: Dialect, native_len: Option<usize>) {
        self.dialect_tool_overhead = dialect.tool_overhead();
        self.native_len = native_len;
        self.destination = Destination::NATIVE;
        self.wraps_prompt = matches!(self.operation, Operation::Completions) && !dialect.is_openai();
    }

    /// Records whether a provider that receives the native body adds stored context to it.
    pub(crate) const fn set_uses_stored_context(&mut self, uses_stored_context: bool) {
        self.uses_stored_context = uses_stored_context;
    }

    /// Checks whether the provider adds stored context of unknown size to the prompt.
    const fn has_stored_context(&self) -> bool {
        self.uses_stored_context && self.native_len.is_some()
    }

    /// Returns the billable features of the request as its client sent it.
    fn features(&self) -> &Features {
        self.scanned.as_ref().map_or(Features::NONE, |scanned| &scanned.features)
    }

    /// Returns the client's API and the body as the client sent it.
    fn native(&self) -> (ClientApi, &Bytes) {
        let internal = (self.operation.client_api(), self.body.bytes());
        self.scanned.as_ref().map_or(internal, |scanned| (scanned.api, scanned.body.bytes()))
    }

    /// Returns `false` only if the client sent no field of this name, at any depth.
    fn may_have_field(&self, name: &str) -> bool {
        self.client_json().may_have_field(name)
    }

    /// Returns the body as the client sent it. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn client_json(&self) -> &JsonBody {
        self.scanned.as_ref().map_or(&self.body, |scanned| &scanned.body)
    }

    /// Checks whether the provider receives a translation instead of the client's body.
    fn is_translated(&self) -> bool {
        self.native_len.is_none() && self.native().0 != self.operation.client_api()
    }

    /// Returns how many bytes of text the provider receives.
    fn text_bytes(&self) -> u64 {
        let framing = if self.wraps_prompt { FRAMING_BYTES } else { 0 };
        let internal_media = || match self.text_len() {
            Some(_) => 0,
            None => self.written().map_or(self.media.bytes, |written| written.media_bytes),
        };
        let media = if self.is_translated() { internal_media() } else { self.features().media_bytes() };
        let internal_len = || self.text_len().unwrap_or_else(|| self.body().len()) + framing;
        (self.native_len.unwrap_or_else(internal_len) as u64).saturating_sub(media)
    }

    /// Returns the tokens that the provider adds for tools and schemas.
    fn tool_overhead(&self) -> Tokens {
        if self.has_template() {
            self.dialect_tool_overhead.max(self.bound_options.rules.tool_template)
        } else {
            Tokens::ZERO
        }
    }

    /// Checks whether the request has tools or an output schema, which providers wrap in a template.
    fn has_template(&self) -> bool {
        self.n_tools.max(self.features().tools) > 0 || !matches!(self.format, OutputFormat::Unset)
    }

    /// Returns [`Operation::Chat`] or [`Operation::Completions`].
    #[must_use]
    pub const fn operation(&self) -> Operation {
        self.operation
    }

    /// Returns the body in the internal format, without its routing preferences. For a client of another API,
    /// the first call writes it.
    #[must_use]
    pub fn body(&self) -> &Bytes {
        self.whole_body().bytes()
    }

    fn whole_body(&self) -> &JsonBody {
        self.written().map_or(&self.body, |written| &written.body)
    }

    /// Returns the length of the body as the client sent it.
    #[must_use]
    pub fn client_len(&self) -> usize {
        self.native().1.len()
    }

    /// Returns the client's routing preferences.
    #[must_use]
    pub fn preferences(&self) -> Option<&RoutingPreferences> {
        self.preferences.as_deref()
    }

    /// Returns the model name that the client sent.
    #[must_use]
    pub fn model(&self) -> &str {
        self.model.read(self.body.bytes())
    }

    /// Checks whether the client requested a stream.
    #[must_use]
    pub const fn stream(&self) -> bool {
        self.stream
    }

    /// Checks whether the client requested the usage chunk.
    #[must_use]
    pub fn wants_usage_chunk(&self) -> bool {
        self.usage_option == UsageOption::Yes
    }

    /// Returns the client's output limit, or the larger one if both fields are set.
    #[must_use]
    pub const fn output_limit(&self) -> Option<OutputLimit> {
        self.output_limit
    }

    /// Returns the number of choices requested.
    #[must_use]
    pub const fn n_choices(&self) -> u64 {
        self.n_choices
    }

    /// Returns the end user's id, if the request has one.
    #[must_use]
    pub fn end_user(&self) -> Option<&str> {
        self.end_user.as_ref().map(|text| text.read(self.body.bytes()))
    }

    /// Returns the requested service tier, which affects the price.
    #[must_use]
    pub fn service_tier(&self) -> Option<&str> {
        self.service_tier.as_ref().map(|tier| tier.read(self.body.bytes()))
    }
}

#[cfg(test)]
mod tests;
