//! `quorate doctor`: checks a machine and a cluster for problems, and suggests fixes.

mod cluster_checks;
mod file_checks;
mod findings;
mod machine_checks;
mod model_checks;
mod price_checks;

use crate::admin_client::{Client, Connection};
use crate::error::CliError;
use crate::output::Output;
use clap::Args;
use findings::{Findings, Severity};
use serde_json::Value;
use std::path::PathBuf;

#[derive(Args)]
pub(crate) struct Doctor {
    /// Check this configuration file and this machine.
    ///
    /// The cluster is checked if there is an admin key.
    #[arg(long, short)]
    config: Option<PathBuf>,
}

impl Doctor {
    pub(crate) async fn run(self, connection: Connection, output: &Output) -> Result<(), CliError> {
        let has_key = connection.token.is_some() || connection.token_file.is_some();
        let mut findings = Findings::default();
        if let Some(config) = &self.config {
            machine_checks::examine(config, &mut findings);
        }
        if has_key || self.config.is_none() {
            match Client::new(connection) {
                Ok(client) => cluster_checks::examine(&client, &mut findings).await,
                // A machine is checked before its cluster has written the token file.
                Err(error @ CliError::Io { .. }) if self.config.is_some() => {
                    let next = "correct that file, or give no admin key to check only this machine";
                    findings.add("cluster", (Severity::Fail, error.to_string()), next);
                }
                Err(error) => return Err(error),
            }
        } else {
            findings.ok("cluster", "skipped: no admin key was given");
        }
        output.sentence(&findings.lines(), &Value::Array(findings.json()));
        match findings.worst() {
            Severity::Ok => Ok(()),
            Severity::Warn | Severity::Fail => {
                Err(CliError::DoctorFindings(findings.worst().exit_code(), findings.summary()))
            }
        }
    }
}
