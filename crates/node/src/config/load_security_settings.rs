//! Loads the certificates and encryption keys that a configuration names, and validates its single sign-on.

use crate::config::collect_all_problems::Problems;
use crate::config::file_format::Config;
use crate::config::secret_reference;
use quorate_catalog::{EncryptionKey, Keyring};
use quorate_gateway::server::{Tls, TlsFiles};
use quorate_upstream::Egress;
use std::path::PathBuf;
use std::sync::Arc;

/// The settings that protect a node's ports and stored credentials.
#[derive(Clone, Debug, Default)]
pub struct SecuritySettings {
    /// TLS of the client port.
    pub client_tls: Option<Arc<Tls>>,
    /// TLS of the admin port.
    pub admin_tls: Option<Arc<Tls>>,
    /// The keys of stored credentials.
    pub keyring: Keyring,
    /// Single sign-on.
    pub sso: Option<quorate_identity::Settings>,
    /// The file with the secret that `cluster init` and `cluster join` need.
    pub bootstrap_secret_file: Option<PathBuf>,
}

impl SecuritySettings {
    pub(crate) fn check(config: &Config, egress: &Egress, problems: &mut Problems) -> Self {
        let mut tls = |path, files: &Option<TlsFiles>| problems.take(path, Tls::load(files.clone()?));
        let (client_tls, admin_tls) =
            (tls("tls.client", &config.tls.client), tls("tls.admin", &config.tls.admin));
        let keys = config.secrets.keys.iter().enumerate().filter_map(|(number, written)| {
            let path = format!("secrets.keys[{number}]");
            let text = problems.take(&path, secret_reference::resolve(written.expose()))?;
            problems.take(&path, EncryptionKey::parse(text.expose()))
        });
        Self {
            client_tls,
            admin_tls,
            keyring: Keyring(keys.collect()),
            sso: config.sso.clone().map(|table| table.check(egress, problems)),
            bootstrap_secret_file: config.cluster.as_ref().and_then(|cluster| {
                cluster.bootstrap_secret_file.clone().or_else(|| cluster.auto_join_secret_file.clone())
            }),
        }
    }
}
