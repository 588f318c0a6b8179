//! The client of the admin API.
//!
//! A write goes to the first node that can be reached, and to no other. A read is tried on one node after
//! another until one gives a definite response.

mod connection_options;
#[cfg(test)]
mod failover_tests;
pub(crate) mod saved_login;
mod server_failover;
mod tls_options;

pub(crate) use connection_options::Connection;

use crate::error::CliError;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use quorate_domain::Secret;
use reqwest::{Method, RequestBuilder};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use server_failover::Servers;
use std::collections::BTreeMap;
use std::time::Duration;

/// The timeout of a write. A commit takes up to five seconds, and a new leader may have to be elected first.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of a probe, which is shorter than that of a write.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout of a read. A node looks for a leader for five seconds before it reports that there is none.
const READ_TIMEOUT: Duration = Duration::from_secs(15);
/// The time without a response after which a read is also sent to the next node.
const HEDGE_DELAY: Duration = Duration::from_millis(500);
/// The same delay for a download. A snapshot takes longer, because the node first copies its whole state.
const DOWNLOAD_HEDGE_DELAY: Duration = Duration::from_secs(5);
/// When all nodes are queried, how long to wait for the rest after the latest successful response.
const STRAGGLER_WAIT: Duration = Duration::from_secs(1);
/// The timeout of a join. A node tries its seeds for half a minute, and its last attempt may take some
/// seconds more.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout of a query for which a node calls a vendor. The node gives up on the vendor after 100 seconds.
const VENDOR_TIMEOUT: Duration = Duration::from_secs(150);

/// Fragments of the errors of failed TLS handshakes, each with its fix.
const TLS_HINTS: [(&str, &str); 6] = [
    (
        "CaUsedAsEndEntity",
        "the node's certificate is an authority's: issue it with basicConstraints=CA:FALSE",
    ),
    (
        "UnsupportedCertVersion",
        "the client or server certificate is X.509 v1: issue it with a subjectAltName",
    ),
    ("UnknownIssuer", "for a private authority, give --ca-file"),
    ("received fatal alert", "the port may need a client certificate: give --client-cert-file"),
    ("invalid HTTP version", "the port may use TLS: write https://"),
    ("InvalidContentType", "the port may not use TLS: write http://"),
];

/// A client of a cluster's admin API.
#[derive(Clone)]
pub(crate) struct Client {
    http: reqwest::Client,
    servers: Servers,
    token: Option<Secret<String>>,
    reason: Option<String>,
    role: Option<String>,
    /// The URL-encoded name of the file that is applied.
    source: Option<String>,
    bootstrap_secret: Option<Secret<String>>,
}

impl Client {
    pub(crate) fn new(connection: Connection) -> Result<Self, CliError> {
        quorate_tls::internal::install_crypto_provider();
        let builder = connection.tls.apply(reqwest::Client::builder())?;
        let built =
            builder.connect_timeout(CONNECT_TIMEOUT).redirect(reqwest::redirect::Policy::none()).build();
        let http = built.map_err(|error| CliError::Usage(root_cause(&error)))?;
        let token = token(&connection)?;
        let given = connection.server.iter().filter(|it| !it.trim().is_empty());
        let urls: Result<Vec<_>, _> = given.map(|it| quorate_input::address::url(it)).collect();
        let servers = Servers::new(urls.map_err(|cause| CliError::Usage(format!("--server: {cause}")))?);
        let token = token.or_else(|| saved_login::token(servers.urls()));
        Ok(Self {
            http,
            servers,
            token,
            reason: connection.reason,
            role: connection.selected_role,
            source: None,
            bootstrap_secret: None,
        })
    }

    /// Returns a client of these servers that uses the token of `quorate login`, even if a key was given.
    pub(crate) fn with_saved_login(&self, servers: &[String]) -> Self {
        Self { servers: Servers::new(servers.to_vec()), token: saved_login::token(servers), ..self.clone() }
    }

    /// Returns a client of one server that responds.
    pub(crate) async fn only_responding(&self) -> Result<Self, CliError> {
        self.get("/me").await?;
        Ok(self.only(self.servers.in_order().next().unwrap_or_default()))
    }

    /// Returns a client that applies the file with this name.
    pub(crate) fn with_source(&self, name: &str) -> Self {
        Self { source: Some(escaped(name)), ..self.clone() }
    }

    pub(crate) fn with_bootstrap_secret(&self, bootstrap_secret: Option<Secret<String>>) -> Self {
        Self { bootstrap_secret, ..self.clone() }
    }

    /// Returns whether a key was given, which takes precedence over a login.
    pub(crate) fn has_key(&self) -> bool {
        self.token != saved_login::token(self.servers())
    }

