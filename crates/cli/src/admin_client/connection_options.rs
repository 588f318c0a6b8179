//! The global options for reaching the admin API: servers, key, role and reason.

use super::tls_options::TlsOptions;
use clap::Args;
use std::path::PathBuf;

/// The global options that select the cluster and the caller's credentials.
#[derive(Args, Clone, Default)]
pub(crate) struct Connection {
    /// The admin address of any node.
    ///
    /// The addresses of a comma-separated list are tried in order.
    #[arg(
        long,
        global = true,
        env = "QUORATE_SERVER",
        value_delimiter = ',',
        default_value = "http://127.0.0.1:8081",
        help_heading = "Connection and output"
    )]
    pub(crate) server: Vec<String>,

    /// A key with a role, to use in place of a login.
    ///
    /// Prefer the variable or a file, because other users of this machine can see a command line. See
    /// `docs/access.md`.
    #[arg(
        long,
        global = true,
        env = "QUORATE_TOKEN",
        hide_env_values = true,
        help_heading = "Connection and output"
    )]
    pub(crate) token: Option<String>,

    /// A file that holds the key for --token.
    #[arg(long, global = true, env = "QUORATE_TOKEN_FILE", help_heading = "Connection and output")]
    pub(crate) token_file: Option<PathBuf>,

    /// The reason for a change, which is written to the audit log.
    #[arg(long, short = 'm', global = true, help_heading = "Connection and output")]
    pub(crate) reason: Option<String>,
    /// Which of your login's roles to use, such as team_admin:search.
    ///
    /// The default is the most powerful one.
    #[arg(
        long = "as",
        global = true,
        env = "QUORATE_AS",
        value_name = "ROLE",
        help_heading = "Connection and output"
    )]
    pub(crate) selected_role: Option<String>,
    #[command(flatten)]
    pub(crate) tls: TlsOptions,
}
