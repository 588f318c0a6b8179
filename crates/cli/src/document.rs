//! `quorate apply`.

use crate::client::Client;
use crate::error::CliError;
use crate::output::{Output, tell};
use crate::text_file;
use clap::Args;
use std::path::PathBuf;

/// A file of objects.
#[derive(Args)]
pub(crate) struct ApplyDocument {
    /// A file with providers, models, routes, organisations, teams, users, guardrails and prompts: JSON if its
    /// name ends in `.json`, otherwise TOML.
    file: PathBuf,
}

impl ApplyDocument {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let done = client.post("/apply", &text_file::read_document(&self.file)?).await?;
        output.show(&done);
        tell("applied all objects in the file; those that already matched are unchanged");
        Ok(())
    }
}
