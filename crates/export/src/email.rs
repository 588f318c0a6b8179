//! Sends one alert as a plain-text email, by SMTP.

use lettre::Message;
use lettre::message::header::ContentType;
use lettre::message::{Mailbox, Mailboxes};
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::commands::{Data, Mail, Rcpt};
use lettre::transport::smtp::extension::ClientId;
use quorate_domain::Secret;
use quorate_upstream::internal::MailTokens;
use serde_json::Value;
use std::net::SocketAddr;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(60);
/// The length of a subject line, or of a server's error.
const LINE_CHARS_MAX: usize = 200;

/// The enhanced status codes with which Microsoft 365 and Gmail reject a login, and their causes.
const LOGIN_FAILURES: [(&str, &str); 4] = [
    ("5.7.30", "it no longer accepts passwords; set smtp_oauth"),
    ("5.7.139", "its policy forbids it; turn on SMTP AUTH for the mailbox, and use smtp_oauth"),
    ("5.7.9", "it wants an app password or smtp_oauth"),
    ("5.7.14", "the account must first sign in with a browser"),
];

/// The moment at which a connection to a mail server starts TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailTls {
    /// Before the server's greeting.
    AtOnce,
    /// With `STARTTLS`, which the server must offer.
    AfterGreeting,
    /// The connection stays unencrypted.
    Never,
}

/// A mail server.
#[derive(Clone, Debug)]
pub struct MailServer {
    /// Its name or IP address.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// Its encryption.
    pub tls: MailTls,
    /// The username and the password.
    pub login: Option<(String, Secret<String>)>,
}

/// The server, sender and recipients of emails.
#[derive(Clone, Debug)]
pub struct Email {
    pub(crate) server: MailServer,
    from: Mailbox,
    to: Vec<Mailbox>,
    /// With these, the password is exchanged for a token, and never sent to the server.
    tokens: Option<MailTokens>,
}

impl Email {
    /// Describes the emails of one receiver.
    ///
    /// # Errors
    /// An address is invalid. The message begins with its field.
    pub fn new<'a>(
        server: MailServer,
        from: &str,
        to: impl Iterator<Item = &'a str>,
    ) -> Result<Self, String> {
        let to = to.map(|address| mailbox("to", address)).collect::<Result<_, _>>()?;
        Ok(Self { server, from: mailbox("smtp.from", from)?, to, tokens: None })
    }

    /// Logs in with OAuth, if there are tokens. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn with_oauth(self, tokens: Option<MailTokens>) -> Self {
        Self { tokens, ..self }
    }

    /// Checks an address such as `ann@example.com` or `Ann <ann@example.com>`.
    ///
    /// # Errors
    /// It is invalid. The message begins with `field`.
    pub fn check_address(field: &str, text: &str) -> Result<(), String> {
        mailbox(field, text).map(drop)
    }

    /// Sends an alert through one of the server's addresses. Describes each recipient that the server
    /// rejected permanently, if it accepted another.
    pub(crate) async fn send(&self, addresses: &[SocketAddr], alert: &Value) -> Result<Vec<String>, String> {
        let message = self.message(alert).map_err(|error| error.to_string())?;
        let exchange = Box::pin(async {
            let credentials = self.credentials().await?;
            let mut connection = self.connect(addresses).await.map_err(|error| describe(&error))?;
            if let Some(credentials) = credentials {
                self.log_in(&mut connection, &credentials).await?;
            }
            let sent = self.transfer(&mut connection, &message).await;
            drop(tokio::time::timeout(QUIT_TIMEOUT, connection.quit()).await);
            sent
        });
        tokio::time::timeout(TIMEOUT, exchange)
            .await
            .map_err(|_| "the mail server did not respond in time")?
    }

    async fn connect(&self, addresses: &[SocketAddr]) -> Result<AsyncSmtpConnection, SmtpError> {
        quorate_tls::internal::install_crypto_provider();
        let hello = ClientId::Domain(self.from.email.domain().to_owned());
        let tls = || TlsParameters::new(self.server.host.clone());
        let at_once = (self.server.tls == MailTls::AtOnce).then(tls).transpose()?;
        let mut connection =
            AsyncSmtpConnection::connect_tokio1(addresses, Some(CONNECT_TIMEOUT), &hello, at_once, None)
                .await?;
        if self.server.tls == MailTls::AfterGreeting {
            connection.starttls(tls()?, &hello).await?;
        }
        Ok(connection)
    }

    async fn credentials(&self) -> Result<Option<Credentials>, String> {
        let Some((username, password)) = &self.server.login else { return Ok(None) };
        let secret = match &self.tokens {
            Some(tokens) => {
                tokens.issue(username, password).await.map_err(|it| format!("smtp_oauth: {it}"))?
            }
            None => password.clone(),
        };
        Ok(Some(Credentials::new(username.clone(), secret.expose().clone())))
    }

    async fn log_in(
        &self,
        connection: &mut AsyncSmtpConnection,
        credentials: &Credentials,
    ) -> Result<(), String> {
        let offers_oauth = connection.server_info().supports_auth_mechanism(Mechanism::Xoauth2);
        let uses_oauth = self.tokens.is_some();
        let mechanisms = if uses_oauth { &[Mechanism::Xoauth2][..] } else { DEFAULT_MECHANISMS };
        let Err(error) = connection.auth(mechanisms, credentials).await else { return Ok(()) };
        let code = error.status().map(|code| code.to_string());
        Err(login_failure(code.as_deref(), &error.to_string(), uses_oauth, offers_oauth))
    }

    async fn transfer(
        &self,
        connection: &mut AsyncSmtpConnection,
        message: &[u8],
    ) -> Result<Vec<String>, String> {
        let (failed, mut rejected) = (|error| describe(&error), Vec::new());
        connection.command(Mail::new(Some(self.from.email.clone()), Vec::new())).await.map_err(failed)?;
        for Mailbox { email, .. } in &self.to {
            match connection.command(Rcpt::new(email.clone(), Vec::new())).await {
                Ok(_) => {}
                // One closed mailbox must not keep alerts from the others.
                Err(error) if error.is_permanent() => rejected.push(format!("{email}: {}", failed(error))),
                Err(error) => return Err(failed(error)),
            }
        }
        if rejected.len() == self.to.len() {
            return Err(rejected.join("; "));
        }
        connection.command(Data).await.map_err(failed)?;
        connection.message(message).await.map_err(failed)?;
        Ok(rejected)
    }

    fn message(&self, alert: &Value) -> Result<Vec<u8>, lettre::error::Error> {
        let [id, message, kind, subject, at] = ["id", "message", "kind", "subject_label", "at"]
            .map(|field| alert[field].as_str().unwrap_or_default());
        // An invitation brings its own text.
        let details = || format!("{message}\n\nAbout: {subject}\nKind: {kind}\nTime: {at}\n");
        let body = alert["email_text"].as_str().map_or_else(details, str::to_owned);
        // A mail client would decode `=?…?=` in a name.
        let title = one_line(&format!("Quorate: {message}")).replace("=?", "= ?");
        let email = (self.to.iter().cloned().fold(Message::builder(), |builder, to| builder.to(to)))
            .from(self.from.clone())
            .message_id(Some(format!("<{id}@{}>", self.from.email.domain())))
            .subject(title)
            .header(ContentType::TEXT_PLAIN)
            .body(body)?;
        Ok(email.formatted())
    }
}

