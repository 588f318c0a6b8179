//! A node's connection to each MCP server, with what it caches about that version of the server.

use crate::admission::Keys;
use crate::error::{McpError, RequestError};
use crate::node_context::NodeContext;
use crate::request::{DirectCall, Payer, attribution};
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST};
use http::request::Parts;
use http::uri::Authority;
use http::{HeaderMap, HeaderName, HeaderValue};
use parking_lot::{Mutex, RwLock};
use quorate_catalog::Attribution;
use quorate_catalog::{
    Actor, ApiKey, Apply, BaseUrl, Change, Command, Credential, EncryptionKey, Keyring, McpEdit, McpServer,
    McpServerSpec, Outcome,
};
use quorate_domain::{KeyId, MonoTime, Name, Secret};
use quorate_gateway_admin::audit_note;
use quorate_mcp::oauth::Tokens;
use quorate_mcp::{Mode, Tool};
use quorate_rules::internal::{DirectTarget, Purpose};
use quorate_upstream::{Endpoint, TlsFiles, Upstream};
use std::collections::{BTreeSet, HashMap};
use std::error::Error;
use std::fmt::Display;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Longer than an election.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a node reads the files with credentials and certificates again.
const RELOAD_INTERVAL: Duration = Duration::from_secs(300);
/// A reload drops the pooled connections, so a caller with a bad token must not cause one with every request.
const RELOAD_INTERVAL_MIN: Duration = Duration::from_secs(5);
const FAILED_TOOLS_MAX: usize = 256;
const NAMED_TOOLS_MAX: usize = 4_096;

/// A node's settings for MCP.
#[derive(Clone, Debug, Default)]
pub struct McpSettings {
    /// The origins of the web pages that may call `/mcp`. `*` allows all.
    pub origins: Vec<String>,
    /// The scopes that clients should request from the company's issuer.
    pub scopes: Vec<String>,
    /// The public URL of the client port. Without it, a request's host is used.
    pub client_url: Option<BaseUrl>,
    /// Whether the client port uses TLS.
    pub is_tls: bool,
    /// The keys that encrypt users' grants.
    pub keyring: Keyring,
}

/// The client for which the gateway talks to a server.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) key: Arc<ApiKey>,
    pub(crate) headers: Arc<Secret<HeaderMap>>,
    pub(crate) request_id: HeaderValue,
    /// The URL at which the client reaches the gateway.
    pub(crate) base_url: String,
    pub(crate) address: Option<IpAddr>,
}

impl Caller {
    /// Returns the payer of a call to a server.
    pub(crate) fn payer(&self, purpose: Purpose, attribution: Attribution, call: DirectCall) -> Payer {
        let payer = Payer::sharing(Arc::clone(&self.headers), Arc::clone(&self.key), attribution, Vec::new());
        payer.with_direct(purpose, self.address, call)
    }

    /// Returns the payer of a message that runs nothing.
    pub(crate) fn handshake_payer(&self, connection: &Connection) -> Payer {
        let call = DirectCall::to(DirectTarget::Server(connection.spec().name.clone(), None));
        self.payer(Purpose::Handshake, attribution::none(connection.route.clone()), call)
    }
}

/// The connections of a node.
pub(crate) struct McpServers {
    pub(crate) shared: Arc<Shared>,
    connections: RwLock<HashMap<Name, Arc<Connection>>>,
}

/// What all connections use.
pub(crate) struct Shared {
    pub(super) node: Arc<NodeContext>,
    pub(super) keys: Keys,
    pub(super) upstream: Arc<Upstream>,
    pub(crate) settings: OnceLock<McpSettings>,
    sealer: OnceLock<EncryptionKey>,
}

/// One version of one server.
pub(crate) struct Connection {
    pub(crate) server: Arc<McpServer>,
    /// `mcp:NAME`, which stands in for a route and a provider.
    pub(crate) route: Name,
    pub(super) shared: Arc<Shared>,
    transport: Mutex<Option<Arc<Transport>>>,
    /// The tokens by the caller's token that was exchanged for them. The gateway's own are under the empty text.
    pub(super) tokens: Mutex<HashMap<String, Arc<TokenSlot>>>,
    /// The tools that each key was last offered.
    pub(super) tools: Mutex<HashMap<KeyId, ListedTools>>,
    /// The lock of each key whose calls are waiting for a list.
    pub(super) listings: Mutex<HashMap<KeyId, Arc<tokio::sync::Mutex<()>>>>,
    /// When this node last reported definitions that are not approved.
    pub(super) reported_at: Mutex<Option<MonoTime>>,
    pub(super) health: Mutex<Health>,
    /// The latest replacement of each session that has one, by its key and its nonce.
    pub(super) renewals: Mutex<HashMap<(KeyId, u64), Renewal>>,
    named_tools: Mutex<BTreeSet<Arc<str>>>,
}

