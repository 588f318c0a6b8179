//! A provider's configuration from the catalogue, and the validation of its vendor and base URL.

use crate::{Auth, HttpVersion, Naming, ProviderUnusable, TlsFiles};
use quorate_dialect::{Dialect, Vendor};
use quorate_domain::{Name, Secret};
use reqwest::Url;
use std::time::Duration;

/// How long we wait for a provider in each phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// For the connection, with its TLS handshake.
    pub connect: Duration,
    /// From the sent request to the first byte of the answer, and to the first content of a stream.
    pub first_byte: Duration,
    /// Between two pieces of an answer.
    pub idle: Duration,
    /// For one attempt from beginning to end.
    pub total: Duration,
}

/// What the catalogue says about a provider. Credentials are as they are written: references or values.
#[derive(Clone, Debug)]
pub struct ProviderSettings {
    /// Whose API it is, if that is said.
    pub vendor: Option<Name>,
    /// The wire format it speaks.
    pub dialect: Dialect,
    /// Where it is reached: an http or https URL, below which the dialect's paths lie.
    pub base_url: String,
    /// What authenticates us, in each of our accounts there.
    pub credentials: Vec<Secret<String>>,
    /// What nodes call them.
    pub naming: Naming,
    /// How they do, where they are not simply sent along.
    pub auth: Option<Auth>,
    /// Headers sent along with every request.
    pub headers: Vec<(String, Secret<String>)>,
    /// How long we wait.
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
            // A password in the address must not be told on.
            url: self.base_url.rsplit('@').next().unwrap_or_default().to_owned(),
        })
    }
}
