//! Learned routes: the report of their evidence, an operator's training and rollback, and the leader's upkeep.

pub(crate) mod endpoints;
pub(crate) mod report;
mod route_snapshot;
mod summary;
pub(crate) mod upkeep;
