//! What stands in `value`, for each `f`. Registers and sets have Jepsen's own values, so that its checkers read them as they are.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// `plan`: of process `run`, `info`, the first event. What was to be done, and how to do it again.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) workload: String,
    pub(crate) nemeses: Vec<String>,
    pub(crate) nodes: Vec<String>,
    pub(crate) seconds: u64,
    /// Of the program that was tried.
    pub(crate) commit: String,
    /// With which the run can be repeated.
    pub(crate) command: String,
    /// The time of day at time 0, in milliseconds since 1970: windows of the calendar begin by it.
    pub(crate) began_at_ms: u64,
}

/// `budget`: one is made, before the requests that it limits. `ok` when every node has shown it: one that lags behind lets requests pass that it should count.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Budget {
    /// The workload's name for it, the same in all events.
    pub(crate) budget: String,
    pub(crate) unit: Unit,
    pub(crate) span: Span,
    pub(crate) limit: u64,
    /// Whose requests are all requests of this one's, too: a team's organisation. All requests of that one belong to one of its parts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) part_of: Option<String>,
}

/// What a budget counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Unit {
    Tokens,
    Requests,
    /// Requests at the same time.
    Permits,
}

/// For how long a budget counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Span {
    Lifetime,
    /// Anew in each window of so many milliseconds since 1970: a minute, an hour, a day in UTC.
    WindowMs(u64),
    /// A bucket, out of which its limit leaks in so many milliseconds.
    BucketMs(u64),
}

/// `limit`: the limit of a budget is changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Limit {
    pub(crate) budget: String,
    pub(crate) limit: u64,
}

/// `request` when it begins: one request to a model.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Request {
    /// Its `x-request-id`, which the bill has, too. Anew for each request, also for one that repeats another's idempotency key.
    pub(crate) id: String,
    /// The workload's name for the API key.
    pub(crate) key: String,
    /// What it reserves of each budget of its path: the most it can cost. It is never cut (`x-quorate-min-tokens`).
    pub(crate) needs: BTreeMap<String, u64>,
    /// Its `Idempotency-Key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) idempotency: Option<String>,
    /// Its node held grants for it when it could last ask for some, and its key is `grant_only` or `open`: it must be served without a quorum.
    #[serde(default)]
    pub(crate) covered: bool,
    /// Its client will not wait for the end.
    #[serde(default)]
    pub(crate) leaves: bool,
}

/// `request` when it ends. `ok`: answered by the model to the last byte. `fail`: refused, and nothing was or will be sent to a provider (401, 403, 429,
/// 503 of the gateway's own). `info`: everything else, as whatever may have been billed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Response {
    /// The request's.
    pub(crate) id: String,
    /// Of HTTP; `None` if none came.
    pub(crate) status: Option<u16>,
    /// `error.code`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) code: Option<String>,
    /// Of a 429: what its message says is "held by dead or unresponsive nodes".
    #[serde(default)]
    pub(crate) in_doubt: u64,
    /// A digest of the answer's body, for requests with an idempotency key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) digest: Option<String>,
}

/// The codes of 429 that say something of a budget.
const DENIALS: [&str; 7] = [
    "budget_held",
    "budget_in_doubt",
    "credit_balance_exhausted",
    "organization_spend_limit_exceeded",
    "project_spend_limit_exceeded",
    "rate_limit_exceeded",
    "request_exceeds_budget",
];

impl Response {
    /// Whether it is a denial for a budget.
    pub(crate) fn is_denial(&self) -> bool {
        self.code.as_deref().is_some_and(|code| DENIALS.contains(&code))
    }

    /// Whether nobody knows the key, as it says.
    pub(crate) fn is_unknown_key(&self) -> bool {
        self.code.as_deref() == Some("invalid_api_key")
    }

    /// Whether a node that is well may refuse a request of a workload so: its budget has too little, its key is revoked, or its idempotency key is another's.
    pub(crate) fn is_expected_rejection(&self) -> bool {
        self.is_denial() || self.is_unknown_key() || self.status == Some(409)
    }
}

/// `bill`: of a provider's process, `ok`, one for each entry of its bill, at the time when it was read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct BillEntry {
    /// The request's.
    pub(crate) id: String,
    /// Of prompt and answer.
    pub(crate) tokens: u64,
    /// When it came, in nanoseconds of the history's clock, rounded up: it was there by then.
    pub(crate) from: u64,
    /// When it ended, rounded down: it was there until then. `None`: it has not.
    pub(crate) to: Option<u64>,
    /// `finished`, `cut`, `disconnected` or `open`.
    pub(crate) outcome: String,
}

