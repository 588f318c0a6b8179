//! Gives cloud authentication access to the node's environment, files and clock, and to identity services.

use super::error::{AuthError, ErrorDetail, Fault};
use crate::http_client_cache::{HttpClientCache, Purpose};
use crate::{CredentialError, Credentials};
use http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use http::{Method, StatusCode};
use quorate_domain::{Clock, Secret};
use quorate_oauth::internal as oauth;
use reqwest::{Request, Url};
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;

/// A short timeout suffices, because identity services are near or fast. It matters on a machine without
/// instance metadata, where the address never responds and requests wait.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// No valid response of an identity service is larger.
const RESPONSE_BYTES_MAX: usize = 256 << 10;

/// The node's resources that cloud authentication uses.
#[derive(Clone)]
pub(crate) struct AuthContext {
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) connections: Arc<HttpClientCache>,
}

impl AuthContext {
    /// Returns an environment variable, unless it is unset or empty.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        self.credentials.variable(name).filter(|value| !value.is_empty())
    }

    /// Returns the first of `variables` that is set, or else `default`, without a trailing slash.
    pub(super) fn address(&self, variables: &[&str], default: &str) -> String {
        let configured = variables.iter().find_map(|name| self.variable(name));
        configured.unwrap_or_else(|| default.to_owned()).trim_end_matches('/').to_owned()
    }

    /// Reads a file. The content is not cached, because token files are replaced every hour.
    pub(super) async fn file(&self, path: &str) -> Result<Secret<String>, Fault> {
        let text = tokio::fs::read(path).await.and_then(quorate_input::text::decode);
        let text = text.map(|text| Secret::new(text.trim().to_owned()));
        text.map_err(|source| CredentialError::Unreadable { path: path.to_owned(), source }.into())
    }

    /// Reads a file at a default path. One that is missing, or belongs to another user, counts as absent.
    pub(super) async fn optional_file(&self, path: Option<String>) -> Result<Option<Secret<String>>, Fault> {
        match path {
            Some(path) if tokio::fs::File::open(&path).await.is_ok() => self.file(&path).await.map(Some),
            Some(_) | None => Ok(None),
        }
    }

    /// Returns the path in a variable, or else one in the home directory.
    pub(super) fn path(&self, variable: &str, in_home: &str) -> Option<String> {
        self.variable(variable).or_else(|| Some(format!("{}/{in_home}", self.variable("HOME")?)))
    }

    /// Returns the time left until a timestamp such as `2027-01-31T12:00:00Z`.
    pub(super) fn until(&self, time: &str) -> Option<Duration> {
        let end = u64::try_from(time.parse::<jiff::Timestamp>().ok()?.as_millisecond()).ok()?;
        Some(Duration::from_millis(end.saturating_sub(self.clock.wall().millis())))
    }

    /// Sends a request to an identity service, and parses the JSON response.
    pub(super) async fn fetch_json<T: DeserializeOwned>(
        &self,
        step: &'static str,
        request: Result<Request, Fault>,
    ) -> Result<T, AuthError> {
        let response = self.fetch_text(step, request).await?;
        // The parse error is dropped, because it could quote a secret.
        serde_json::from_str(response.expose()).map_err(|_| Fault::InvalidResponse.at(step))
    }

    /// Sends a request to an identity service, and returns the response body.
    pub(super) async fn fetch_text(
        &self,
        step: &'static str,
        request: Result<Request, Fault>,
    ) -> Result<Secret<String>, AuthError> {
        self.fetch_text_for(Purpose::Issuer, step, request).await
    }

    /// Works like [`Self::fetch_text`], under the address rules of `purpose`.
    pub(super) async fn fetch_text_for(
        &self,
        purpose: Purpose,
        step: &'static str,
        request: Result<Request, Fault>,
    ) -> Result<Secret<String>, AuthError> {
        let response = async { self.exchange(purpose, request?).await };
        let response = tokio::time::timeout(RESPONSE_TIMEOUT, response).await;
        let (status, body) =
            response.unwrap_or(Err(Fault::Timeout(RESPONSE_TIMEOUT))).map_err(|fault| fault.at(step))?;
        if status.is_success() {
            return Ok(Secret::new(body));
        }
        Err(Fault::Rejected { status, detail: ErrorDetail::of(&body) }.at(step))
    }

    async fn exchange(&self, purpose: Purpose, request: Request) -> Result<(StatusCode, String), Fault> {
        let forbidden = Fault::Malformed("a machine's own token may be sent only to Google's token exchange");
        self.connections.check(purpose, request.url()).map_err(|_| forbidden)?;
        let client = self.connections.client(purpose, request.url(), CONNECT_TIMEOUT);
        let client = client.map_err(Fault::unreachable)?;
        let mut response = client.execute(request).await.map_err(Fault::unreachable)?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(Fault::unreachable)? {
            if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Err(Fault::InvalidResponse);
            }
            body.extend_from_slice(&chunk);
        }
        let body = String::from_utf8(body).map_err(|_| Fault::InvalidResponse)?;
        Ok((response.status(), body))
    }
}

/// Builds a request without a body. The header values are marked as sensitive.
pub(super) fn request(method: Method, address: &str, headers: &[(&str, &str)]) -> Result<Request, Fault> {
    let url = Url::parse(address)
        .map_err(|_| Fault::Malformed("the identity service's address is not a valid URL"))?;
    let mut request = Request::new(method, url);
    for (name, value) in headers {
        let invalid = Fault::Malformed("a header name or value is invalid");
        let (Ok(name), Ok(mut value)) =
            (name.parse::<HeaderName>(), HeaderValue::from_bytes(value.as_bytes()))
        else {
            return Err(invalid);
        };
        value.set_sensitive(true);
        request.headers_mut().insert(name, value);
    }
    Ok(request)
}

/// Builds a POST request with a form as its body.
pub(super) fn form(address: &str, fields: &[(&str, &str)]) -> Result<Request, Fault> {
    const FORM: HeaderValue = HeaderValue::from_static(oauth::FORM_TYPE);
    let mut request = request(Method::POST, address, &[])?;
    request.headers_mut().insert(CONTENT_TYPE, FORM);
    *request.body_mut() = Some(oauth::form(fields).into());
    Ok(request)
}
