//! The request body of Gemini's `batchEmbedContents`.

use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

#[derive(Deserialize, Serialize)]
pub(super) struct Batch<'a> {
    #[serde(borrow)]
    pub(super) requests: Vec<Request<'a>>,
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Request<'a> {
    pub(super) model: Cow<'a, str>,
    pub(super) content: Content,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    pub(super) output_dimensionality: Option<&'a RawValue>,
    #[serde(borrow, alias = "task_type", skip_serializing_if = "Option::is_none")]
    pub(super) task_type: Option<&'a RawValue>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    pub(super) title: Option<&'a RawValue>,
}

#[derive(Deserialize, Serialize)]
pub(super) struct Content {
    pub(super) parts: [Text; 1],
}

#[derive(Deserialize, Serialize)]
pub(super) struct Text {
    pub(super) text: String,
}
