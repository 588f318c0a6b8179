//! The tables of the configuration file. Deserialising checks only their shape; [`crate::Settings`] checks
//! the values.
//!
//! The doc comments of all tables and their fields are the text of `docs/configuration.md`, so write them for
//! users.

use crate::config::alerts_section::AlertsTable;
use crate::config::bills_section::BillTable;
use crate::config::cache_section::CacheTable;
use crate::config::egress_proxy_section::EgressTable;
use crate::config::node_options::add_node_options;
use crate::config::records_and_exporters_sections::{ExporterTable, RecordsTable};
use crate::config::tls_secrets_sso_sections::{SecretsTable, SsoTable, TlsTable};
use quorate_catalog::internal::add_cluster_options_to_schema;
use quorate_catalog::{
    BaseUrl, GuardrailSpec, McpServerSpec, ModelSpec, OrganisationSpec, PromptDraft, ProviderSpec,
    ReceiverSpec, RouteSpec, TeamSpec, UserSpec,
};
use quorate_consensus::{CERTIFICATE_LIFETIME, MachineLimits, SnapshotPolicy};
use quorate_domain::{AddressRange, Name};
use quorate_gateway::admin::{BudgetInput, KeyEntry, ProviderInput};
use schemars::JsonSchema;
use serde::Deserialize;
use std::net::SocketAddr;
use std::num::NonZeroU8;
use std::path::PathBuf;

/// A node's configuration file.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(transform = add_cluster_options_to_schema)]
pub struct Config {
    /// The node's identity, directories and ports.
    pub node: Node,
    /// The settings for finding peers and running Raft. Without this table the node is a cluster of one.
    pub cluster: Option<Cluster>,
    /// A file of objects that the cluster applies whenever it changes.
    pub apply: Option<ApplySettings>,
    /// The node's log.
    pub log: Log,
    /// The thresholds for a disk that is filling up.
    pub disk: Disk,
    /// The limits and timeouts of requests.
    pub limits: Limits,
    /// The limits of this node's request records.
    pub records: RecordsTable,
    /// The external systems that receive this node's request records.
    pub exporters: Vec<ExporterTable>,
    /// Who may connect to `/mcp`.
    pub mcp: McpTable,
    /// The rules and receivers of alerts.
    pub alerts: AlertsTable,
    /// The vendors' bills that are compared with the spend.
    pub bills: Vec<BillTable>,
    /// This node's share of the response cache.
    pub cache: CacheTable,
    /// The certificates of the client and admin ports.
    pub tls: TlsTable,
    /// The keys that encrypt stored credentials.
    pub secrets: SecretsTable,
    /// The proxy for outgoing requests.
    pub egress: Option<EgressTable>,
    /// The settings of single sign-on.
    pub sso: Option<SsoTable>,
    /// The organisations that the cluster begins with.
    pub organisations: Vec<OrganisationSpec>,
    /// The teams that the cluster begins with.
    pub teams: Vec<TeamSpec>,
    /// The users that the cluster begins with.
    pub users: Vec<UserSpec>,
    /// The providers that the cluster begins with. See `docs/providers.md`, and `docs/routing.md` for
    /// timeouts, retries and health checks.
    #[serde(deserialize_with = "quorate_gateway::admin::providers")]
    #[schemars(with = "Vec<ProviderInput>")]
    pub providers: Vec<ProviderSpec>,
    /// The models that the cluster begins with. The model catalogue (`docs/models.md`) fills in prices and
    /// limits, so a model that it lists needs only `name`, `provider` and `upstream_model`. For models and
    /// their prices, a default applies where the catalogue and the vendor's rules give no value.
    #[serde(deserialize_with = "quorate_prices::read_models")]
    pub models: Vec<ModelSpec>,
    /// The routes that the cluster begins with. See `docs/routing.md`.
    #[serde(deserialize_with = "quorate_prices::read_routes")]
    pub routes: Vec<RouteSpec>,
    /// The guardrails that the cluster begins with. See `docs/guardrails.md`. A key that belongs to another
    /// kind of guardrail is an error.
    pub guardrails: Vec<GuardrailSpec>,
    /// The prompt templates that the cluster begins with. See `docs/prompts.md`. A changed template
    /// becomes a new version.
    pub prompts: Vec<PromptDraft>,
    /// The alert receivers that the cluster begins with. See `docs/alerts.md`.
    pub receivers: Vec<ReceiverSpec>,
    /// The MCP servers that the cluster begins with. See `docs/mcp.md`.
    pub mcp_servers: Vec<McpServerSpec>,
    /// The virtual keys for clients that the cluster begins with. See `docs/budgets.md`, and `docs/bounds.md`
    /// for the settings under `bounds`.
    pub keys: Vec<KeyEntry>,
    /// The budgets, rate limits and concurrency limits that the cluster begins with. See `docs/budgets.md`
    /// and `docs/quotas.md`.
    pub budgets: Vec<BudgetInput>,
}

