//! What Anthropic's and Gemini's batches share: their requests are inline, and they carry no owner tag, so the
//! ledger's jobs say whose they are.

use crate::endpoints::direct_call::DirectRequest;
use crate::error::{RequestError, excerpt};
use crate::pipeline::batch_line::stores_objects;
use http::HeaderMap;
use percent_encoding::percent_decode_str;
use quorate_catalog::{Dialect, StoredObjectKind, StoredObjectRef};
use quorate_dialect::ClientApi;
use quorate_dialect::jobs::JobApi;
use quorate_domain::Name;

/// One of the two APIs.
#[derive(Clone, Copy)]
pub(super) struct InlineApi {
    pub(super) jobs: JobApi,
    pub(super) dialect: Dialect,
    pub(super) kind: StoredObjectKind,
}

impl InlineApi {
    pub(super) const ANTHROPIC: Self = Self {
        jobs: JobApi::AnthropicBatch,
        dialect: Dialect::Anthropic,
        kind: StoredObjectKind::MessageBatch,
    };
    pub(super) const GEMINI: Self =
        Self { jobs: JobApi::GeminiBatch, dialect: Dialect::Gemini, kind: StoredObjectKind::Batch };

    /// Returns the client's id for a batch.
    pub(super) fn seal(self, request: &DirectRequest, provider: &Name, id: &str) -> String {
        let batch = StoredObjectRef { kind: self.kind, provider: provider.clone(), id: id.to_owned() };
        request.services.node.catalog().seal(&batch, &request.key).unwrap_or_default()
    }

    /// Returns the batch with a client's id, which must be of this API.
    pub(super) fn unseal(self, request: &DirectRequest, id: &str) -> Result<StoredObjectRef, RequestError> {
        let batch = request.unseal(id, &[self.kind])?;
        let is_of_api = stores_objects(&*request.provider(&batch.provider)?, self.dialect);
        is_of_api.then_some(batch).ok_or_else(|| RequestError::UnknownId(excerpt(id)))
    }
}

/// Returns the API of a request for files, whose paths all three share.
pub(super) fn api_of(headers: &HeaderMap) -> ClientApi {
    if headers.contains_key("x-goog-api-key") {
        ClientApi::Gemini
    } else if headers.contains_key("anthropic-version") {
        ClientApi::Anthropic
    } else {
        ClientApi::OpenAi
    }
}

/// Returns a parameter of the request's query, unless it is empty.
pub(super) fn parameter<'a>(request: &'a DirectRequest, name: &str) -> Option<&'a str> {
    let mut pairs = request.uri.query()?.split('&').filter_map(|pair| pair.split_once('='));
    pairs.find(|(key, value)| *key == name && !value.is_empty()).map(|(_, value)| value)
}

/// Returns the size of a page that the client asks for in this parameter.
pub(super) fn page_size(request: &DirectRequest, name: &str, default: usize) -> usize {
    parameter(request, name).and_then(|size| size.parse().ok()).filter(|size| *size > 0).unwrap_or(default)
}

/// Returns the route that chooses the provider of an upload or a list.
pub(super) fn model_in_query(request: &DirectRequest) -> Option<String> {
    Some(percent_decode_str(parameter(request, "model")?).decode_utf8_lossy().into_owned())
}
