//! The health of this node and its peers: disk space, clock skew and replica divergence.

pub(super) mod cluster_status;
pub(super) mod disk_space;
pub(super) mod divergence_check;
pub(super) mod node_health;
pub(super) mod peer_digest_agreement;
