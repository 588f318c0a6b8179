//! `quorate import`.

mod litellm_config;
mod litellm_keys;
mod read_litellm_tables;

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::Output;
use clap::Subcommand;
use std::path::PathBuf;

#[derive(Subcommand)]
pub(crate) enum ImportVerb {
    /// Translate LiteLLM's config.yaml to standard output.
    ///
    /// The command reports on each setting, and needs no cluster.
    Litellm {
        /// LiteLLM's configuration file.
        file: PathBuf,
    },
    /// Import LiteLLM's organisations, teams, users, keys and spend into a cluster.
    ///
    /// You can run the import again.
    LitellmKeys(litellm_keys::ImportTenants),
}

impl ImportVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Litellm { file } => litellm_config::translate(&file, output),
            Self::LitellmKeys(import) => import.run(client, output).await,
        }
    }
}
