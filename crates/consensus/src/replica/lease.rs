//! The lease that bounds how long a node may act on stale state, and the revocation barrier (G3).

pub(super) mod lease_state;
pub(super) mod read_index;
pub(super) mod renewal;
pub(super) mod revocation_barrier;
