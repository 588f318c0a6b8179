//! The state of a resumable upload, which its URL carries so that any node can take the next chunk.
//!
//! Google's SDKs send no key with a chunk. The URL therefore holds the key, encrypted, and each chunk is
//! authenticated with it like any other request.

use crate::admission::key_text;
use crate::endpoints::direct_call::DirectRequest;
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::caller_credential::X_KEY;
use http::{HeaderMap, HeaderValue};
use quorate_domain::{Name, Span};
use serde::{Deserialize, Serialize};

/// Separates these tokens from the cluster's other encrypted state.
const CONTEXT: &str = "upload";
const LIFETIME: Span = Span::from_millis(86_400_000);
/// The headers that attribute the chunks as they did the start.
const ATTRIBUTION_HEADERS: [&str; 2] = ["x-quorate-tags", "x-quorate-end-user"];

/// One upload. It has no `Debug`, because it holds a key.
#[derive(Serialize, Deserialize)]
pub(super) struct UploadSession {
    pub(super) provider: Name,
    /// The route that the client has named.
    pub(super) model: Option<String>,
    /// The provider's id for the upload, as its URL has it.
    pub(super) upload_id: String,
    key: String,
    /// The values of each of [`ATTRIBUTION_HEADERS`].
    attribution: [Vec<String>; 2],
    until_ms: u64,
}

impl UploadSession {
    /// Returns the token of the upload that a request has started.
    pub(super) fn seal(
        request: &DirectRequest,
        (provider, model): (Name, Option<String>),
        upload_id: &str,
    ) -> Result<String, RequestError> {
        let (node, headers) = (&request.services.node, request.headers.expose());
        let values =
            |name| headers.get_all(name).iter().flat_map(HeaderValue::to_str).map(str::to_owned).collect();
        let session = Self {
            provider,
            model,
            upload_id: upload_id.to_owned(),
            key: key_text(headers)?.to_owned(),
            attribution: ATTRIBUTION_HEADERS.map(values),
            until_ms: node.clock.wall().plus(LIFETIME).millis(),
        };
        let json = serde_json::to_vec(&session).expect("a session has only strings and numbers");
        let key = node.catalog().sealing_key().ok_or(RequestError::NotReady)?;
        Ok(key.seal(CONTEXT, &json))
    }

    /// Returns the upload of a token, unless that is forged or has expired.
    pub(super) fn open(node: &NodeContext, token: &str) -> Option<Self> {
        let json = node.catalog().sealing_key()?.open(CONTEXT, token)?;
        serde_json::from_slice(&json).ok().filter(|it: &Self| node.clock.wall().millis() < it.until_ms)
    }

    /// Gives a chunk's request the key and the attribution of the upload's start.
    pub(super) fn restore_headers(&self, headers: &mut HeaderMap) {
        if let Ok(mut key) = HeaderValue::from_bytes(self.key.as_bytes()) {
            key.set_sensitive(true);
            headers.insert(X_KEY, key);
        }
        for (name, values) in ATTRIBUTION_HEADERS.into_iter().zip(&self.attribution) {
            headers.remove(name);
            values
                .iter()
                .flat_map(|value| HeaderValue::from_bytes(value.as_bytes()))
                .for_each(|value| _ = headers.append(name, value));
        }
    }
}