/// `explain`: what the ledger says of a budget. It begins with `{"budget": NAME}`; `ok` has the answer of `GET /budgets/ID/explain` as it is, and `budget`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Balance {
    pub(crate) budget: String,
    pub(crate) limit: u64,
    pub(crate) used: u64,
    /// To nodes, and not reported as used yet.
    pub(crate) granted: u64,
    pub(crate) free: u64,
    pub(crate) in_doubt: u64,
    pub(crate) crash_charged: u64,
    pub(crate) overrun: u64,
    pub(crate) overspend: u64,
    /// By how much grants exceed a limit that was lowered.
    pub(crate) excess: u64,
    pub(crate) spent_at_most: u64,
    #[serde(default)]
    pub(crate) holdings: Vec<Holding>,
    /// The response of `GET /budgets/ID/reconcile`, just afterwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lines: Option<Reconciliation>,
}

/// A budget's records and adjustments, in [`Books`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Reconciliation {
    pub(crate) recorded: u64,
    pub(crate) assumed: u64,
    pub(crate) crash_charged: u64,
    pub(crate) in_doubt: u64,
    pub(crate) overspend: u64,
    pub(crate) unrecorded: u64,
    pub(crate) unreported: u64,
    pub(crate) ledger: u64,
    pub(crate) partial: bool,
}

/// What a session holds of a budget, in [`Books`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Holding {
    pub(crate) session: u64,
    pub(crate) state: SessionState,
    pub(crate) used: u64,
    pub(crate) granted: u64,
}

/// What is known of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SessionState {
    /// It was declared dead.
    InDoubt,
    /// It reported the impossible.
    Frozen,
    /// It lives, perhaps.
    #[serde(other)]
    Other,
}

/// `revoke`: an API key is revoked. `ok` when no node admits it any more.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Revocation {
    /// The workload's name for it.
    pub(crate) key: String,
}

/// `read`, `write` of a register: its name and its number; `null` before it is read, and if there is none.
pub(crate) type Register = (String, Option<i64>);

/// `cas` of a register: its name, which number must be there, which one comes instead. `fail` if it was surely not done, as when another one was there.
pub(crate) type Swap = (String, (i64, i64));

/// `add` to the set of keys: a number of the workload's, in the label of a key that is made.
pub(crate) type Element = u64;

/// `find`, `ok`: a key that was added, and whether it is there. It begins with its number.
pub(crate) type FindResult = (Element, bool);

/// `list`, `ok`: all that are there. It begins with `null`.
pub(crate) type Elements = Vec<Element>;

/// `break` and `heal`, of a process whose name begins with `nemesis`: `invoke` before anything is touched, `ok` when all is done. `heal` has the value of its
/// `break`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Fault {
    /// Its number in the run.
    pub(crate) fault: u64,
    /// As in the plan's `nemeses`.
    pub(crate) nemesis: String,
    /// Which of the things that its nemesis does: `bridge`, `full`.
    #[serde(default)]
    pub(crate) kind: String,
    /// Whom it strikes; all if it is none's in particular.
    pub(crate) nodes: Vec<String>,
    /// What becomes of them.
    pub(crate) effect: Effect,
    /// How exactly, for readers.
    #[serde(default)]
    pub(crate) detail: Value,
}

/// What a fault means for the nodes that it strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Effect {
    /// They go on, and serve what their grants cover.
    Hindered,
    /// They run, but nobody can expect an answer: cut off from clients or providers, a disk that stands still.
    Unserving,
    /// They stand still, and go on later as if nothing had been.
    Paused,
    /// They run, and what they hold is taken for spent: somebody thinks that they are dead.
    Doubted,
    /// Their processes die, and come back with their disks.
    Crashed,
    /// They come back without their disks, or not at all.
    Lost,
}

/// `ended`, `info`, of process `run`: a process ended, and nobody had killed it. `mistake`, the same: what it says of itself in its log, which no program should
/// have to say. `snapshot`, the same: that it was behind, and was sent the leader's state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ProcessEvent {
    /// A node or a provider.
    pub(crate) process: String,
    /// As the system has it: `exit status: 0`, `signal: 6 (SIGABRT)`; of a mistake, the line of its log.
    pub(crate) how: String,
}

/// `skip`, `info`, of a nemesis: a fault of the plan that this machine cannot make; of process `run`: the rest of a run that broke off for what this machine lacks.
/// `failure`, the same: nothing is lacking, and it was not done; as when nodes found no cluster, or one does not drain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Skipped {
    pub(crate) nemesis: String,
    pub(crate) reason: String,
}
