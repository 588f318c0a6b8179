//! Invariant checks that read only the plan, the ledger and the nodes' queues.

pub(crate) mod ended_session_and_crash_charge;
pub(crate) mod needless_waiting;
pub(crate) mod queue_fairness;
pub(crate) mod wait_timeout;
