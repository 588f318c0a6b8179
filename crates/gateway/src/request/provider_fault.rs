//! A provider's error as records keep it: bounded, and without credentials.

use http::{HeaderMap, HeaderValue, StatusCode};
use quorate_dialect::chat::{ProviderError, read_response};
use quorate_dialect::internal::is_unknown_model;
use quorate_domain::Name;
use quorate_records::Text;
use quorate_upstream::Provider;
use std::sync::Arc;

const MESSAGE_CHARACTERS_MAX: usize = 1_000;
const CODE_BYTES_MAX: usize = 64;
/// Every configured header counts as a secret. Masking a shorter value would only garble the message.
const SECRET_BYTES_MIN: usize = 4;
/// A word with so many letters and digits in a row is taken for a token.
const RANDOM_RUN_MIN: usize = 20;
const MASK: &str = "***";

/// An error that a provider reported.
#[derive(Debug)]
pub(crate) struct ProviderFault {
    pub(crate) provider: Name,
    /// `None` for an error inside a response with a success status.
    pub(crate) status: Option<u16>,
    /// The error's code or else its type, if that is an identifier and so no prompt text.
    pub(crate) code: Option<Text>,
    /// It may quote the prompt.
    pub(crate) message: Option<String>,
    /// Whether the provider says that it does not know a model.
    pub(crate) is_unknown_model: bool,
}

impl ProviderFault {
    /// Describes an error. `forwarded` holds the caller's own credential, if the provider takes that.
    pub(crate) fn new(
        provider: &Provider,
        forwarded: Option<&HeaderMap>,
        status: Option<u16>,
        error: &ProviderError,
    ) -> Arc<Self> {
        let headers = provider.header_values().chain(forwarded.into_iter().flat_map(HeaderMap::values));
        let secrets: Vec<_> = headers.filter_map(secret_in).collect();
        let is_identifier = |code: &&String| {
            (1..=CODE_BYTES_MAX).contains(&code.len())
                && code.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.:".contains(&byte))
                && redacted(code, &secrets) == **code
        };
        let repeats_status = |code: &&String| status.is_some() && code.parse().ok() == status;
        let code = error.code.iter().chain(&error.kind).filter(is_identifier).min_by_key(repeats_status);
        Arc::new(Self {
            provider: provider.name().clone(),
            status,
            code: code.map(|code| Text::copy(code)),
            message: Some(redacted(error.message.trim(), &secrets)).filter(|message| !message.is_empty()),
            is_unknown_model: is_unknown_model(status, error),
        })
    }

    /// Describes an error response. A body in an unknown format is its own message.
    pub(crate) fn of_body(
        provider: &Provider,
        forwarded: Option<&HeaderMap>,
        status: StatusCode,
        body: &[u8],
    ) -> Arc<Self> {
        // Some servers send the error's fields at the top level.
        let unwrapped = || read_response(&[br#"{"error":"#, body, b"}"].concat()).error;
        let mut error = read_response(body).error.or_else(unwrapped).unwrap_or_default();
        if error.message.is_empty() {
            error.message = String::from_utf8_lossy(body).into_owned();
        }
        Self::new(provider, forwarded, Some(status.as_u16()), &error)
    }
}

/// Returns a sensitive header's value without its scheme.
fn secret_in(value: &HeaderValue) -> Option<&str> {
    value
        .to_str()
        .ok()?
        .rsplit(' ')
        .next()
        .filter(|secret| value.is_sensitive() && secret.len() >= SECRET_BYTES_MIN)
}

/// Masks the secrets and whatever else looks like one, and then cuts the text.
fn redacted(text: &str, secrets: &[&str]) -> String {
    let text = secrets.iter().fold(text.to_owned(), |text, secret| text.replace(secret, MASK));
    let is_separator = |it: char| !it.is_ascii_alphanumeric() && !"-_+/=.*".contains(it);
    let parts = text.split_inclusive(is_separator).flat_map(|part| {
        let word = part.trim_end_matches(is_separator).trim_end_matches('.');
        [if looks_like_secret(word) { MASK } else { word }, &part[word.len()..]]
    });
    let mut characters = parts.flat_map(str::chars);
    let mut kept: String = characters.by_ref().take(MESSAGE_CHARACTERS_MAX - 1).collect();
    kept.extend(characters.next().map(|_| '…'));
    kept
}

/// Recognises temporary cloud credentials, and keys that the provider has masked only in part. Vendors' support
/// asks for request ids, so those stay.
fn looks_like_secret(word: &str) -> bool {
    let is_random = |run: &str| run.len() >= RANDOM_RUN_MIN && run.contains(|it: char| it.is_ascii_digit());
    word.contains(MASK)
        || word.starts_with("sk-")
        || (!word.starts_with("req_") && word.split(|it: char| !it.is_ascii_alphanumeric()).any(is_random))
}
