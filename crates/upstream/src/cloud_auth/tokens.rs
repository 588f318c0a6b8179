//! Gets OAuth access tokens from Google and Entra.

use super::env_files_and_http::AuthContext;
use super::error::{AuthError, Fault};
use super::{Issued, TemporaryCredential};
use http::HeaderValue;
use quorate_domain::Secret;
use quorate_oauth::internal::IssuedTokens;
use reqwest::Request;
use serde_json::Value;
use std::time::Duration;

/// Sends a token request, and returns the tokens.
pub(super) async fn request_tokens(
    step: &'static str,
    request: Result<Request, Fault>,
    context: &AuthContext,
) -> Result<IssuedTokens, AuthError> {
    let response: Value = context.fetch_json(step, request).await?;
    IssuedTokens::read(&response, context.clock.wall()).ok_or_else(|| Fault::InvalidResponse.at(step))
}

/// Sends a token request, and returns the bearer token with its lifetime.
pub(super) async fn fetch_token(
    step: &'static str,
    request: Result<Request, Fault>,
    context: &AuthContext,
) -> Result<Issued, AuthError> {
    let IssuedTokens { access, life_s, .. } = request_tokens(step, request, context).await?;
    let issued = life_s.ok_or(Fault::InvalidResponse).and_then(|it| token(&access, Duration::from_secs(it)));
    issued.map_err(|fault| fault.at(step))
}

/// Wraps an access token as the value of an `authorization` header.
pub(super) fn token(access_token: &Secret<String>, lifetime: Duration) -> Result<Issued, Fault> {
    let value = HeaderValue::from_bytes(format!("Bearer {}", access_token.expose()).as_bytes());
    let mut value = value.map_err(|_| Fault::InvalidResponse)?;
    value.set_sensitive(true);
    Ok(Issued {
        credential: TemporaryCredential::Token { bearer: value, quota_project: None },
        lifetime: Some(lifetime),
    })
}
