//! The lease that bounds how long a node may act on stale state, and the revocation barrier (G3).

pub(super) mod heartbeat;
pub(super) mod own_lease_and_peer_lease_bounds;
pub(super) mod read_index;
pub(super) mod renewal;
pub(super) mod revocation_barrier;
