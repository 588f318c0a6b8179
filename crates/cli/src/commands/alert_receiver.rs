//! `quorate receiver`.

use super::provider::auth;
use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, cell, tell};
use crate::support::crud_subcommands::{FieldMap, Fields, Verb, listed};
use clap::{Args, Subcommand};
use quorate_domain::Name;
use quorate_gateway_admin::internal::Deliveries;
use serde_json::{Value, json};

const DELIVERIES: &[Column] =
    &[("RECEIVER", "/receiver"), ("KIND", "/kind"), ("DELIVERED", "/delivered"), ("DETAIL", "/detail")];

#[derive(Subcommand)]
pub(crate) enum ReceiverVerb {
    #[command(flatten)]
    Object(Box<Verb<ReceiverFields>>),
    /// Send a test alert to one receiver, and show whether it was delivered.
    Test {
        /// The receiver's name.
        name: Name,
    },
}

/// The fields of an alert receiver.
#[derive(Args)]
pub(crate) struct ReceiverFields {
    /// How alerts are sent.
    #[arg(long, value_parser = ["webhook", "slack", "email"])]
    kind: Option<String>,
    /// The team whose alerts it gets.
    ///
    /// Without a team, it gets all alerts of the cluster.
    #[arg(long)]
    team: Option<String>,
    /// A kind of alert that it gets.
    ///
    /// This option can be repeated. `-` means all, which is the default. See `docs/alerts.md#kinds`.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// The URL of the webhook or of Slack's incoming webhook, or a reference such as '${env:NAME}'.
    #[arg(long)]
    url: Option<String>,
    /// The key that signs a webhook's requests, or a reference.
    #[arg(long)]
    secret: Option<String>,
    /// A recipient's address.
    ///
    /// This option can be repeated. The given addresses replace the list.
    #[arg(long, value_delimiter = ',', help_heading = "Email")]
    to: Vec<String>,
    /// The mail server's host.
    ///
    /// Without it, or with `-`, the receiver uses the mail server of the cluster's email receiver.
    #[arg(long, help_heading = "Email")]
    smtp_host: Option<String>,
    /// The mail server's port.
    ///
    /// The default is 587 for starttls, 465 for tls and 25 for none.
    #[arg(long, help_heading = "Email")]
    smtp_port: Option<String>,
    /// The connection's encryption.
    ///
    /// The default is starttls.
    #[arg(long, value_parser = ["starttls", "tls", "none"], help_heading = "Email")]
    smtp_security: Option<String>,
    /// The name to log in with.
    #[arg(long, help_heading = "Email")]
    smtp_username: Option<String>,
    /// The password, or a reference.
    #[arg(long, help_heading = "Email")]
    smtp_password: Option<String>,
    /// Log in with OAuth: `entra,tenant=TENANT,client_id=ID` or `google`.
    ///
    /// The password is then the application's secret, or the content of Google's credential file. `-` turns
    /// OAuth off.
    #[arg(long, value_name = "ISSUER", value_parser = issuer, help_heading = "Email")]
    smtp_oauth: Option<Value>,
    /// The sender's address.
    #[arg(long, alias = "from", help_heading = "Email")]
    smtp_from: Option<String>,
}

fn issuer(text: &str) -> Result<Value, &'static str> {
    let issuer = auth(text).ok().filter(|it| it.get("aws").is_none());
    issuer.ok_or("write entra,tenant=TENANT,client_id=ID or google; or - for none")
}

impl ReceiverVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Object(verb) => verb.run(client, output).await,
            Self::Test { name } => send_test(&format!("/receivers/{name}/test"), client, output).await,
        }
    }
}

/// Sends a test alert and prints its deliveries. Fails if one has failed.
pub(crate) async fn send_test(path: &str, client: &Client, output: &Output) -> Result<(), CliError> {
    let response = client.post(path, &json!({})).await?;
    if response.get("deliveries").is_none() {
        output.sentence("the alert has fired, but this node's release does not report deliveries", &response);
        return Ok(());
    }
    output.json_only(&response);
    let Deliveries { deliveries } = decode(&response)?;
    if deliveries.is_empty() {
        tell("nothing was sent, because the cluster has no receiver: add one with `quorate receiver create`");
    } else if output.is_table() {
        output.rows(&response["deliveries"], DELIVERIES);
    }
    let failed = deliveries.iter().filter(|it| !it.delivered);
    let failed: Vec<_> = failed.map(|it| it.receiver.to_string()).collect();
    if failed.is_empty() { Ok(()) } else { Err(CliError::Undelivered(failed.join(", "))) }
}

impl Fields for ReceiverFields {
    const PATH: &'static str = "/receivers";
    const KIND: &'static str = "receiver";
    const COLUMNS: &'static [Column] =
        &[("NAME", "/name"), ("KIND", "/kind"), ("TEAM", "/team"), ("TO", "/to"), ("ONLY", "/only")];

    fn given(&self) -> FieldMap {
        let smtp = FieldMap::default()
            .with("host", self.smtp_host.clone())
            .with("port", self.smtp_port.clone())
            .with("security", self.smtp_security.clone())
            .with("username", self.smtp_username.clone())
            .with("password", self.smtp_password.clone())
            .with("from", self.smtp_from.clone());
        let no_server = self.smtp_host.clone().filter(|host| host == "-");
        FieldMap::default()
            .with("kind", self.kind.clone())
            .with("team", self.team.clone())
            .with("only", listed(&self.only))
            .with("url", self.url.as_deref().map(str::trim))
            .with("secret", self.secret.clone())
            .with("to", listed(&self.to))
            .nested("smtp", smtp)
            .with("smtp", no_server.clone())
            .with("smtp_oauth", self.smtp_oauth.clone().or(no_server.map(Value::String)))
    }

    fn list(objects: &Value, output: &Output) {
        output.list(objects, Self::COLUMNS);
        for receiver in objects["file_receivers"].as_array().into_iter().flatten() {
            let [kind, name] = ["kind", "name"].map(|field| cell(&receiver[field]));
            tell(&format!("the node's file also has the {kind} receiver {name}"));
        }
    }
}
