//! Rejects admin changes when a disk is almost full, which keeps the remaining space for serving requests.

use crate::error::AdminError;
use quorate_domain::NodeId;
use quorate_gateway_replica::ClusterStatus;
use quorate_membership::{DiskPressure, DiskUse};

/// Fails if this node's or the leader's disk is almost full. Such a leader keeps leading only if no other
/// voter can take over.
pub(super) fn ensure_space(status: &ClusterStatus) -> Result<(), AdminError> {
    let is_full = |disk: Option<DiskUse>| disk.is_some_and(|disk| disk.fill == DiskPressure::ReadOnly);
    let leader = status.members.iter().find(|member| Some(member.node) == status.leader);
    let full: Option<NodeId> = if is_full(status.disk) {
        Some(status.node)
    } else {
        leader.filter(|leader| is_full(leader.disk)).map(|leader| leader.node)
    };
    full.map_or(Ok(()), |node| Err(AdminError::DiskAlmostFull(node)))
}
