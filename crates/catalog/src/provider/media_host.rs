//! The hosts from which the gateway may fetch media for a provider.

use crate::validated_values::validated_string_serde::string_conversions;
use serde::{Deserialize, Serialize};
use std::net::Ipv6Addr;

const NAME_BYTES_MAX: usize = 253;
const DEFAULT_PORTS: [u16; 2] = [80, 443];

/// A host, `*.DOMAIN` or `*`, perhaps with a port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct MediaHost {
    host: String,
    port: Option<u16>,
}

/// The error for an invalid media host. It does not quote the text, which may be a signed URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a media host is written as cdn.example.com, *.example.com or *, perhaps with :PORT, and without a scheme or path"
)]
pub struct MediaHostError;

impl MediaHost {
    /// Parses a pattern and converts it to lower case.
    ///
    /// # Errors
    /// The text has another form.
    pub fn parse(text: &str) -> Result<Self, MediaHostError> {
        let text = text.trim().to_ascii_lowercase();
        let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((host, port)) => (host, Some(port.parse().map_err(|_| MediaHostError)?)),
            None => (&*text, None),
        };
        if let Some(address) = host.strip_circumfix('[', ']') {
            let address: Ipv6Addr = address.parse().map_err(|_| MediaHostError)?;
            return Ok(Self { host: format!("[{address}]"), port });
        }
        let is_label = |label: &str| {
            !label.is_empty()
                && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        let name = host.trim_prefix("*.");
        let is_valid = host == "*" || (name.len() <= NAME_BYTES_MAX && name.split('.').all(is_label));
        is_valid.then(|| Self { host: host.to_owned(), port }).ok_or(MediaHostError)
    }

    /// Returns whether the pattern covers a parsed URL's host and port. Without a port, it covers 80 and 443.
    #[must_use]
    pub fn covers(&self, host: &str, port: u16) -> bool {
        self.port.map_or(DEFAULT_PORTS.contains(&port), |own| own == port)
            && self.host.strip_prefix('*').map_or(self.host == host, |suffix| host.ends_with(suffix))
    }

    /// Returns whether the pattern covers more than one host.
    #[must_use]
    pub fn is_wildcard(&self) -> bool {
        self.host.starts_with('*')
    }

    fn written(&self) -> String {
        self.port.map_or_else(|| self.host.clone(), |port| format!("{}:{port}", self.host))
    }
}

string_conversions!(MediaHost, MediaHostError, parse, written);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_covers_whole_labels_and_its_own_port() {
        for (pattern, host, port, is_covered) in [
            ("CDN.example", "cdn.example", 443, true),
            ("cdn.example", "cdn.example", 8443, false),
            ("cdn.example", "a.cdn.example", 443, false),
            ("*.cdn.example", "a.b.cdn.example", 80, true),
            ("*.cdn.example", "acdn.example", 80, false),
            ("*:81", "a.example", 80, false),
            ("[0::1]:81", "[::1]", 81, true),
        ] {
            assert_eq!(MediaHost::parse(pattern).unwrap().covers(host, port), is_covered, "{pattern} {host}");
        }
        for text in ["", "https://a.example", "a.example/b", "*a.example", "a.*", "u@a", "a:99999", "::1"] {
            assert_eq!(MediaHost::parse(text), Err(MediaHostError), "{text}");
        }
    }
}
