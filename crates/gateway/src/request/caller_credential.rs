//! The caller's own key or login at a vendor, for providers with `forward_credential`.
//!
//! It lives only in the request's headers. Nothing here may be stored or logged.

use http::header::AUTHORIZATION;
use http::{HeaderMap, HeaderName, HeaderValue};
use quorate_upstream::Provider;

/// The header for the virtual key. It wins over the others, which may then hold the caller's own credential.
pub(crate) const X_KEY: HeaderName = HeaderName::from_static("x-quorate-key");
/// The headers besides `Authorization` in which SDKs send a key.
pub(crate) const SDK_KEY_HEADERS: [HeaderName; 3] = [
    HeaderName::from_static("x-api-key"),
    HeaderName::from_static("api-key"),
    HeaderName::from_static("x-goog-api-key"),
];
/// The header in which clients that were set up for LiteLLM send their key.
pub(crate) const LITELLM_KEY: HeaderName = HeaderName::from_static("x-litellm-api-key");
/// The headers that choose one of the caller's own accounts or projects.
const ACCOUNT_HEADERS: [&str; 4] =
    ["chatgpt-account-id", "openai-organization", "openai-project", "x-goog-user-project"];
/// The starts of Anthropic's and Google's login tokens, which work only in `Authorization`.
const LOGIN_PREFIXES: [&str; 2] = ["sk-ant-oat", "ya29."];
const VIRTUAL_KEY_PREFIX: &str = "qk_";

/// Returns the credential that a request has besides its virtual key. A virtual key is never forwarded.
pub(crate) fn token(client: &HeaderMap) -> Option<&str> {
    let virtual_key = client.get(X_KEY)?.to_str().ok()?.trim();
    let virtual_key = bearer_token(virtual_key).unwrap_or(virtual_key);
    let text = |name: HeaderName| client.get(name)?.to_str().ok();
    let sent = text(AUTHORIZATION)
        .and_then(bearer_token)
        .into_iter()
        .chain(SDK_KEY_HEADERS.into_iter().filter_map(text));
    let is_own =
        |token: &&str| !token.is_empty() && *token != virtual_key && !token.starts_with(VIRTUAL_KEY_PREFIX);
    sent.map(str::trim).find(is_own).filter(|_| !virtual_key.is_empty())
}

/// Returns the headers that authenticate the caller to a provider, or `None` without a [`token`].
pub(crate) fn for_provider(client: &HeaderMap, provider: &Provider) -> Option<HeaderMap> {
    let token = token(client)?;
    let is_login = LOGIN_PREFIXES.iter().any(|prefix| token.starts_with(prefix));
    let (name, prefix) = if is_login { ("authorization", "Bearer ") } else { provider.credential_header() };
    let mut value = HeaderValue::from_bytes(format!("{prefix}{token}").as_bytes()).ok()?;
    value.set_sensitive(true);
    let accounts = ACCOUNT_HEADERS.into_iter().filter_map(|name| Some((name, client.get(name)?.clone())));
    Some(
        accounts.chain([(name, value)]).map(|(name, value)| (HeaderName::from_static(name), value)).collect(),
    )
}

/// Returns the token of a value such as `Bearer abc`.
pub(crate) fn bearer_token(value: &str) -> Option<&str> {
    let (scheme, token) = value.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}
