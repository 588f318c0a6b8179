//! Finds the top-level fields that decide route and cost.
//!
//! All other fields are skipped. Values are borrowed, so their positions in the body are
//! known.

use super::message_and_media_counts::{EntryKind, ListCounter, ListLength, MediaCounts};
use crate::wire::JsonBody;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::InvalidRequest;
use crate::wire::typed_fields::{StringField, body_as_str, optional_string};
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::error::Category;
use std::fmt;

/// The top-level fields of a request. A missing field is `None`; a `null` field is `Some`.
#[derive(Debug, Default)]
pub(crate) struct Fields<'a> {
    pub(crate) model: Option<&'a RawValue>,
    pub(crate) stream: Option<&'a RawValue>,
    pub(super) stream_options: Option<&'a RawValue>,
    /// The stream format of a speech request.
    pub(crate) stream_format: Option<&'a RawValue>,
    pub(super) max_tokens: Option<&'a RawValue>,
    pub(super) max_completion_tokens: Option<&'a RawValue>,
    /// The output limit of the Responses API.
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
    root: Node<'a>,
    skips_content: bool,
    /// The field being read, which the error names if parsing fails.
    current: Option<FieldName>,
    rejection: Option<InvalidRequest>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(field_identifier, rename_all = "snake_case")]
enum FieldName {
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
    /// The options in `billable_features::top_level_options` that can change the bound of a chat request.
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

impl FieldName {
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

/// Returns the text of a request body, and its fields.
pub(crate) fn read(body: &JsonBody) -> Result<(&str, Fields<'_>), InvalidRequest> {
    read_fields(body, false)
}

/// Does the same, but neither counts nor checks the content of messages. It is for a caller that decodes them.
pub(super) fn read_without_content(body: &JsonBody) -> Result<(&str, Fields<'_>), InvalidRequest> {
    read_fields(body, true)
}

fn read_fields(body: &JsonBody, skips_content: bool) -> Result<(&str, Fields<'_>), InvalidRequest> {
    let (text, root) = (text_of(body)?, body.root());
    let mut fields = Fields { root, skips_content, ..Fields::default() };
    if body.is_valid() && root.decode_with(&mut fields).is_ok() {
        return Ok((text, fields));
    }
    // `serde_json` finds the first mistake, and its line and column.
    let mut fields = Fields::default();
    Err(Node::of_text(text)
        .decode_with(&mut fields)
        .map_or_else(|it| fields.into_error(&it), |()| InvalidRequest::TooDeep))
}

/// Checks that a body is a JSON object, without requiring the field types of a chat request. Returns its text.
pub(crate) fn check_object(body: &JsonBody) -> Result<&str, InvalidRequest> {
    let text = text_of(body)?;
    if !body.is_valid() {
        serde_json::from_str::<IgnoredAny>(text)
            .map_err(|error| InvalidRequest::NotJson { reason: error.to_string() })?;
    }
    if !text.trim_ascii_start().starts_with('{') {
        return Err(InvalidRequest::NotAnObject);
    }
    if body.is_valid() { Ok(text) } else { Err(InvalidRequest::TooDeep) }
}

fn text_of(body: &JsonBody) -> Result<&str, InvalidRequest> {
    body.text().map_or_else(|| body_as_str(body.bytes()), Ok)
}

impl<'a> Fields<'a> {
    fn into_error(self, error: &serde_json::Error) -> InvalidRequest {
        match (self.rejection, error.classify(), self.current) {
            (Some(rejection), _, _) => rejection,
            (None, Category::Data, None) => InvalidRequest::NotAnObject,
            (None, Category::Data, Some(field)) => InvalidRequest::WrongType {
                field: field.name(),
                expected: "a list of objects of known shape",
            },
            (None, Category::Io | Category::Syntax | Category::Eof, _) => {
                InvalidRequest::NotJson { reason: error.to_string() }
            }
        }
    }

