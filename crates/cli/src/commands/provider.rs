//! `quorate provider` and `quorate vendors`.

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::{Column, Output};
use crate::support::crud_subcommands::{FieldMap, Fields};
use clap::Args;
use quorate_input::duration;
use serde_json::{Map, Value, json};

/// The fields of a provider.
#[derive(Args)]
pub(crate) struct ProviderFields {
    /// The vendor, such as `groq`, which supplies defaults for the other options.
    ///
    /// `quorate vendors` lists them. Setting a vendor also replaces the base URL and the dialect with the
    /// vendor's, unless you give those too.
    #[arg(long)]
    vendor: Option<String>,
    /// The API's base URL, such as `https://api.openai.com/v1`.
    #[arg(long)]
    base_url: Option<String>,
    /// The provider's wire format: openai, anthropic, gemini, bedrock or cohere.
    #[arg(long)]
    dialect: Option<String>,
    /// The provider's API key.
    ///
    /// Write `${env:NAME}` or `${file:/path}` to read it on each node. This option can be repeated. Requests
    /// are spread over all credentials.
    #[arg(long)]
    credential: Vec<String>,
    /// Cloud authentication: `google`, `entra` or `aws,region=eu-west-1`.
    ///
    /// See `docs/providers.md` for more settings.
    #[arg(long, value_parser = auth, help_heading = "Authentication and TLS")]
    auth: Option<Value>,
    /// An extra request header, NAME=VALUE.
    ///
    /// The value may use `${env:NAME}` or `${file:/path}`. This option can be repeated.
    #[arg(long, value_parser = header, help_heading = "Authentication and TLS")]
    header: Vec<(String, String)>,
    /// Timeout for connecting, such as 5s.
    #[arg(long, value_parser = duration::millis, help_heading = "Timeouts and retries")]
    connect_timeout: Option<u64>,
    /// Timeout for the response's first byte, or a stream's first content.
    #[arg(long, value_parser = duration::millis, help_heading = "Timeouts and retries")]
    first_byte_timeout: Option<u64>,
    /// Timeout between two chunks of a response.
    #[arg(long, value_parser = duration::millis, help_heading = "Timeouts and retries")]
    idle_timeout: Option<u64>,
    /// Timeout for one whole attempt.
    #[arg(long, value_parser = duration::millis, help_heading = "Timeouts and retries")]
    total_timeout: Option<u64>,
    /// The action when a streaming client disconnects.
    ///
    /// Write `cancel`, or the longest time for which to keep reading in order to get the usage, such as 10m.
    #[arg(long, value_parser = disconnect_policy, help_heading = "Timeouts and retries")]
    when_client_leaves: Option<Value>,
    /// A status after which another target is tried.
    ///
    /// This option can be repeated.
    #[arg(long, value_name = "STATUS", help_heading = "Timeouts and retries")]
    retry_elsewhere: Vec<u16>,
    /// A status after which other targets are tried, and then this one again.
    ///
    /// This option can be repeated.
    #[arg(long, value_name = "STATUS", help_heading = "Timeouts and retries")]
    retry_again: Vec<u16>,
    /// A status that goes to the client without a retry.
    ///
    /// This option can be repeated.
    #[arg(long, value_name = "STATUS", help_heading = "Timeouts and retries")]
    retry_never: Vec<u16>,
    /// The path of each node's health check.
    ///
    /// It is relative to the base URL (`models`), or to its host if it starts with a slash (`/health`). `-`
    /// turns checks off.
    #[arg(long, value_name = "PATH", help_heading = "Health checks")]
    health_check: Option<String>,
    /// Time between health checks.
    ///
    /// The default is 10s.
    #[arg(long, value_parser = duration::millis, help_heading = "Health checks")]
    health_check_interval: Option<u64>,
    /// Timeout of a health check.
    ///
    /// The default is 5s.
    #[arg(long, value_parser = duration::millis, help_heading = "Health checks")]
    health_check_timeout: Option<u64>,
    /// Use HTTP/1.1 even if the provider offers HTTP/2: true or false.
    #[arg(long, help_heading = "Timeouts and retries")]
    http1_only: Option<bool>,
    /// A PEM file on each node with the provider's self-signed certificate or private authority.
    #[arg(long, value_name = "FILE", help_heading = "Authentication and TLS")]
    tls_ca_file: Option<String>,
    /// A PEM file on each node with a client certificate for the provider.
    #[arg(long, value_name = "FILE", help_heading = "Authentication and TLS")]
    tls_certificate_file: Option<String>,
    /// A PEM file with the client certificate's key, unless the certificate's file has it.
    #[arg(long, value_name = "FILE", help_heading = "Authentication and TLS")]
    tls_key_file: Option<String>,
    /// The provider's own proxy, such as `http://proxy:3128`, or `direct` for none.
    ///
    /// Write `${env:NAME}` or `${file:/path}` for a URL with a password. `-` restores the node's proxy.
    #[arg(long, value_name = "URL", help_heading = "Authentication and TLS")]
    proxy: Option<String>,
    /// The factor for the prices of all its models, such as 0.8 for a discount of 20 %.
    #[arg(long, value_name = "FACTOR", allow_hyphen_values = true, help_heading = "Charging")]
    price_factor: Option<String>,
    /// Send each caller's own key or login to the provider: true or false.
    #[arg(long, help_heading = "Authentication and TLS")]
    forward_credential: Option<bool>,
    /// A call that passthrough may make, such as 'POST ocr,price_max=0.5' or 'GET videos/*,price=0'.
    ///
    /// This option can be repeated. The given calls replace the list, and `-` clears it. See
    /// `docs/charging.md#passthrough` for more settings.
    #[arg(long, value_name = "CALL", value_parser = passthrough_path, help_heading = "Charging")]
    passthrough: Vec<Value>,
    /// A host from which the gateway fetches images and documents for the provider, such as '*.example.com'.
    ///
    /// This option can be repeated. The given hosts replace the list, and `-` clears it.
    #[arg(long, value_name = "HOST")]
    media_host: Vec<String>,
    /// The part of its limits that background keys get when capacity is short, such as 30%.
    ///
    /// `-` restores the default of 20%.
    #[arg(long, value_name = "SHARE", allow_hyphen_values = true)]
    background_share: Option<String>,
}

