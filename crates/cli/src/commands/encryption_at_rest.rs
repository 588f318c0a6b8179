//! `quorate secrets`: encryption at rest.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use clap::Subcommand;
use quorate_gateway_admin::internal::{Encryption, NodeEncryption};
use serde_json::{Value, json};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const SCRUB_TIMEOUT: Duration = Duration::from_secs(60);
const COLUMNS: &[Column] =
    &[("NODE", "/node"), ("KEYS", "/keys"), ("SCRUBBED FOR", "/scrubbed_for"), ("ERROR", "/error")];

#[derive(Subcommand)]
pub(crate) enum SecretsVerb {
    /// Print a new key for `secrets.keys`, offline.
    GenerateKey,
    /// Show the key in use, and the keys that each node has.
    Status,
    /// Turn encryption on, or rotate its key.
    ///
    /// The command encrypts all stored credentials with the first of the node's `secrets.keys`.
    #[command(alias = "rotate")]
    Encrypt {
        /// Proceed although a node is down.
        ///
        /// If that node lacks the key, it stops when it returns.
        #[arg(long)]
        ignore_unreachable: bool,
    },
}

impl SecretsVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::GenerateKey => {
                let key = quorate_node::random_secret()
                    .map_err(|cause| CliError::Io { what: "generate a key".to_owned(), cause })?;
                output.sentence(key.expose(), &json!({ "key": key.expose() }));
            }
            Self::Status => show(&client.get("/secrets").await?, output)?,
            Self::Encrypt { ignore_unreachable } => {
                let mut status = client
                    .post("/secrets/encrypt", &json!({ "ignore_unreachable": ignore_unreachable }))
                    .await?;
                let is_awaited = |node: &NodeEncryption| !ignore_unreachable || node.error.is_none();
                let wait = async {
                    while unscrubbed(&decode::<Encryption>(&status)?).any(is_awaited) {
                        tokio::time::sleep(POLL_INTERVAL).await;
                        status = client.get("/secrets").await?;
                    }
                    Ok::<_, CliError>(())
                };
                let waited = tokio::time::timeout(SCRUB_TIMEOUT, wait).await;
                show(&status, output)?;
                waited.map_err(|_| CliError::TimedOut { server: client.servers().join(", ") })??;
                tell("keep the key: backups need it. Earlier backups are unchanged");
            }
        }
        Ok(())
    }
}

/// Returns the nodes that have not confirmed that their older log is gone.
fn unscrubbed(status: &Encryption) -> impl Iterator<Item = &NodeEncryption> {
    status.nodes.iter().filter(|node| node.scrubbed_for != status.summary.key)
}

fn show(response: &Value, output: &Output) -> Result<(), CliError> {
    let status: Encryption = decode(response)?;
    let state = status.summary.key.as_ref().map_or("off".to_owned(), |key| format!("on, with key {key}"));
    let count = status.summary.stored_credentials;
    output.sentence(&format!("encryption is {state}; stored credentials: {count}"), response);
    let has_details = |node: &NodeEncryption| {
        node.keys.as_ref().is_some_and(|keys| !keys.is_empty())
            || node.scrubbed_for.is_some()
            || node.error.is_some()
    };
    if status.nodes.iter().any(has_details) {
        output.rows(&response["nodes"], COLUMNS);
    }
    for node in unscrubbed(&status) {
        tell(&format!("warning: node {} may still store older values", node.node));
    }
    Ok(())
}
