//! The endpoints for cluster status, membership and maintenance.

pub(crate) mod autopilot;
pub(crate) mod bootstrap;
pub(crate) mod certificate_authority;
pub(crate) mod diagnostics;
pub(crate) mod events;
pub(crate) mod join_tokens;
mod membership_plan;
pub(crate) mod node_changes;
pub(crate) mod nodes;
pub(crate) mod snapshot;
pub(crate) mod status;
pub(crate) mod transfer_leader;
pub(crate) mod upgrade;
