//! A chat completion request, read without being taken apart.

use super::contents::Format;
use super::conversation::{Listed, Media};
use super::end_user;
use super::fields::{self, Fields};
use super::invalid::InvalidRequest;
use super::preferences::{self, Preferences};
use super::value::{
    Text, even_null, optional_bool, optional_count, optional_text, required_text, said, text_of,
};
use crate::{Dialect, Operation, completions, json};
use bytes::Bytes;
use quorate_domain::Tokens;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::ops::Range;

/// More choices than any provider gives; a larger number is a mistake or an attack on the bound.
const CHOICES_MAX: u64 = 128;

/// A chat completion request: its body as it came, and the few things in it that decide route and cost.
#[derive(Clone, Debug)]
pub struct ChatRequest {
    operation: Operation,
    pub(super) body: Bytes,
    /// Just after the brace that opens the body: where fields can be added.
    pub(super) inside: usize,
    pub(super) model: Text,
    pub(super) usage_option: UsageOption,
    /// Where `max_tokens` and `max_completion_tokens` stand.
    pub(super) stated_limits: [StatedLimit; 2],
    stream: bool,
    output_limit: Option<OutputLimit>,
    n_choices: u64,
    /// Apart, as most say nothing of it.
    service_tier: Option<Box<Text>>,
    end_user: Option<Text>,
    pub(super) n_messages: u32,
    pub(super) n_tools: u32,
    pub(super) format: Format,
    /// What the provider writes around tools and schemas.
    around_tools: Tokens,
    /// The length of what the provider gets in place of this body.
    pub(super) own_bytes: Option<usize>,
    /// Whether a provider that gets the client's own words adds to them what it kept.
    is_recalled: bool,
    /// Whether the provider gets its prompt as a message.
    is_framed: bool,
    pub(super) media: Media,
    pub(super) prediction_bytes: u64,
    pub(super) paid_extras: bool,
    pub(super) audio_output: bool,
    preferences: Option<Box<Preferences>>,
}

/// How much output the client asked for at most, for each choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutputLimit(pub Tokens);

