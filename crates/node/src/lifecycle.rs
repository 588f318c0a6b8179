//! The life of a node's process: startup, drains and shutdown.

pub(crate) mod node_services;
pub(crate) mod open_listeners;
pub(crate) mod operator_drain;
pub(crate) mod run_node;
pub(crate) mod shut_down;
pub(crate) mod stop_pod;
pub(crate) mod stop_signals;
