//! `quorate serve`.

use crate::error::CliError;
use clap::Args;
use quorate_node::{FirstStart, Settings};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::path::PathBuf;

/// Runs a node until it is told to stop (SIGTERM or Ctrl-C), then drains it.
#[derive(Args)]
pub(crate) struct Serve {
    /// The node's configuration file.
    #[arg(long, short)]
    config: PathBuf,
    /// File with a join token; the node waits until it exists. The node joins the token's cluster unless it
    /// is already a member. Overrides `cluster.join_token_file`.
    #[arg(long, value_name = "FILE")]
    join_token_file: Option<PathBuf>,
    /// File with the secret that `cluster init` and `cluster join` require; the node creates it if it is missing.
    /// Default: `cluster.bootstrap_secret_file`.
    #[arg(long, env = "QUORATE_BOOTSTRAP_SECRET_FILE", value_name = "FILE")]
    bootstrap_secret_file: Option<PathBuf>,
}

impl Serve {
    pub(crate) fn run(self) -> Result<(), CliError> {
        let mut settings =
            Settings::load(&self.config).map_err(|error| CliError::Config(error.to_string()))?;
        if let Some(file) = self.join_token_file {
            settings.cluster.first_start = FirstStart::Join(file);
        }
        if let Some(file) = self.bootstrap_secret_file {
            settings.security.bootstrap_secret_file = Some(file);
        }
        allow_all_files();
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
        let runtime = runtime.map_err(|cause| CliError::Io { what: "start a runtime".to_owned(), cause })?;
        runtime.block_on(quorate_node::serve(settings)).map_err(|error| CliError::Node {
            message: format!("{error:#}"),
            next: quorate_node::next_step(&error),
            exit: quorate_node::exit_code(&error).number(),
        })
    }
}

/// Connections are files, and shells allow a process a thousand of them unless it asks for more.
fn allow_all_files() {
    let limit = getrlimit(Resource::Nofile);
    // Where it is not allowed there are as many as there are: `quorate doctor` says so.
    let _allowed = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
}
