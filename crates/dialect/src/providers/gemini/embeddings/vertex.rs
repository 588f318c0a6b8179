//! Translates embeddings for Vertex AI, which has `predict` in place of `batchEmbedContents`.
//!
//! Source: <https://cloud.google.com/vertex-ai/generative-ai/docs/model-reference/text-embeddings-api>.

use super::Batch;
use crate::chat::response::usage_builder::UsageBuilder;
use crate::operations::embeddings;
use crate::wire::json;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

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
    /// By itself it would cut a text that is too long.
    auto_truncate: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    output_dimensionality: Option<&'a RawValue>,
}

/// A request for Gemini's embeddings as Vertex AI takes it; `None` for any other request.
pub(crate) fn encode_request(told: &TranslatedRequest) -> Option<TranslatedRequest> {
    let model = told.path.strip_suffix(":batchEmbedContents")?;
    let Batch { requests } = serde_json::from_slice(&told.body).ok()?;
    let output_dimensionality = requests.first().and_then(|request| request.output_dimensionality);
    let request = Request {
        instances: requests
            .iter()
            .map(|each| Instance {
                content: &each.content.parts[0].text,
                task_type: each.task_type,
                title: each.title,
            })
            .collect(),
        parameters: Parameters { auto_truncate: false, output_dimensionality },
    };
    let body = serde_json::to_vec(&request).ok()?.into();
    Some(TranslatedRequest { path: format!("{model}:predict").into(), body, ignored: told.ignored.clone() })
}

#[derive(Deserialize)]
struct Predicted<'a> {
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

/// The vectors as the request wants them written; `None` if there are none. There is a usage only if each of them says its tokens.
pub(super) fn decode_response(request: &[u8], body: &[u8]) -> Option<Bytes> {
    let Predicted { predictions } = serde_json::from_slice(body).ok()?;
    let embeddings = || predictions.iter().map(|prediction| &prediction.embeddings);
    let tokens = embeddings()
        .try_fold(0_u64, |sum, each| sum.checked_add(json::token_count(each.statistics.token_count?)?));
    let usage = tokens.map(|tokens| UsageBuilder::new(tokens, 0, (0, 0)));
    embeddings::build_response(request, embeddings().map(|each| each.values), usage)
}