    /// Creates a client of one node.
    pub(crate) fn of(server: String, token: Option<String>) -> Result<Self, CliError> {
        Self::new(Connection { server: vec![server], token, ..Connection::default() })
    }

    /// Returns a copy of this client that calls only `server`.
    pub(crate) fn only(&self, server: &str) -> Self {
        Self { servers: Servers::new([server.to_owned()]), ..self.clone() }
    }

    /// Returns a copy of this client that calls only the first server, for requests about that node itself.
    pub(crate) fn only_first(&self) -> Self {
        self.only(self.servers.first())
    }

    /// Returns the URL of the node with this admin address.
    pub(crate) fn url_of(&self, admin_address: &str) -> String {
        self.servers.url_of(admin_address)
    }

    /// Returns whether a reason was given for changes.
    pub(crate) fn has_reason(&self) -> bool {
        self.reason.as_ref().is_some_and(|reason| !reason.trim().is_empty())
    }

    /// Returns whether the first node is ready for client requests.
    pub(crate) async fn is_ready(&self) -> bool {
        self.is_ready_within(WRITE_TIMEOUT, self.servers.first()).await
    }

    /// Returns whether the node at this admin address is ready for client requests.
    pub(crate) async fn is_ready_at(&self, address: &str) -> bool {
        self.is_ready_within(CONNECT_TIMEOUT, &self.url_of(address)).await
    }

    async fn is_ready_within(&self, timeout: Duration, server: &str) -> bool {
        let pending = self.http.get(format!("{server}/readyz")).timeout(timeout).send().await;
        pending.is_ok_and(|response| response.status().is_success())
    }

    /// Gets `path` from all nodes concurrently, each at its own admin address. Leaves out the nodes that
    /// fail.
    pub(crate) async fn get_from_each(
        &self,
        nodes: impl Iterator<Item = (u64, String)>,
        path: &str,
    ) -> BTreeMap<u64, Value> {
        let responses = self.try_get_from_each(nodes, path).await;
        responses.into_iter().filter_map(|(id, response)| Some((id, response.ok()?))).collect()
    }

    /// Works like [`Client::get_from_each`], but also returns the error of each node that fails.
    pub(crate) async fn try_get_from_each(
        &self,
        nodes: impl Iterator<Item = (u64, String)>,
        path: &str,
    ) -> BTreeMap<u64, Result<Value, String>> {
        let (mut responses, mut pending) = (BTreeMap::new(), FuturesUnordered::new());
        for (id, address) in nodes {
            responses.insert(id, Err("no response".to_owned()));
            let node = self.only(&self.url_of(&address));
            pending.push(async move { (id, node.get(path).await) });
        }
        let mut wait = PROBE_TIMEOUT;
        while let Ok(Some((id, response))) = tokio::time::timeout(wait, pending.next()).await {
            wait = if response.is_ok() { STRAGGLER_WAIT } else { wait };
            responses.insert(id, response.map_err(|error| error.to_string()));
        }
        responses
    }

    /// Calls a probe on the first node, which needs no key, and returns its text.
    pub(crate) async fn probe(&self, path: &str) -> Result<String, CliError> {
        let server = self.servers.first().to_owned();
        let pending = self.http.get(format!("{server}{path}")).timeout(PROBE_TIMEOUT).send().await;
        let response = pending.map_err(|error| match error.is_timeout() && !error.is_connect() {
            true => CliError::TimedOut { server: server.clone() },
            false => CliError::NoNode { servers: server.clone(), cause: root_cause(&error) },
        })?;
        let status = response.status();
        let text = response.text().await.map_err(|_| CliError::TimedOut { server: server.clone() })?;
        match status.as_u16() {
            200 => Ok(text),
            503 => Err(CliError::NotReady { body: text.trim_end().to_owned() }),
            status => Err(CliError::NotANode { server, status }),
        }
    }

    /// Returns the URLs of the servers that were given.
    pub(crate) fn servers(&self) -> &[String] {
        self.servers.urls()
    }

    /// Returns the first node's response on a path that needs no key, regardless of the status.
    pub(crate) async fn text(&self, path: &str) -> Result<String, CliError> {
        let server = self.servers.first().to_owned();
        let pending = self.http.get(format!("{server}{path}")).timeout(PROBE_TIMEOUT).send().await;
        let failed =
            |error: &reqwest::Error| CliError::NoNode { servers: server.clone(), cause: root_cause(error) };
        pending.map_err(|error| failed(&error))?.text().await.map_err(|error| failed(&error))
    }

