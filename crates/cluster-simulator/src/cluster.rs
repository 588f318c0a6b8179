//! The simulated machines and the nodes that run on them.

pub(crate) mod connectivity;
pub(crate) mod start_watch_and_drain_node;
pub(crate) mod world_state_shared_by_tasks;
