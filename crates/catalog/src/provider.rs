//! Providers: who serves models, where, with which credential, and how long we wait for them.

pub(crate) mod base_url;
pub(crate) mod cloud_auth;
pub(crate) mod credential;
pub(crate) mod credential_pool;
pub(crate) mod health_check;

use crate::{Auth, BaseUrl, Credential, CredentialPool, HeaderName, HealthCheck, Object, Rejection, Text};
use quorate_domain::{Name, Span};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A provider as the catalogue keeps it.
pub type Provider = Object<ProviderSpec>;

/// A provider as people write it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, remote = "Self")] // To add a field, see `crate::stored`.
pub struct ProviderSpec {
    /// Its identity.
    pub name: Name,
    /// Whose API it is, by the name that `quorate_dialect` knows. What it differs in is looked up by each node.
    #[serde(default)]
    pub vendor: Option<Name>,
    /// The wire format it speaks.
    #[serde(default)]
    pub dialect: Dialect,
    /// Where it is reached.
    pub base_url: BaseUrl,
    /// What authenticates us, in each of our accounts there; none for a provider that asks for nothing.
    #[serde(default)]
    pub credential: Option<CredentialPool>,
    /// Who vouches for us with it, where the provider does not simply want to see it.
    #[serde(default)]
    pub auth: Option<Auth>,
    /// Headers sent along with every request.
    #[serde(default)]
    pub headers: BTreeMap<HeaderName, Credential>,
    /// How long we wait.
    #[serde(default)]
    pub timeouts: Timeouts,
    /// What becomes of a stream whose client has hung up.
    #[serde(default)]
    pub when_client_leaves: WhenClientLeaves,
    /// What follows on some of its statuses, where it means something else by them than others do.
    #[serde(default)]
    pub retry: RetryRules,
    /// How nodes ask whether it is there; none, if they learn that from requests alone.
    #[serde(default)]
    pub health_check: Option<HealthCheck>,
    /// Whether to use HTTP/1.1 even if the provider offers HTTP/2.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub http1_only: bool,
    /// Its private certificate authority, and the certificate that nodes show to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<Box<ProviderTls>>,
}

/// The paths of PEM files on each node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ProviderTls {
    /// The authorities, in place of the system's.
    pub ca_file: Option<Text>,
    /// A client certificate, followed by its chain.
    pub certificate_file: Option<Text>,
    /// Its private key, unless the certificate's file has it.
    pub key_file: Option<Text>,
}

/// Statuses of one provider, by what follows on them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RetryRules {
    /// Another target is tried.
    pub elsewhere: BTreeSet<u16>,
    /// Another target is tried, and in the end the same one again.
    pub again: BTreeSet<u16>,
    /// The client is told.
    pub never: BTreeSet<u16>,
}

/// What follows on a status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryRule {
    /// Another target is tried.
    Elsewhere,
    /// Another target is tried, and in the end the same one again.
    Again,
    /// The client is told.
    Never,
}

impl RetryRules {
    /// What follows on a status, if there is a rule for it. The most careful one counts.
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

/// What becomes of a stream whose client has hung up. Written as `"cancel"` or `{"read_on_ms": 10000}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WhenClientLeaves {
    /// The provider is left at once, so that it stops.
    Cancel,
    /// It is read for its usage, for so long at most.
    #[serde(rename = "read_on_ms")]
    ReadOn(Span),
}

/// Most providers go on and bill the whole answer, whoever listens.
impl Default for WhenClientLeaves {
    fn default() -> Self {
        Self::ReadOn(Span::from_millis(10_000))
    }
}

/// The wire format of a provider.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Dialect {
    /// The `OpenAI` HTTP API, and what is compatible with it.
    #[default]
    #[serde(rename = "openai")]
    OpenAi,
    /// The Messages API of `Anthropic`.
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

/// How long a request may wait in each phase. Written in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Timeouts {
    /// For the connection, with its TLS handshake.
    #[serde(rename = "connect_ms")]
    pub connect: Span,
    /// From the sent request to the first byte of the answer, and to the first content of a stream.
    #[serde(rename = "first_byte_ms")]
    pub first_byte: Span,
    /// Between two pieces of an answer.
    #[serde(rename = "idle_ms")]
    pub idle: Span,
    /// For one attempt from beginning to end.
    #[serde(rename = "total_ms")]
    pub total: Span,
}

const HEADERS_MAX: usize = 32;

/// A reasoning model may think for minutes before the first byte; ten minutes are what the official SDKs wait.
impl Default for Timeouts {
    fn default() -> Self {
        Self {
            connect: Span::from_millis(5_000),
            first_byte: Span::from_millis(300_000),
            idle: Span::from_millis(120_000),
            total: Span::from_millis(600_000),
        }
    }
}

impl Timeouts {
    fn shortest(self) -> Span {
        self.connect.min(self.first_byte).min(self.idle).min(self.total)
    }
}

impl ProviderSpec {
    /// The provider as people may see it: stored values are `***`. Putting it back keeps those values.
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
        let of_checks = self.health_check.as_ref().map(|check| check.interval.min(check.timeout));
        if self.timeouts.shortest() == nothing
            || of_checks == Some(nothing)
            || self.when_client_leaves == WhenClientLeaves::ReadOn(nothing)
        {
            return Err(Rejection::NoTime { provider: self.name.clone() });
        }
        Ok(())
    }

    /// Puts the values of the version before in the place of `***`.
    ///
    /// # Errors
    /// A mask has no stored value behind it.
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
