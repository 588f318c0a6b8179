//! The OAuth access token responses of Google and Entra (RFC 6749, section 5.1).

use super::env_files_and_http::Surroundings;
use super::error::{AuthError, Fault};
use super::{Issued, Proof};
use http::HeaderValue;
use quorate_domain::Secret;
use reqwest::Request;
use serde::Deserialize;
use serde_json::Value;
use std::time::Duration;

/// A successful response of a token endpoint.
#[derive(Deserialize)]
pub(super) struct Granted {
    pub(super) access_token: Secret<String>,
    /// The lifetime in seconds. Azure's instance metadata sends it as a string.
    #[serde(default)]
    expires_in: Value,
    /// The expiry in seconds since 1970. Some Azure services send only this field.
    #[serde(default)]
    expires_on: Value,
}

impl Granted {
    /// Sends a token request, and returns the bearer token with its lifetime.
    pub(super) async fn asked(
        step: &'static str,
        request: Result<Request, Fault>,
        surroundings: &Surroundings,
    ) -> Result<Issued, AuthError> {
        let granted: Self = surroundings.asked(step, request).await?;
        let issued = granted.lasts(surroundings).and_then(|lasts| token(&granted.access_token, lasts));
        issued.map_err(|fault| fault.at(step))
    }

    fn lasts(&self, surroundings: &Surroundings) -> Result<Duration, Fault> {
        let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
        let now = surroundings.clock.wall().millis() / 1_000;
        let left = number(&self.expires_in).or_else(|| Some(number(&self.expires_on)?.saturating_sub(now)));
        left.map(Duration::from_secs).ok_or(Fault::Misunderstood)
    }
}

/// Wraps an access token as the value of an `authorization` header.
pub(super) fn token(access_token: &Secret<String>, lasts: Duration) -> Result<Issued, Fault> {
    let value = HeaderValue::from_str(&format!("Bearer {}", access_token.expose()));
    let mut value = value.map_err(|_| Fault::Misunderstood)?;
    value.set_sensitive(true);
    Ok(Issued { proof: Proof::Token(value), lasts: Some(lasts) })
}