/// The state of a server, as this node has seen it.
#[derive(Default)]
pub(super) struct Health {
    /// The running probes. A server that knows its callers may hang for only one of them, so each key has its own.
    pub(super) probes: HashMap<Option<KeyId>, Probe>,
    /// The revision of its latest session.
    pub(super) revision: Option<String>,
    pub(super) is_stateless: bool,
    /// When this node last logged a faulty definition.
    pub(super) warned_at: Option<MonoTime>,
}

/// A task that watches a hanging server.
pub(super) struct Probe {
    pub(super) started_at: MonoTime,
    /// When a client last needed the server.
    pub(super) asked_at: MonoTime,
}

/// A replacement of a client's session at one server.
#[derive(Clone)]
pub(crate) struct Renewal {
    /// Counts the replacements from 1.
    pub(crate) generation: u32,
    pub(crate) mode: Mode,
}

/// The cached tokens of one subject.
pub(super) struct TokenSlot {
    pub(super) tokens: Mutex<Tokens>,
    /// Allows one renewal at a time on this node.
    pub(super) renewal: Arc<tokio::sync::Mutex<()>>,
}

/// A list of tools, and when it was read.
pub(super) type ListedTools = (MonoTime, Arc<[Tool]>);

/// A server's endpoint, and its configured headers with their references resolved.
pub(super) struct Transport {
    pub(super) endpoint: Endpoint,
    pub(super) headers: HeaderMap,
    created_at: MonoTime,
}

impl McpSettings {
    /// Returns the URL at which a request's client reaches the client port.
    pub(crate) fn base_url(&self, head: &Parts) -> String {
        if let Some(url) = self.client_url.as_ref().map(BaseUrl::as_str) {
            return url.trim_suffix("/v1").to_owned();
        }
        let host =
            head.uri.authority().cloned().or_else(|| head.headers.get(HOST)?.as_bytes().try_into().ok());
        let is_tls = self.is_tls || head.headers.get("x-forwarded-proto").is_some_and(|it| it == "https");
        [if is_tls { "https://" } else { "http://" }, host.as_ref().map_or("localhost", Authority::as_str)]
            .concat()
    }
}

impl Shared {
    pub(crate) fn settings(&self) -> &McpSettings {
        self.settings.get_or_init(McpSettings::default)
    }

    /// Returns the key for session ids and login links.
    pub(crate) fn sealer(&self) -> Result<&EncryptionKey, RequestError> {
        let derive = || self.node.catalog().sealing_key().map(|key| self.sealer.get_or_init(|| key));
        self.sealer.get().or_else(derive).ok_or(RequestError::NotReady)
    }

    pub(super) fn resolve(
        &self,
        credential: &Credential,
    ) -> Result<Secret<String>, quorate_upstream::CredentialError> {
        self.upstream.credentials().resolve(&Secret::new(credential.clone().into()))
    }
}

impl McpServers {
    pub(crate) fn new(keys: &Keys, upstream: &Arc<Upstream>) -> Self {
        let (node, upstream) = (Arc::clone(&keys.node), Arc::clone(upstream));
        let shared =
            Shared { node, keys: keys.clone(), upstream, settings: OnceLock::new(), sealer: OnceLock::new() };
        Self { shared: Arc::new(shared), connections: RwLock::default() }
    }

    /// Returns the connection to the current version of a server.
    pub(crate) fn connection(&self, name: &str) -> Option<Arc<Connection>> {
        let catalog = self.shared.node.catalog();
        let server = catalog.mcp_servers().get(name)?;
        if let Some(known) =
            self.connections.read().get(name).filter(|it| it.server.revision == server.revision)
        {
            return Some(Arc::clone(known));
        }
        let mut all = self.connections.write();
        all.retain(|name, it| {
            catalog.mcp_servers().get(name).is_some_and(|now| now.revision == it.server.revision)
        });
        let create = || Connection {
            server: Arc::clone(server),
            route: Name::parse(&format!("mcp:{name}")).expect("a server's name is short and plain"),
            shared: Arc::clone(&self.shared),
            transport: Mutex::default(),
            tokens: Mutex::default(),
            tools: Mutex::default(),
            reported_at: Mutex::default(),
            named_tools: Mutex::default(),
            listings: Mutex::default(),
            health: Mutex::default(),
            renewals: Mutex::default(),
        };
        Some(Arc::clone(all.entry(server.spec.name.clone()).or_insert_with(|| create().into())))
    }
}

impl Connection {
    pub(crate) fn spec(&self) -> &McpServerSpec {
        &self.server.spec
    }

    /// Returns whether the catalogue still has this version of the server.
    pub(crate) fn is_current(&self) -> bool {
        let catalog = self.shared.node.catalog();
        catalog.mcp_servers().get(&self.spec().name).is_some_and(|it| it.revision == self.server.revision)
    }

    /// Returns the error "the MCP server NAME …".
    pub(crate) fn failure(&self, problem: impl Into<String>) -> RequestError {
        McpError::Server(self.spec().name.clone(), problem.into()).into()
    }

    /// Does the same, and logs a cause that may name internal addresses and files.
    pub(super) fn failure_with_cause(&self, problem: &str, cause: &dyn Display) -> RequestError {
        tracing::warn!(server = %self.spec().name, %cause, "an MCP server {problem}");
        self.failure(problem)
    }