/// Converts a value such as `POST ocr,price=0.01` to the admin API's form.
fn passthrough_path(text: &str) -> Result<Value, String> {
    const FORM: &str = "write 'METHOD PATH,price=USD' or 'METHOD PATH,price_max=USD'; or - for none";
    if text == "-" {
        return Ok(Value::Null);
    }
    let mut parts = text.split(',').map(str::trim);
    let (method, path) = parts.next().and_then(|call| call.split_once(' ')).ok_or(FORM)?;
    let mut entry = json!({ "method": method, "path": path.trim() });
    for part in parts {
        let (name, value) = part.split_once('=').ok_or(FORM)?;
        entry[name] =
            if name == "tokens_max" { json!(quorate_input::number::count(value)?) } else { json!(value) };
    }
    Ok(entry)
}

fn disconnect_policy(text: &str) -> Result<Value, String> {
    match text {
        "cancel" => Ok(json!("cancel")),
        span => duration::millis(span).map(|millis| json!({ "read_on_ms": millis })),
    }
}

/// Converts a value such as `aws,region=eu-west-1,role=ARN` to the admin API's form.
pub(super) fn auth(text: &str) -> Result<Value, String> {
    let (kind, parts) = text.split_once(',').map_or((text, None), |(kind, parts)| (kind, Some(parts)));
    let mut fields = Map::new();
    for part in parts.into_iter().flat_map(|parts| parts.split(',')) {
        let (name, value) = part.split_once('=').ok_or("write KIND,NAME=VALUE,…")?;
        match name {
            "role" => fields.entry("role").or_insert_with(|| json!({}))["arn"] = json!(value),
            "external_id" => fields.entry("role").or_insert_with(|| json!({}))["external_id"] = json!(value),
            _ => _ = fields.insert(name.to_owned(), json!(value)),
        }
    }
    match kind {
        "-" | "google" if fields.is_empty() => Ok(json!(kind)),
        "aws" | "entra" => Ok(json!({ kind: fields })),
        _ => Err("write google, entra or aws,region=REGION; or - for none".to_owned()),
    }
}

fn header(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    Ok((name.to_ascii_lowercase(), value.to_owned()))
}

