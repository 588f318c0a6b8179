//! Tasks that maintain the membership: voters, addresses, certificates and recorded starts.

pub(super) mod certificate_renewal;
pub(super) mod fencing;
pub(super) mod reconciler;
pub(super) mod rediscovery;
pub(super) mod register_start;
