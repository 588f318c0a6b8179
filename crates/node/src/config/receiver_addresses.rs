//! Checks the syntax of a receiver's URL, signing key and email addresses, for files and the admin API.

use quorate_catalog::{Credential, ReceiverSpec};
use quorate_domain::Secret;
use quorate_export::{Email, Url, Webhook};

/// Checks the values that are not references. An error begins with the field, and holds no secret.
pub(crate) fn check_syntax(spec: &ReceiverSpec) -> Result<(), String> {
    if let Some(Credential::Stored(url)) = &spec.url {
        parse_url(url)?;
    }
    if let Some(Credential::Stored(secret)) = &spec.secret {
        Webhook::signing_key(secret.expose()).map_err(|problem| format!("secret: {problem}"))?;
    }
    spec.to.iter().try_for_each(|address| Email::check_address("to", address.as_str()))?;
    spec.smtp.iter().try_for_each(|smtp| Email::check_address("smtp.from", smtp.from.as_str()))
}

pub(crate) fn parse_url(text: &Secret<String>) -> Result<Url, String> {
    let url = Url::parse(text.expose()).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    url.ok_or_else(|| "url: must be an http:// or https:// URL".to_owned())
}
