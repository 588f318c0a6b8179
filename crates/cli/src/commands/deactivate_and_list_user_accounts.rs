//! `quorate account`.

use crate::admin_client::{Client, decode, escaped};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use crate::support::revocation_output::{check_revocation, show_with_created_keys};
use clap::Subcommand;
use quorate_gateway_admin::internal::Account;
use serde_json::json;

#[derive(Subcommand)]
pub(crate) enum AccountVerb {
    /// List the users of single sign-on and SCIM, and deactivated users.
    List,
    /// Stop a user's access.
    ///
    /// This disables all of the user's keys, logins and JWTs, and waits until no node accepts them. See
    /// `docs/access.md#disable-a-key-or-a-user`.
    Deactivate {
        /// The user's name, or their name at the identity provider.
        user: String,
    },
    /// Restore a deactivated user's access.
    ///
    /// The user must log in again.
    Activate {
        /// The user's name, or their name at the identity provider.
        user: String,
    },
    /// Link a user to a person at the identity provider.
    ///
    /// The error of an ambiguous login shows the person's subject. See `docs/sso.md#one-person-one-user`.
    Link {
        /// The user's name.
        user: String,
        /// The person's subject at the issuer.
        subject: String,
    },
    /// Unlink a user from their person at the identity provider.
    ///
    /// The next login with the user's name links them again.
    Unlink {
        /// The user's name.
        user: String,
    },
}

const COLUMNS: &[Column] = &[
    ("USER", "/user"),
    ("ACTIVE", "/active"),
    ("SCIM", "/scim"),
    ("JWT KEYS", "/token_keys"),
    ("EMAIL", "/email"),
    ("SUBJECT", "/subject"),
];

impl AccountVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let (user, change) = match self {
            Self::List => {
                return client.get("/accounts").await.map(|accounts| output.list(&accounts, COLUMNS));
            }
            Self::Deactivate { user } => (user, json!({ "active": false })),
            Self::Activate { user } => (user, json!({ "active": true })),
            Self::Link { user, subject } => (user, json!({ "subject": subject })),
            Self::Unlink { user } => (user, json!({ "subject": "" })),
        };
        let account = client.put(&format!("/accounts/{}", escaped(&user)), &change).await?;
        show_with_created_keys(&account, output);
        if change["active"] == true && decode::<Account>(&account)?.scim {
            tell(
                "warning: SCIM manages this account; check that the identity provider also has it as active",
            );
        }
        check_revocation(&account, format!("user {user} is deactivated"))
    }
}
