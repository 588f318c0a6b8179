//! Tasks that maintain the membership: voters, addresses, certificates and recorded starts.

pub(super) mod certificate_renewal;
pub(super) mod fence_nodes_after_recovery;
pub(super) mod reconciler;
pub(super) mod rediscover_through_seeds;
pub(super) mod register_start;
