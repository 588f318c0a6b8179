//! Turns the catalogue's providers into connections that `upstream` can send on.

use super::circuit_breakers::TargetHealth;
use crate::node_context::NodeContext;
use quorate_catalog::internal::ProviderProxy;
use quorate_catalog::{CredentialPool, ObjectId, Provider as ProviderConfig, ProviderSpec, ProviderTls};
use quorate_domain::{Name, Secret};
use quorate_upstream::internal::ProxyChoice;
use quorate_upstream::{
    Auth, AwsRole, CredentialNamer, HttpVersion, MediaClient, Provider, ProviderSettings, ProviderSetup,
    ProviderUnusable, Timeouts, TlsFiles, Upstream,
};
use std::sync::Arc;

/// This node's connections to providers.
pub(crate) struct Providers {
    node: Arc<NodeContext>,
    upstream: Arc<Upstream>,
    pub(crate) media: MediaClient,
}

impl Providers {
    pub(super) fn new(node: &Arc<NodeContext>, upstream: Arc<Upstream>) -> Self {
        Self { node: Arc::clone(node), media: upstream.media_client(), upstream }
    }

    /// Returns the connection for this version of a provider, and creates it on first use.
    ///
    /// # Errors
    /// This node cannot use the provider, for example because it cannot read a credential.
    pub(crate) fn prepare(&self, config: &ProviderConfig) -> Result<Arc<Provider>, ProviderUnusable> {
        let setup = || (self.setup(&config.spec), self.stored_proxy(&config.spec));
        self.upstream.provider_with_proxy(&config.spec.name, config.revision, setup)
    }

    /// Checks that this node has the provider's variables and files.
    pub(crate) fn check(&self, config: &ProviderConfig) -> Result<(), String> {
        self.upstream
            .check(&self.setup(&config.spec))
            .map_err(|cause| format!("provider {}: {cause}", config.spec.name))?;
        let proxy = self.stored_proxy(&config.spec);
        self.upstream.check_proxy(&config.spec.name, &proxy).map_err(|cause| cause.to_string())
    }

    /// Returns a connection that requests do not share. All of the provider's credentials must resolve.
    pub(super) fn prepare_uncached(
        &self,
        spec: &ProviderSpec,
        proxy: Option<&ProviderProxy>,
    ) -> Result<Provider, Box<dyn std::error::Error>> {
        let setup = self.setup(spec);
        self.upstream.check(&setup)?;
        Ok(self.upstream.prepare_uncached_with_proxy(&spec.name, &setup, &proxy_choice(proxy))?)
    }

    fn stored_proxy(&self, spec: &ProviderSpec) -> ProxyChoice {
        let options = self.node.catalog().options_of_object(&ObjectId::Provider(spec.name.clone()));
        proxy_choice(options.proxy.as_ref())
    }

    fn setup(&self, spec: &ProviderSpec) -> ProviderSetup {
        let key = self.node.catalog().credential_key().unwrap_or(Secret::new([0; 16]));
        ProviderSetup {
            settings: settings(spec, CredentialNamer { key, node: self.node.replica.boot().get() }),
            http: if spec.http1_only { HttpVersion::Http1 } else { HttpVersion::Negotiated },
            tls: tls_files(spec.tls.as_deref()),
        }
    }

    /// Returns the connection that was prepared last, if this node has used the provider.
    pub(crate) fn last_prepared(&self, name: &Name) -> Option<Arc<Provider>> {
        self.upstream.last_prepared(name)
    }

    /// Makes the next request read the provider's credentials again, since their files may have been
    /// replaced.
    pub(crate) fn reload_credentials(&self, name: &Name) {
        self.upstream.invalidate(name);
    }

    /// Lists the credentials that this node has used: the provider, the credential, and whether it is cooling
    /// down.
    pub(crate) fn credential_states(&self, health: &TargetHealth) -> Vec<(Name, String, bool)> {
        let names: Vec<Name> = self.node.catalog().providers().keys().cloned().collect();
        let mut states = Vec::new();
        for provider in names.iter().filter_map(|name| self.last_prepared(name)) {
            for (index, credential) in provider.credentials().iter().enumerate() {
                let is_cooling =
                    health.if_failing(|health| health.is_suspended(*credential, self.node.now()));
                states.push((
                    provider.name().clone(),
                    provider.credential_label(index),
                    is_cooling.unwrap_or(false),
                ));
            }
        }
        states
    }
}

fn proxy_choice(proxy: Option<&ProviderProxy>) -> ProxyChoice {
    match proxy.map(ProviderProxy::address) {
        None => ProxyChoice::OfNode,
        Some(None) => ProxyChoice::Direct,
        Some(Some(address)) => ProxyChoice::Own(Secret::new(address.to_owned())),
    }
}

pub(crate) fn tls_files(tls: Option<&ProviderTls>) -> TlsFiles {
    let ProviderTls { ca_file, certificate_file, key_file } = tls.cloned().unwrap_or_default();
    let [authorities, certificate, private_key] =
        [ca_file, certificate_file, key_file].map(|path| path.map(String::from));
    TlsFiles { authorities, certificate, private_key }
}

fn settings(spec: &ProviderSpec, naming: CredentialNamer) -> ProviderSettings {
    let secret = |credential: &quorate_catalog::Credential| Secret::new(String::from(credential.clone()));
    ProviderSettings {
        vendor: spec.vendor.clone(),
        dialect: match spec.dialect {
            quorate_catalog::Dialect::OpenAi => quorate_dialect::Dialect::OpenAi,
            quorate_catalog::Dialect::Anthropic => quorate_dialect::Dialect::Anthropic,
            quorate_catalog::Dialect::Gemini => quorate_dialect::Dialect::Gemini,
            quorate_catalog::Dialect::Bedrock => quorate_dialect::Dialect::Bedrock,
            quorate_catalog::Dialect::Cohere => quorate_dialect::Dialect::Cohere,
        },
        base_url: spec.base_url.as_str().to_owned(),
        credentials: spec.credential.iter().flat_map(CredentialPool::iter).map(secret).collect(),
        naming,
        auth: spec.auth.as_ref().map(auth),
        headers: spec.headers.iter().map(|(name, value)| (name.as_str().to_owned(), secret(value))).collect(),
        timeouts: Timeouts {
            connect: spec.timeouts.connect.into(),
            first_byte: spec.timeouts.first_byte.into(),
            idle: spec.timeouts.idle.into(),
            total: spec.timeouts.total.into(),
        },
    }
}

/// Converts the provider's cloud authentication settings.
fn auth(auth: &quorate_catalog::Auth) -> Auth {
    let text = |text: &quorate_catalog::Text| text.as_str().to_owned();
    let name = |name: &Name| name.as_str().to_owned();
    match auth {
        quorate_catalog::Auth::Aws(aws) => Auth::Aws {
            region: aws.region.as_str().to_owned(),
            service: aws.service.as_str().to_owned(),
            role: aws.role.as_ref().map(|role| AwsRole {
                arn: text(&role.arn),
                external_id: role.external_id.as_ref().map(text),
            }),
        },
        quorate_catalog::Auth::Google => Auth::Google,
        quorate_catalog::Auth::Entra(entra) => Auth::Entra {
            tenant: entra.tenant.as_ref().map(name),
            client_id: entra.client_id.as_ref().map(name),
            scope: entra.scope.as_ref().map(text),
        },
    }
}