fn mailbox(field: &str, text: &str) -> Result<Mailbox, String> {
    if text.parse::<Mailboxes>().is_ok_and(|all| all.iter().count() > 1) {
        return Err(format!("{field}: {text:?} has several addresses; give each one separately"));
    }
    let parsed = text.trim().parse::<Mailbox>().ok().filter(|it| it.email.to_string().is_ascii());
    parsed.ok_or_else(|| format!("{field}: {text:?} is not an ASCII email address such as ann@example.com"))
}

/// Describes a failed login without the server's own text, which may quote the password.
fn login_failure(code: Option<&str>, text: &str, uses_oauth: bool, offers_oauth: bool) -> String {
    const TOKEN_ADVICE: &str = "check that the application may send mail as smtp.username";
    let known = LOGIN_FAILURES.iter().find(|(status, _)| text.split(' ').any(|word| word == *status));
    match (code, known) {
        (Some(code), Some((status, cause))) => {
            format!("the mail server rejected the login ({code} {status}): {cause}")
        }
        _ if uses_oauth && !offers_oauth => {
            "the mail server does not offer XOAUTH2; remove smtp_oauth".into()
        }
        (Some(code), None) if uses_oauth => {
            format!("the mail server rejected the token ({code}): {TOKEN_ADVICE}")
        }
        // Gmail rejects a token with a further challenge.
        (None, _) if uses_oauth => format!("the mail server did not accept the token: {TOKEN_ADVICE}"),
        (Some(code), None) => format!("the mail server rejected the username or password ({code})"),
        (None, _) => {
            let advice = if offers_oauth { "; it offers OAuth, so set smtp_oauth" } else { "" };
            format!("the mail server did not complete a PLAIN or LOGIN authentication{advice}")
        }
    }
}

fn describe(error: &SmtpError) -> String {
    one_line(error.to_string().trim_start_matches("internal client error: "))
}

fn one_line(text: &str) -> String {
    text.chars().map(|it| if it.is_control() { ' ' } else { it }).take(LINE_CHARS_MAX).collect()
}
