//! The health of this node and its peers: disk space, clock skew and replica divergence.

pub(super) mod cluster_status;
pub(super) mod disk_and_clock_health_of_nodes;
pub(super) mod disk_space;
pub(super) mod divergence_check;
pub(super) mod peer_digest_agreement;
pub(super) mod poll;
