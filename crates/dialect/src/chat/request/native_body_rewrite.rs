//! A request body in the client's own API, in which only the model name and output limit are replaced.

use super::scan_top_level_fields;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::wire::request_error::InvalidRequest;
use crate::wire::splice::Insert;
use crate::wire::typed_fields::{StringField, keep_null, required_string};
use crate::wire::{JsonBody, json_scan};
use bytes::Bytes;
use quorate_domain::Tokens;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::ops::Range;

/// A client's original request body, with the positions of its model name and output limit.
#[derive(Clone, Debug)]
pub(crate) struct NativeBody {
    body: JsonBody,
    /// `None` for an API that has the model in the URL.
    model: Option<StringField>,
    limit: LimitSlot,
}

/// The place where the output limit is written, and the JSON to write around the number.
#[derive(Clone, Debug)]
struct LimitSlot {
    span: Range<usize>,
    before: &'static str,
    after: &'static str,
}

impl LimitSlot {
    const fn stated(span: Range<usize>) -> Self {
        Self { span, before: "", after: "" }
    }

    /// Replaces `span` with a Gemini `generationConfig` object that holds only the limit.
    const fn only(span: Range<usize>) -> Self {
        Self { span, before: r#"{"maxOutputTokens":"#, after: "}" }
    }

    /// Inserts the limit as the first field of an object that has other fields.
    const fn first(insert_at: usize, before: &'static str, after: &'static str) -> Self {
        Self { span: insert_at..insert_at, before, after }
    }
}

/// Returns the offset after a body's opening brace.
fn after_opening_brace(body: &str) -> usize {
    body.len() - body.trim_ascii_start().len() + 1
}

impl NativeBody {
    /// Parses a request whose model and output limit are top-level fields. The body is shared, not copied.
    ///
    /// # Errors
    /// The body is not a JSON object, has no model, or duplicates a field that decides route or cost.
    pub(crate) fn parse(api: ClientApi, body: &JsonBody) -> Result<Self, InvalidRequest> {
        let (text, fields) = scan_top_level_fields::read_without_content(body)?;
        let (stated, name) = if api == ClientApi::Responses {
            (fields.max_output_tokens, r#""max_output_tokens":"#)
        } else {
            (fields.max_tokens, r#""max_tokens":"#)
        };
        // Replace a `null` limit too. If a second field were added, the provider might obey the `null`.
        let limit = match stated {
            Some(value) => LimitSlot::stated(json_scan::span_of(value.get(), text)),
            None => LimitSlot::first(after_opening_brace(text), name, ","),
        };
        Ok(Self { model: Some(required_string(fields.model, "model", text)?), limit, body: body.clone() })
    }

    /// Parses a Gemini request, whose model is in the URL.
    ///
    /// # Errors
    /// The body is not a JSON object, or sets the output limit twice.
    pub(crate) fn parse_gemini(body: &JsonBody) -> Result<Self, InvalidRequest> {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Body<'a> {
            #[serde(borrow, default, alias = "generation_config", deserialize_with = "keep_null")]
            generation_config: Option<&'a RawValue>,
        }
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct GenerationConfig<'a> {
            #[serde(borrow, default, alias = "max_output_tokens", deserialize_with = "keep_null")]
            max_output_tokens: Option<&'a RawValue>,
        }
        const FIELD: &str = "generationConfig";
        let text = scan_top_level_fields::check_object(body)?;
        let duplicate = |_| InvalidRequest::Duplicate { field: FIELD };
        let Body { generation_config } = body.root().decode().map_err(duplicate)?;
        let limit = match generation_config {
            None => {
                LimitSlot::first(after_opening_brace(text), r#""generationConfig":{"maxOutputTokens":"#, "},")
            }
            Some(config) if json_scan::is_null(config) => {
                LimitSlot::only(json_scan::span_of(config.get(), text))
            }
            Some(config) => {
                let span = json_scan::span_of(config.get(), text);
                let GenerationConfig { max_output_tokens } =
                    serde_json::from_str(config.get()).map_err(duplicate)?;
                let is_empty = config.get()[1..].trim_ascii_start().starts_with('}');
                match max_output_tokens {
                    Some(value) => LimitSlot::stated(json_scan::span_of(value.get(), text)),
                    None if is_empty => LimitSlot::only(span),
                    None => LimitSlot::first(span.start + 1, r#""maxOutputTokens":"#, ","),
                }
            }
        };
        Ok(Self { model: None, limit, body: body.clone() })
    }

    pub(crate) const fn body(&self) -> &Bytes {
        self.body.bytes()
    }

    /// Returns the model name, or an empty string if the API has it in the URL.
    pub(crate) fn model(&self) -> &str {
        self.model.as_ref().map(|name| name.read(self.body())).unwrap_or_default()
    }

    /// Returns the body with `model` and the output limit `limit` spliced in.
    pub(crate) fn rewrite(&self, model: &str, limit: Option<Tokens>) -> JsonBody {
        let renamed = self.model.as_ref().and_then(|name| name.edit_to(model, self.body()));
        let LimitSlot { span, before, after } = &self.limit;
        let stated = &self.body()[span.clone()];
        // Anthropic's `max_tokens: 0` is below every limit.
        let limit = limit.filter(|_| stated != b"0").map(|limit| format!("{before}{}{after}", limit.get()));
        let limited = limit.filter(|it| it.as_bytes() != stated).map(|it| (span.clone(), Insert::Owned(it)));
        self.body.edited(renamed.into_iter().chain(limited).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_the_limit_into_geminis_generation_config() {
        let limited = |body: &'static str| {
            let request = NativeBody::parse_gemini(&JsonBody::new(body.into())).unwrap();
            String::from_utf8(request.rewrite("m", Some(Tokens::new(7))).bytes().to_vec()).unwrap()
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
        for duplicate in [
            r#"{"generationConfig":{},"generationConfig":{"maxOutputTokens":9}}"#,
            r#"{"generationConfig":{},"generation_config":{"maxOutputTokens":9}}"#,
            r#"{"generationConfig":{"maxOutputTokens":1,"max_output_tokens":9}}"#,
        ] {
            assert!(NativeBody::parse_gemini(&JsonBody::new(duplicate.into())).is_err(), "{duplicate}");
        }
    }
}
