//! `POST /playground`: sends a chat completion through this node's request path.

use crate::auth::caller::Administrator;
use crate::error::AdminError;
use crate::request::body::VerbatimBody;
use crate::request::headers::ClientAddress;
use crate::responses::PlaygroundResult;
use crate::state::Admin;
use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;
use http::{Extensions, HeaderMap, Request};
use quorate_domain::Secret;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::sync::Arc;

const RESPONSE_BYTES_MAX: usize = 8 << 20;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlaygroundRequest {
    /// The client key that pays. The caller's own role gives no access to models.
    #[schemars(with = "String")]
    key: Secret<String>,
    /// The body of a chat completion.
    request: Map<String, Value>,
}

/// Serves a chat completion as the client port would, which a browser may be unable to reach.
pub(crate) async fn send(
    State(admin): State<Arc<Admin>>,
    _: Administrator,
    extensions: Extensions,
    body: VerbatimBody,
) -> Result<Response, AdminError> {
    let PlaygroundRequest { key, request } = body.read()?;
    let request = Request::post("/v1/chat/completions")
        .header("content-type", "application/json")
        .header("x-quorate-key", key.expose().trim())
        .extension(ClientAddress::of(&extensions))
        .body(Body::from(Value::Object(request).to_string()))
        .map_err(|_| AdminError::Body("key: is not an API key".to_owned()))?;
    let response =
        admin.request_path.get().and_then(|path| path.serve(request)).ok_or(AdminError::NotInitialised)?;
    let (head, body) = response.await.into_parts();
    let is_stream =
        head.headers.get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/event-stream"));
    if is_stream && head.status.is_success() {
        // A closed connection drops the body, which the request path takes as a client's disconnect.
        return Ok((stream_headers(&head.headers), body).into_response());
    }
    let body =
        to_bytes(body, RESPONSE_BYTES_MAX).await.map_err(|error| AdminError::Failed(error.to_string()))?;
    let body = serde_json::from_slice(&body).unwrap_or_else(|_| json!(String::from_utf8_lossy(&body)));
    let headers = head
        .headers
        .iter()
        .filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())));
    let result = PlaygroundResult { status: head.status.as_u16(), headers: headers.collect(), body };
    Ok(Json(result).into_response())
}

/// Keeps only the gateway's own headers, because a provider's must not act on the console's origin.
fn stream_headers(all: &HeaderMap) -> HeaderMap {
    let is_own = |name: &str| {
        matches!(name, "content-type" | "x-request-id" | "x-accel-buffering")
            || name.starts_with("x-quorate-")
    };
    all.iter()
        .filter(|(name, _)| is_own(name.as_str()))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}