    /// Limits the time of some work for this server.
    pub(crate) async fn within<T>(
        &self,
        timeout: impl Into<Duration>,
        work: impl Future<Output = Result<T, RequestError>>,
    ) -> Result<T, RequestError> {
        let timeout = timeout.into();
        let result = tokio::time::timeout(timeout, work).await;
        result.unwrap_or_else(|_| Err(self.failure(format!("did not respond within {timeout:?}"))))
    }

    pub(super) fn transport(&self) -> Result<Arc<Transport>, RequestError> {
        let mut slot = self.transport.lock();
        if let Some(known) =
            slot.as_ref().filter(|it| self.shared.node.now().since(it.created_at) < RELOAD_INTERVAL)
        {
            return Ok(Arc::clone(known));
        }
        let unusable =
            |cause: Box<dyn Error>| self.failure_with_cause("cannot be used from this node", &cause);
        Ok(Arc::clone(slot.insert(self.new_transport().map_err(unusable)?.into())))
    }

    /// Makes the next request read the credentials again, since their files may have been replaced.
    pub(super) fn reload_credentials(&self) {
        self.transport
            .lock()
            .take_if(|it| self.shared.node.now().since(it.created_at) >= RELOAD_INTERVAL_MIN);
    }

    /// Returns why this node cannot use the server, for an administrator. It sends nothing.
    pub(crate) fn problem(&self) -> Option<String> {
        let unresolved =
            || self.spec().credentials().find_map(|it| Some(self.shared.resolve(it).err()?.into()));
        let cause = self.new_transport().err().or_else(unresolved)?;
        Some(format!("mcp-server {}: {cause}", self.spec().name))
    }

    fn new_transport(&self) -> Result<Transport, Box<dyn Error>> {
        let (spec, mut headers) = (self.spec(), HeaderMap::with_capacity(12));
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.insert(ACCEPT, HeaderValue::from_static("application/json, text/event-stream"));
        if let Some(credential) = &spec.credential {
            let token = self.shared.resolve(credential)?;
            headers.insert(
                AUTHORIZATION,
                sensitive(&format!("Bearer {}", token.expose().trim_start_matches("Bearer ")))?,
            );
        }
        for (name, value) in &spec.headers {
            headers.insert(
                HeaderName::try_from(name.as_str())?,
                sensitive(self.shared.resolve(value)?.expose())?,
            );
        }
        let endpoint =
            self.shared.upstream.endpoint(&spec.url, spec.timeouts.connect.into(), &self.tls_files())?;
        Ok(Transport { endpoint, headers, created_at: self.shared.node.now() })
    }

    pub(super) fn tls_files(&self) -> TlsFiles {
        crate::targets::tls_files(self.spec().tls.as_ref())
    }

    /// Returns whether totals and metrics may name a tool. Clients can make up any number of tools that fail.
    pub(crate) fn may_name(&self, tool: &Arc<str>, has_failed: bool) -> bool {
        let mut named = self.named_tools.lock();
        let limit = if has_failed { FAILED_TOOLS_MAX } else { NAMED_TOOLS_MAX };
        let is_known = named.contains(tool) || (named.len() < limit && named.insert(Arc::clone(tool)));
        is_known || !has_failed || self.spec().prices.contains_key(&**tool)
    }

    /// Returns this node's name in the audit log.
    pub(super) fn node_actor(&self) -> String {
        format!("node:{}", self.shared.node.replica.node())
    }

    /// Commits an edit, and returns whether it was accepted. Either way, the local catalogue is then current.
    pub(crate) async fn commit(
        &self,
        edit: McpEdit,
        audited_actor: Option<String>,
    ) -> Result<bool, RequestError> {
        let (node, changes) =
            (&self.shared.node, vec![Change::EditMcpServer { name: self.spec().name.clone(), edit }]);
        let note =
            audited_actor.map(|actor| audit_note(&node.catalog(), actor, &changes)).unwrap_or_default();
        let command =
            Command::Apply(Apply { actor: Actor::Node(node.replica.node()), reason: None, changes });
        let outcome = node.replica.propose_audited_catalog(command, note, COMMIT_TIMEOUT).await;
        let outcome = outcome.map_err(|_| self.no_quorum())?;
        self.catch_up().await.map(|()| matches!(outcome, Outcome::Applied { .. }))
    }

    pub(crate) async fn catch_up(&self) -> Result<(), RequestError> {
        self.shared.node.replica.read_barrier(COMMIT_TIMEOUT).await.map_err(|_| self.no_quorum())
    }

    fn no_quorum(&self) -> RequestError {
        self.failure("cannot be used while the gateway has no quorum; retry shortly")
    }
}

/// Returns a header value that `Debug` does not print and HTTP/2 does not index.
pub(super) fn sensitive(text: &str) -> Result<HeaderValue, http::header::InvalidHeaderValue> {
    let mut value = HeaderValue::from_bytes(text.as_bytes())?;
    value.set_sensitive(true);
    Ok(value)
}
