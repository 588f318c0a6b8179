//! The nemeses, which inject faults. [`fault_schedule`] turns a seed into a list of faults, and [`executor`]
//! carries the list out.

pub(crate) mod cluster_fault;
pub(crate) mod executor;
pub(crate) mod fault_schedule;
mod node_fault;
mod partition_shapes;
