//! `quorate kubernetes`: the commands that the Helm chart runs.

use crate::error::CliError;
use crate::output::tell;
use clap::Subcommand;
use quorate_kubernetes::create_secret;
use quorate_node::{mint_key, random_secret};
use std::io;

#[derive(Subcommand)]
pub(crate) enum KubernetesVerb {
    /// Create a new cluster's Secrets in this pod's namespace, unless they exist.
    CreateSecrets {
        /// The Secret that gets the first admin key, as `admin-token`.
        #[arg(long, value_name = "NAME")]
        admin: Option<String>,
        /// The Secret that gets the secret by which nodes join, as `bootstrap-secret`.
        #[arg(long, value_name = "NAME")]
        bootstrap: Option<String>,
    },
}

impl KubernetesVerb {
    pub(crate) async fn run(self) -> Result<(), CliError> {
        let Self::CreateSecrets { admin, bootstrap } = self;
        // Pods start once the bootstrap secret exists, and the founder then needs the admin key.
        let secrets = [
            (admin, "admin-token", mint_key()),
            (bootstrap, "bootstrap-secret", random_secret().map_err(Into::into)),
        ];
        for (name, key, value) in secrets {
            let Some(name) = name else { continue };
            let created = async { create_secret(&name, key, value?.expose()).await }.await;
            let is_new = created.map_err(|error| CliError::Io {
                what: format!("create the Secret {name}"),
                cause: io::Error::other(format!("{error:#}")),
            })?;
            tell(&format!("the Secret {name} {}", if is_new { "was created" } else { "exists" }));
        }
        Ok(())
    }
}
