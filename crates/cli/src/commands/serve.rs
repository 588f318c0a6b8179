//! `quorate serve`.

mod welcome_message;

use crate::commands::generate_starter_config::{self, InitOptions};
use crate::error::CliError;
use crate::output::{Output, tell};
use clap::Args;
use futures_util::future::select;
use quorate_input::{Document, Format};
use quorate_node::internal::{InitialOptions, serve_with_options};
use quorate_node::{ConfigFile, FirstStart, Settings};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::path::{Path, PathBuf};

#[derive(Args)]
pub(crate) struct Serve {
    /// The node's configuration file.
    ///
    /// The default is ./quorate.toml. Without that file, the node serves the vendors whose keys are in the
    /// environment.
    #[arg(long, short)]
    config: Option<PathBuf>,
    #[command(flatten)]
    init_options: InitOptions,
    /// A file with a join token.
    ///
    /// The node waits until the file exists, and joins the token's cluster unless it is already a member.
    /// This overrides `cluster.join_token_file`.
    #[arg(long, value_name = "FILE")]
    join_token_file: Option<PathBuf>,
    /// A file with the secret that `cluster init` and `cluster join` require.
    ///
    /// The node creates it if it is missing. The default is `cluster.bootstrap_secret_file`.
    #[arg(long, env = "QUORATE_BOOTSTRAP_SECRET_FILE", value_name = "FILE")]
    bootstrap_secret_file: Option<PathBuf>,
}

impl Serve {
    fn settings(&self) -> Result<(Settings, InitialOptions), CliError> {
        match self
            .config
            .as_deref()
            .or(Some(Path::new(generate_starter_config::FILE)).filter(|it| it.exists()))
        {
            Some(file) if self.init_options != InitOptions::default() => {
                Err(CliError::Usage(format!("write --address and --budget into {}", file.display())))
            }
            Some(file) => Ok(ConfigFile::read(file)?.settings_to_serve()?),
            None => {
                let parsed =
                    Document::parse(&self.init_options.config(self.join_token_file.is_some())?, Format::Toml);
                Ok(ConfigFile::new(Path::new("the configuration that `quorate init` writes"), parsed)?
                    .settings_and_options()?)
            }
        }
    }

    pub(crate) fn run(self, output: &Output) -> Result<(), CliError> {
        let (mut settings, options) = self.settings()?;
        if let Some(file) = self.join_token_file {
            settings.cluster.first_start = FirstStart::Join(file);
        }
        if let Some(file) = self.bootstrap_secret_file {
            settings.security.bootstrap_secret_file = Some(file);
        }
        raise_open_file_limit();
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
        let runtime = runtime.map_err(|cause| CliError::Io { what: "start a runtime".to_owned(), cause })?;
        let welcome = async {
            if self.config.is_none()
                && let Err(error) = welcome_message::welcome(&settings, output).await
            {
                tell(&format!("warning: cannot show how to send a first request: {error}"));
            }
            std::future::pending().await
        };
        let node = serve_with_options(settings.clone(), options);
        runtime.block_on(select(node, Box::pin(welcome))).factor_first().0.map_err(|error| CliError::Node {
            message: format!("{error:#}"),
            next: quorate_node::next_step(&error),
            exit: quorate_node::exit_code(&error).number(),
        })
    }
}

/// Raises the soft limit on open files to the hard limit. Each connection is a file, and shells often allow
/// only about a thousand.
fn raise_open_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    // If this fails, the node runs with the current limit.
    let _allowed = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
}
