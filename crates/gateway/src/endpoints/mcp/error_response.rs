//! Writes the gateway's errors as JSON-RPC.
//!
//! A refusal has status 200, so that the client shows its text to the model. Only an error that the client's
//! transport or a load balancer must act on keeps its status.

use super::context::Context;
use crate::error::{McpError, RequestError};
use crate::pipeline::Services;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::StatusCode;
use http::header::WWW_AUTHENTICATE;
use quorate_mcp::{Message, RpcError, headers};
use serde_json::json;

pub(super) const METADATA_PATH: &str = "/.well-known/oauth-protected-resource";

/// Returns the response that keeps an error's status.
pub(super) fn of_transport(error: &RequestError, id: Option<&str>) -> Response {
    error.clone().into_response().map(|_| rpc_error(error).response(id).into())
}

/// Returns the response for an error of an authenticated request.
pub(super) fn of_request(
    context: &Context,
    error: &RequestError,
    may_have_run: bool,
    server_reason: Option<&str>,
) -> Response {
    let id = context.message.as_ref().map_or_else(|| Message::id_in(&context.body), |it| it.id.clone());
    let mut response = of_transport(error, id.as_deref());
    if id.is_some() && rpc_error(error).code == RpcError::METHOD_NOT_FOUND {
        // In a session, 404 would mean that the session is gone.
        let is_stateless = headers::is_stateless(context.headers(), context.message.as_ref());
        *response.status_mut() = if is_stateless { StatusCode::NOT_FOUND } else { StatusCode::OK };
        return response;
    }
    let Some(message) = context.message.as_ref().filter(|it| it.is_request()) else { return response };
    let status = response.status();
    let is_for_transport = if let RequestError::Mcp(error) = error {
        let is_foreign_server =
            context.members.is_empty() && !context.is_merged() && message.tool().is_none();
        is_foreign_server
            || matches!(error, McpError::Invalid(_) | McpError::SessionGone(_) | McpError::NeedsSession(_))
    } else {
        !matches!(error, RequestError::Content(_)) && matches!(status.as_u16(), 401 | 503)
    };
    if may_have_run || !is_for_transport {
        *response.status_mut() = StatusCode::OK;
        *response.body_mut() = refusal(message, error, may_have_run, server_reason).into();
    }
    response
}

/// Returns the JSON-RPC response that tells a model why its request has failed.
pub(super) fn refusal(
    message: &Message,
    error: &RequestError,
    may_have_run: bool,
    server_reason: Option<&str>,
) -> Bytes {
    let mut refusal = rpc_error(error);
    refusal.message.extend(server_reason.into_iter().flat_map(|it| [". The server says: ", it]));
    if message.tool().is_some() {
        let outcome = if may_have_run {
            "The tool may have run, so check its effect before you call it again."
        } else {
            "The tool did not run."
        };
        refusal.message = format!("{outcome} The gateway says: {}", refusal.message);
    }
    message.refusal(&refusal)
}

/// Tells a client without a valid token where to log in (RFC 9728).
pub(super) fn add_challenge(response: &mut Response, services: &Services, base_url: &str, path: &str) {
    if response.status() == StatusCode::UNAUTHORIZED
        && (services.node.client_tokens.get().is_some() || services.node.agent_logins().is_some())
        && let Ok(challenge) =
            format!("Bearer resource_metadata={:?}", [base_url, METADATA_PATH, path].concat())
                .into_bytes()
                .try_into()
    {
        response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
    }
}

/// The gateway's own codes are HTTP statuses, which lie outside the range that JSON-RPC reserves.
fn rpc_error(error: &RequestError) -> RpcError {
    if let RequestError::Mcp(McpError::Invalid(invalid)) = error {
        return (**invalid).clone();
    }
    let (status, _, name, ..) = error.classify();
    let is_invalid =
        matches!(error, RequestError::TooLarge(_) | RequestError::Mcp(McpError::NeedsSession(_)));
    let code = if is_invalid { RpcError::INVALID_REQUEST } else { status.as_u16().into() };
    RpcError { code, message: error.to_string(), data: json!({ "code": name.as_str() }) }
}
