//! `quorate probe`: calls a node's health probe, for containers and scripts that have no HTTP client.

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::Output;
use clap::{Args, ValueEnum};
use serde_json::json;

#[derive(Args)]
pub(crate) struct Probe {
    /// The probe to call.
    what: ProbeKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ProbeKind {
    /// Whether the process responds.
    Livez,
    /// Whether the node has caught up with the log once since it started.
    Startupz,
    /// Whether the node is ready for client requests.
    Readyz,
    /// Whether the node is ready for admin changes.
    #[value(name = "readyz/admin")]
    ReadyzAdmin,
    /// Whether the cluster has a quorum, and keeps it when one more voter fails.
    Clusterz,
}

impl ProbeKind {
    const fn path(self) -> &'static str {
        match self {
            Self::Livez => "/livez",
            Self::Startupz => "/startupz",
            Self::Readyz => "/readyz",
            Self::ReadyzAdmin => "/readyz/admin",
            Self::Clusterz => "/clusterz",
        }
    }
}

impl Probe {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let body = client.probe(self.what.path()).await?;
        output.sentence(body.trim_end(), &json!({ "said": body }));
        Ok(())
    }
}
