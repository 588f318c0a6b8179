//! The write path: sends proposals to the leader, which batches them into log entries.

pub(super) mod batcher;
mod pipeline;
pub(super) mod proposer;