    /// Returns the plain HTTP client, for servers other than nodes. It sends no key.
    pub(crate) const fn http(&self) -> &reqwest::Client {
        &self.http
    }

    pub(crate) async fn get(&self, path: &str) -> Result<Value, CliError> {
        self.read(Method::GET, path, None).await
    }

    /// Returns the plan of a change, without making the change.
    pub(crate) async fn preview(&self, path: &str, body: &Value) -> Result<Value, CliError> {
        self.read(Method::POST, &format!("{path}?dry_run=true"), Some(body)).await
    }

    pub(crate) async fn post(&self, path: &str, body: &Value) -> Result<Value, CliError> {
        self.write(WRITE_TIMEOUT, Method::POST, path, Some(body)).await
    }

    /// Posts a change after which the node may wait for another server.
    pub(crate) async fn post_slow(&self, path: &str, body: &Value) -> Result<Value, CliError> {
        self.write(VENDOR_TIMEOUT, Method::POST, path, Some(body)).await
    }

    /// Posts a query that changes nothing, but for which the node may wait for a vendor.
    pub(crate) async fn post_and_wait(&self, path: &str, body: &Value) -> Result<Value, CliError> {
        match self.write(VENDOR_TIMEOUT, Method::POST, path, Some(body)).await {
            Err(CliError::TimedOut { server }) => Err(CliError::CutOff { server }),
            result => result,
        }
    }

    /// Starts the download of a response that is too large to buffer. The download as a whole has no timeout.
    pub(crate) async fn download(&self, path: &str) -> Result<Download, CliError> {
        let begin = async |server: &str| {
            let request = self.request(Method::GET, server, path, None);
            let sent = tokio::time::timeout(WRITE_TIMEOUT, request.send()).await;
            let response = sent.map_err(|_| self.servers.no_node("no response"))?;
            let response = response.map_err(|error| self.servers.no_node(root_cause(&error)))?;
            if !response.status().is_success() {
                return Err(response_error(server, response).await);
            }
            Ok(Download { response, server: server.to_owned() })
        };
        self.servers.first_response(DOWNLOAD_HEDGE_DELAY, begin).await
    }

    /// Makes a node join a cluster. The timeout is longer, because the node may have to try several seeds.
    pub(crate) async fn join(&self, token: &str) -> Result<Value, CliError> {
        let body = json!({ "token": token });
        self.write(JOIN_TIMEOUT, Method::POST, "/cluster/join", Some(&body)).await
    }

    pub(crate) async fn put(&self, path: &str, body: &Value) -> Result<Value, CliError> {
        self.write(WRITE_TIMEOUT, Method::PUT, path, Some(body)).await
    }

    pub(crate) async fn delete(&self, path: &str) -> Result<Value, CliError> {
        self.write(WRITE_TIMEOUT, Method::DELETE, path, None).await
    }

