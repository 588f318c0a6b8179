//! Finds the top-level fields that decide route and cost, in one pass over a request body.
//!
//! All other fields are only checked to be JSON. Values are borrowed, so their positions in the body are
//! known.

use super::media_counts::{EntryKind, ListCounter, ListLength, MediaCounts};
use crate::wire::json;
use crate::wire::request_error::InvalidRequest;
use crate::wire::typed_fields::{StringField, optional_string};
use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::error::Category;
use serde_json::value::RawValue;
use std::fmt;

/// What the pass found. A field that is not there is `None`; one that is `null` is there.
#[derive(Debug, Default)]
pub(crate) struct Fields<'a> {
    pub(crate) model: Option<&'a RawValue>,
    pub(crate) stream: Option<&'a RawValue>,
    pub(super) stream_options: Option<&'a RawValue>,
    /// How speech comes.
    pub(crate) stream_format: Option<&'a RawValue>,
    pub(super) max_tokens: Option<&'a RawValue>,
    pub(super) max_completion_tokens: Option<&'a RawValue>,
    /// As the Responses API calls it.
    pub(super) max_output_tokens: Option<&'a RawValue>,
    pub(crate) n: Option<&'a RawValue>,
    pub(super) best_of: Option<&'a RawValue>,
    pub(super) prompt: Option<&'a RawValue>,
    pub(super) modalities: Option<&'a RawValue>,
    /// Whether a field is present that only the scan for billable features reads.
    pub(super) has_billable_option: bool,
    pub(super) prediction: Option<&'a RawValue>,
    pub(super) service_tier: Option<&'a RawValue>,
    pub(super) response_format: Option<&'a RawValue>,
    pub(crate) input: Option<&'a RawValue>,
    pub(super) user: Option<&'a RawValue>,
    pub(super) safety_identifier: Option<&'a RawValue>,
    pub(super) models: Option<&'a RawValue>,
    pub(super) provider: Option<&'a RawValue>,
    pub(super) messages: Option<ListLength>,
    pub(super) tools: Option<ListLength>,
    pub(super) functions: Option<ListLength>,
    pub(super) media: MediaCounts,
    /// The field that was being read: the one at fault when the pass fails.
    current: Option<Known>,
    refusal: Option<InvalidRequest>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(field_identifier, rename_all = "snake_case")]
enum Known {
    Model,
    Stream,
    StreamOptions,
    StreamFormat,
    MaxTokens,
    MaxCompletionTokens,
    MaxOutputTokens,
    N,
    BestOf,
    Prompt,
    Modalities,
    /// The options in `billable_features::options` that can change the bound of a chat request.
    #[serde(
        rename = "web_search_options",
        alias = "enable_code_interpreter",
        alias = "enable_search",
        alias = "plugins",
        alias = "search_parameters",
        alias = "n_predict",
        alias = "max_new_tokens",
        alias = "n_cmpl",
        alias = "thinking",
        alias = "enable_thinking",
        alias = "thinking_budget",
        alias = "extra_body",
        alias = "context_management"
    )]
    BillableOption,
    Prediction,
    ServiceTier,
    ResponseFormat,
    Input,
    User,
    SafetyIdentifier,
    Models,
    Provider,
    Messages,
    Tools,
    Functions,
    #[serde(other)]
    Other,
}

impl Known {
    const fn name(self) -> &'static str {
        match self {
            Self::Model => "model",
            Self::Stream => "stream",
            Self::StreamOptions => "stream_options",
            Self::StreamFormat => "stream_format",
            Self::MaxTokens => "max_tokens",
            Self::MaxCompletionTokens => "max_completion_tokens",
            Self::MaxOutputTokens => "max_output_tokens",
            Self::N => "n",
            Self::BestOf => "best_of",
            Self::Prompt => "prompt",
            Self::Modalities => "modalities",
            Self::Prediction => "prediction",
            Self::ServiceTier => "service_tier",
            Self::ResponseFormat => "response_format",
            Self::Input => "input",
            Self::User => "user",
            Self::SafetyIdentifier => "safety_identifier",
            Self::Models => "models",
            Self::Provider => "provider",
            Self::Messages => "messages",
            Self::Tools => "tools",
            Self::Functions => "functions",
            Self::BillableOption | Self::Other => "",
        }
    }
}

/// Reads the fields of a request body.
pub(crate) fn read(text: &str) -> Result<Fields<'_>, InvalidRequest> {
    let mut fields = Fields::default();
    let mut json = serde_json::Deserializer::from_str(text);
    match (&mut fields).deserialize(&mut json).and_then(|()| json.end()) {
        Ok(()) if json::nests_too_deep(text) => Err(InvalidRequest::TooDeep),
        Ok(()) => Ok(fields),
        Err(error) => Err(fields.refused(&error)),
    }
}

/// Checks that a body is a JSON object, without asking its fields to have the shapes of a chat request.
pub(super) fn check_object(text: &str) -> Result<(), InvalidRequest> {
    serde_json::from_str::<IgnoredAny>(text)
        .map_err(|error| InvalidRequest::NotJson { reason: error.to_string() })?;
    if !text.trim_ascii_start().starts_with('{') {
        return Err(InvalidRequest::NotAnObject);
    }
    if json::nests_too_deep(text) { Err(InvalidRequest::TooDeep) } else { Ok(()) }
}

