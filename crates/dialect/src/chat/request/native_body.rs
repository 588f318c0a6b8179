//! A request body in the client's own API, in which only the model name and output limit are replaced.

use super::top_level_fields;
use crate::api::client_api::ClientApi;
use crate::wire::json;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::{Insert, apply_edits};
use crate::wire::typed_fields::{StringField, body_as_str, keep_null, required_string};
use bytes::Bytes;
use quorate_domain::Tokens;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::ops::Range;

/// A request as it came.
#[derive(Clone, Debug)]
pub(crate) struct NativeBody {
    body: Bytes,
    /// Some APIs have it in the address.
    model: Option<StringField>,
    limit: Limit,
}

/// What stands in the place of a limit, or could.
#[derive(Clone, Debug)]
struct Limit {
    span: Range<usize>,
    before: &'static str,
    after: &'static str,
}

impl Limit {
    const fn stated(span: Range<usize>) -> Self {
        Self { span, before: "", after: "" }
    }

    /// In an object of its own, which Gemini's API has for it.
    const fn only(span: Range<usize>) -> Self {
        Self { span, before: r#"{"maxOutputTokens":"#, after: "}" }
    }

    /// Further fields follow.
    const fn first(inside: usize, before: &'static str, after: &'static str) -> Self {
        Self { span: inside..inside, before, after }
    }
}

/// Just after the brace that opens a body.
fn inside(body: &str) -> usize {
    body.len() - body.trim_ascii_start().len() + 1
}

impl NativeBody {
    /// Reads a request that names its model and limits its answer at its top. The body is kept, not copied.
    ///
    /// # Errors
    /// It is no JSON object, or has no model, or something twice that decides route or cost.
    pub(crate) fn parse(surface: ClientApi, body: &Bytes) -> Result<Self, InvalidRequest> {
        let text = body_as_str(body)?;
        let fields = top_level_fields::read(text)?;
        let (stated, name) = if surface == ClientApi::Responses {
            (fields.max_output_tokens, r#""max_output_tokens":"#)
        } else {
            (fields.max_tokens, r#""max_tokens":"#)
        };
        // Also one that is `null`: beside a second one it might be the one that counts.
        let limit = match stated {
            Some(value) => Limit::stated(json::span_of(value.get(), text)),
            None => Limit::first(inside(text), name, ","),
        };
        Ok(Self { model: Some(required_string(fields.model, "model", text)?), limit, body: body.clone() })
    }

    /// Reads a request of Google's Gemini API, whose model is in its address.
    ///
    /// # Errors
    /// It is no JSON object, or limits its answer twice.
    pub(crate) fn parse_gemini(body: &Bytes) -> Result<Self, InvalidRequest> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Body<'a> {
            #[serde(borrow, default, alias = "generation_config", deserialize_with = "keep_null")]
            generation_config: Option<&'a RawValue>,
        }
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Manner<'a> {
            #[serde(borrow, default, alias = "max_output_tokens", deserialize_with = "keep_null")]
            max_output_tokens: Option<&'a RawValue>,
        }
        const FIELD: &str = "generationConfig";
        let text = body_as_str(body)?;
        top_level_fields::check_object(text)?;
        let twice = |_| InvalidRequest::Duplicate { field: FIELD };
        let Body { generation_config } = serde_json::from_str(text).map_err(twice)?;
        let limit = match generation_config {
            None => Limit::first(inside(text), r#""generationConfig":{"maxOutputTokens":"#, "},"),
            Some(manner) if json::is_null(manner) => Limit::only(json::span_of(manner.get(), text)),
            Some(manner) => {
                let span = json::span_of(manner.get(), text);
                let Manner { max_output_tokens } = serde_json::from_str(manner.get()).map_err(twice)?;
                let is_empty = manner.get()[1..].trim_ascii_start().starts_with('}');
                match max_output_tokens {
                    Some(value) => Limit::stated(json::span_of(value.get(), text)),
                    None if is_empty => Limit::only(span),
                    None => Limit::first(span.start + 1, r#""maxOutputTokens":"#, ","),
                }
            }
        };
        Ok(Self { model: None, limit, body: body.clone() })
    }

    pub(crate) const fn body(&self) -> &Bytes {
        &self.body
    }

    /// The model that it names; nothing, where that stands in its address.
    pub(crate) fn model(&self) -> &str {
        self.model.as_ref().map(|name| name.read(&self.body)).unwrap_or_default()
    }

    /// The request for this model, its answer limited to so many tokens.
    pub(crate) fn rewrite(&self, model: &str, limit: Option<Tokens>) -> Bytes {
        let renamed = self.model.as_ref().and_then(|name| name.edit_to(model, &self.body));
        // Anthropic's `max_tokens: 0` is below every limit.
        let is_zero = self.body[self.limit.span.clone()] == *b"0";
        let limited = limit.filter(|_| !is_zero).map(|limit| {
            let Limit { span, before, after } = &self.limit;
            (span.clone(), Insert::Owned(format!("{before}{}{after}", limit.get())))
        });
        apply_edits(&self.body, renamed.into_iter().chain(limited).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_put_where_geminis_api_has_it() {
        let limited = |body: &'static str| {
            let request = NativeBody::parse_gemini(&Bytes::from_static(body.as_bytes())).unwrap();
            String::from_utf8(request.rewrite("m", Some(Tokens::new(7))).to_vec()).unwrap()
        };
        assert_eq!(limited(r#"{"a":1}"#), r#"{"generationConfig":{"maxOutputTokens":7},"a":1}"#);
        assert_eq!(limited(r#"{"generationConfig":{ }}"#), r#"{"generationConfig":{"maxOutputTokens":7}}"#);
        assert_eq!(
            limited(r#"{"generationConfig":{"topK":1}}"#),
            r#"{"generationConfig":{"maxOutputTokens":7,"topK":1}}"#
        );
        assert_eq!(
            limited(r#"{"generationConfig":{"maxOutputTokens" : 99}}"#),
            r#"{"generationConfig":{"maxOutputTokens" : 7}}"#
        );
        assert_eq!(
            limited(r#"{"generation_config":{"max_output_tokens":null}}"#),
            r#"{"generation_config":{"max_output_tokens":7}}"#
        );
        assert_eq!(limited(r#"{"generationConfig":null}"#), r#"{"generationConfig":{"maxOutputTokens":7}}"#);
        for twice in [
            r#"{"generationConfig":{},"generationConfig":{"maxOutputTokens":9}}"#,
            r#"{"generationConfig":{},"generation_config":{"maxOutputTokens":9}}"#,
            r#"{"generationConfig":{"maxOutputTokens":1,"max_output_tokens":9}}"#,
        ] {
            assert!(NativeBody::parse_gemini(&Bytes::from_static(twice.as_bytes())).is_err(), "{twice}");
        }
    }
}
