//! The responses about the cluster as a whole: its status, diagnostics, format level and encryption.
//!
//! An `Option` whose schema is required and not nullable is always sent. It lets the CLI see that a response
//! lacks the field.

responses!(
    /// What a node reports about itself in both [`Cluster`] and [`Machines`].
    pub struct NodeView {
        pub cluster: String,
        pub node: u64,
        pub leader: Option<u64>,
        pub applied: Option<u64>,
        pub snapshot: Option<u64>,
        pub differs_from: Vec<u64>,
        pub broken_invariant: Option<String>,
        /// Why the node should not lead: `disk`, `stall` or `clock`.
        pub unfit: Option<String>,
        pub disk: Option<Disk>,
        pub clock_skew_ms: Option<i64>,
        pub removed_sessions: Vec<RemovedSession>,
    }

    pub struct Cluster {
        #[serde(flatten)]
        pub view: NodeView,
        pub term: u64,
        #[schemars(with = "u64")]
        pub lease_left_ms: Option<u64>,
        pub revocation_bound_ms: u64,
        pub last_log: Option<u64>,
        pub committed: Option<u64>,
        pub requests_under_way: Option<u64>,
        pub history: Option<History>,
        /// False while a node whose data directory was copied or moved stays out of consensus.
        #[schemars(with = "bool")]
        pub takes_part: Option<bool>,
        pub verdict: String,
        pub sentence: String,
        /// The number of further voters that may fail.
        pub tolerance: i64,
        pub members: Vec<Member>,
    }

    pub struct Machines {
        #[serde(flatten)]
        pub view: NodeView,
        pub time_ms: u64,
        pub sessions_in_doubt: u64,
        pub authority_until_ms: Option<u64>,
        pub round_trip_limit_ms: Option<u64>,
        #[schemars(with = "EncryptionSummary")]
        pub encryption: Option<EncryptionSummary>,
        pub provider_problems: Vec<String>,
        pub members: Vec<Machine>,
        #[schemars(with = "u64")]
        pub lease_left_ms: Option<u64>,
    }

    pub struct Member {
        pub node: u64,
        pub peer_address: String,
        pub is_voter: bool,
        pub lag: Option<u64>,
        pub equal_at: Option<u64>,
        pub silent_ms: Option<u64>,
        pub requests: Option<u64>,
        pub clock_ahead_ms: Option<i64>,
        pub unfit: Option<String>,
        pub disk: Option<Disk>,
    }

    /// A member with the fields of its membership record, which are absent if it has none.
    pub struct Machine {
        #[serde(flatten)]
        pub member: Member,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "String")]
        pub name: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "String")]
        pub standing: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "String")]
        pub release: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "String")]
        pub admin_address: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub zone: Option<Option<String>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub round_trip_ms: Option<Option<u64>>,
        /// Its times are milliseconds since 1970.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub certificate: Option<Option<Validity>>,
    }

    pub struct Validity {
        pub since: u64,
        pub until: u64,
    }

    pub struct Disk {
        /// `ample`, `filling`, `scarce` or `read_only`.
        pub fill: String,
        pub used_permille: u64,
    }

    pub struct History {
        pub applied: u64,
        pub sha256: String,
    }

    pub struct RemovedSession {
        pub session: u64,
        pub node: u64,
        pub budgets: u64,
        pub first_budget: u64,
        pub next: String,
    }

    pub struct Upgrade {
        pub level: u32,
        pub state: String,
        pub nodes: Vec<NodeLevels>,
        #[schemars(with = "Vec<AffectedKeys>")]
        pub affected_keys: Option<Vec<AffectedKeys>>,
    }

    pub struct AffectedKeys {
        pub state: String,
        pub problem: String,
        pub next: String,
        pub count: u64,
        pub keys: Vec<AffectedKey>,
    }

    pub struct AffectedKey {
        pub id: u64,
        pub label: Option<String>,
    }

    pub struct NodeLevels {
        pub node: u64,
        pub name: String,
        pub release: String,
        pub levels: Levels,
        /// Whether the node supports the level after the cluster's.
        pub knows_next: bool,
    }

    pub struct Levels {
        pub min: u32,
        pub max: u32,
    }

    pub struct EncryptionSummary {
        /// The id of the key in use, or `null` if encryption is off.
        pub key: Option<String>,
        pub stored_credentials: u64,
    }

    pub struct Encryption {
        #[serde(flatten)]
        pub summary: EncryptionSummary,
        pub nodes: Vec<NodeEncryption>,
    }

    pub struct NodeEncryption {
        pub node: u64,
        pub keys: Option<Vec<String>>,
        pub scrubbed_for: Option<String>,
        pub error: Option<String>,
    }
);
