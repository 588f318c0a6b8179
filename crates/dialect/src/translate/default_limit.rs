//! Adds an output limit to a request of a batch, which reaches its provider untranslated.

use crate::api_and_operation_enums::client_api::ClientApi;
use crate::chat::request::native_body_rewrite::NativeBody;
use crate::chat::request::splice_model_and_limit::{OutputLimitField, Rewrite};
use crate::clients::url_model_and_stream::UrlParams;
use crate::wire::JsonBody;
use crate::wire::request_error::InvalidRequest;
use bytes::Bytes;
use quorate_domain::Tokens;

/// Returns a chat request with this output limit, unless it has one. The field applies to OpenAI's chat format.
///
/// # Errors
/// The request is invalid.
pub fn with_default_limit(
    api: ClientApi,
    body: Bytes,
    limit: (OutputLimitField, Tokens),
) -> Result<Bytes, InvalidRequest> {
    let json = JsonBody::new(body.clone());
    let (request, _) = api.decode_json(&json, &UrlParams { model: "batch".to_owned(), is_stream: false })?;
    if request.output_limit().is_some() {
        return Ok(body);
    }
    let native = match api {
        ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => {
            return Ok(request.rewrite(&Rewrite { output_limit: Some(limit), ..Rewrite::default() }));
        }
        ClientApi::Responses | ClientApi::Anthropic => NativeBody::parse(api, &json)?,
        ClientApi::Gemini => NativeBody::parse_gemini(&json)?,
    };
    Ok(native.rewrite(native.model(), Some(limit.1)).bytes().clone())
}
