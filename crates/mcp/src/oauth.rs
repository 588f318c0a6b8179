//! The messages with which the gateway gets OAuth tokens for a server.

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use http::Uri;
use quorate_domain::{LogTime, Secret, Span};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

const TOKEN_BYTES_MAX: usize = 8 << 10;
/// A token is renewed this long before it expires, or halfway through a shorter life.
const RENEWAL_MARGIN_MS: u64 = 60_000;
const LIFE_MAX_S: u64 = 10 * 365 * 86_400;

/// What the gateway knows of an authorization server, in the terms of RFC 8414.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
#[expect(missing_docs, reason = "RFC 8414 defines the fields")]
pub struct Issuer {
    pub issuer: Option<String>,
    pub token_endpoint: String,
    pub authorization_endpoint: Option<String>,
    pub registration_endpoint: Option<String>,
    pub token_endpoint_auth_methods_supported: Vec<String>,
    pub authorization_response_iss_parameter_supported: bool,
    /// The scopes to request.
    #[serde(skip)]
    pub scopes: Vec<String>,
    /// The server's identifier at the issuer (RFC 8707).
    #[serde(skip)]
    pub resource: String,
}

/// A server's metadata (RFC 9728).
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
#[expect(missing_docs, reason = "RFC 9728 defines the fields")]
pub struct ProtectedResource {
    pub resource: String,
    pub authorization_servers: Vec<String>,
    pub scopes_supported: Vec<String>,
}

/// The gateway as a client of one token endpoint. Grants store it, so a refresh goes where the login did.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Client {
    /// The token endpoint.
    pub token_url: String,
    /// The client's id.
    pub id: String,
    /// The secret that a registration returned. A configured secret is never copied here.
    pub registered_secret: Option<Secret<String>>,
    /// Whether the endpoint takes the secret only in the form.
    pub posts_secret: bool,
    /// The parameter that names the server, and its value.
    pub target: (String, String),
}

/// The tokens of one response. Grants store them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Tokens {
    /// The token for the server.
    pub access: Secret<String>,
    /// The token that renews it.
    pub refresh: Option<Secret<String>>,
    /// When to renew it.
    pub renew_at: LogTime,
}

impl ProtectedResource {
    /// Returns whether it describes the server at this URL. Otherwise a server could get tokens for another.
    #[must_use]
    pub fn describes(&self, url: &str) -> bool {
        let rest = url
            .strip_prefix(self.resource.trim_end_matches('/'))
            .filter(|_| origin_and_path(&self.resource).is_some());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?']))
    }
}

impl Client {
    /// Returns the `Authorization` header and the form of a token request.
    #[must_use]
    pub fn token_request(
        &self,
        secret: Option<&Secret<String>>,
        fields: &[(&str, &str)],
    ) -> (Option<String>, String) {
        let secret = self.registered_secret.as_ref().or(secret).map_or("", |it| it.expose());
        let is_basic = !secret.is_empty() && !self.posts_secret;
        let escape = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        let basic =
            format!("Basic {}", BASE64_STANDARD.encode(format!("{}:{}", escape(&self.id), escape(secret))));
        let identity =
            if is_basic { &[][..] } else { &[("client_id", &*self.id), ("client_secret", secret)] };
        (is_basic.then_some(basic), form(&[fields, identity, &[(&self.target.0, &self.target.1)]].concat()))
    }
}

impl Tokens {
    /// Reads a token endpoint's response.
    #[must_use]
    pub fn read(response: &Value, now: LogTime) -> Option<Self> {
        let is_token = |it: &&str| {
            (1..=TOKEN_BYTES_MAX).contains(&it.len()) && it.bytes().all(|it| it.is_ascii_graphic())
        };
        let token =
            |name: &str| response[name].as_str().filter(is_token).map(|it| Secret::new(it.to_owned()));
        // Some issuers send the number as text. Without any, the token is used until the server rejects it.
        let seconds =
            response["expires_in"].as_u64().or_else(|| response["expires_in"].as_str()?.parse().ok());
        let life_ms = seconds.unwrap_or(LIFE_MAX_S).min(LIFE_MAX_S) * 1_000;
        let renew_at = now.plus(Span::from_millis(life_ms - RENEWAL_MARGIN_MS.min(life_ms / 2)));
        Some(Self { access: token("access_token")?, refresh: token("refresh_token"), renew_at })
    }

    /// Returns whether the access token is neither due for renewal nor the one that the server has rejected.
    #[must_use]
    pub fn is_usable(&self, now: LogTime, rejected: Option<&Secret<String>>) -> bool {
        now < self.renew_at && rejected != Some(&self.access)
    }
}

/// Encodes the fields that have a value.
#[must_use]
pub fn form(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields.iter().filter(|(_, it)| !it.is_empty()))
        .finish()
}

/// Returns the PKCE challenge of a verifier.
#[must_use]
pub fn code_challenge(verifier: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(verifier))
}

/// Returns an error's code if it is a plain word. Other text from an issuer may repeat a secret.
#[must_use]
pub fn error_code(error: &str) -> Option<&str> {
    Some(error).filter(|it| it.len() <= 40 && it.bytes().all(|it| it.is_ascii_lowercase() || it == b'_'))
}

/// Returns a quoted parameter of a `WWW-Authenticate` header.
#[must_use]
pub fn challenge_parameter<'a>(challenge: &'a str, name: &str) -> Option<&'a str> {
    Some(challenge.split_once(&format!("{name}=\""))?.1.split_once('"')?.0)
}

/// Returns the origin of an http or https URL, and its path without a final slash.
#[must_use]
pub fn origin_and_path(url: &str) -> Option<(String, String)> {
    let uri: Uri = url.parse().ok()?;
    let scheme = uri.scheme_str().filter(|it| matches!(*it, "http" | "https"))?;
    Some((format!("{scheme}://{}", uri.authority()?), uri.path().trim_end_matches('/').to_owned()))
}

/// Returns the URLs at which a server's metadata may be, in the order to try.
#[must_use]
pub fn resource_metadata_urls(server: &str) -> Vec<String> {
    let (origin, path) = origin_and_path(server).unwrap_or_default();
    [&*path, ""].map(|path| format!("{origin}/.well-known/oauth-protected-resource{path}")).into()
}

/// Returns the same for an issuer.
#[must_use]
pub fn issuer_metadata_urls(issuer: &str) -> Vec<String> {
    let (origin, path) = origin_and_path(issuer).unwrap_or_default();
    vec![
        format!("{origin}/.well-known/oauth-authorization-server{path}"),
        format!("{origin}/.well-known/openid-configuration{path}"),
        format!("{origin}{path}/.well-known/openid-configuration"),
    ]
}
