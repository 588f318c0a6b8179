//! `quorate autopilot`: configures the automatic promotion and replacement of voters.

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::Output;
use crate::support::readable_values::show_settings;
use clap::{Args, Subcommand};
use quorate_input::duration;
use serde_json::{Value, json};

#[derive(Subcommand)]
pub(crate) enum AutopilotVerb {
    /// Show the autopilot's settings.
    Show,
    /// Set the number of voters and the autopilot's delays.
    ///
    /// Only the settings that you give are changed.
    Set(AutopilotFlags),
    /// Stop automatic membership changes.
    ///
    /// Requested replacements continue.
    Pause,
    /// Resume automatic membership changes.
    Resume,
}

/// The settings to change.
#[derive(Args)]
pub(crate) struct AutopilotFlags {
    /// The desired number of voters: 1, 3, 5 or 7.
    ///
    /// A new cluster has 5.
    #[arg(long)]
    target: Option<u32>,
    /// How long a learner must be caught up before it is promoted.
    ///
    /// A new cluster has 10s.
    #[arg(long, value_parser = duration::millis)]
    stable: Option<u64>,
    /// How long a voter must be unreachable before a learner replaces it.
    ///
    /// A new cluster has 15m.
    #[arg(long, value_parser = duration::millis)]
    dead_voter: Option<u64>,
    /// How long a learner must be unreachable before it is removed.
    ///
    /// A new cluster has 24h.
    #[arg(long, value_parser = duration::millis)]
    dead_learner: Option<u64>,
}

impl AutopilotVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let set = async |body: Value| {
            let done = client.put("/autopilot", &body).await?;
            show_settings(&done["autopilot"], output);
            Ok(())
        };
        match self {
            Self::Show => {
                show_settings(&client.get("/autopilot").await?, output);
                Ok(())
            }
            Self::Set(AutopilotFlags { target, stable, dead_voter, dead_learner }) => {
                set(json!({
                    "target": target, "stable_ms": stable, "dead_voter_ms": dead_voter, "dead_learner_ms": dead_learner,
                }))
                .await
            }
            Self::Pause => set(json!({ "paused": true })).await,
            Self::Resume => set(json!({ "paused": false })).await,
        }
    }
}
