//! `quorate import`.

mod config;
mod source;
mod tenants;

use crate::client::Client;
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
    LitellmKeys(tenants::ImportTenants),
}

impl ImportVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Litellm { file } => config::translate(&file, output),
            Self::LitellmKeys(import) => import.run(client, output).await,
        }
    }
}
