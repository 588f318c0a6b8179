//! Parses a chat or legacy completion request, and checks the fields that decide its route and its cost.

use super::cost_bound_options::BoundOptions;
use super::message_and_media_counts::{ListLength, MediaCounts};
use super::response_format::OutputFormat;
use super::scan_top_level_fields::{self, Fields};
use super::{ChatRequest, Destination, OutputLimit, Scanned, StatedLimit, UsageOption, routing_preferences};
use crate::api_and_operation_enums::operation::Operation;
use crate::wire::request_error::InvalidRequest;
use crate::wire::typed_fields::{
    keep_null, non_null, optional_bool, optional_count, optional_string, required_string,
};
use crate::wire::{JsonBody, json_scan};
use bytes::Bytes;
use quorate_domain::Tokens;
use quorate_raw_json::RawValue;
use serde::Deserialize;

/// The limit on choices. No provider allows more; a larger number is a mistake or an attack on the bound.
const CHOICES_MAX: u64 = 128;

impl ChatRequest {
    /// Parses a chat request. The body is shared, not copied.
    ///
    /// # Errors
    /// The body is not a JSON object, or a field that decides route or cost is missing, duplicated or of the
    /// wrong type.
    pub fn parse(body: &Bytes) -> Result<Self, InvalidRequest> {
        Self::parse_json(&JsonBody::new(body.clone()))
    }

    pub(crate) fn parse_json(body: &JsonBody) -> Result<Self, InvalidRequest> {
        let (text, fields) = scan_top_level_fields::read(body)?;
        if let Some((rest, preferences)) = routing_preferences::extract(&fields, text) {
            return Ok(Self { preferences: Some(preferences), ..Self::parse(&rest)? });
        }
        let n_messages = n_messages(fields.messages)?;
        let request = Self::of(Operation::Chat, (body, text), &fields, (n_messages, n_choices(fields.n)?))?;
        Ok(request.scanned_unless_plain(&fields))
    }

    /// Parses a legacy completion request. Each prompt gets its own choices.
    ///
    /// # Errors
    /// As [`ChatRequest::parse`], with `prompt` in place of `messages`. Also fails if `max_completion_tokens`
    /// is the only limit.
    pub fn parse_completion(body: &Bytes) -> Result<Self, InvalidRequest> {
        let body = &JsonBody::new(body.clone());
        let (text, fields) = scan_top_level_fields::read(body)?;
        if let Some((rest, preferences)) = routing_preferences::extract(&fields, text) {
            return Ok(Self { preferences: Some(preferences), ..Self::parse_completion(&rest)? });
        }
        // This API has no such field, so the provider would ignore the limit and the bound would not hold.
        if non_null(fields.max_completion_tokens).is_some() && non_null(fields.max_tokens).is_none() {
            return Err(InvalidRequest::WrongType { field: "max_completion_tokens", expected: "max_tokens" });
        }
        let n_prompts = n_prompts(fields.prompt)?;
        // All `best_of` candidates are billed.
        let per_prompt = n_choices(fields.n)?.max(n_choices(fields.best_of)?);
        let n_choices = per_prompt.saturating_mul(n_prompts.into());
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

    pub(super) fn of(
        operation: Operation,
        (body, text): (&JsonBody, &str),
        fields: &Fields<'_>,
        (n_messages, n_choices): (u32, u64),
    ) -> Result<Self, InvalidRequest> {
        check_modalities(fields.modalities)?;
        Ok(Self {
            operation,
            insert_at: text.len() - text.trim_ascii_start().len() + 1,
            model: required_string(fields.model, "model", text)?,
            usage_option: usage_option(fields.stream_options, text)?,
            stated_limits: [fields.max_tokens, fields.max_completion_tokens]
                .map(|value| StatedLimit::of(value, text)),
            stream: optional_bool(fields.stream, "stream")?,
            output_limit: output_limit(fields)?,
            n_choices,
            service_tier: optional_string(fields.service_tier, "service_tier", text)?.map(Box::new),
            end_user: scan_top_level_fields::end_user(fields, text)?,
            n_messages,
            n_tools: [fields.tools, fields.functions]
                .map(|list| list.map_or(0, ListLength::count))
                .into_iter()
                .fold(0, u32::saturating_add),
            has_functions: fields.functions.is_some_and(|list| list.count() > 0),
            format: OutputFormat::of(non_null(fields.response_format)),
            dialect_tool_overhead: Tokens::ZERO,
            native_len: None,
            uses_stored_context: false,
            wraps_prompt: false,
            media: fields.media,
            prediction_bytes: non_null(fields.prediction).map_or(0, |value| value.get().len() as u64),
            growth: Default::default(),
            scanned: None,
            bound_options: BoundOptions::default(),
            image_rule: None,
            destination: Destination::NATIVE,
            preferences: None,
            body: body.clone(),
            deferred: None,
        })
    }
}

impl StatedLimit {
    fn of(value: Option<&RawValue>, body: &str) -> Self {
        match value.map(|value| (json_scan::is_null(value), json_scan::span_of(value.get(), body))) {
            None => Self::Absent,
            Some((true, span)) => Self::Null(span),
            Some((false, span)) => Self::Number(span),
        }
    }
}

fn output_limit(fields: &Fields<'_>) -> Result<Option<OutputLimit>, InvalidRequest> {
    let old = optional_count(fields.max_tokens, "max_tokens")?;
    let new = optional_count(fields.max_completion_tokens, "max_completion_tokens")?;
    // Providers differ in which field they obey, so the bound must hold for both.
    Ok(old.max(new).map(|limit| OutputLimit(Tokens::new(limit))))
}

/// Returns the number of messages. As for every field, `null` counts as missing.
pub(super) fn n_messages(list: Option<ListLength>) -> Result<u32, InvalidRequest> {
    match list {
        Some(ListLength::Entries(count)) => Ok(count),
        Some(ListLength::Null) | None => Err(InvalidRequest::Missing { field: "messages" }),
    }
}

/// Counts the prompts in `prompt`: a string, a list of tokens, or a list of either.
fn n_prompts(value: Option<&RawValue>) -> Result<u32, InvalidRequest> {
    let wrong_type = || InvalidRequest::WrongType { field: "prompt", expected: "a string or a list" };
    let prompt = non_null(value).ok_or(InvalidRequest::Missing { field: "prompt" })?;
    if prompt.get().starts_with('"') {
        return Ok(1);
    }
    let prompts: Vec<&RawValue> = serde_json::from_str(prompt.get()).map_err(|_| wrong_type())?;
    let is_tokens =
        prompts.first().is_none_or(|first| first.get().starts_with(|first: char| first.is_ascii_digit()));
    if is_tokens { Ok(1) } else { u32::try_from(prompts.len()).map_err(|_| wrong_type()) }
}

pub(super) fn n_choices(value: Option<&RawValue>) -> Result<u64, InvalidRequest> {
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
    let span = json_scan::span_of(value.get(), body);
    if json_scan::is_null(value) {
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
            Ok(UsageOption::Unset { insert_at: span.start + 1, empty })
        }
        Some(include_usage) if optional_bool(Some(include_usage), FIELD)? => Ok(UsageOption::Yes),
        Some(include_usage) => Ok(UsageOption::No(json_scan::span_of(include_usage.get(), body))),
    }
}
