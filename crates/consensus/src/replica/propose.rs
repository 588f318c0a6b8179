//! The write path: sends proposals to the leader, which batches them into log entries.

pub(super) mod batcher;
pub(super) mod proposer;
