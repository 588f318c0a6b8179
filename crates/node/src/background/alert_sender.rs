//! Resolves a receiver's secrets on this node, checks its addresses, and sends test alerts.

use crate::config::alerts_section::AlertSettings;
use crate::config::receiver_addresses::{check_syntax, parse_url};
use crate::config::secret_reference;
use futures_util::future::{BoxFuture, join_all};
use quorate_catalog::internal::SmtpOauth;
use quorate_catalog::{Credential, Keyring, ReceiverKind, ReceiverSpec, Reference, SmtpSecurity, Text};
use quorate_domain::{Clock, Name, Secret};
use quorate_export::{AlertReceiver, Email, MailServer, MailTls, Webhook};
use quorate_gateway::admin::{AlertSender, FileReceiver, TestDelivery};
use quorate_gateway::replica::Replica;
use quorate_upstream::Upstream;
use quorate_upstream::internal::MailIssuer;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

const TEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The parts of a node that sending an alert needs.
pub(crate) struct Sender {
    /// `None` if alerts are turned off.
    pub(crate) settings: Option<AlertSettings>,
    pub(crate) replica: Arc<dyn Replica>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) keyring: Keyring,
    /// The client for the token services of mail servers.
    pub(crate) upstream: Upstream,
}

impl Sender {
    /// Returns a receiver's destination, with its secrets resolved.
    pub(super) fn target(&self, spec: &ReceiverSpec) -> Result<AlertReceiver, String> {
        let url = || parse_url(&self.reveal("url", spec.url.as_ref())?);
        let target = match spec.kind {
            ReceiverKind::Slack => AlertReceiver::slack(url()?),
            ReceiverKind::Email => AlertReceiver::email(self.email(spec)?),
            ReceiverKind::Webhook => {
                let webhook = Webhook::new(url()?, self.reveal("secret", spec.secret.as_ref())?.expose());
                AlertReceiver::webhook(webhook.map_err(|problem| format!("secret: {problem}"))?)
            }
        };
        Ok(if has_teams_host(spec) { target.only_public() } else { target })
    }

    fn email(&self, spec: &ReceiverSpec) -> Result<Email, String> {
        let (smtp, oauth) = {
            let catalog = self.replica.catalog().read();
            (catalog.mail_server(spec)?.clone(), catalog.mail_oauth(spec)?)
        };
        let login = smtp.username.as_ref().map(|username| {
            let password = self.reveal("smtp.password", smtp.password.as_ref());
            password.map(|password| (username.to_string(), password))
        });
        // A team must not learn the names of the node's files and variables.
        let hide = |_| "this node cannot read the mail server's password".to_owned();
        let login = if spec.team.is_some() { login.transpose().map_err(hide) } else { login.transpose() }?;
        let tls = match smtp.security {
            SmtpSecurity::Starttls => MailTls::AfterGreeting,
            SmtpSecurity::Tls => MailTls::AtOnce,
            SmtpSecurity::None => MailTls::Never,
        };
        let server = MailServer { host: smtp.host.as_str().trim().to_owned(), port: smtp.port(), tls, login };
        let email = Email::new(server, smtp.from.as_str(), spec.to.iter().map(Text::as_str))?;
        Ok(email.with_oauth(oauth.map(|oauth| self.upstream.mail_tokens(mail_issuer(oauth)))))
    }

    fn reveal(&self, field: &str, credential: Option<&Credential>) -> Result<Secret<String>, String> {
        let value = match credential {
            None => Err("is missing".to_owned()),
            Some(Credential::Stored(value)) => Ok(value.clone()),
            Some(Credential::Reference(Reference::Encrypted { key, data })) => {
                self.keyring.decrypt(key, data).map_err(|error| error.to_string())
            }
            Some(Credential::Reference(local)) => {
                secret_reference::resolve(&local.to_string()).map_err(|error| error.to_string())
            }
        };
        value.map_err(|problem| format!("{field}: {problem}"))
    }

    async fn test_one(
        &self,
        (receiver, kind): (Name, ReceiverKind),
        target: Result<AlertReceiver, String>,
        alert: &Value,
    ) -> TestDelivery {
        let send = async {
            self.settings.as_ref().ok_or("this node's file turns alerts off")?;
            target?.deliver(alert, self.clock.wall()).await
        };
        let (delivered, detail) = match tokio::time::timeout(TEST_TIMEOUT, send).await {
            Ok(Ok(rejected)) if rejected.is_empty() => (true, "the server accepted it".to_owned()),
            Ok(Ok(rejected)) => (false, format!("sent to all recipients except {}", rejected.join("; "))),
            Ok(Err(problem)) => (false, problem),
            Err(_) => (false, format!("no response within {} s", TEST_TIMEOUT.as_secs())),
        };
        TestDelivery { receiver, kind, delivered, detail }
    }
}

impl AlertSender for Sender {
    fn file_receivers(&self) -> Vec<FileReceiver> {
        let receivers = self.settings.iter().flat_map(|settings| &settings.receivers);
        receivers.map(|it| FileReceiver { name: it.name.clone(), kind: it.kind }).collect()
    }

    fn check<'a>(&'a self, spec: &'a ReceiverSpec) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            check_syntax(spec)?;
            if !has_teams_host(spec) {
                return Ok(());
            }
            let field = if spec.smtp.is_some() { "smtp.host" } else { "url" };
            self.target(spec)?.check_public().await.map_err(|problem| format!("{field}: {problem}"))
        })
    }

    fn test<'a>(
        &'a self,
        receiver: Option<&'a ReceiverSpec>,
        alert: &'a Value,
    ) -> BoxFuture<'a, Vec<TestDelivery>> {
        let test =
            |spec: &ReceiverSpec| self.test_one((spec.name.clone(), spec.kind), self.target(spec), alert);
        if let Some(spec) = receiver {
            return Box::pin(join_all([test(spec)]));
        }
        let stored = self.replica.catalog().read().receivers().clone();
        let of_cluster = stored.values().filter(|it| it.spec.team.is_none()).map(|it| test(&it.spec));
        let of_file = (self.settings.iter().flat_map(|settings| &settings.receivers))
            .map(|it| self.test_one((it.name.clone(), it.kind), Ok(it.target.clone()), alert));
        Box::pin(join_all(of_cluster.chain(of_file)))
    }
}

fn mail_issuer(oauth: SmtpOauth) -> MailIssuer {
    match oauth {
        SmtpOauth::Google => MailIssuer::Google,
        SmtpOauth::Entra(entra) => MailIssuer::Entra {
            tenant: entra.tenant.map(|it| it.to_string()),
            client_id: entra.client_id.map(|it| it.to_string()),
            scope: entra.scope.map(String::from),
        },
    }
}

/// Returns whether a team chose the host. The cluster's mail server may be private.
const fn has_teams_host(spec: &ReceiverSpec) -> bool {
    spec.team.is_some() && (spec.url.is_some() || spec.smtp.is_some())
}
