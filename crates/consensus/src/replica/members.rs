//! Tasks that maintain the membership: voters, addresses, certificates and recorded starts.

pub(super) mod reconciler;
pub(super) mod rediscover_through_seeds;
pub(super) mod register_start;
pub(super) mod stop_nodes_left_behind_by_recovery;
pub(super) mod sync_roots_renew_and_sign_certs;
