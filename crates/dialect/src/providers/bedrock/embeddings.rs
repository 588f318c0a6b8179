//! Translates embeddings for Bedrock's `InvokeModel`, where Amazon's Titan and Cohere's models each have
//! their own bodies.
//!
//! Source: <https://docs.aws.amazon.com/bedrock/latest/userguide/model-parameters.html>.

use crate::chat::response::usage_builder::UsageBuilder;
use crate::operations::openai_embeddings_codec::{self, take_texts};
use crate::providers::cohere;
use crate::wire::object_reader::ObjectReader;
use crate::wire::percent_encoding;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use quorate_domain::Tokens;
use quorate_raw_json::RawValue;
use serde::Serialize;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TitanRequest<'a> {
    input_text: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    dimensions: Option<&'a RawValue>,
}

impl<'a> TitanRequest<'a> {
    fn take(rest: &mut ObjectReader<'a>) -> Result<Self, Untranslatable> {
        let input_text = take_texts(rest, 1)?.pop().ok_or(Untranslatable::Unreadable { field: "input" })?;
        Ok(Self { input_text, dimensions: rest.take("dimensions")? })
    }
}

/// Encodes an embeddings request in the format of the model's family. A `profile` replaces the model in the path.
///
/// # Errors
/// The model belongs to no known family, the inputs are token arrays, or there are too many inputs.
pub(crate) fn encode_request(
    body: &Bytes,
    profile: Option<&str>,
) -> Result<TranslatedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let model: String = rest.take("model")?.unwrap_or_default();
    let body = if model.contains("amazon.titan-embed-text") {
        serde_json::to_vec(&TitanRequest::take(&mut rest)?)
    } else if model.contains("cohere.embed") {
        serde_json::to_vec(&cohere::embeddings::EmbedRequest::take(&mut rest)?)
    } else {
        return Err(Untranslatable::Unsupported { field: "embeddings" });
    };
    let body = body.map_err(|_| Untranslatable::Unreadable { field: "input" })?.into();
    let path = format!("model/{}/invoke", percent_encoding::encode_segment(profile.unwrap_or(&model))).into();
    Ok(TranslatedRequest { path, body, ignored: rest.remaining().map(str::to_owned).collect() })
}

/// Converts the response to OpenAI's format, in the encoding that `request` asks for. Returns `None` if the
/// body has no embeddings.
///
/// Cohere's models report their input tokens only in a header, whose value is `billed`.
pub(crate) fn decode_response(request: &[u8], body: &[u8], billed: Option<Tokens>) -> Option<Bytes> {
    let mut response = ObjectReader::of(body).ok()?;
    let values = match response.get("embedding") {
        Some(only) => vec![only],
        None => floats(response.get("embeddings")?)?,
    };
    let tokens = billed.map(Tokens::get).or_else(|| response.take("inputTextTokenCount").ok()?);
    openai_embeddings_codec::build_response(
        request,
        values,
        tokens.map(|tokens| UsageBuilder::new(tokens, 0, (0, 0))),
    )
}

/// Returns Cohere's float embeddings, which are either keyed by type or a plain list.
fn floats(embeddings: &RawValue) -> Option<Vec<&RawValue>> {
    let by_type = ObjectReader::of(embeddings.get().as_bytes()).ok().and_then(|types| types.get("float"));
    serde_json::from_str(by_type.unwrap_or(embeddings).get()).ok()
}