    async fn read(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, CliError> {
        let send = async |server: &str| {
            let request = self.request(method.clone(), server, path, body).timeout(READ_TIMEOUT);
            let sent = request.send().await.map_err(|error| self.servers.no_node(root_cause(&error)))?;
            parse_response(server, sent).await
        };
        self.servers.first_response(HEDGE_DELAY, send).await
    }

    /// Sends a write. It moves on to the next node only if the previous one was not reached or belongs to no
    /// cluster, so that no change is made twice.
    async fn write(
        &self,
        timeout: Duration,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, CliError> {
        let (mut cause, mut not_initialised) = ("no address was given".to_owned(), None);
        for server in self.servers.in_order() {
            let unknown_outcome = CliError::TimedOut { server: server.to_owned() };
            match self.request(method.clone(), server, path, body).timeout(timeout).send().await {
                Ok(response) => match parse_response(server, response).await {
                    Err(CliError::CutOff { .. }) => return Err(unknown_outcome),
                    Err(error) if matches!(&error, CliError::Refused { code, .. } if code == "not_initialised") =>
                    {
                        not_initialised = Some(error);
                    }
                    result => return result,
                },
                Err(error) if error.is_connect() || error.is_builder() || is_tls_mismatch(&error) => {
                    cause = root_cause(&error);
                }
                Err(_) => return Err(unknown_outcome),
            }
        }
        Err(not_initialised.unwrap_or_else(|| self.servers.no_node(cause)))
    }

    fn request(&self, method: Method, server: &str, path: &str, body: Option<&Value>) -> RequestBuilder {
        let mut request = self.http.request(method, format!("{server}/admin/v1{path}"));
        if let Some(token) = &self.token {
            request = request.bearer_auth(token.expose());
        }
        let secret = self.bootstrap_secret.as_ref().map(Secret::expose);
        for (name, value) in [
            ("reason", self.reason.as_ref()),
            ("role", self.role.as_ref()),
            ("source", self.source.as_ref()),
            ("bootstrap-secret", secret),
        ] {
            if let Some(value) = value {
                request = request.header(format!("x-quorate-{name}"), value.as_bytes());
            }
        }
        match body {
            Some(body) => request.header("content-type", "application/json").body(body.to_string()),
            None => request,
        }
    }
}

/// A response body that is read in chunks.
pub(crate) struct Download {
    response: reqwest::Response,
    server: String,
}

impl Download {
    /// Returns the number in a response header.
    pub(crate) fn number_in(&self, header: &str) -> Option<u64> {
        self.text_in(header)?.parse().ok()
    }

    /// Returns the text of a response header.
    pub(crate) fn text_in(&self, header: &str) -> Option<&str> {
        self.response.headers().get(header)?.to_str().ok()
    }

    /// Returns the size in bytes that the node announced, or 0.
    pub(crate) fn size(&self) -> u64 {
        self.response.content_length().unwrap_or_default()
    }

    /// Returns the next chunk, or `None` at the end.
    pub(crate) async fn next_chunk(&mut self) -> Result<Option<Vec<u8>>, CliError> {
        let chunk = tokio::time::timeout(WRITE_TIMEOUT, self.response.chunk()).await;
        match chunk {
            Ok(Ok(chunk)) => Ok(chunk.map(Into::into)),
            Ok(Err(_)) | Err(_) => Err(CliError::CutOff { server: self.server.clone() }),
        }
    }
}

fn token(connection: &Connection) -> Result<Option<Secret<String>>, CliError> {
    if let Some(token) = &connection.token {
        return Ok(Some(Secret::new(token.trim().to_owned())));
    }
    let Some(path) = &connection.token_file else { return Ok(None) };
    let what = || format!("read the token file {}", path.display());
    let text = quorate_input::text::read(path).map_err(|cause| CliError::Io { what: what(), cause })?;
    Ok(Some(Secret::new(text.trim().to_owned())))
}

/// Converts an unsuccessful response to an error.
async fn response_error(server: &str, response: reqwest::Response) -> CliError {
    let status = response.status().as_u16();
    let foreign = || CliError::NotANode { server: server.to_owned(), status };
    parse_response(server, response).await.err().unwrap_or_else(foreign)
}

async fn parse_response(server: &str, response: reqwest::Response) -> Result<Value, CliError> {
    let status = response.status();
    if let Some(warning) = response.headers().get("x-quorate-warning").and_then(|it| it.to_str().ok()) {
        crate::output::tell(&format!("warning: {warning}"));
    }
    let bytes = response.bytes().await.map_err(|_| CliError::CutOff { server: server.to_owned() })?;
    let foreign = || CliError::NotANode { server: server.to_owned(), status: status.as_u16() };
    if status.is_success() {
        let text = if bytes.is_empty() { b"null" } else { bytes.as_ref() };
        return serde_json::from_slice(text).map_err(|_| foreign());
    }
    let body: Value = serde_json::from_slice(&bytes).map_err(|_| foreign())?;
    let part = |name: &str| body["error"][name].as_str().map(str::to_owned).ok_or_else(foreign);
    let (code, message, next) = (part("code")?, part("message")?, part("next")?);
    Err(CliError::Refused { status: status.as_u16(), code, message, next })
}

/// Reads a response as its type. The caller keeps the JSON for `--output`, with any fields of a later release.
pub(crate) fn decode<T: DeserializeOwned>(response: &Value) -> Result<T, CliError> {
    T::deserialize(response).map_err(CliError::Undecodable)
}

/// Returns the secret that a response shows once.
pub(crate) fn exposed(secret: Option<&Secret<String>>) -> &str {
    secret.map_or("", |it| it.expose())
}

/// Escapes a text for a query string.
pub(crate) fn escaped(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~:/@*".contains(&byte);
    let escape =
        |byte: u8| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    text.bytes().map(escape).collect()
}

fn is_tls_mismatch(error: &reqwest::Error) -> bool {
    ["invalid HTTP version", "alert: Certificate", "alert: UnknownCA"]
        .iter()
        .any(|sign| root_cause(error).contains(sign))
}

/// Returns the root cause of an error, with a hint for TLS failures. The outer causes only repeat the
/// address.
pub(crate) fn root_cause(error: &reqwest::Error) -> String {
    let mut cause: &dyn std::error::Error = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    let cause = cause.to_string();
    let hint = TLS_HINTS.iter().find(|(sign, _)| cause.contains(sign));
    hint.map_or(cause.clone(), |(_, hint)| format!("{cause} ({hint})"))
}
