//! AWS Signature Version 4, which authenticates a request with a key that never leaves this node.
//!
//! Signing is pure: the same request at the same time has the same signature. The signature covers the
//! request as it is sent, so a proxy that changes the path, query or body invalidates it.

use crate::streamed_body::StreamedBody;
use hmac::{Hmac, KeyInit, Mac};
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use jiff::Timestamp;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode, utf8_percent_encode};
use quorate_domain::{LogTime, Secret};
use reqwest::Url;
use sha2::{Digest, Sha256};
use std::fmt::Write;

/// The characters that are percent-encoded in a query or a form: all but the unreserved ones.
pub(super) const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const IN_PATH: &AsciiSet = &IN_QUERY.remove(b'/');

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const DATE: HeaderName = HeaderName::from_static("x-amz-date");
const SESSION: HeaderName = HeaderName::from_static("x-amz-security-token");

/// An AWS access key.
#[derive(Clone, Debug)]
pub(crate) struct AwsKeys {
    pub(super) id: String,
    pub(super) secret: Secret<String>,
    /// The session token of temporary keys.
    pub(super) session: Option<Secret<String>>,
}

/// The region and service for which a signature is valid.
#[derive(Clone, Debug)]
pub(crate) struct Scope {
    pub(super) region: String,
    pub(super) service: String,
}

/// The SHA-256 digest of a body, in hexadecimal.
#[derive(Clone, Debug)]
pub(crate) struct BodyDigest(pub(super) String);

impl BodyDigest {
    /// Hashes the concatenation of `chunks`.
    pub(crate) fn of<'b>(chunks: impl IntoIterator<Item = &'b [u8]>) -> Self {
        Self(hex(&chunks.into_iter().fold(Sha256::new(), Sha256::chain_update).finalize()))
    }

    pub(crate) async fn of_streamed(body: &StreamedBody) -> std::io::Result<Self> {
        let (mut unread, mut digest) = (body.open(), Sha256::new());
        while let Some(chunk) = unread.next_chunk().await? {
            digest.update(chunk);
        }
        Ok(Self(hex(&digest.finalize())))
    }
}

/// The parts of a request that its signature covers.
struct Signed<'r> {
    method: &'r Method,
    path: &'r str,
    query: &'r str,
    headers: HeaderMap,
    body: BodyDigest,
}

impl AwsKeys {
    /// Adds the date, the session token and the signature to `headers`.
    pub(super) fn sign(
        &self,
        scope: &Scope,
        at: LogTime,
        (method, url, body): (&Method, &Url, BodyDigest),
        headers: &mut HeaderMap,
    ) {
        let date = date(at);
        headers.insert(DATE, text(&date));
        if let Some(session) = &self.session {
            headers.insert(SESSION, secret(session.expose()));
        }
        let signed = Signed {
            method,
            path: url.path(),
            query: url.query().unwrap_or_default(),
            headers: to_be_signed(url, headers),
            body,
        };
        headers.insert(http::header::AUTHORIZATION, secret(&self.authorization(scope, &date, &signed)));
    }

    fn authorization(&self, scope: &Scope, date: &str, signed: &Signed<'_>) -> String {
        let Scope { region, service } = scope;
        let day = date.split('T').next().unwrap_or_default();
        let scope = format!("{day}/{region}/{service}/aws4_request");
        let (names, request) = signed.canonical();
        let string_to_sign = format!("{ALGORITHM}\n{date}\n{scope}\n{}", hex(&Sha256::digest(request)));
        let first = format!("AWS4{}", self.secret.expose()).into_bytes();
        let key = [day, region.as_str(), service.as_str(), "aws4_request"]
            .into_iter()
            .fold(first, |key, part| hmac(&key, part));
        let signature = hex(&hmac(&key, &string_to_sign));
        format!("{ALGORITHM} Credential={}/{scope}, SignedHeaders={names}, Signature={signature}", self.id)
    }
}

impl Signed<'_> {
    /// Returns the list of signed header names, and the canonical request.
    fn canonical(&self) -> (String, String) {
        let mut names: Vec<&str> = self.headers.keys().map(HeaderName::as_str).collect();
        names.sort_unstable();
        let mut headers = String::new();
        for name in &names {
            let values = self.headers.get_all(*name).into_iter().map(trimmed).collect::<Vec<_>>().join(",");
            headers.extend([*name, ":", values.as_str(), "\n"]);
        }
        let (names, BodyDigest(body)) = (names.join(";"), &self.body);
        let (method, path, query) = (self.method, canonical_path(self.path), canonical_query(self.query));
        let request = format!("{method}\n{path}\n{query}\n{headers}\n{names}\n{body}");
        (names, request)
    }
}

/// Returns the headers that AWS requires to be signed. The others may be changed in transit.
fn to_be_signed(url: &Url, headers: &HeaderMap) -> HeaderMap {
    let host = match (url.host_str().unwrap_or_default(), url.port()) {
        (host, Some(port)) => format!("{host}:{port}"),
        (host, None) => host.to_owned(),
    };
    let is_signed =
        |name: &HeaderName| *name == http::header::CONTENT_TYPE || name.as_str().starts_with("x-amz-");
    let mut signed = HeaderMap::new();
    signed.insert(http::header::HOST, text(&host));
    for (name, value) in headers.iter().filter(|(name, _)| is_signed(name)) {
        signed.append(name.clone(), value.clone());
    }
    signed
}

/// Percent-encodes the path a second time, as every service except S3 requires.
fn canonical_path(path: &str) -> String {
    let mut canonical = String::new();
    for part in path.split('/').filter(|part| !part.is_empty()) {
        canonical.extend(std::iter::once("/").chain(utf8_percent_encode(part, IN_PATH)));
    }
    if canonical.is_empty() || path.ends_with('/') {
        canonical.push('/');
    }
    canonical
}

fn canonical_query(query: &str) -> String {
    let encoded =
        |text: &str| percent_encode(&percent_decode_str(text).collect::<Vec<_>>(), IN_QUERY).to_string();
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        (encoded(name), encoded(value))
    };
    let mut pairs: Vec<_> = query.split('&').filter(|text| !text.is_empty()).map(pair).collect();
    pairs.sort_unstable();
    pairs.into_iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&")
}

fn trimmed(value: &HeaderValue) -> String {
    let value = String::from_utf8_lossy(value.as_bytes());
    value.split_ascii_whitespace().collect::<Vec<_>>().join(" ")
}

fn date(at: LogTime) -> String {
    let at = i64::try_from(at.millis()).ok().and_then(|millis| Timestamp::from_millisecond(millis).ok());
    at.unwrap_or(Timestamp::MAX).strftime("%Y%m%dT%H%M%SZ").to_string()
}

fn hmac(key: &[u8], text: &str) -> Vec<u8> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("a key of any length will do");
    mac.update(text.as_bytes());
    mac.finalize().into_bytes().to_vec()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn text(value: &str) -> HeaderValue {
    HeaderValue::from_bytes(value.as_bytes()).unwrap_or(HeaderValue::from_static(""))
}

fn secret(value: &str) -> HeaderValue {
    let mut value = text(value);
    value.set_sensitive(true);
    value
}

#[cfg(test)]
mod tests;
