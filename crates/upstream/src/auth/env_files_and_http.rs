//! What issuers need of this node: its environment, its files, its clock, and a way to ask others.

use super::aws_sigv4::IN_QUERY;
use super::error::{AuthError, Fault, Said};
use crate::http_client_cache::{Connections, Reach};
use crate::{CredentialError, Credentials};
use http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use http::{Method, StatusCode};
use percent_encoding::utf8_percent_encode;
use quorate_domain::{Clock, Secret};
use reqwest::{Request, Url};
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;

/// What issues proofs is near, or fast. Instance metadata is silent where there is none, and requests wait for it.
const CONNECT_TIME: Duration = Duration::from_secs(2);
const ANSWER_TIME: Duration = Duration::from_secs(5);
/// No proof is longer.
const ANSWER_BYTES_MAX: usize = 256 << 10;

/// What issuers need of this node.
#[derive(Clone)]
pub(crate) struct Surroundings {
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) connections: Arc<Connections>,
}

impl Surroundings {
    /// An environment variable that says something.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        self.credentials.variable(name).filter(|value| !value.is_empty())
    }

    /// The address in the first of these variables that is set, or the usual one.
    pub(super) fn address(&self, variables: &[&str], usual: &str) -> String {
        let own = variables.iter().find_map(|name| self.variable(name));
        own.unwrap_or_else(|| usual.to_owned()).trim_end_matches('/').to_owned()
    }

    /// What a file says now: such tokens are replaced every hour.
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

    /// How long from now until a time of day, as `2027-01-31T12:00:00Z`.
    pub(super) fn until(&self, time: &str) -> Option<Duration> {
        let end = u64::try_from(time.parse::<jiff::Timestamp>().ok()?.as_millisecond()).ok()?;
        Some(Duration::from_millis(end.saturating_sub(self.clock.wall().millis())))
    }

    /// Asks, and reads the answer.
    pub(super) async fn asked<T: DeserializeOwned>(
        &self,
        step: &'static str,
        request: Result<Request, Fault>,
    ) -> Result<T, AuthError> {
        let answer = self.told(step, request).await?;
        // The error would quote what it does not understand.
        serde_json::from_str(answer.expose()).map_err(|_| Fault::Misunderstood.at(step))
    }

    /// Asks, and takes the answer as it is.
    pub(super) async fn told(
        &self,
        step: &'static str,
        request: Result<Request, Fault>,
    ) -> Result<Secret<String>, AuthError> {
        self.told_by(Reach::Issuer, step, request).await
    }

    /// The same of an address that may lead to fewer places.
    pub(super) async fn told_by(
        &self,
        reach: Reach,
        step: &'static str,
        request: Result<Request, Fault>,
    ) -> Result<Secret<String>, AuthError> {
        let answer = async { self.exchange(reach, request?).await };
        let answer = tokio::time::timeout(ANSWER_TIME, answer).await;
        let (status, body) =
            answer.unwrap_or(Err(Fault::Late(ANSWER_TIME))).map_err(|fault| fault.at(step))?;
        if status.is_success() {
            return Ok(Secret::new(body));
        }
        Err(Fault::Refused { status, said: Said::of(&body) }.at(step))
    }

    async fn exchange(&self, reach: Reach, request: Request) -> Result<(StatusCode, String), Fault> {
        let elsewhere = Fault::Malformed("a machine's own token may be sent only to Google's token exchange");
        self.connections.check(reach, request.url()).map_err(|_| elsewhere)?;
        let client = self.connections.client(reach, request.url(), CONNECT_TIME);
        let client = client.map_err(Fault::unreachable)?;
        let mut response = client.execute(request).await.map_err(Fault::unreachable)?;
        let mut body = Vec::new();
        while let Some(piece) = response.chunk().await.map_err(Fault::unreachable)? {
            if body.len() + piece.len() > ANSWER_BYTES_MAX {
                return Err(Fault::Misunderstood);
            }
            body.extend_from_slice(&piece);
        }
        let body = String::from_utf8(body).map_err(|_| Fault::Misunderstood)?;
        Ok((response.status(), body))
    }
}

/// A request with these headers and nothing to say.
pub(super) fn request(method: Method, address: &str, headers: &[(&str, &str)]) -> Result<Request, Fault> {
    let url = Url::parse(address)
        .map_err(|_| Fault::Malformed("the identity service's address is not a valid URL"))?;
    let mut request = Request::new(method, url);
    for (name, value) in headers {
        let unfit = Fault::Malformed("a header name or value is invalid");
        let (Ok(name), Ok(mut value)) = (name.parse::<HeaderName>(), HeaderValue::from_str(value)) else {
            return Err(unfit);
        };
        value.set_sensitive(true);
        request.headers_mut().insert(name, value);
    }
    Ok(request)
}

/// A form that is sent.
pub(super) fn form(address: &str, fields: &[(&str, &str)]) -> Result<Request, Fault> {
    const FORM: HeaderValue = HeaderValue::from_static("application/x-www-form-urlencoded");
    let mut request = request(Method::POST, address, &[])?;
    request.headers_mut().insert(CONTENT_TYPE, FORM);
    *request.body_mut() = Some(pairs(fields).into());
    Ok(request)
}

/// What stands in a query or in a form.
pub(super) fn pairs(fields: &[(&str, &str)]) -> String {
    let pair = |(name, value): &(&str, &str)| format!("{name}={}", utf8_percent_encode(value, IN_QUERY));
    fields.iter().map(pair).collect::<Vec<_>>().join("&")
}
