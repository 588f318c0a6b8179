//! Providers: their addresses, credentials, timeouts and retry rules.

pub(crate) mod base_url;
pub(crate) mod cloud_auth_settings;
pub(crate) mod credential;
pub(crate) mod credential_pool;
pub(crate) mod health_check_settings;
pub(crate) mod media_host;
pub(crate) mod passthrough_paths;

use crate::{
    Auth, BaseUrl, Credential, CredentialPool, Fraction, HeaderName, HealthCheck, MediaHost, Multiplier,
    Object, ObjectId, PassthroughPath, Rejection, Text,
};
use quorate_domain::{Name, Span};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A stored provider.
pub type Provider = Object<ProviderSpec>;

/// The settings of a provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
pub struct ProviderSpec {
    /// The name by which models refer to the provider.
    pub name: Name,
    /// The vendor, by its name in `quorate_dialect`. Each node looks up the vendor's rules itself.
    #[serde(default)]
    pub vendor: Option<Name>,
    /// The provider's wire format.
    #[serde(default)]
    pub dialect: Dialect,
    /// The URL to which request paths are appended.
    pub base_url: BaseUrl,
    /// The credentials, one for each account at the provider. `None` if the provider needs none.
    #[serde(default)]
    pub credential: Option<CredentialPool>,
    /// The cloud authentication method, if the provider does not accept the credential directly.
    #[serde(default)]
    pub auth: Option<Auth>,
    /// The headers that are added to every request.
    #[serde(default)]
    pub headers: BTreeMap<HeaderName, Credential>,
    /// The timeouts of an attempt.
    #[serde(default)]
    pub timeouts: Timeouts,
    /// The treatment of a stream after its client has disconnected.
    #[serde(default)]
    pub when_client_leaves: WhenClientLeaves,
    /// The statuses whose default retry behaviour is overridden for this provider.
    #[serde(default)]
    pub retry: RetryRules,
    /// The active health check. Without one, nodes learn the provider's health only from requests.
    #[serde(default)]
    pub health_check: Option<HealthCheck>,
    /// Whether to use HTTP/1.1 even if the provider offers HTTP/2.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub http1_only: bool,
    /// The provider's private certificate authority, and the client certificate that nodes present.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Box<ProviderTls>>,
    /// The factor by which the prices of all its models are multiplied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price_factor: Option<Multiplier>,
    /// Whether each request is sent with its caller's credential.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forward_credential: bool,
    /// The only calls that passthrough may make, with their prices. Without any, every call is allowed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passthrough: Vec<PassthroughPath>,
    /// The hosts from which the gateway fetches media for the provider. Without any, the provider gets the URLs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub media_hosts: Vec<MediaHost>,
    /// The part of each rate limit and concurrency limit that background requests get when capacity is short.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub background_share: Option<Fraction>,
}

/// The paths of PEM files on each node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ProviderTls {
    /// The path of a PEM file with the server's self-signed certificate, or with its private certificate
    /// authorities. They replace the system's. See `docs/providers.md#proxies-and-private-authorities`.
    pub ca_file: Option<Text>,
    /// The path of a PEM file with a client certificate, followed by its chain.
    pub certificate_file: Option<Text>,
    /// The path of a PEM file with the client certificate's private key. Omit it if `certificate_file`
    /// contains the key.
    pub key_file: Option<Text>,
}

/// One provider's retry rules, by HTTP status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RetryRules {
    /// The statuses after which another target is tried.
    pub elsewhere: BTreeSet<u16>,
    /// The statuses after which the other targets are tried, and then this one again.
    pub again: BTreeSet<u16>,
    /// The statuses that go to the client without a retry.
    pub never: BTreeSet<u16>,
}

/// The retry behaviour for one status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryRule {
    /// Tries another target.
    Elsewhere,
    /// Tries the other targets, and then the same one again.
    Again,
    /// Returns the error to the client.
    Never,
}

impl RetryRules {
    /// Returns the rule for a status, if there is one. If several list the status, the one with the fewest
    /// retries applies.
    #[must_use]
    pub fn of(&self, status: u16) -> Option<RetryRule> {
        let rules = [
            (&self.never, RetryRule::Never),
            (&self.elsewhere, RetryRule::Elsewhere),
            (&self.again, RetryRule::Again),
        ];
        rules.into_iter().find_map(|(statuses, rule)| statuses.contains(&status).then_some(rule))
    }
}

/// The treatment of a stream after its client has disconnected. It is written as `"cancel"` or
/// `{"read_on_ms": 10000}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WhenClientLeaves {
    /// Closes the stream at once, so that the provider stops generating.
    Cancel,
    /// Keeps reading for at most this long to get the stream's usage, unless closing it costs less.
    #[serde(rename = "read_on_ms")]
    ReadOn(Span),
}

/// The default outlasts any response, because many providers finish and bill it even after a disconnect.
impl Default for WhenClientLeaves {
    fn default() -> Self {
        Self::ReadOn(Span::from_millis(3_600_000))
    }
}

/// The wire format of a provider.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Dialect {
    /// The OpenAI HTTP API, and APIs that are compatible with it.
    #[default]
    #[serde(rename = "openai")]
    OpenAi,
    /// Anthropic's Messages API.
    #[serde(rename = "anthropic")]
    Anthropic,
    /// Google's Gemini API.
    #[serde(rename = "gemini")]
    Gemini,
    /// The Converse API of Amazon Bedrock.
    #[serde(rename = "bedrock")]
    Bedrock,
    /// Cohere's API.
    #[serde(rename = "cohere")]
    Cohere,
}

