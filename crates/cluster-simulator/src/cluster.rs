//! The simulated machines and the nodes that run on them.

pub(crate) mod node_lifecycle;
pub(crate) mod shared_state;
