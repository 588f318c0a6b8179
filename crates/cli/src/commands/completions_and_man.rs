//! `quorate completions` and `quorate man`, which packages use.

use crate::error::CliError;
use clap::{Command, Subcommand};
use std::io::Write;
use std::path::PathBuf;

#[derive(Subcommand)]
pub(crate) enum DocsCommand {
    /// Print a shell's completion script.
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Write a man page for each command.
    Man {
        /// The directory to write the pages to.
        directory: PathBuf,
    },
}

impl DocsCommand {
    pub(crate) fn run(self, mut command: Command) -> Result<(), CliError> {
        let written = match self {
            Self::Completions { shell } => {
                let mut script = Vec::new();
                clap_complete::generate(shell, &mut command, "quorate", &mut script);
                std::io::stdout().write_all(&script)
            }
            Self::Man { directory } => std::fs::create_dir_all(&directory)
                .and_then(|()| clap_mangen::generate_to(command, directory)),
        };
        written.map_err(|cause| CliError::Io { what: "write the output".to_owned(), cause })
    }
}