/// The timeouts for the phases of an attempt. None of them may be 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Timeouts {
    /// The timeout for connecting, including the TLS handshake.
    #[serde(rename = "connect_ms")]
    pub connect: Span,
    /// The timeout from sending the request until the first byte of the response, or the first content of a
    /// stream. At the default, a stream that keeps sending has an hour for its first content.
    #[serde(rename = "first_byte_ms")]
    pub first_byte: Span,
    /// The longest pause between two chunks of a response.
    #[serde(rename = "idle_ms")]
    pub idle: Span,
    /// The timeout for one whole attempt.
    #[serde(rename = "total_ms")]
    pub total: Span,
}

const HEADERS_MAX: usize = 32;
const MEDIA_HOSTS_MAX: usize = 64;
const PASSTHROUGH_PATHS_MAX: usize = 128;

/// The SDKs of OpenAI and Anthropic wait ten minutes for each read, and the gateway must not give up before them.
/// TCP keep-alive finds a dead peer within a minute.
impl Default for Timeouts {
    fn default() -> Self {
        Self {
            connect: Span::from_millis(5_000),
            first_byte: Span::from_millis(630_000),
            idle: Span::from_millis(630_000),
            total: Span::from_millis(86_400_000),
        }
    }
}

impl Timeouts {
    fn shortest(self) -> Span {
        self.connect.min(self.first_byte).min(self.idle).min(self.total)
    }
}

impl ProviderSpec {
    /// Returns the form for display, in which stored values are `***`. Writing that form back keeps the
    /// stored values.
    #[must_use]
    pub fn masked(&self) -> Self {
        Self {
            credential: self.credential.as_ref().map(CredentialPool::masked),
            headers: self.headers.iter().map(|(name, value)| (name.clone(), value.masked())).collect(),
            ..self.clone()
        }
    }

    pub(crate) fn check(&self) -> Result<(), Rejection> {
        if self.headers.len() > HEADERS_MAX {
            return Err(Rejection::TooManyHeaders { provider: self.name.clone(), max: HEADERS_MAX as u64 });
        }
        let nothing = Span::from_millis(0);
        let shortest_check_time = self.health_check.as_ref().map(|check| check.interval.min(check.timeout));
        if self.timeouts.shortest() == nothing
            || shortest_check_time == Some(nothing)
            || self.when_client_leaves == WhenClientLeaves::ReadOn(nothing)
        {
            return Err(Rejection::NoTime { provider: self.name.clone() });
        }
        let invalid = |problem| Rejection::Invalid { object: ObjectId::Provider(self.name.clone()), problem };
        if self.media_hosts.len() > MEDIA_HOSTS_MAX {
            return Err(invalid(format!("media_hosts has more than {MEDIA_HOSTS_MAX} entries")));
        }
        let shares = Fraction::percent(1)..=Fraction::percent(90);
        if self.background_share.is_some_and(|share| !shares.contains(&share)) {
            return Err(invalid("background_share must be from 1% to 90%, so that no class starves".into()));
        }
        self.billing_problem().map(invalid).map_or(Ok(()), Err)
    }

    fn billing_problem(&self) -> Option<String> {
        if self.forward_credential && (self.credential.is_some() || self.auth.is_some()) {
            return Some(
                "forward_credential excludes credential and auth; add a second provider for those".into(),
            );
        }
        if self.passthrough.len() > PASSTHROUGH_PATHS_MAX {
            return Some(format!("passthrough has more than {PASSTHROUGH_PATHS_MAX} paths"));
        }
        self.passthrough
            .iter()
            .zip(1..)
            .find_map(|(entry, number)| Some(format!("passthrough entry {number}: {}", entry.problem()?)))
    }

    pub(crate) const fn has_billing_fields(&self) -> bool {
        self.price_factor.is_some() || self.forward_credential || !self.passthrough.is_empty()
    }

    /// Replaces each `***` with the value from the previous version.
    ///
    /// # Errors
    /// The previous version has no value for a mask.
    pub fn unmasked(mut self, before: Option<&Self>) -> Result<Self, Rejection> {
        let provider = self.name.clone();
        let nothing = || Rejection::NothingBehindMask { provider: provider.clone() };
        if let Some(pool) = self.credential.take() {
            let kept = before.and_then(|before| before.credential.as_ref());
            self.credential = Some(pool.unmasked(kept).ok_or_else(nothing)?);
        }
        for (name, value) in self.headers.iter_mut().filter(|(_, value)| value.is_mask()) {
            let kept = before.and_then(|before| before.headers.get(name).cloned());
            *value = kept.ok_or_else(nothing)?;
        }
        Ok(self)
    }

    /// Returns its credentials and the values of its headers.
    pub fn credentials(&self) -> impl Iterator<Item = &Credential> {
        self.credential.iter().flat_map(|pool| pool.iter()).chain(self.headers.values())
    }

    pub(crate) fn is_encrypted_with(&self, key: &Name) -> bool {
        self.credentials().filter(|it| it.is_in_catalog()).all(|it| it.encryption_key() == Some(key))
    }
}
