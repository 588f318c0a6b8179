//! The V1 layout of a provider. Only `from_v1` changes when the spec gains a field.

use super::{Layout, frozen_enum, stored_spec};
use crate::{
    Auth, BaseUrl, Credential, CredentialPool, Dialect, HeaderName, HealthCheck, ProviderSpec, RetryRules,
    Timeouts, WhenClientLeaves,
};
use quorate_domain::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

stored_spec!(ProviderSpec);
frozen_enum!(DialectV1 = Dialect { OpenAi, Anthropic, Gemini, Bedrock, Cohere });

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ProviderSpecV1 {
    vendor: Option<Name>,
    dialect: DialectV1,
    base_url: BaseUrl,
    credential: Option<CredentialPool>,
    auth: Option<Auth>,
    headers: BTreeMap<HeaderName, Credential>,
    timeouts: Timeouts,
    when_client_leaves: WhenClientLeaves,
    retry: RetryRules,
    health_check: Option<HealthCheck>,
}

impl Layout for ProviderSpec {
    type First = String;
    type Rest = ProviderSpecV1;

    fn marker() -> String {
        String::new()
    }

    fn needs_tenancy(&self) -> bool {
        self.has_billing_fields() || !self.media_hosts.is_empty() || self.background_share.is_some()
    }

    fn to_v1(&self) -> Option<(String, ProviderSpecV1)> {
        if self.credentials().any(|credential| credential.encryption_key().is_some()) {
            return None;
        }
        let rest = ProviderSpecV1 {
            vendor: self.vendor.clone(),
            dialect: DialectV1::of(self.dialect)?,
            base_url: self.base_url.clone(),
            credential: self.credential.clone(),
            auth: self.auth.clone(),
            headers: self.headers.clone(),
            timeouts: self.timeouts,
            when_client_leaves: self.when_client_leaves,
            retry: self.retry.clone(),
            health_check: self.health_check.clone(),
        };
        Some((self.name.as_str().to_owned(), rest))
    }

    fn from_v1(name: String, v1: ProviderSpecV1) -> Option<Self> {
        Some(Self {
            name: Name::parse(&name).ok()?,
            vendor: v1.vendor,
            dialect: v1.dialect.into(),
            base_url: v1.base_url,
            credential: v1.credential,
            auth: v1.auth,
            headers: v1.headers,
            timeouts: v1.timeouts,
            when_client_leaves: v1.when_client_leaves,
            retry: v1.retry,
            health_check: v1.health_check,
            http1_only: false,
            tls: None,
            price_factor: None,
            forward_credential: false,
            media_hosts: Vec::new(),
            background_share: None,
            passthrough: Vec::new(),
        })
    }
}
