//! Starts a replica: finds or creates its identity, opens its files and starts Raft.

mod join_cluster;
mod load_or_create_identity;
mod start_replica;
