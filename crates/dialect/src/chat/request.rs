//! A chat completion request: its unchanged body and the few fields that decide route and cost.
//!
//! The submodules compute its cost bounds and edit its body. `parsed` decodes it fully for translation to a
//! provider, and `builder` writes it for clients of other APIs.

mod billable_features;
pub(crate) mod builder;
mod capabilities;
pub(crate) mod content_parts;
mod image_url;
mod limit_edits;
mod media_counts;
pub(crate) mod native_body;
pub(crate) mod parsed;
pub(crate) mod prompt_bound;
mod prompt_minimum;
mod prompt_text;
pub(crate) mod rewrite;
pub(crate) mod routing_preferences;
pub(crate) mod tokenized_bound;
pub(crate) mod top_level_fields;
pub(crate) mod unbounded;
pub(crate) mod usage_bound;

use crate::api::client_api::ClientApi;
use crate::api::dialect::Dialect;
use crate::api::operation::Operation;
use crate::wire::json;
use crate::wire::request_error::InvalidRequest;
use crate::wire::typed_fields::{
    StringField, body_as_str, keep_null, non_null, optional_bool, optional_count, optional_string,
    required_string,
};
use billable_features::Features;
use bytes::Bytes;
use capabilities::OutputFormat;
use media_counts::{ListLength, MediaCounts};
use quorate_domain::Tokens;
use routing_preferences::RoutingPreferences;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::ops::Range;
use std::sync::Arc;
use top_level_fields::Fields;
use usage_bound::BoundOptions;

/// By how much a request grows at most when it becomes one for chat.
const FRAMING_BYTES: usize = r#""messages":[{"role":"user","content":}]"#.len() - r#""prompt":"#.len();

/// More choices than any provider gives; a larger number is a mistake or an attack on the bound.
const CHOICES_MAX: u64 = 128;

/// A chat completion request: its body as it came, and the few things in it that decide route and cost.
#[derive(Clone, Debug)]
pub struct ChatRequest {
    operation: Operation,
    body: Bytes,
    /// Just after the brace that opens the body: where fields can be added.
    inside: usize,
    model: StringField,
    usage_option: UsageOption,
    /// Where `max_tokens` and `max_completion_tokens` stand.
    stated_limits: [StatedLimit; 2],
    stream: bool,
    output_limit: Option<OutputLimit>,
    n_choices: u64,
    /// Apart, as most say nothing of it.
    service_tier: Option<Box<StringField>>,
    end_user: Option<StringField>,
    n_messages: u32,
    n_tools: u32,
    format: OutputFormat,
    /// What the provider writes around tools and schemas.
    around_tools: Tokens,
    /// The length of what the provider gets in place of this body.
    own_bytes: Option<usize>,
    /// Whether a provider that gets the client's own words adds to them what it kept.
    is_recalled: bool,
    /// Whether the provider gets its prompt as a message.
    is_framed: bool,
    media: MediaCounts,
    prediction_bytes: u64,
    /// `None` for a chat request that is plain text, which is not scanned.
    scanned: Option<Arc<Scanned>>,
    terms: BoundOptions,
    preferences: Option<Box<RoutingPreferences>>,
}

/// A request as its client sent it, and its billable features.
#[derive(Debug)]
struct Scanned {
    api: ClientApi,
    body: Bytes,
    features: Features,
}

impl Scanned {
    fn of(api: ClientApi, body: &Bytes) -> Arc<Self> {
        Arc::new(Self { api, body: body.clone(), features: Features::of(api, body) })
    }
}

/// How much output the client asked for at most, for each choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutputLimit(pub Tokens);

/// What the body says in a field that limits the output.
#[derive(Clone, Debug, PartialEq, Eq)]
enum StatedLimit {
    /// The field is not there.
    Absent,
    /// The field is there and says nothing.
    Null(Range<usize>),
    /// The field holds a number.
    Number(Range<usize>),
}

impl StatedLimit {
    fn of(value: Option<&RawValue>, body: &str) -> Self {
        match value.map(|value| (json::is_null(value), json::span_of(value.get(), body))) {
            None => Self::Absent,
            Some((true, span)) => Self::Null(span),
            Some((false, span)) => Self::Number(span),
        }
    }
}