/// The node's identity, directories and ports.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// The node's name, which must be unique among the cluster's members. The default is `node-ID`.
    pub name: Option<Name>,
    /// The node's failure domain, such as an availability zone. Voters are spread over zones.
    pub zone: Option<Name>,
    /// The directory for the node's data. It is created if it is missing, and only its owner can access it.
    pub data_dir: PathBuf,
    /// A directory on a tmpfs that outlives the process. The node keeps small files there, which limit how
    /// much budget a crash costs (`docs/quotas.md#dead-nodes`). The default is `$RUNTIME_DIRECTORY`, or else
    /// `/dev/shm`.
    pub runtime_dir: Option<PathBuf>,
    /// The address that serves the client APIs (`docs/client-apis.md`).
    pub client_listen: SocketAddr,
    /// The URL at which clients reach the gateway, such as a load balancer's. The console shows it in code
    /// snippets. The default follows from `client_listen`.
    pub client_url: Option<BaseUrl>,
    /// The address that serves the admin API (`docs/admin-api.md`), metrics (`docs/metrics.md`) and probes.
    /// Keep it private.
    pub admin_listen: SocketAddr,
    /// The admin address that the node advertises, as `HOST:PORT`. The default is `admin_listen`. If that is
    /// `0.0.0.0` or `::`, the default takes its host from `cluster.peer_address`.
    pub admin_address: Option<String>,
    /// How long running requests may take to finish after SIGTERM. The other steps of the shutdown take at
    /// most 20 seconds more.
    pub drain_ms: u64,
    /// How long a draining node fails `/readyz` before it rejects requests, so that load balancers notice.
    /// After SIGTERM it waits for at most 1.5 seconds.
    pub unready_ms: u64,
    /// Whether responses get headers with the provider, the cost and the remaining budget.
    pub answer_details: bool,
    /// Whether providers may be on private networks and on this machine, as self-hosted models are. See
    /// `docs/providers.md`.
    pub private_providers: bool,
    /// The browser origins that may call the client port, such as `"https://app.example.com"`. `"*"` allows
    /// all origins, and an empty list allows none.
    pub cors_origins: Vec<String>,
    /// Whether the client port also serves LiteLLM's management API and headers. See
    /// `docs/litellm.md#3-point-your-tools-at-quorate`.
    pub litellm_api: bool,
    /// The addresses and ranges of the proxies whose `X-Forwarded-For` header names the client, on both
    /// ports. The list is empty by default. See `docs/tenants.md#limit-a-key-to-addresses`.
    pub trusted_proxies: Vec<AddressRange>,
    /// A header that names the end user of a request. It takes precedence over all other ways to name one.
    /// See `docs/budgets.md#end-users`.
    pub end_user_header: Option<String>,
}

impl Default for Node {
    fn default() -> Self {
        Self {
            name: None,
            zone: None,
            data_dir: PathBuf::from("quorate-data"),
            runtime_dir: None,
            client_listen: SocketAddr::from(([127, 0, 0, 1], 8080)),
            client_url: None,
            admin_listen: SocketAddr::from(([127, 0, 0, 1], 8081)),
            admin_address: None,
            drain_ms: 30_000,
            unready_ms: 10_000,
            answer_details: true,
            private_providers: true,
            litellm_api: false,
            trusted_proxies: Vec::new(),
            end_user_header: None,
            cors_origins: vec!["*".to_owned()],
        }
    }
}