impl<'a> Fields<'a> {
    fn refused(self, error: &serde_json::Error) -> InvalidRequest {
        match (self.refusal, error.classify(), self.current) {
            (Some(refusal), _, _) => refusal,
            (None, Category::Data, None) => InvalidRequest::NotAnObject,
            (None, Category::Data, Some(known)) => InvalidRequest::WrongType {
                field: known.name(),
                expected: "a list of objects of known shape",
            },
            (None, Category::Io | Category::Syntax | Category::Eof, _) => {
                InvalidRequest::NotJson { reason: error.to_string() }
            }
        }
    }

    fn slot(&mut self, known: Known) -> Option<&mut Option<&'a RawValue>> {
        match known {
            Known::Model => Some(&mut self.model),
            Known::Stream => Some(&mut self.stream),
            Known::StreamOptions => Some(&mut self.stream_options),
            Known::StreamFormat => Some(&mut self.stream_format),
            Known::MaxTokens => Some(&mut self.max_tokens),
            Known::MaxCompletionTokens => Some(&mut self.max_completion_tokens),
            Known::MaxOutputTokens => Some(&mut self.max_output_tokens),
            Known::N => Some(&mut self.n),
            Known::BestOf => Some(&mut self.best_of),
            Known::Prompt => Some(&mut self.prompt),
            Known::Modalities => Some(&mut self.modalities),
            Known::Prediction => Some(&mut self.prediction),
            Known::ServiceTier => Some(&mut self.service_tier),
            Known::ResponseFormat => Some(&mut self.response_format),
            Known::Input => Some(&mut self.input),
            Known::User => Some(&mut self.user),
            Known::SafetyIdentifier => Some(&mut self.safety_identifier),
            Known::Models => Some(&mut self.models),
            Known::Provider => Some(&mut self.provider),
            Known::Messages | Known::Tools | Known::Functions | Known::BillableOption | Known::Other => None,
        }
    }

    fn read_value<M: MapAccess<'a>>(&mut self, known: Known, map: &mut M) -> Result<(), M::Error> {
        match known {
            Known::Other => map.next_value::<IgnoredAny>().map(|_| ()),
            Known::BillableOption => {
                self.has_billable_option = true;
                map.next_value::<IgnoredAny>().map(|_| ())
            }
            Known::Messages => {
                let list = map.next_value_seed(ListCounter::new(EntryKind::Message, &mut self.media))?;
                let taken = self.messages.replace(list).is_some();
                self.refuse_if(taken, known)
            }
            Known::Tools => {
                let list = map.next_value_seed(ListCounter::new(EntryKind::Tool, &mut self.media))?;
                let taken = self.tools.replace(list).is_some();
                self.refuse_if(taken, known)
            }
            Known::Functions => {
                let list = map.next_value_seed(ListCounter::new(EntryKind::Function, &mut self.media))?;
                let taken = self.functions.replace(list).is_some();
                self.refuse_if(taken, known)
            }
            Known::Model
            | Known::Stream
            | Known::StreamOptions
            | Known::StreamFormat
            | Known::MaxTokens
            | Known::MaxCompletionTokens
            | Known::MaxOutputTokens
            | Known::N
            | Known::BestOf
            | Known::Prompt
            | Known::Modalities
            | Known::Prediction
            | Known::ServiceTier
            | Known::ResponseFormat
            | Known::Input
            | Known::User
            | Known::SafetyIdentifier
            | Known::Models
            | Known::Provider => {
                let value = map.next_value::<&'a RawValue>()?;
                let taken = self.slot(known).is_some_and(|slot| slot.replace(value).is_some());
                self.refuse_if(taken, known)
            }
        }
    }

    fn refuse_if<E: serde::de::Error>(&mut self, taken: bool, known: Known) -> Result<(), E> {
        if !taken {
            return Ok(());
        }
        self.refusal = Some(InvalidRequest::Duplicate { field: known.name() });
        Err(E::custom("duplicate field"))
    }
}

impl<'a> DeserializeSeed<'a> for &mut Fields<'a> {
    type Value = ();

    fn deserialize<D: Deserializer<'a>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'a> Visitor<'a> for &mut Fields<'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(self, mut map: M) -> Result<(), M::Error> {
        while let Some(known) = map.next_key::<Known>()? {
            self.current = Some(known);
            self.read_value(known, &mut map)?;
        }
        Ok(())
    }
}

/// What `safety_identifier` says, which replaces `user`; else what `user` says.
pub(crate) fn end_user(fields: &Fields<'_>, body: &str) -> Result<Option<StringField>, InvalidRequest> {
    let new = optional_string(fields.safety_identifier, "safety_identifier", body)?;
    let old = optional_string(fields.user, "user", body)?;
    let says = |text: &StringField| !text.read(body.as_bytes()).is_empty();
    Ok(new.filter(says).or(old).filter(says))
}
