//! The settings of an MCP server: its address, credentials and prices.

use crate::options_as_fields::add_mcp_server_options_to_schema;
use crate::{BaseUrl, Credential, HeaderName, Object, ObjectId, ProviderTls, Text, guardrail};
use quorate_domain::{Name, NanoUsd, Span, UnitPrice};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const NAME_BYTES_MAX: usize = 32;
const URL_BYTES_MAX: usize = 2_048;
const HEADERS_MAX: usize = 32;
const PRICES_MAX: usize = 2_000;

/// A stored MCP server.
pub type McpServer = Object<McpServerSpec>;

/// An MCP server offers tools, prompts and resources over Streamable HTTP. See `docs/mcp.md`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = add_mcp_server_options_to_schema)]
pub struct McpServerSpec {
    /// The name in `/mcp/NAME`: up to 32 letters, digits, hyphens and single underscores.
    pub name: Name,
    /// The server's endpoint, such as `https://mcp.example.com/mcp`. It is shown unmasked.
    pub url: String,
    /// Free text about the server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<Text>,
    /// The bearer token that all callers share. It may be `${env:NAME}` or `${file:/path}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub credential: Option<Credential>,
    /// The headers that are added to every request. Their values are secrets, and may be references.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, String>")]
    pub headers: BTreeMap<HeaderName, Credential>,
    /// The headers that a caller may supply, as `x-mcp-SERVER-HEADER`. They replace the configured ones.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(with = "BTreeSet<String>")]
    pub forward_headers: BTreeSet<HeaderName>,
    /// How the gateway gets OAuth tokens for the server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oauth: Option<McpOAuth>,
    /// The US dollars that a tool call costs. By default, calls are free.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<UnitPrice>,
    /// The prices of single tools, which replace `price`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, UnitPrice>")]
    pub prices: BTreeMap<Text, UnitPrice>,
    /// Whether a new or changed tool is hidden until an admin approves it. The default is `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pin_tools: bool,
    /// The guardrails that screen arguments and results, besides those of the caller's key.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub guardrails: BTreeSet<Name>,
    /// The timeouts of requests to the server.
    #[serde(default)]
    pub timeouts: McpTimeouts,
    /// The server's private certificate authority, and the client certificate that nodes present.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<ProviderTls>,
}

/// The timeouts of requests to an MCP server. None of them may be 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct McpTimeouts {
    /// The timeout for connecting, including the TLS handshake.
    #[serde(rename = "connect_ms")]
    pub connect: Span,
    /// How long `/mcp` waits for the server's handshake or list before it leaves the server out.
    #[serde(rename = "list_ms")]
    pub list: Span,
    /// The timeout for one whole call.
    #[serde(rename = "total_ms")]
    pub total: Span,
}

/// The OAuth client that the gateway is for an MCP server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct McpOAuth {
    /// How tokens are obtained.
    pub grant: OAuthGrantType,
    /// The client's id. For `authorization_code`, the gateway registers itself if this is unset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<Text>,
    /// The client's secret. It may be a reference.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub client_secret: Option<Credential>,
    /// The token endpoint. By default it is discovered from the server, but `token_exchange` needs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_url: Option<String>,
    /// The page at which users log in. `authorization_code` needs it together with `token_url`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authorization_url: Option<String>,
    /// The scopes to request. By default, they are those that discovery finds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<Text>,
    /// The `audience` to request, for an issuer that does not take the server's URL as `resource`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<Text>,
}

/// A way to obtain OAuth tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OAuthGrantType {
    /// All callers share the gateway's own token.
    ClientCredentials,
    /// The issuer exchanges the caller's JWT for a token for the server (RFC 8693).
    TokenExchange,
    /// Each user logs in once, and the cluster stores their tokens encrypted.
    AuthorizationCode,
}

impl Default for McpTimeouts {
    fn default() -> Self {
        let [connect, list, total] = [5_000, 5_000, 600_000].map(Span::from_millis);
        Self { connect, list, total }
    }
}

impl McpServerSpec {
    /// Returns the cost of one call of a tool.
    #[must_use]
    pub fn price_of(&self, tool: &str) -> NanoUsd {
        NanoUsd::from_picos(self.prices.get(tool).copied().or(self.price).map_or(0, UnitPrice::get).into())
    }

    /// Returns whether each user logs in at the server.
    #[must_use]
    pub fn has_user_logins(&self) -> bool {
        self.oauth.as_ref().is_some_and(|it| it.grant == OAuthGrantType::AuthorizationCode)
    }

    /// Returns its secrets.
    pub fn credentials(&self) -> impl Iterator<Item = &Credential> {
        let client_secret = self.oauth.iter().flat_map(|it| &it.client_secret);
        self.credential.iter().chain(self.headers.values()).chain(client_secret)
    }