    fn slot(&mut self, field: FieldName) -> Option<&mut Option<&'a RawValue>> {
        match field {
            FieldName::Model => Some(&mut self.model),
            FieldName::Stream => Some(&mut self.stream),
            FieldName::StreamOptions => Some(&mut self.stream_options),
            FieldName::StreamFormat => Some(&mut self.stream_format),
            FieldName::MaxTokens => Some(&mut self.max_tokens),
            FieldName::MaxCompletionTokens => Some(&mut self.max_completion_tokens),
            FieldName::MaxOutputTokens => Some(&mut self.max_output_tokens),
            FieldName::N => Some(&mut self.n),
            FieldName::BestOf => Some(&mut self.best_of),
            FieldName::Prompt => Some(&mut self.prompt),
            FieldName::Modalities => Some(&mut self.modalities),
            FieldName::Prediction => Some(&mut self.prediction),
            FieldName::ServiceTier => Some(&mut self.service_tier),
            FieldName::ResponseFormat => Some(&mut self.response_format),
            FieldName::Input => Some(&mut self.input),
            FieldName::User => Some(&mut self.user),
            FieldName::SafetyIdentifier => Some(&mut self.safety_identifier),
            FieldName::Models => Some(&mut self.models),
            FieldName::Provider => Some(&mut self.provider),
            FieldName::Messages
            | FieldName::Tools
            | FieldName::Functions
            | FieldName::BillableOption
            | FieldName::Other => None,
        }
    }

    fn read_value<M: MapAccess<'a>>(&mut self, field: FieldName, map: &mut M) -> Result<(), M::Error> {
        match field {
            FieldName::Other => map.next_value::<IgnoredAny>().map(|_| ()),
            FieldName::BillableOption => {
                self.has_billable_option = true;
                map.next_value::<IgnoredAny>().map(|_| ())
            }
            FieldName::Messages => {
                let kind = if self.skips_content { EntryKind::UnreadMessage } else { EntryKind::Message };
                let list = map.next_value_seed(ListCounter::new(kind, self.root, &mut self.media))?;
                let is_duplicate = self.messages.replace(list).is_some();
                self.reject_duplicate(is_duplicate, field)
            }
            FieldName::Tools => {
                let list =
                    map.next_value_seed(ListCounter::new(EntryKind::Tool, self.root, &mut self.media))?;
                let is_duplicate = self.tools.replace(list).is_some();
                self.reject_duplicate(is_duplicate, field)
            }
            FieldName::Functions => {
                let list =
                    map.next_value_seed(ListCounter::new(EntryKind::Function, self.root, &mut self.media))?;
                let is_duplicate = self.functions.replace(list).is_some();
                self.reject_duplicate(is_duplicate, field)
            }
            FieldName::Model
            | FieldName::Stream
            | FieldName::StreamOptions
            | FieldName::StreamFormat
            | FieldName::MaxTokens
            | FieldName::MaxCompletionTokens
            | FieldName::MaxOutputTokens
            | FieldName::N
            | FieldName::BestOf
            | FieldName::Prompt
            | FieldName::Modalities
            | FieldName::Prediction
            | FieldName::ServiceTier
            | FieldName::ResponseFormat
            | FieldName::Input
            | FieldName::User
            | FieldName::SafetyIdentifier
            | FieldName::Models
            | FieldName::Provider => {
                let value = map.next_value::<&'a RawValue>()?;
                let is_duplicate = self.slot(field).is_some_and(|slot| slot.replace(value).is_some());
                self.reject_duplicate(is_duplicate, field)
            }
        }
    }

    fn reject_duplicate<E: serde::de::Error>(
        &mut self,
        is_duplicate: bool,
        field: FieldName,
    ) -> Result<(), E> {
        if !is_duplicate {
            return Ok(());
        }
        self.rejection = Some(InvalidRequest::Duplicate { field: field.name() });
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
        while let Some(field) = map.next_key::<FieldName>()? {
            self.current = Some(field);
            self.read_value(field, &mut map)?;
        }
        Ok(())
    }
}

/// Returns the first non-empty value of `safety_identifier` and its predecessor `user`.
pub(crate) fn end_user(fields: &Fields<'_>, body: &str) -> Result<Option<StringField>, InvalidRequest> {
    let new = optional_string(fields.safety_identifier, "safety_identifier", body)?;
    let old = optional_string(fields.user, "user", body)?;
    let is_non_empty = |text: &StringField| !text.read(body.as_bytes()).is_empty();
    Ok(new.filter(is_non_empty).or(old).filter(is_non_empty))
}