/// What the request says about `stream_options.include_usage`, and where it could be made to say yes.
#[derive(Clone, Debug, PartialEq, Eq)]
enum UsageOption {
    /// There is no `stream_options`.
    Absent,
    /// `stream_options` is `null`: the whole value may be replaced.
    Null(Range<usize>),
    /// `stream_options` is an object without the field; fields can be added at `inside`.
    Unset { inside: usize, empty: bool },
    /// `include_usage` is false or null: its value may be replaced.
    No(Range<usize>),
    /// The client wants the usage chunk.
    Yes,
}

impl ChatRequest {
    /// Reads a request body. The body is kept, not copied.
    ///
    /// # Errors
    /// When the body is no JSON object, or a field that decides route or cost is missing, doubled or ill-typed.
    pub fn parse(body: &Bytes) -> Result<Self, InvalidRequest> {
        let text = body_as_str(body)?;
        let fields = top_level_fields::read(text)?;
        if let Some((rest, preferences)) = routing_preferences::extract(&fields, text) {
            return Ok(Self { preferences: Some(preferences), ..Self::parse(&rest)? });
        }
        let n_messages = n_messages(fields.messages)?;
        let request = Self::of(Operation::Chat, (body, text), &fields, (n_messages, n_choices(fields.n)?))?;
        Ok(request.scanned_unless_plain(&fields))
    }

    /// Reads the internal form of a request of another API, and scans the body that the client sent.
    pub(crate) fn parse_translation(
        body: &Bytes,
        api: ClientApi,
        native: &Bytes,
    ) -> Result<Self, InvalidRequest> {
        let text = body_as_str(body)?;
        let fields = top_level_fields::read(text)?;
        let counts = (n_messages(fields.messages)?, n_choices(fields.n)?);
        let request = Self::of(Operation::Chat, (body, text), &fields, counts)?;
        Ok(Self { scanned: Some(Scanned::of(api, native)), ..request })
    }

    /// Reads a request to continue texts, each of which is answered for itself.
    ///
    /// # Errors
    /// As [`ChatRequest::parse`], with `prompt` in place of messages. Also when `max_completion_tokens` is its only limit.
    pub fn parse_completion(body: &Bytes) -> Result<Self, InvalidRequest> {
        let text = body_as_str(body)?;
        let fields = top_level_fields::read(text)?;
        if let Some((rest, preferences)) = routing_preferences::extract(&fields, text) {
            return Ok(Self { preferences: Some(preferences), ..Self::parse_completion(&rest)? });
        }
        // This API has no such field, and a limit that is not heeded is no bound.
        if non_null(fields.max_completion_tokens).is_some() && non_null(fields.max_tokens).is_none() {
            return Err(InvalidRequest::WrongType { field: "max_completion_tokens", expected: "max_tokens" });
        }
        let n_prompts = n_prompts(fields.prompt)?;
        // Whoever wants the best of several pays for all of them.
        let each = n_choices(fields.n)?.max(n_choices(fields.best_of)?);
        let n_choices = each.saturating_mul(n_prompts.into());
        let request = Self::of(Operation::Completions, (body, text), &fields, (n_prompts, n_choices))?;
        Ok(request.scanned_unless_plain(&fields))
    }

    fn scanned_unless_plain(mut self, fields: &Fields<'_>) -> Self {
        let options = [fields.modalities, fields.service_tier, fields.best_of];
        if fields.has_billable_option
            || options.iter().any(Option::is_some)
            || fields.media != MediaCounts::default()
        {
            self.scanned = Some(Scanned::of(self.operation.client_api(), &self.body));
        }
        self
    }