/// What the body says in a field that limits the output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum StatedLimit {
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
pub(super) enum UsageOption {
    /// There is no `stream_options`.
    Absent,
    /// `stream_options` is `null`: the whole value may be replaced.
    Null(Range<usize>),
    /// `stream_options` is an object without the field; fields can be added at `inside`.
    Unsaid { inside: usize, empty: bool },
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
        let text = text_of(body)?;
        let fields = fields::read(text)?;
        if let Some((rest, preferences)) = preferences::cut_out(&fields, text) {
            return Ok(Self { preferences: Some(preferences), ..Self::parse(&rest)? });
        }
        let n_messages = n_messages(fields.messages)?;
        Self::of(Operation::Chat, (body, text), &fields, (n_messages, n_choices(fields.n)?))
    }

    /// Reads a request to continue texts, each of which is answered for itself.
    ///
    /// # Errors
    /// As [`ChatRequest::parse`], with `prompt` in place of messages. Also when `max_completion_tokens` is its only limit.
    pub fn parse_completion(body: &Bytes) -> Result<Self, InvalidRequest> {
        let text = text_of(body)?;
        let fields = fields::read(text)?;
        if let Some((rest, preferences)) = preferences::cut_out(&fields, text) {
            return Ok(Self { preferences: Some(preferences), ..Self::parse_completion(&rest)? });
        }
        // This API has no such field, and a limit that is not heeded is no bound.
        if said(fields.max_completion_tokens).is_some() && said(fields.max_tokens).is_none() {
            return Err(InvalidRequest::WrongType { field: "max_completion_tokens", expected: "max_tokens" });
        }
        let n_prompts = n_prompts(fields.prompt)?;
        // Whoever wants the best of several pays for all of them.
        let each = n_choices(fields.n)?.max(n_choices(fields.best_of)?);
        let n_choices = each.saturating_mul(n_prompts.into());
        Self::of(Operation::Completions, (body, text), &fields, (n_prompts, n_choices))
    }

    fn of(
        operation: Operation,
        (body, text): (&Bytes, &str),
        fields: &Fields<'_>,
        (n_messages, n_choices): (u32, u64),
    ) -> Result<Self, InvalidRequest> {
        Ok(Self {
            operation,
            inside: text.len() - text.trim_ascii_start().len() + 1,
            model: required_text(fields.model, "model", text)?,
            usage_option: usage_option(fields.stream_options, text)?,
            stated_limits: [fields.max_tokens, fields.max_completion_tokens]
                .map(|value| StatedLimit::of(value, text)),
            stream: optional_bool(fields.stream, "stream")?,
            output_limit: output_limit(fields)?,
            n_choices,
            service_tier: optional_text(fields.service_tier, "service_tier", text)?.map(Box::new),
            end_user: end_user::read(fields, text)?,
            n_messages,
            n_tools: [fields.tools, fields.functions]
                .map(|list| list.map_or(0, Listed::count))
                .into_iter()
                .fold(0, u32::saturating_add),
            format: Format::of(said(fields.response_format)),
            around_tools: Tokens::ZERO,
            own_bytes: None,
            is_recalled: false,
            is_framed: false,
            media: fields.media,
            prediction_bytes: said(fields.prediction).map_or(0, |value| value.get().len() as u64),
            paid_extras: said(fields.web_search_options).or(said(fields.plugins)).is_some(),
            audio_output: asks_for_audio(fields.modalities)?,
            preferences: None,
            body: body.clone(),
        })
    }

    /// From now on its bounds are those at providers of this dialect, which get so many bytes if that is not this body: of what its client said in other words,
    /// this one may lack some.
    pub const fn bound_for(&mut self, dialect: Dialect, own_bytes: Option<usize>) {
        self.around_tools = dialect.around_tools();
        self.own_bytes = own_bytes;
        self.is_framed = matches!(self.operation, Operation::Completions) && !dialect.is_openai();
    }

    /// Says whether a provider that gets the client's own words adds to them what it kept.
    pub(crate) const fn recalls(&mut self, is_recalled: bool) {
        self.is_recalled = is_recalled;
    }

    /// Whether the prompt is longer than what is sent, and nobody here knows by how much.
    pub(super) const fn is_longer_than_sent(&self) -> bool {
        self.is_recalled && self.own_bytes.is_some()
    }

    /// The length of what a provider reads.
    pub(super) fn n_bytes(&self) -> u64 {
        let framing = if self.is_framed { completions::FRAMING_BYTES } else { 0 };
        self.own_bytes.unwrap_or(0).max(self.body.len() + framing) as u64
    }

    /// What the provider adds for tools and schemas.
    pub(super) const fn around_tools(&self) -> Tokens {
        if self.n_tools > 0 || !matches!(self.format, Format::Unsaid) {
            self.around_tools
        } else {
            Tokens::ZERO
        }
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
    pub fn preferences(&self) -> Option<&Preferences> {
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
fn n_messages(list: Option<Listed>) -> Result<u32, InvalidRequest> {
    match list {
        Some(Listed::Entries(count)) => Ok(count),
        Some(Listed::Null) | None => Err(InvalidRequest::Missing { field: "messages" }),
    }
}

/// How many texts there are to continue: one, or a list of texts, or of tokens.
fn n_prompts(value: Option<&RawValue>) -> Result<u32, InvalidRequest> {
    let refused = || InvalidRequest::WrongType { field: "prompt", expected: "a string or a list" };
    let prompt = said(value).ok_or(InvalidRequest::Missing { field: "prompt" })?;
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

fn asks_for_audio(value: Option<&RawValue>) -> Result<bool, InvalidRequest> {
    let Some(value) = said(value) else { return Ok(false) };
    let modalities: Vec<String> = serde_json::from_str(value.get())
        .map_err(|_| InvalidRequest::WrongType { field: "modalities", expected: "a list of strings" })?;
    Ok(modalities.iter().any(|modality| modality != "text"))
}

fn usage_option(value: Option<&RawValue>, body: &str) -> Result<UsageOption, InvalidRequest> {
    #[derive(Deserialize)]
    struct StreamOptions<'a> {
        #[serde(borrow, default, deserialize_with = "even_null")]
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
            Ok(UsageOption::Unsaid { inside: span.start + 1, empty })
        }
        Some(said) if optional_bool(Some(said), FIELD)? => Ok(UsageOption::Yes),
        Some(said) => Ok(UsageOption::No(json::span_of(said.get(), body))),
    }
}

#[cfg(test)]
mod tests;
