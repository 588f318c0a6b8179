//! How a starting node becomes a cluster member, and how the founder initialises a new cluster.

pub(crate) mod await_init_or_join;
pub(crate) mod create_cluster;
pub(crate) mod join_or_create;
