//! The responses about nodes: their records, the plans that change them, their tokens and their certificates.

use quorate_domain::Secret;

responses!(
    pub struct Node {
        pub id: u64,
        pub name: String,
        pub zone: Option<String>,
        pub peer_address: String,
        pub admin_address: String,
        pub release: String,
        pub since: String,
        pub starts: u64,
        /// `leader`, `voter` or `learner`.
        pub role: String,
        /// Whether the node is assigned a vote. Its `role` follows.
        pub has_seat: bool,
        pub may_vote: bool,
        pub standing: Standing,
        pub is_to_be_replaced: bool,
        pub replaces: Option<u64>,
        pub certificate_until: Option<String>,
        pub budgets_held: u64,
        pub is_reachable: Option<bool>,
        pub lag: Option<u64>,
        pub silent_ms: Option<u64>,
        pub caught_up_ms: Option<u64>,
    }

    pub struct Standing {
        /// `serving`, `draining` or `drained`. It decides which other fields are present.
        pub state: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub since: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub deadline: Option<Option<String>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub by: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub reason: Option<Option<String>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub progress: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub sentence: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        pub requests: Option<Option<u64>>,
        /// The number of requests that the deadline ended.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub cut_off: Option<u64>,
    }

    pub struct Event {
        pub number: u64,
        pub at: String,
        pub by: String,
        pub reason: Option<String>,
        pub kind: String,
        pub what: String,
    }

    pub struct PlanResult {
        /// `planned`, `applied` or `unchanged`.
        pub result: String,
        pub plan: Plan,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "Autopilot")]
        pub autopilot: Option<Autopilot>,
    }

    pub struct Plan {
        pub revision: u64,
        pub voters_before: Vec<u64>,
        pub voters_after: Vec<u64>,
        pub quorum_before: u64,
        pub quorum_after: u64,
        pub tolerance: Tolerance,
        pub hand_over: Option<HandOver>,
        pub checks: Vec<PlanCheck>,
        pub sentence: String,
        // It is always sent. The CLI applies a plan that lacks it.
        #[schemars(with = "bool")]
        pub changes_anything: Option<bool>,
        pub is_refused: bool,
        /// Only the plan of a drain has it.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "InFlight")]
        pub in_flight: Option<InFlight>,
    }

    pub struct Tolerance {
        pub before: i64,
        pub during: i64,
        pub after: i64,
    }

    pub struct HandOver {
        pub from: u64,
        pub to: u64,
    }

    pub struct PlanCheck {
        /// `fine`, `warned` or `refused`.
        pub verdict: String,
        pub text: String,
    }

    pub struct InFlight {
        pub requests: Option<u64>,
        /// The number of budgets in which the node holds grants.
        pub budgets: u64,
    }

    pub struct Autopilot {
        pub paused: bool,
        /// The desired number of voters.
        pub target: u64,
        pub stable_ms: u64,
        pub dead_voter_ms: u64,
        pub dead_learner_ms: u64,
    }

    pub struct Founded {
        pub cluster: u64,
        /// The `cluster` in hexadecimal.
        pub cluster_id: String,
        pub node: u64,
        #[schemars(with = "String")]
        pub admin_token: Option<Secret<String>>,
    }

    pub struct Joined {
        pub node: u64,
    }

    pub struct JoinToken {
        pub id: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "u64")]
        pub uses_left: Option<u64>,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "String")]
        pub created_at: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "String")]
        pub expires_at: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "String")]
        pub created_by: Option<String>,
        /// The secret. Only the response that creates the token has it.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "String")]
        pub token: Option<Secret<String>>,
    }

    pub struct Authority {
        pub roots: Vec<Root>,
        pub rotation: Option<String>,
        pub nodes: Vec<NodeCertificate>,
    }

    pub struct Root {
        pub id: String,
        pub since: String,
        #[schemars(with = "String")]
        pub until: Option<String>,
        pub signs: bool,
    }

    pub struct NodeCertificate {
        pub node: u64,
        pub name: String,
        pub certificate: Option<Certificate>,
        /// Whether a rotation waits for this node.
        pub is_awaited: bool,
    }

    pub struct Certificate {
        pub root: String,
        pub since: String,
        pub until: String,
    }
);
