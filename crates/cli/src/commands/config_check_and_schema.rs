//! `quorate config`.

use crate::error::CliError;
use crate::output::{Output, tell};
use clap::Subcommand;
use quorate_node::ConfigFile;
use serde_json::json;
use std::path::PathBuf;

#[derive(Subcommand)]
pub(crate) enum ConfigCommand {
    /// List all problems in a configuration file.
    ///
    /// See `docs/configuration.md`.
    Validate {
        /// The configuration file.
        file: PathBuf,
    },
    /// Print the JSON Schema of configuration files, for editors.
    Schema,
}

impl ConfigCommand {
    pub(crate) fn run(self, output: &Output) -> Result<(), CliError> {
        let Self::Validate { file } = self else {
            let schema = quorate_node::config_schema();
            output.sentence(&format!("{schema:#}"), &schema);
            return Ok(());
        };
        let (settings, _) = ConfigFile::read(&file)?.settings_and_options()?;
        // Only a warning, because the node may run with another environment.
        let warnings = settings.beginning.unresolved_credentials();
        warnings.iter().for_each(|warning| tell(&format!("warning: {warning}")));
        output.sentence(&format!("{} is valid", file.display()), &json!({ "file": file, "valid": true }));
        Ok(())
    }
}
