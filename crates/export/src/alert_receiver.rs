//! Sends one alert to a signed webhook, to Slack or by email.

use crate::email::Email;
use crate::http_client::HttpClient;
use crate::public_address::{look_up, require_public};
use crate::webhook::Webhook;
use quorate_domain::{LogTime, Secret};
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use reqwest::{Method, Url};
use serde_json::{Value, json};

#[derive(Clone, Debug)]
enum Channel {
    Webhook(Webhook),
    Slack(Secret<Url>),
    Email(Email),
}

/// A destination of alerts.
#[derive(Clone, Debug)]
pub struct AlertReceiver {
    channel: Channel,
    http: HttpClient,
    must_be_public: bool,
}

impl AlertReceiver {
    /// Describes a receiver of signed webhooks.
    #[must_use]
    pub fn webhook(webhook: Webhook) -> Self {
        Self::new(Channel::Webhook(webhook))
    }

    /// Describes an incoming webhook of Slack.
    #[must_use]
    pub fn slack(url: Url) -> Self {
        Self::new(Channel::Slack(Secret::new(url)))
    }

    /// Describes a receiver of emails.
    #[must_use]
    pub fn email(email: Email) -> Self {
        Self::new(Channel::Email(email))
    }

    fn new(channel: Channel) -> Self {
        Self { channel, http: HttpClient::default(), must_be_public: false }
    }

    /// Makes each delivery check that the host's addresses are public, and connect to exactly those.
    #[must_use]
    pub fn only_public(self) -> Self {
        Self { must_be_public: true, ..self }
    }

    /// Checks the addresses that the host has now. A name that cannot be resolved passes.
    ///
    /// # Errors
    /// An address is not public.
    pub async fn check_public(&self) -> Result<(), String> {
        require_public(&look_up(self.host()).await.unwrap_or_default())
    }

    fn host(&self) -> (&str, u16) {
        match &self.channel {
            Channel::Email(email) => (&email.server.host, email.server.port),
            Channel::Webhook(Webhook { url, .. }) | Channel::Slack(url) => {
                (url.expose().host_str().unwrap_or_default(), 0)
            }
        }
    }

    /// Sends an alert, given as the admin API shows it.
    ///
    /// # Errors
    /// The receiver did not accept it. The message holds no secret.
    pub async fn send(&self, alert: &Value, now: LogTime) -> Result<(), String> {
        self.deliver(alert, now).await.map(drop)
    }

    /// Sends an alert, and describes the recipients that a mail server rejected while it accepted others.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn deliver(&self, alert: &Value, now: LogTime) -> Result<Vec<String>, String> {
        let text = |field: &str| alert[field].as_str().unwrap_or_default();
        let needs_addresses = self.must_be_public || matches!(self.channel, Channel::Email(_));
        let addresses = if needs_addresses { look_up(self.host()).await? } else { Vec::new() };
        let http = if self.must_be_public {
            require_public(&addresses)?;
            HttpClient::pinned_to(addresses.clone())
        } else {
            self.http.clone()
        };
        match &self.channel {
            Channel::Email(email) => email.send(&addresses, alert).await,
            Channel::Webhook(webhook) => {
                let event = if text("kind") == "resolved" { "alert_resolved" } else { "alert" };
                let body = json!({ "type": event, "timestamp": alert["at"], "data": alert });
                let sent = webhook.post(&http, text("id").to_owned(), body.to_string().into_bytes(), now);
                sent.await.map(|()| Vec::new()).map_err(|failure| failure.message)
            }
            Channel::Slack(url) => {
                let headers =
                    HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
                let body = slack_message(text("message")).to_string().into_bytes();
                let sent = http.deliver((Method::POST, url.expose().clone()), headers, body).await;
                sent.map(|()| Vec::new()).map_err(|error| error.describe(slack_error))
            }
        }
    }
}

/// Keeps names as text: without markup, and with the three characters escaped that make links and mentions.
fn slack_message(message: &str) -> Value {
    let escaped = message.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    json!({ "text": format!("Quorate: {escaped}"), "mrkdwn": false })
}

/// Returns the code in an error response, such as `channel_is_archived`. Other text may quote the secret URL.
fn slack_error(body: &str) -> Option<&str> {
    const CODE_BYTES_MAX: usize = 64;
    let in_json = body.split_once(r#""error":""#).and_then(|(_, rest)| rest.split('"').next());
    let code = in_json.unwrap_or(body).trim();
    let is_code = code.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    (is_code && (1..=CODE_BYTES_MAX).contains(&code.len())).then_some(code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_slacks_code_is_taken_from_an_error() {
        assert_eq!(slack_error("no_service\n"), Some("no_service"));
        assert_eq!(slack_error(r#"{"ok":false,"error":"trigger_not_found"}"#), Some("trigger_not_found"));
        assert_eq!(["", "Cannot POST /services/T0/B0/secret"].map(slack_error), [None, None]);
    }

    #[test]
    fn a_name_cannot_mention_a_channel() {
        assert_eq!(
            slack_message("<!channel> & *co*"),
            json!({ "text": "Quorate: &lt;!channel&gt; &amp; *co*", "mrkdwn": false })
        );
    }
}
