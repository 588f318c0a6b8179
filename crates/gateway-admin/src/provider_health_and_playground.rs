//! `POST /playground`: the admin API's access to this node's request path.

use crate::auth::caller::Administrator;
use crate::error::AdminError;
use crate::request::body::VerbatimBody;
use crate::request::headers::ClientAddress;
use crate::state::Admin;
use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use http::{Extensions, Request};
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
pub(crate) async fn playground(
    State(admin): State<Arc<Admin>>,
    _: Administrator,
    extensions: Extensions,
    body: VerbatimBody,
) -> Result<Json<Value>, AdminError> {
    let PlaygroundRequest { key, request } = body.read()?;
    if request.get("stream").is_some_and(|stream| stream == true) {
        return Err(AdminError::Body("request.stream: the playground does not stream".to_owned()));
    }
    let request = Request::post("/v1/chat/completions")
        .header("content-type", "application/json")
        .header("x-quorate-key", key.expose().trim())
        .extension(ClientAddress::of(&extensions))
        .body(Body::from(Value::Object(request).to_string()))
        .map_err(|_| AdminError::Body("key: is not an API key".to_owned()))?;
    let response =
        admin.request_path.get().and_then(|path| path.serve(request)).ok_or(AdminError::NotInitialised)?;
    let (head, body) = response.await.into_parts();
    let body =
        to_bytes(body, RESPONSE_BYTES_MAX).await.map_err(|error| AdminError::Failed(error.to_string()))?;
    let body = serde_json::from_slice(&body).unwrap_or_else(|_| json!(String::from_utf8_lossy(&body)));
    let headers: Value =
        head.headers.iter().filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?))).collect();
    Ok(Json(json!({ "status": head.status.as_u16(), "headers": headers, "body": body })))
}
