//! Reads one entry of a batch in any API, and edits its request without translating it.
//!
//! An entry is parsed strictly, because an unknown field might name another model or more requests.

use super::inline_batch_requests::replace_field;
use super::job_api::JobApi;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::operation::Operation;
use crate::chat::request::native_body_rewrite::NativeBody;
use crate::chat::request::splice_model_and_limit::{OutputLimitField, Rewrite};
use crate::clients::url_model_and_stream::UrlParams;
use crate::operations::validate_and_rewrite_batch::{request_id, served_at};
use crate::translate::edit_parameters::ParameterEditor;
use crate::vendors::Vendor;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::{InvalidRequest, Untranslatable};
use crate::wire::translated_request::TranslatedRequest;
use crate::wire::upstream_body::UpstreamBody;
use crate::wire::{JsonBody, json_scan};
use bytes::Bytes;
use quorate_domain::Tokens;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

/// The fields that name an end user in OpenAI's APIs.
pub const END_USER_FIELDS: &[&str] = &["safety_identifier", "user"];

/// A line of OpenAI's input file, or an item of Anthropic's or Gemini's `requests`.
#[derive(Clone, Debug)]
pub struct BatchEntry {
    /// The client's id for it. Gemini's entries have none.
    pub id: Option<String>,
    /// The endpoint that an OpenAI line is for.
    pub endpoint: Option<(ClientApi, Operation)>,
    /// The request, as it would be sent alone.
    pub body: Bytes,
    /// The entry's text before and after the request.
    pub around: [Bytes; 2],
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OpenAiEntry<'a> {
    #[serde(borrow)]
    body: &'a RawValue,
    url: Option<String>,
    #[serde(borrow, default)]
    custom_id: Option<&'a RawValue>,
    #[serde(default, rename = "method")]
    _method: IgnoredAny,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AnthropicEntry<'a> {
    custom_id: String,
    #[serde(borrow)]
    params: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct GeminiEntry<'a> {
    #[serde(borrow)]
    request: &'a RawValue,
    #[serde(default, rename = "metadata")]
    _metadata: IgnoredAny,
}

impl BatchEntry {
    /// Parses an entry. `expected` is the batch's operation, if that is known.
    ///
    /// # Errors
    /// It is not a JSON object, or a field is missing, unknown or duplicated.
    pub fn parse(api: JobApi, entry: &Bytes, expected: Option<Operation>) -> Result<Self, InvalidRequest> {
        let text = str::from_utf8(entry).ok().filter(|text| !text.bytes().take(2).any(|byte| byte == 0));
        let text = text.ok_or_else(|| not_json("it is not UTF-8: save the file as UTF-8"))?;
        // Files that were joined have a byte order mark in the middle.
        let text = text.trim_start_matches('\u{feff}').trim_ascii();
        let (id, endpoint, body) = match api {
            JobApi::AnthropicBatch => {
                read(text).map(|it: AnthropicEntry<'_>| (Some(it.custom_id), None, it.params))?
            }
            JobApi::GeminiBatch => (None, None, read::<GeminiEntry<'_>>(text)?.request),
            // JSON treats a CR as whitespace, but a parser that splits lines at it could find more requests here.
            JobApi::OpenAiBatch | JobApi::BackgroundResponse if text.contains('\r') => {
                return Err(not_json("it contains a carriage return: end each line with a line feed"));
            }
            JobApi::OpenAiBatch | JobApi::BackgroundResponse => {
                let line: OpenAiEntry<'_> = read(text)?;
                (line.custom_id.map(request_id), Some(line.endpoint(expected)?), line.body)
            }
        };
        let (span, entry) = (json_scan::span_of(body.get(), text), entry.slice_ref(text.as_bytes()));
        Ok(Self {
            id,
            endpoint,
            around: [entry.slice(..span.start), entry.slice(span.end..)],
            body: entry.slice(span),
        })
    }
}

impl OpenAiEntry<'_> {
    /// Some vendors' lines have no `url`. Such a line never counts as one for the Responses API, whose ids of
    /// stored objects its upload has not checked.
    fn endpoint(&self, expected: Option<Operation>) -> Result<(ClientApi, Operation), InvalidRequest> {
        if let Some(url) = &self.url {
            let expected = "a path that this gateway serves in JSON, such as /v1/chat/completions";
            return served_at(url).ok_or(InvalidRequest::WrongType { field: "url", expected });
        }
        let by_field = [
            ("messages", Operation::Chat),
            ("input", Operation::Embeddings),
            ("prompt", Operation::Completions),
        ];
        let found = by_field
            .into_iter()
            .find(|(field, _)| Node::of_text(self.body.get()).all(field).next().is_some());
        let operation =
            expected.or(found.map(|(_, it)| it)).ok_or(InvalidRequest::Missing { field: "url" })?;
        Ok((operation.client_api(), operation))
    }
}

/// Replaces the `model` of a request that is valid JSON, if it has one.
#[must_use]
pub fn with_model(api: ClientApi, body: &Bytes, model: &str) -> Bytes {
    let prefix = if api == ClientApi::Gemini { "models/" } else { "" };
    replace_field(body, "model", &json!([prefix, model].concat()).to_string())
}

/// Returns the field in which a client sets its output limit.
#[must_use]
pub const fn limit_name(api: ClientApi) -> &'static str {
    match api {
        ClientApi::OpenAi | ClientApi::OpenAiEvents => "max_completion_tokens",
        ClientApi::Anthropic | ClientApi::Completions => "max_tokens",
        ClientApi::Responses => "max_output_tokens",
        ClientApi::Gemini => "generationConfig.maxOutputTokens",
    }
}

