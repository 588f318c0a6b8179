//! Translates rerank requests and responses for Cohere's `v2` API. Clients use the `v1` format, which other
//! vendors have adopted.

use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use bytes::Bytes;
use quorate_raw_json::{RawValue, to_raw_value};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A document to rank: a string, or an object with a `text` field.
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

/// Encodes a rerank request for the `v2` API.
///
/// # Errors
/// A document is not text.
pub(crate) fn encode_request(body: &Bytes) -> Result<TranslatedRequest, Untranslatable> {
    let mut rest = ObjectReader::of(body)?;
    let documents: Option<Vec<Document<'_>>> =
        rest.take("documents").map_err(|_| Untranslatable::Unsupported { field: "documents" })?;
    // `v2` lacks this option, so `decode_response` adds the documents.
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
struct ClientRequest<'a> {
    #[serde(borrow)]
    documents: Vec<Document<'a>>,
    #[serde(default)]
    return_documents: Option<bool>,
}

/// The fields of an object, with their values unparsed.
type Fields<'a> = BTreeMap<String, Cow<'a, RawValue>>;

#[derive(Serialize)]
struct ResultDocument<'a> {
    text: &'a str,
}

/// Adds the documents to the results. Returns `None` if the request did not set `return_documents`, or if the
/// body is not a rerank response.
pub(crate) fn decode_response(request: &[u8], body: &[u8]) -> Option<Bytes> {
    let client_request: ClientRequest<'_> = serde_json::from_slice(request).ok()?;
    client_request.return_documents.filter(|wanted| *wanted)?;
    let mut response: Fields<'_> = serde_json::from_slice(body).ok()?;
    let results = response.get("results")?.get().to_owned();
    let mut results: Vec<Fields<'_>> = serde_json::from_str(&results).ok()?;
    for result in &mut results {
        let index: usize = result.get("index")?.get().parse().ok()?;
        let document = ResultDocument { text: &client_request.documents.get(index)?.clone().text() };
        result.insert("document".to_owned(), Cow::Owned(to_raw_value(&document).ok()?));
    }
    response.insert("results".to_owned(), Cow::Owned(to_raw_value(&results).ok()?));
    serde_json::to_vec(&response).ok().map(Bytes::from)
}