/// The settings for finding peers and running Raft. Without this table the node is a cluster of one, which no
/// other node can join.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = add_node_options("cluster"))]
pub struct Cluster {
    /// The address that accepts connections from other nodes. Keep it private.
    pub peer_listen: SocketAddr,
    /// The address that other nodes dial, as `HOST:PORT`. The default is `peer_listen`. It is required if
    /// `peer_listen` is `0.0.0.0` or `::`.
    #[serde(default)]
    pub peer_address: Option<String>,
    /// More peer addresses, as `HOST:PORT`, to try while the node reaches too few members. They are needed
    /// when all nodes change their addresses at once, and for `auto_join_secret_file`.
    #[serde(default)]
    pub seeds: Vec<String>,
    /// A file with a secret that all nodes share, by which they form a cluster and rejoin it by themselves.
    /// The node generates it if it is missing. All nodes need the same `seeds`. See
    /// `docs/cluster.md#let-nodes-join-by-themselves`.
    #[serde(default)]
    pub auto_join_secret_file: Option<PathBuf>,
    /// The file with the first admin key, which the founding node generates if it is missing. The default is
    /// a new key in `admin-token` in the data directory.
    #[serde(default)]
    pub admin_key_file: Option<PathBuf>,
    /// Whether the node is a pod of a Kubernetes StatefulSet, with the pod's name as `node.name`. SIGTERM then
    /// starts a full drain, and the node leaves the cluster if the StatefulSet was scaled down.
    #[serde(default)]
    pub stateful_set: bool,
    /// On its first start, the node waits for this file and then joins with the token in it. Without this key
    /// or `found`, the node waits for `quorate cluster init` or `quorate cluster join`.
    #[serde(default)]
    pub join_token_file: Option<PathBuf>,
    /// A file with the secret that `quorate cluster init` and `quorate cluster join` must present. The node
    /// generates it if it is missing. The default is `auto_join_secret_file`. See
    /// `docs/security.md#guard-the-first-start`.
    #[serde(default)]
    pub bootstrap_secret_file: Option<PathBuf>,
    /// Whether the node creates a cluster on its first start, without `quorate cluster init`. Set it on one
    /// node only, and not together with `join_token_file`.
    #[serde(default)]
    pub found: bool,
    /// The lifetime of the certificates that this node signs as leader. They are renewed automatically. The
    /// default is 90 days, and the minimum is 10000.
    #[serde(default = "default_certificate_ms")]
    pub certificate_ms: u64,
    /// A node whose clock differs from the majority's by more than this cannot join, and gives up leadership
    /// if another node can lead. The minimum is 500.
    #[serde(default = "default_clock_skew_max_ms")]
    pub clock_skew_max_ms: u64,
    /// The number of log entries between two snapshots, at least 100. A fifth as many entries are kept after
    /// a snapshot. A node that is further behind receives the whole state.
    #[serde(default = "default_snapshot_entries")]
    pub snapshot_entries: u64,
    /// The interval of the leader's heartbeats.
    #[serde(default = "default_heartbeat_ms")]
    pub heartbeat_ms: u64,
    /// The base of the election timeout. A dead leader is replaced within three times this value. It must be
    /// at least three times `heartbeat_ms`.
    // Followers stop counting on a leader 1.25 times this after its last message. The first of them starts an
    // election 0.5 to 1.25 times this later.
    #[serde(default = "default_election_ms")]
    pub election_ms: u64,
}

/// A file of objects that the leader applies whenever its content changes, as `quorate apply` would. Give all
/// nodes the same file. See `docs/apply.md#apply-a-file-when-it-changes`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApplySettings {
    /// The file, in TOML, YAML or JSON.
    pub file: PathBuf,
    /// Whether objects that the file does not list are deleted, as with `--prune`. Keys are never revoked.
    #[serde(default)]
    pub prune: bool,
}

const fn default_clock_skew_max_ms() -> u64 {
    MachineLimits::DEFAULT.clock_skew_max.millis()
}

const fn default_certificate_ms() -> u64 {
    CERTIFICATE_LIFETIME.millis()
}

fn default_snapshot_entries() -> u64 {
    SnapshotPolicy::default().every
}

const fn default_heartbeat_ms() -> u64 {
    100
}

/// The default of `cluster.election_ms`.
pub(crate) const DEFAULT_ELECTION_MS: u64 = 300;

const fn default_election_ms() -> u64 {
    DEFAULT_ELECTION_MS
}

/// Enough space to start and to truncate the log.
const RESERVE_BYTES: u64 = 64 << 20;

/// The thresholds for a disk that is filling up. The percentages refer to the used space on the file system
/// of `node.data_dir`. They must rise from `warn_percent` over `scarce_percent` to `read_only_percent`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Disk {
    /// At this percentage the node logs a warning.
    pub warn_percent: u8,
    /// At this percentage the node takes a snapshot and truncates its log as far as it can.
    pub scarce_percent: u8,
    /// At this percentage the node rejects admin changes, and hands leadership to a healthy node if there is
    /// one.
    pub read_only_percent: u8,
    /// No threshold applies while more than this many bytes are free. The default is 1 GiB.
    pub headroom_bytes: u64,
    /// The space that the node holds in `data_dir`, and releases if the disk is full at a start. The default
    /// is 64 MiB. The node holds at most 1/32 of the disk, and 0 reserves nothing.
    pub reserve_bytes: u64,
}

impl Default for Disk {
    fn default() -> Self {
        let MachineLimits { warn_percent, scarce_percent, read_only_percent, headroom_bytes, .. } =
            MachineLimits::DEFAULT;
        Self { warn_percent, scarce_percent, read_only_percent, headroom_bytes, reserve_bytes: RESERVE_BYTES }
    }
}