/// Sets the output limit of a chat request. The field applies to OpenAI's chat format.
///
/// # Errors
/// The request is invalid.
pub fn with_output_limit(
    api: ClientApi,
    body: Bytes,
    limit: (OutputLimitField, Tokens),
) -> Result<Bytes, InvalidRequest> {
    let json = JsonBody::new(body);
    let rewrite = |native: NativeBody| native.rewrite(native.model(), Some(limit.1)).bytes().clone();
    let body = match api {
        ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => {
            let (request, _) = api.decode_json(&json, &UrlParams::default())?;
            request.rewrite(&Rewrite { output_limit: Some(limit), ..Rewrite::default() })
        }
        ClientApi::Responses | ClientApi::Anthropic => rewrite(NativeBody::parse(api, &json)?),
        ClientApi::Gemini => {
            let (body, model) =
                (rewrite(NativeBody::parse_gemini(&json)?), Node::of(json.bytes()).text_at("model"));
            model.map(|model| replace_field(&body, "model", &json!(model).to_string())).unwrap_or(body)
        }
    };
    Ok(UpstreamBody::internal(body).within_output_limit(limit.1).body)
}

/// Undoes [`with_output_limit`] in a line of OpenAI's file. Returns `None` unless the vendor stops at exactly that
/// limit, whichever field it reads, because the line is bounded by it (I16).
#[must_use]
pub fn without_output_limit(
    (api, operation): (ClientApi, Operation),
    body: &Bytes,
    limit: Tokens,
    vendor: Option<&Vendor>,
) -> Option<Bytes> {
    let names: &[_] = if api == ClientApi::Responses {
        &["max_output_tokens"]
    } else {
        &["max_tokens", "max_completion_tokens"]
    };
    let stated: Vec<_> = names.iter().flat_map(|name| Node::of(body).all(name)).map(Node::count).collect();
    if stated.is_empty() || stated.iter().any(|it| *it != Some(limit.get())) {
        return None;
    }
    let capped = UpstreamBody::internal(body.clone()).within_output_limit(limit).body;
    if with_vendor_fields(api, capped, vendor).ok()? != body {
        return None;
    }
    let mut editor = ParameterEditor::new(body, api, operation, false);
    names.iter().for_each(|name| editor.drop_parameter(name));
    editor.edited()
}

/// Replaces the line breaks of valid JSON, which a referenced item brings with it, by spaces.
#[must_use]
pub fn on_one_line(body: Bytes) -> Bytes {
    if memchr::memchr2(b'\n', b'\r', &body).is_none() {
        return body;
    }
    body.iter().map(|&byte| if matches!(byte, b'\n' | b'\r') { b' ' } else { byte }).collect()
}

/// Gives the fields of a request in OpenAI's format the vendor's names. The end user stays as it is, because the
/// gateway reads it back from the stored file.
///
/// # Errors
/// The vendor lacks a field that changes the response.
pub fn with_vendor_fields(
    api: ClientApi,
    body: Bytes,
    vendor: Option<&Vendor>,
) -> Result<Bytes, Untranslatable> {
    let vendor =
        vendor.filter(|_| !matches!(api, ClientApi::Responses | ClientApi::Anthropic | ClientApi::Gemini));
    let differences = vendor.into_iter().flat_map(|vendor| vendor.differences);
    let differences: Vec<_> =
        differences.filter(|it| !END_USER_FIELDS.contains(&it.field())).copied().collect();
    Ok(TranslatedRequest { path: "".into(), body, ignored: Vec::new() }
        .with_vendor_fields(&differences)?
        .body)
}

fn read<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, InvalidRequest> {
    if !text.starts_with('{') {
        return Err(InvalidRequest::NotAnObject);
    }
    serde_json::from_str(text).map_err(|error| not_json(&error.to_string().replace("line 1 ", "")))
}

fn not_json(reason: &str) -> InvalidRequest {
    InvalidRequest::NotJson { reason: reason.to_owned() }
}
