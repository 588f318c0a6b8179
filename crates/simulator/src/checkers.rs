//! Invariant checks that read only the plan, the ledger and the nodes' queues.

pub(crate) mod log_entry_effects;
pub(crate) mod needless_waiting;
pub(crate) mod queue_fairness;
pub(crate) mod wait_timeout;
