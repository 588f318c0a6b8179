//! The proxy of one provider, which replaces the node's.

use crate::validated_values::validated_string_serde::{debug_as_str, string_conversions};
use crate::{BaseUrl, Credential};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const DIRECT: &str = "direct";

/// The word `direct`, a proxy's URL without a user, or a reference to any proxy's URL. It holds no secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ProviderProxy(Arc<str>);

/// The error for an invalid proxy. It never includes the text, which may hold a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProviderProxyError {
    /// The URL has a user or a password.
    #[error(
        "a proxy's user and password would be stored and shown in clear: put the whole URL into a variable \
         or a file on each node, and write ${{env:NAME}} or ${{file:/path}}"
    )]
    UserInfo,
    /// The text has no known form.
    #[error(
        "write http://HOST:PORT, https://HOST:PORT, ${{env:NAME}}, ${{file:/path}}, or direct for no proxy; \
         SOCKS is not supported"
    )]
    Malformed,
}

impl ProviderProxy {
    /// Parses a proxy. `HOST:PORT` means plain HTTP, as in curl.
    ///
    /// # Errors
    /// See [`ProviderProxyError`].
    pub fn parse(text: &str) -> Result<Self, ProviderProxyError> {
        let text = text.trim();
        if Credential::parse(text).is_ok_and(|it| !it.is_in_catalog()) {
            return Ok(Self(text.into()));
        }
        if text.contains('@') {
            return Err(ProviderProxyError::UserInfo);
        }
        let url = match text.to_ascii_lowercase() {
            word if word == DIRECT || word == "none" => return Ok(Self(DIRECT.into())),
            url if url.contains("://") => url,
            address if address.contains(':') => format!("http://{address}"),
            _ => return Err(ProviderProxyError::Malformed),
        };
        let url = BaseUrl::parse(&url).ok().filter(|url| url.as_str().matches('/').count() == 2);
        url.map(|url| Self(url.as_str().into())).ok_or(ProviderProxyError::Malformed)
    }

    /// Returns the proxy as it is stored.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the URL or the reference to it, or `None` for direct connections.
    #[must_use]
    pub fn address(&self) -> Option<&str> {
        Some(self.as_str()).filter(|it| *it != DIRECT)
    }
}

string_conversions!(ProviderProxy, ProviderProxyError);

debug_as_str!(ProviderProxy);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_forms_are_read() {
        for (written, address) in [
            (" proxy.corp:3128 ", Some("http://proxy.corp:3128")),
            ("HTTPS://Proxy.corp/", Some("https://proxy.corp")),
            ("${env:EU_PROXY}", Some("${env:EU_PROXY}")),
            ("Direct", None),
            ("none", None),
        ] {
            assert_eq!(ProviderProxy::parse(written).unwrap().address(), address);
        }
    }

    #[test]
    fn a_password_is_refused_without_being_repeated() {
        for text in ["http://ann:hunter2@proxy:1", "ann:hunter2@proxy:1", "http://ann:${env:P}@proxy:1"] {
            assert_eq!(ProviderProxy::parse(text), Err(ProviderProxyError::UserInfo));
        }
        for text in ["", "proxy", "socks5://proxy:1080", "http://proxy/x.pac", "${encrypted:a:b}", "a:b"] {
            assert_eq!(ProviderProxy::parse(text), Err(ProviderProxyError::Malformed), "{text}");
        }
    }
}
