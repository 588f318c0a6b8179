//! Translates embeddings for Vertex AI, which has `predict` in place of `batchEmbedContents`.
//!
//! Source: <https://cloud.google.com/vertex-ai/generative-ai/docs/model-reference/text-embeddings-api>.

use super::request_serde_types::Batch;
use crate::chat::response::usage_builder::UsageBuilder;
use crate::operations::openai_embeddings_codec;
use crate::wire::json_scan;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};

#[derive(Serialize)]
struct Request<'a> {
    instances: Vec<Instance<'a>>,
    parameters: Parameters<'a>,
}

#[derive(Serialize)]
struct Instance<'a> {
    content: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    task_type: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<&'a RawValue>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Parameters<'a> {
    /// Always false, because Vertex AI would otherwise truncate a long text.
    auto_truncate: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    output_dimensionality: Option<&'a RawValue>,
}

/// Converts a Gemini embeddings request for Vertex AI. Returns `None` for any other request.
pub(crate) fn encode_request(translated: &TranslatedRequest) -> Option<TranslatedRequest> {
    let model = translated.path.strip_suffix(":batchEmbedContents")?;
    let Batch { requests } = serde_json::from_slice(&translated.body).ok()?;
    let output_dimensionality = requests.first().and_then(|request| request.output_dimensionality);
    let request = Request {
        instances: requests
            .iter()
            .map(|entry| Instance {
                content: &entry.content.parts[0].text,
                task_type: entry.task_type,
                title: entry.title,
            })
            .collect(),
        parameters: Parameters { auto_truncate: false, output_dimensionality },
    };
    let body = serde_json::to_vec(&request).ok()?.into();
    Some(TranslatedRequest {
        path: format!("{model}:predict").into(),
        body,
        ignored: translated.ignored.clone(),
    })
}

#[derive(Deserialize)]
struct PredictResponse<'a> {
    #[serde(borrow)]
    predictions: Vec<Prediction<'a>>,
}

#[derive(Deserialize)]
struct Prediction<'a> {
    #[serde(borrow)]
    embeddings: Embedding<'a>,
}

#[derive(Deserialize)]
struct Embedding<'a> {
    #[serde(borrow)]
    values: &'a RawValue,
    #[serde(borrow, default)]
    statistics: Statistics<'a>,
}

#[derive(Default, Deserialize)]
struct Statistics<'a> {
    #[serde(borrow, alias = "tokenCount")]
    token_count: Option<&'a RawValue>,
}

/// Converts the response to OpenAI's format, in the encoding that `request` asks for. Returns `None` if the
/// body has no embeddings.
///
/// Usage is reported only if every embedding has a token count.
pub(super) fn decode_response(request: &[u8], body: &[u8]) -> Option<Bytes> {
    let PredictResponse { predictions } = serde_json::from_slice(body).ok()?;
    let embeddings = || predictions.iter().map(|prediction| &prediction.embeddings);
    let tokens = embeddings().try_fold(0_u64, |sum, entry| {
        sum.checked_add(json_scan::token_count(entry.statistics.token_count?)?)
    });
    let usage = tokens.map(|tokens| UsageBuilder::new(tokens, 0, (0, 0)));
    openai_embeddings_codec::build_response(request, embeddings().map(|entry| entry.values), usage)
}