    fn of(
        operation: Operation,
        (body, text): (&Bytes, &str),
        fields: &Fields<'_>,
        (n_messages, n_choices): (u32, u64),
    ) -> Result<Self, InvalidRequest> {
        check_modalities(fields.modalities)?;
        Ok(Self {
            operation,
            inside: text.len() - text.trim_ascii_start().len() + 1,
            model: required_string(fields.model, "model", text)?,
            usage_option: usage_option(fields.stream_options, text)?,
            stated_limits: [fields.max_tokens, fields.max_completion_tokens]
                .map(|value| StatedLimit::of(value, text)),
            stream: optional_bool(fields.stream, "stream")?,
            output_limit: output_limit(fields)?,
            n_choices,
            service_tier: optional_string(fields.service_tier, "service_tier", text)?.map(Box::new),
            end_user: top_level_fields::end_user(fields, text)?,
            n_messages,
            n_tools: [fields.tools, fields.functions]
                .map(|list| list.map_or(0, ListLength::count))
                .into_iter()
                .fold(0, u32::saturating_add),
            format: OutputFormat::of(non_null(fields.response_format)),
            around_tools: Tokens::ZERO,
            own_bytes: None,
            is_recalled: false,
            is_framed: false,
            media: fields.media,
            prediction_bytes: non_null(fields.prediction).map_or(0, |value| value.get().len() as u64),
            scanned: None,
            terms: BoundOptions::default(),
            preferences: None,
            body: body.clone(),
        })
    }

    /// From now on its bounds are those at providers of this dialect, which get so many bytes if that is not this body: of what its client said in other words,
    /// this one may lack some.
    pub const fn set_target_dialect(&mut self, dialect: Dialect, own_bytes: Option<usize>) {
        self.around_tools = dialect.tool_overhead();
        self.own_bytes = own_bytes;
        self.is_framed = matches!(self.operation, Operation::Completions) && !dialect.is_openai();
    }

    /// Says whether a provider that gets the client's own words adds to them what it kept.
    pub(crate) const fn set_uses_stored_context(&mut self, is_recalled: bool) {
        self.is_recalled = is_recalled;
    }

    /// Whether the prompt is longer than what is sent, and nobody here knows by how much.
    const fn has_stored_context(&self) -> bool {
        self.is_recalled && self.own_bytes.is_some()
    }

    /// Returns the billable features of the request as its client sent it.
    fn features(&self) -> &Features {
        self.scanned.as_ref().map_or(Features::NONE, |scanned| &scanned.features)
    }

    /// Returns the client's API and the body as the client sent it.
    fn native(&self) -> (ClientApi, &Bytes) {
        let own = (self.operation.client_api(), &self.body);
        self.scanned.as_ref().map_or(own, |scanned| (scanned.api, &scanned.body))
    }

    /// Checks whether the provider receives a translation instead of the client's body.
    fn is_translated(&self) -> bool {
        self.own_bytes.is_none() && self.native().0 != self.operation.client_api()
    }

    /// Returns how many bytes of text the provider receives.
    fn text_bytes(&self) -> u64 {
        let framing = if self.is_framed { FRAMING_BYTES } else { 0 };
        let media = if self.is_translated() { self.media.bytes } else { self.features().media_bytes() };
        (self.own_bytes.unwrap_or(self.body.len() + framing) as u64).saturating_sub(media)
    }

    /// Returns the tokens that the provider adds for tools and schemas.
    fn tool_overhead(&self) -> Tokens {
        if self.has_template() { self.around_tools.max(self.terms.rules.tool_template) } else { Tokens::ZERO }
    }

    /// Checks whether the request has tools or an output schema, which providers wrap in a template.
    fn has_template(&self) -> bool {
        self.n_tools.max(self.features().tools) > 0 || !matches!(self.format, OutputFormat::Unset)
    }

    /// Whether it continues a conversation or a text.
    #[must_use]
    pub const fn operation(&self) -> Operation {
        self.operation
    }

    /// The body as it came, without its preferences.
    #[must_use]
    pub const fn body(&self) -> &Bytes {
        &self.body
    }

    /// Where the client wants it to be sent.
    #[must_use]
    pub fn preferences(&self) -> Option<&RoutingPreferences> {
        self.preferences.as_deref()
    }

    /// The model the client named.
    #[must_use]
    pub fn model(&self) -> &str {
        self.model.read(&self.body)
    }

    /// Whether the client wants events as they come.
    #[must_use]
    pub const fn stream(&self) -> bool {
        self.stream
    }

    /// Whether the client wants to see the chunk that carries the usage.
    #[must_use]
    pub fn wants_usage_chunk(&self) -> bool {
        self.usage_option == UsageOption::Yes
    }

