//! Translates rerank requests and responses for Cohere's `v2` API. Clients use the `v1` format, which other
//! vendors have adopted.

use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A text to be ranked, as such or in an object.
#[derive(Clone, Deserialize)]
#[serde(untagged)]
enum Document<'a> {
    #[serde(borrow)]
    Text(Cow<'a, str>),
    Object {
        #[serde(borrow)]
        text: Cow<'a, str>,
    },
}

#[derive(Serialize)]
struct Request<'a> {
    model: Cow<'a, str>,
    query: &'a RawValue,
    documents: Vec<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    top_n: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_tokens_per_doc: Option<&'a RawValue>,
}

impl<'a> Document<'a> {
    fn text(self) -> Cow<'a, str> {
        match self {
            Self::Text(text) | Self::Object { text } => text,
        }
    }
}

/// The request as it is since the second version.
///
/// # Errors
/// There are things to be ranked that are no texts.
pub(crate) fn encode_request(body: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let documents: Option<Vec<Document<'_>>> =
        rest.take("documents").map_err(|_| Untranslatable::Unsupported { field: "documents" })?;
    // Which `decode_response` adds.
    rest.take::<&RawValue>("return_documents")?;
    let request = Request {
        model: rest.take("model")?.ok_or(Untranslatable::Unreadable { field: "model" })?,
        query: rest.take("query")?.ok_or(Untranslatable::Unreadable { field: "query" })?,
        documents: documents.unwrap_or_default().into_iter().map(Document::text).collect(),
        top_n: rest.take("top_n")?,
        max_tokens_per_doc: rest.take("max_tokens_per_doc")?,
    };
    let body = serde_json::to_vec(&request).map_err(|_| Untranslatable::Unreadable { field: "documents" })?;
    let ignored = rest.remaining().map(str::to_owned).collect();
    Ok(TranslatedRequest { path: "rerank".into(), body: body.into(), ignored })
}

#[derive(Deserialize)]
struct Asked<'a> {
    #[serde(borrow)]
    documents: Vec<Document<'a>>,
    #[serde(default)]
    return_documents: Option<bool>,
}

/// The fields of an object, which stay as they are written.
type Fields<'a> = BTreeMap<String, Cow<'a, RawValue>>;

#[derive(Serialize)]
struct Shown<'a> {
    text: &'a str,
}

/// The answer with its texts, if they were asked for; `None` if they were not, or it is none.
pub(crate) fn decode_response(request: &[u8], body: &[u8]) -> Option<Bytes> {
    let asked: Asked<'_> = serde_json::from_slice(request).ok()?;
    asked.return_documents.filter(|wanted| *wanted)?;
    let mut answer: Fields<'_> = serde_json::from_slice(body).ok()?;
    let results = answer.get("results")?.get().to_owned();
    let mut results: Vec<Fields<'_>> = serde_json::from_str(&results).ok()?;
    for result in &mut results {
        let index: usize = result.get("index")?.get().parse().ok()?;
        let shown = Shown { text: &asked.documents.get(index)?.clone().text() };
        result.insert("document".to_owned(), Cow::Owned(to_raw_value(&shown).ok()?));
    }
    answer.insert("results".to_owned(), Cow::Owned(to_raw_value(&results).ok()?));
    serde_json::to_vec(&answer).ok().map(Bytes::from)
}
