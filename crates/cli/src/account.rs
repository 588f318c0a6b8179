//! `quorate account`.

use crate::client::{Client, escaped};
use crate::error::CliError;
use crate::key::all_know;
use crate::output::{Column, Output, tell};
use clap::Subcommand;
use serde_json::json;

#[derive(Subcommand)]
pub(crate) enum AccountVerb {
    /// List the users who came through single sign-on or SCIM, or were deactivated.
    List,
    /// Disable all of a user's keys, logins and JWTs, and wait until no node accepts them.
    Deactivate {
        /// The user's name, or their name at the identity provider.
        user: String,
    },
    /// Enable what a deactivation disabled. The user must log in again.
    Activate {
        /// The user's name, or their name at the identity provider.
        user: String,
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
        let account =
            client.put(&format!("/accounts/{}", escaped(&user)), &json!({ "active": active })).await?;
        output.show(&account);
        if active && account["scim"] == true {
            tell(
                "warning: SCIM manages this account; check that the identity provider also has it as active",
            );
        }
        all_know(&account, format!("user {user} is deactivated"))
    }
}
