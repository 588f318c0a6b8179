//! Starts a replica: finds or creates its identity, opens its files and starts Raft.

mod bootstrap;
mod join_cluster;
mod start_replica;
