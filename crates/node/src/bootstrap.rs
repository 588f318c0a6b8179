//! How a starting node becomes a cluster member, and how the founder initialises a new cluster.

pub(crate) mod founding;
pub(crate) mod join_or_create;
pub(crate) mod setup_call_channel;