impl Fields for ProviderFields {
    const PATH: &'static str = "/providers";
    const KIND: &'static str = "provider";
    const COLUMNS: &'static [Column] = &[
        ("NAME", "/name"),
        ("VENDOR", "/vendor"),
        ("DIALECT", "/dialect"),
        ("BASE URL", "/base_url"),
        ("CREDENTIAL", "/credential"),
    ];

    fn given(&self) -> FieldMap {
        let headers: Map<String, Value> =
            self.header.iter().map(|(name, value)| (name.clone(), Value::String(value.clone()))).collect();
        let given = |statuses: &Vec<u16>| (!statuses.is_empty()).then(|| statuses.clone());
        let retry = FieldMap::default()
            .with("elsewhere", given(&self.retry_elsewhere))
            .with("again", given(&self.retry_again))
            .with("never", given(&self.retry_never));
        let timeouts = FieldMap::default()
            .with("connect_ms", self.connect_timeout)
            .with("first_byte_ms", self.first_byte_timeout)
            .with("idle_ms", self.idle_timeout)
            .with("total_ms", self.total_timeout);
        let health_check = FieldMap::default()
            .with("path", self.health_check.clone())
            .with("interval_ms", self.health_check_interval)
            .with("timeout_ms", self.health_check_timeout);
        let tls = FieldMap::default()
            .with("ca_file", self.tls_ca_file.clone())
            .with("certificate_file", self.tls_certificate_file.clone())
            .with("key_file", self.tls_key_file.clone());
        let credential = match self.credential.as_slice() {
            [] => None,
            [one] => Some(json!(one)),
            all => Some(json!(all)),
        };
        let passthrough: Vec<_> = self.passthrough.iter().filter(|entry| !entry.is_null()).cloned().collect();
        let media_hosts: Vec<_> = self.media_host.iter().filter(|host| *host != "-").cloned().collect();
        // A new vendor resets the base URL and the dialect, so that those of the previous vendor are not
        // kept.
        let is_new = self.vendor.as_deref().is_some_and(|vendor| vendor != "-");
        let or_vendor_default = |given: Option<Value>| given.or(is_new.then_some(Value::Null));
        FieldMap::default()
            .with("vendor", self.vendor.clone())
            .with("base_url", or_vendor_default(self.base_url.clone().map(Value::String)))
            .with("dialect", or_vendor_default(self.dialect.clone().map(Value::String)))
            .with("credential", credential)
            .with("auth", self.auth.clone())
            .with("headers", (!headers.is_empty()).then_some(headers))
            .nested("timeouts", timeouts)
            .with("http1_only", self.http1_only)
            .with("proxy", self.proxy.clone())
            .with("price_factor", self.price_factor.clone())
            .with("forward_credential", self.forward_credential)
            .with("passthrough", (!self.passthrough.is_empty()).then_some(passthrough))
            .with("media_hosts", (!self.media_host.is_empty()).then_some(media_hosts))
            .with("background_share", self.background_share.clone())
            .with("when_client_leaves", self.when_client_leaves.clone())
            .nested("tls", tls)
            .nested("retry", retry)
            .nested("health_check", health_check)
            .with("health_check", self.health_check.clone().filter(|path| path == "-"))
    }
}

const VENDORS: &[Column] =
    &[("NAME", "/name"), ("BASE URL", "/base_url"), ("DIALECT", "/dialect"), ("PAGE", "/page")];

/// Lists the vendors that a provider can name.
pub(crate) async fn vendors(client: &Client, output: &Output) -> Result<(), CliError> {
    output.list(&client.get("/vendors").await?, VENDORS);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cloud_authentication_is_parsed_from_one_argument() {
        assert_eq!(auth("google"), Ok(json!("google")));
        assert_eq!(auth("-"), Ok(json!("-")), "as of every part: it is taken away");
        assert_eq!(auth("entra,tenant=acme"), Ok(json!({ "entra": { "tenant": "acme" } })));
        let role = json!({ "arn": "arn:aws:iam::1:role/x", "external_id": "7" });
        assert_eq!(
            auth("aws,region=eu-west-1,role=arn:aws:iam::1:role/x,external_id=7"),
            Ok(json!({ "aws": { "region": "eu-west-1", "role": role } }))
        );
        for text in ["", "gcp", "aws,eu-west-1", "google,x=1"] {
            assert!(auth(text).is_err(), "{text:?}");
        }
    }
}
