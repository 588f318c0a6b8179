//! The clients, providers and operators that use the cluster during a run.

pub(crate) mod admin_operations;
pub(crate) mod client_requests;
pub(crate) mod reserve_or_overspend;