/// The node writes its log as JSON lines to standard error.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    /// A level, or a filter such as `"info,quorate_consensus=debug"`. `PUT /admin/v1/log` changes it at run
    /// time.
    pub level: String,
}

impl Default for Log {
    fn default() -> Self {
        Self { level: "info".to_owned() }
    }
}

/// The limits and timeouts of requests. Give all nodes the same `revocation_bound_ms` and the same
/// idempotency limits (`docs/idempotency.md`).
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(transform = add_node_options("limits"))]
pub struct Limits {
    /// The size of the largest request body, or of the largest event of a stream. The default is 32 MiB.
    pub body_bytes_max: usize,
    /// The memory for all requests in flight (`docs/overload.md`). With 0, it is half of the cgroup's memory
    /// limit. Without such a limit it is half of the machine's memory, but at most 1 GiB.
    pub in_flight_bytes_max: usize,
    /// The most connections on the client port. With 0, it is 16384, or half of the limit on open files if
    /// that is less.
    pub connections_max: usize,
    /// How long a request queues for budget that other requests hold. A client may ask for less.
    pub budget_wait_ms: u64,
    /// How long a request of a background key waits for a provider's capacity. A client may ask for less.
    pub background_wait_ms: u64,
    /// When a budget is nearly spent, a request's output limit is lowered, but not below this number of
    /// tokens. 0 means no minimum.
    pub output_tokens_min: u64,
    /// The node sends a keep-alive on a stream that has been idle for this long. 0 means never.
    pub keep_alive_ms: u64,
    /// The timeout of a request with all its retries. 0 means no timeout. A client may ask for less.
    pub request_ms: u64,
    /// The most attempts for one route, including the first. It must be from 1 to 255.
    pub attempts_max: NonZeroU8,
    /// A request that is older than this is not retried. 0 means no limit.
    pub retry_within_ms: u64,
    /// How long a partitioned node keeps serving, and so may accept a revoked key. A revocation waits up to
    /// this long. It must be from 500 to 20000, because busy nodes could lose a shorter lease. It must also
    /// be at least five times `cluster.election_ms`.
    pub revocation_bound_ms: u64,
    /// The idle timeout of a realtime session (`docs/realtime.md`), and of a WebSocket of the Responses API.
    pub realtime_idle_ms: u64,
    /// The longest duration of a realtime session, and of a WebSocket of the Responses API.
    pub realtime_total_ms: u64,
    /// How often the gateway asks a provider about a running batch or background response. The interval grows
    /// with the job's age, up to ten times this. The minimum is 50.
    pub job_poll_ms: u64,
    /// How long a job may hold budget. If its results cannot be read by then, it is charged its whole hold. The
    /// minimum is 1000. See `docs/jobs.md`.
    pub job_deadline_ms: u64,
    /// How long the result of a request with an `Idempotency-Key` is stored. The minimum is 1000.
    pub idempotency_kept_ms: u64,
    /// How long a duplicate waits for the first request to finish. A client may ask for less.
    pub idempotency_wait_ms: u64,
    /// The size of the largest response that is stored. The maximum is 524288.
    pub idempotent_response_bytes_max: usize,
    /// The total size of the stored responses, which every node keeps in memory and on disk. One API key may
    /// use half of it.
    pub idempotency_bytes_max: u64,
    /// The most requests with an `Idempotency-Key` that are stored. Further ones are rejected. One API key
    /// may use half of them.
    pub idempotency_records_max: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            body_bytes_max: 32 * 1024 * 1024,
            in_flight_bytes_max: 0,
            connections_max: 0,
            budget_wait_ms: 2_000,
            background_wait_ms: 120_000,
            output_tokens_min: 256,
            keep_alive_ms: 25_000,
            request_ms: 0,
            attempts_max: const { NonZeroU8::new(4).unwrap() },
            retry_within_ms: 0,
            revocation_bound_ms: 2_000,
            realtime_idle_ms: 10 * 60 * 1_000,
            realtime_total_ms: 60 * 60 * 1_000,
            job_poll_ms: 30_000,
            job_deadline_ms: 30 * 24 * 60 * 60 * 1_000,
            idempotency_kept_ms: 24 * 60 * 60 * 1_000,
            idempotency_wait_ms: 60_000,
            idempotent_response_bytes_max: 256 * 1024,
            idempotency_bytes_max: 64 * 1024 * 1024,
            idempotency_records_max: 200_000,
        }
    }
}

/// The settings of the MCP endpoints. See `docs/mcp.md`.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct McpTable {
    /// The browser origins that may call `/mcp`, if `node.cors_origins` allows them too. By default none may.
    pub origins: Vec<String>,
    /// The scopes that clients request when they log in at `sso.issuer`.
    pub scopes: Vec<String>,
}
