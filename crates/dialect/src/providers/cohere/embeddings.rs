//! Translates embeddings for Cohere, which requires an `input_type` that OpenAI's API does not have.

use super::usage::Usage;
use crate::operations::openai_embeddings_codec::{self, take_texts};
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// The most texts that Cohere accepts in one request.
const TEXTS_MAX: usize = 96;

/// An embeddings request.
#[derive(Serialize)]
pub(crate) struct EmbedRequest<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    model: Option<Cow<'a, str>>,
    texts: Vec<String>,
    input_type: Cow<'a, str>,
    embedding_types: [&'static str; 1],
    #[serde(skip_serializing_if = "Option::is_none")]
    output_dimension: Option<&'a RawValue>,
    /// Defaults to `NONE`, because Cohere would otherwise truncate a long text silently.
    truncate: Cow<'a, str>,
}

impl<'a> EmbedRequest<'a> {
    /// Takes every field except the model, which Bedrock puts in the URL.
    ///
    /// # Errors
    /// As [`encode_request`].
    pub(crate) fn take(rest: &mut ObjectReader<'a>) -> Result<Self, Untranslatable> {
        Ok(Self {
            model: None,
            texts: take_texts(rest, TEXTS_MAX)?,
            input_type: rest.take("input_type")?.unwrap_or("search_document".into()),
            embedding_types: ["float"],
            output_dimension: rest.take("dimensions")?,
            truncate: rest.take("truncate")?.unwrap_or("NONE".into()),
        })
    }
}

/// Encodes an embeddings request for Cohere. The client may set Cohere's `input_type`.
///
/// # Errors
/// The inputs are arrays of OpenAI's tokens, or there are too many inputs.
pub(crate) fn encode_request(body: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let model = rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?;
    let request = EmbedRequest { model: Some(model), ..EmbedRequest::take(&mut rest)? };
    let body = serde_json::to_vec(&request).map_err(|_| Untranslatable::Unreadable { field: "input" })?;
    let ignored = rest.remaining().map(str::to_owned).collect();
    Ok(TranslatedRequest { path: "embed".into(), body: body.into(), ignored })
}

#[derive(Deserialize)]
struct EmbedResponse<'a> {
    #[serde(borrow)]
    embeddings: Vectors<'a>,
    #[serde(borrow, default)]
    meta: Option<Usage<'a>>,
}

#[derive(Deserialize)]
struct Vectors<'a> {
    #[serde(borrow)]
    float: Vec<&'a RawValue>,
}

/// Converts the response to OpenAI's format, in the encoding that `request` asks for. Returns `None` if the
/// body has no embeddings.
pub(crate) fn decode_response(request: &[u8], body: &[u8]) -> Option<Bytes> {
    let EmbedResponse { embeddings, meta } = serde_json::from_slice(body).ok()?;
    openai_embeddings_codec::build_response(
        request,
        embeddings.float,
        meta.as_ref().and_then(Usage::to_openai),
    )
}