    /// Returns its secrets, each with the name of its field.
    pub(crate) fn credentials_mut(&mut self) -> impl Iterator<Item = (String, &mut Credential)> {
        let client_secret = self.oauth.iter_mut().flat_map(|it| &mut it.client_secret);
        (self.credential.iter_mut().map(|it| ("credential".to_owned(), it)))
            .chain(self.headers.iter_mut().map(|(name, it)| (format!("headers.{}", name.as_str()), it)))
            .chain(client_secret.map(|it| ("oauth.client_secret".to_owned(), it)))
    }

    /// Returns the form for display, in which stored secrets are `***`.
    #[must_use]
    pub fn masked(&self) -> Self {
        let mut masked = self.clone();
        masked.credentials_mut().for_each(|(_, it)| *it = it.masked());
        masked
    }

    /// Replaces each `***` with the value from the previous version.
    ///
    /// # Errors
    /// The previous version has no value for a mask.
    pub fn unmasked(mut self, before: Option<&Self>) -> Result<Self, String> {
        let mut before = before.cloned();
        let mut stored: BTreeMap<_, _> = before.iter_mut().flat_map(Self::credentials_mut).collect();
        for (field, value) in self.credentials_mut().filter(|(_, it)| it.is_mask()) {
            let kept = stored.remove(&field).ok_or_else(|| format!("{field}: no value is stored for ***"))?;
            value.clone_from(kept);
        }
        Ok(self)
    }

    /// Returns whether the tokens that users got under another version are meant for this one too.
    pub(crate) fn takes_grants_of(&self, other: &Self) -> bool {
        let client = |spec: &Self| spec.oauth.clone().map(|it| McpOAuth { client_secret: None, ..it });
        self.url == other.url && client(self) == client(other)
    }

    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        guardrail::references(&self.guardrails)
    }

    /// Checks the rules that need no other object.
    ///
    /// # Errors
    /// The message starts with the invalid field.
    pub fn check(&self) -> Result<(), String> {
        let name = self.name.as_str();
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        ensure(
            is_plain && name.len() <= NAME_BYTES_MAX && !name.contains("__") && !name.ends_with('_'),
            "name: use up to 32 letters, digits, hyphens and single inner underscores",
        )?;
        check_url("url", &self.url)?;
        let McpTimeouts { connect, list, total } = self.timeouts;
        ensure(connect.min(list).min(total).millis() > 0, "timeouts: none may be 0")?;
        ensure(self.prices.len() <= PRICES_MAX, "prices: has more than 2000 tools")?;
        let headers = || self.headers.keys().chain(&self.forward_headers).map(HeaderName::as_str);
        ensure(headers().count() <= HEADERS_MAX, "headers: there are more than 32, with forward_headers")?;
        ensure(
            !headers()
                .any(|it| it.starts_with("mcp-") || matches!(it, "last-event-id" | "x-http-method-override")),
            "headers: the protocol's own headers can be neither set nor forwarded",
        )?;
        let Some(oauth) = &self.oauth else { return Ok(()) };
        ensure(
            self.credential.is_none() && headers().all(|it| it != "authorization"),
            "oauth: excludes credential and an authorization header",
        )?;
        oauth.check()
    }
}

impl McpOAuth {
    fn check(&self) -> Result<(), String> {
        self.token_url.iter().try_for_each(|url| check_url("oauth.token_url", url))?;
        self.authorization_url.iter().try_for_each(|url| check_url("oauth.authorization_url", url))?;
        let is_login = self.grant == OAuthGrantType::AuthorizationCode;
        let can_register = is_login && self.token_url.is_none() && self.client_secret.is_none();
        ensure(self.client_id.is_some() || can_register, "oauth.client_id: is missing")?;
        ensure(
            self.grant != OAuthGrantType::TokenExchange || self.token_url.is_some(),
            "oauth.token_url: token_exchange needs it, because a server must not choose who gets a caller's token",
        )?;
        ensure(
            self.authorization_url.is_some() == (is_login && self.token_url.is_some()),
            "oauth.authorization_url: belongs to authorization_code, together with token_url",
        )
    }
}

fn check_url(field: &str, url: &str) -> Result<(), String> {
    let (base, query) = url.split_once('?').unwrap_or((url, ""));
    BaseUrl::parse(base).map_err(|error| format!("{field}: {error}"))?;
    ensure(
        url.len() <= URL_BYTES_MAX
            && !url.contains("${")
            && query.bytes().all(|it| it.is_ascii_graphic() && it != b'#'),
        &format!("{field}: use up to 2048 visible ASCII characters, without a fragment or a reference"),
    )
}

fn ensure(holds: bool, problem: &str) -> Result<(), String> {
    holds.ok_or_else(|| problem.to_owned())
}