    /// The output limit the client set; the larger, if it set both.
    #[must_use]
    pub const fn output_limit(&self) -> Option<OutputLimit> {
        self.output_limit
    }

    /// How many answers the client wants.
    #[must_use]
    pub const fn n_choices(&self) -> u64 {
        self.n_choices
    }

    /// Whom it is for in the end, if it says so.
    #[must_use]
    pub fn end_user(&self) -> Option<&str> {
        self.end_user.as_ref().map(|text| text.read(&self.body))
    }

    /// The service tier the client asks for, which providers price differently.
    #[must_use]
    pub fn service_tier(&self) -> Option<&str> {
        self.service_tier.as_ref().map(|tier| tier.read(&self.body))
    }
}

fn output_limit(fields: &Fields<'_>) -> Result<Option<OutputLimit>, InvalidRequest> {
    let old = optional_count(fields.max_tokens, "max_tokens")?;
    let new = optional_count(fields.max_completion_tokens, "max_completion_tokens")?;
    // Providers differ in which of the two they obey: the bound must hold for either.
    Ok(old.max(new).map(|limit| OutputLimit(Tokens::new(limit))))
}

/// How many messages there are. `null` in their place is the same as not there, as with every field.
fn n_messages(list: Option<ListLength>) -> Result<u32, InvalidRequest> {
    match list {
        Some(ListLength::Entries(count)) => Ok(count),
        Some(ListLength::Null) | None => Err(InvalidRequest::Missing { field: "messages" }),
    }
}

/// How many texts there are to continue: one, or a list of texts, or of tokens.
fn n_prompts(value: Option<&RawValue>) -> Result<u32, InvalidRequest> {
    let refused = || InvalidRequest::WrongType { field: "prompt", expected: "a string or a list" };
    let prompt = non_null(value).ok_or(InvalidRequest::Missing { field: "prompt" })?;
    if prompt.get().starts_with('"') {
        return Ok(1);
    }
    let prompts: Vec<&RawValue> = serde_json::from_str(prompt.get()).map_err(|_| refused())?;
    let is_tokens =
        prompts.first().is_none_or(|first| first.get().starts_with(|first: char| first.is_ascii_digit()));
    if is_tokens { Ok(1) } else { u32::try_from(prompts.len()).map_err(|_| refused()) }
}

fn n_choices(value: Option<&RawValue>) -> Result<u64, InvalidRequest> {
    let n = optional_count(value, "n")?.unwrap_or(1);
    if n > CHOICES_MAX {
        return Err(InvalidRequest::WrongType { field: "n", expected: "at most 128" });
    }
    Ok(n)
}

fn check_modalities(value: Option<&RawValue>) -> Result<(), InvalidRequest> {
    let Some(value) = non_null(value) else { return Ok(()) };
    serde_json::from_str::<Vec<String>>(value.get())
        .map(drop)
        .map_err(|_| InvalidRequest::WrongType { field: "modalities", expected: "a list of strings" })
}

fn usage_option(value: Option<&RawValue>, body: &str) -> Result<UsageOption, InvalidRequest> {
    #[derive(Deserialize)]
    struct StreamOptions<'a> {
        #[serde(borrow, default, deserialize_with = "keep_null")]
        include_usage: Option<&'a RawValue>,
    }
    const FIELD: &str = "stream_options";
    let Some(value) = value else { return Ok(UsageOption::Absent) };
    let span = json::span_of(value.get(), body);
    if json::is_null(value) {
        return Ok(UsageOption::Null(span));
    }
    if !value.get().starts_with('{') {
        return Err(InvalidRequest::WrongType { field: FIELD, expected: "an object" });
    }
    let options: StreamOptions<'_> =
        serde_json::from_str(value.get()).map_err(|_| InvalidRequest::Duplicate { field: FIELD })?;
    match options.include_usage {
        None => {
            let empty = value.get()[1..].trim_ascii_start().starts_with('}');
            Ok(UsageOption::Unset { inside: span.start + 1, empty })
        }
        Some(said) if optional_bool(Some(said), FIELD)? => Ok(UsageOption::Yes),
        Some(said) => Ok(UsageOption::No(json::span_of(said.get(), body))),
    }
}

#[cfg(test)]
mod tests;
