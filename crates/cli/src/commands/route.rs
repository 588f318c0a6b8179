//! `quorate route`.

pub(super) mod fields;
mod learning_flags;
mod print_learning;

use crate::admin_client::{Client, escaped};
use crate::error::CliError;
use crate::output::Output;
use crate::read_input_file;
use crate::support::crud_subcommands::Verb;
use clap::Subcommand;
use fields::RouteFields;
use quorate_domain::Name;
use serde_json::json;
use std::path::PathBuf;

#[derive(Subcommand)]
pub(crate) enum RouteVerb {
    #[command(flatten)]
    Shared(Box<Verb<RouteFields>>),
    /// Show what a learned route has learned and saved.
    Report {
        /// The route's name.
        #[arg(value_parser = Name::parse_route)]
        name: Name,
    },
    /// Fit a new router for a learned route, and use it.
    ///
    /// See `docs/learned-routing.md`.
    Train {
        /// The route's name.
        #[arg(value_parser = Name::parse_route)]
        name: Name,
        /// A file of JSON lines with `prompt`, and `scores` by target.
        ///
        /// It replaces the examples of an earlier file. Without it, the stored examples are used.
        #[arg(long, value_name = "FILE")]
        examples: Option<PathBuf>,
    },
    /// Use an earlier router of a learned route, until `route train`.
    Rollback {
        /// The route's name.
        #[arg(value_parser = Name::parse_route)]
        name: Name,
        /// The version to use.
        ///
        /// The default is the one before the version in use.
        #[arg(long, value_name = "VERSION")]
        to: Option<u32>,
    },
}

impl RouteVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let path = |name: &Name, action| {
            format!("/learned-routes/{}{action}", escaped(name.as_str()).replace('/', "%2F"))
        };
        let report = match self {
            Self::Shared(verb) => return verb.run(client, output).await,
            Self::Report { name } => client.get(&path(&name, "")).await?,
            Self::Train { name, examples } => {
                let examples = examples.as_deref().map(read_input_file::read).transpose()?;
                client.post(&path(&name, "/train"), &json!({ "examples": examples })).await?
            }
            Self::Rollback { name, to } => {
                client.post(&path(&name, "/rollback"), &json!({ "version": to })).await?
            }
        };
        print_learning::print(&report, output)
    }
}
