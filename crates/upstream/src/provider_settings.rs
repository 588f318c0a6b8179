//! A provider's configuration from the catalogue, and the validation of its vendor and base URL.

use crate::{Auth, CredentialNamer, HttpVersion, ProviderUnusable, TlsFiles};
use quorate_dialect::{Dialect, Vendor};
use quorate_domain::{Name, Secret};
use reqwest::Url;
use std::time::Duration;

/// The timeouts for each phase of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// The time to connect, including the TLS handshake.
    pub connect: Duration,
    /// The time from sending the request to the first byte of the response, and to the first content of a
    /// stream.
    pub first_byte: Duration,
    /// The time between two chunks of a response.
    pub idle: Duration,
    /// The time for a whole attempt.
    pub total: Duration,
}

/// A provider's settings from the catalogue. Credential references are not resolved yet.
#[derive(Clone, Debug)]
pub struct ProviderSettings {
    /// The vendor, if the catalogue names one.
    pub vendor: Option<Name>,
    /// The provider's wire format.
    pub dialect: Dialect,
    /// The http or https URL to which the dialect's paths are appended.
    pub base_url: String,
    /// One credential for each of the operator's accounts at the provider.
    pub credentials: Vec<Secret<String>>,
    /// The key for deriving the credentials' ids.
    pub naming: CredentialNamer,
    /// The cloud authentication method. Without one, a credential is sent as a header.
    pub auth: Option<Auth>,
    /// Headers that are added to every request.
    pub headers: Vec<(String, Secret<String>)>,
    /// The timeouts of an attempt.
    pub timeouts: Timeouts,
}

/// A provider's settings together with the options of its connections.
#[derive(Clone, Debug)]
pub struct ProviderSetup {
    /// The address, credentials and timeouts.
    pub settings: ProviderSettings,
    /// The HTTP version.
    pub http: HttpVersion,
    /// Its private authority and client certificate.
    pub tls: TlsFiles,
}

impl From<ProviderSettings> for ProviderSetup {
    fn from(settings: ProviderSettings) -> Self {
        Self { settings, http: HttpVersion::default(), tls: TlsFiles::default() }
    }
}

impl ProviderSettings {
    pub(crate) fn vendor(&self, provider: &Name) -> Result<Option<&'static Vendor>, ProviderUnusable> {
        let unknown =
            |vendor: &Name| ProviderUnusable::Vendor { provider: provider.clone(), vendor: vendor.clone() };
        let known = |vendor: &Name| Vendor::named(vendor.as_str()).ok_or_else(|| unknown(vendor));
        self.vendor.as_ref().map(known).transpose()
    }

    pub(crate) fn base_url(&self, provider: &Name) -> Result<Url, ProviderUnusable> {
        let parsed = Url::parse(&self.base_url).ok().filter(|url| {
            matches!(url.scheme(), "http" | "https")
                && url.has_host()
                && url.username().is_empty()
                && url.password().is_none()
                && url.query().is_none()
                && url.fragment().is_none()
        });
        parsed.ok_or_else(|| ProviderUnusable::BaseUrl {
            provider: provider.clone(),
            // The error must not reveal a password in the URL.
            url: self.base_url.rsplit('@').next().unwrap_or_default().to_owned(),
        })
    }
}
