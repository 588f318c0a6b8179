//! `quorate token`: manages the join tokens of new nodes.

use crate::admin_client::{Client, decode, exposed};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use crate::support::key_labels::with_labels;
use clap::Subcommand;
use quorate_gateway_admin::internal::JoinToken;
use quorate_input::duration;
use serde_json::json;

#[derive(Subcommand)]
pub(crate) enum TokenVerb {
    /// Create a join token and print it once.
    ///
    /// Its holder can add nodes to the cluster.
    Create {
        /// How long the token is valid, such as 30m or 24h.
        ///
        /// The maximum is 30d.
        #[arg(long, default_value = "30m", value_parser = duration::millis)]
        ttl: u64,
        /// How many nodes can join with it.
        #[arg(long, default_value_t = 1)]
        uses: u32,
    },
    /// List join tokens, without their secrets.
    List,
    /// Withdraw a join token.
    ///
    /// Nodes that joined with it remain members.
    Delete {
        /// The token's id.
        id: String,
    },
}

const COLUMNS: &[Column] = &[
    ("TOKEN", "/id"),
    ("USES LEFT", "/uses_left"),
    ("EXPIRES", "/expires_at"),
    ("CREATED", "/created_at"),
    ("BY", "/created_by"),
];

impl TokenVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Create { ttl, uses } => {
                let made = client.post("/tokens", &json!({ "ttl_ms": ttl, "uses": uses })).await?;
                output.sentence(exposed(decode::<JoinToken>(&made)?.token.as_ref()), &made);
                tell("this is the only time the token is shown; keep it in a file that nobody else can read");
                tell("next: quorate serve --config FILE --join-token-file FILE, on each new node");
            }
            Self::List => {
                output.list(&with_labels(client.get("/tokens").await?, client, output).await, COLUMNS);
            }
            Self::Delete { id } => {
                client.delete(&format!("/tokens/{id}")).await?;
                tell(&format!("token {id} is deleted"));
            }
        }
        Ok(())
    }
}
