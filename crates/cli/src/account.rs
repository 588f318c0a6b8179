//! `quorate account`.

use crate::client::Client;
use crate::error::CliError;
use crate::key::all_know;
use crate::output::{Column, Output};
use clap::Subcommand;
use quorate_domain::Name;
use serde_json::json;

#[derive(Subcommand)]
pub(crate) enum AccountVerb {
    /// List the users who came through single sign-on or SCIM, or were deactivated.
    List,
    /// Disable all of a user's keys, logins and JWTs, and wait until no node accepts them.
    Deactivate {
        /// The user's name.
        user: Name,
    },
    /// Enable what a deactivation disabled. The user must log in again.
    Activate {
        /// The user's name.
        user: Name,
    },
}

const COLUMNS: &[Column] =
    &[("USER", "/user"), ("ACTIVE", "/active"), ("SCIM", "/scim"), ("JWT KEYS", "/token_keys")];

impl AccountVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let (user, active) = match self {
            Self::List => {
                return client.get("/accounts").await.map(|accounts| output.list(&accounts, COLUMNS));
            }
            Self::Deactivate { user } => (user, false),
            Self::Activate { user } => (user, true),
        };
        let account = client.put(&format!("/accounts/{user}"), &json!({ "active": active })).await?;
        output.show(&account);
        all_know(&account, format!("user {user} is deactivated"))
    }
}
