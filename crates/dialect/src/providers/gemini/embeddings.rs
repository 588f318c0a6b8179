//! Translates embeddings for Gemini's `batchEmbedContents`.

mod request_serde_types;
pub(crate) mod vertex;

use super::url_path::method_path;
use super::usage::Usage;
use crate::operations::openai_embeddings_codec::{self, take_texts};
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use request_serde_types::{Batch, Content, Request, Text};
use serde::Deserialize;
use std::borrow::Cow;

/// Encodes an embeddings request for Gemini.
///
/// # Errors
/// The inputs are arrays of OpenAI's tokens.
pub(crate) fn encode_request(body: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let model: Cow<'_, str> = rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?;
    let texts = take_texts(&mut rest, usize::MAX)?;
    let output_dimensionality = rest.take("dimensions")?;
    let name = format!("models/{model}");
    let request = |text| Request {
        model: Cow::Borrowed(&name),
        content: Content { parts: [Text { text }] },
        output_dimensionality,
        task_type: None,
        title: None,
    };
    let batch = Batch { requests: texts.into_iter().map(request).collect() };
    let body = serde_json::to_vec(&batch).map_err(|_| Untranslatable::Unreadable { field: "input" })?;
    let path = method_path(&model, "batchEmbedContents").into();
    Ok(TranslatedRequest { path, body: body.into(), ignored: rest.remaining().map(str::to_owned).collect() })
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct EmbedResponse<'a> {
    #[serde(borrow)]
    embeddings: Vec<Values<'a>>,
    #[serde(borrow, default)]
    usage_metadata: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Values<'a> {
    #[serde(borrow)]
    values: &'a RawValue,
}

/// Converts the response to OpenAI's format, in the encoding that `request` asks for. Returns `None` if the
/// body has no embeddings.
pub(crate) fn decode_response(request: &[u8], body: &[u8]) -> Option<Bytes> {
    let Ok(embedded) = serde_json::from_slice::<EmbedResponse<'_>>(body) else {
        return vertex::decode_response(request, body);
    };
    let usage = embedded.usage_metadata.and_then(Usage::read);
    openai_embeddings_codec::build_response(
        request,
        embedded.embeddings.into_iter().map(|vector| vector.values),
        usage,
    )
}
