//! How a starting node becomes a cluster member, and how the founder initialises a new cluster.

pub(crate) mod join_or_create;
pub(crate) mod seed_admin_key_and_objects;
pub(crate) mod setup_call_channel;
