//! The nemeses, which inject faults. [`fault_schedule`] turns a seed into a list of faults, and
//! [`execute_fault_schedule`] carries the list out.

pub(crate) mod execute_fault_schedule;
pub(crate) mod fault_schedule;
pub(crate) mod inject_and_heal_cluster_faults;
mod inject_and_heal_node_faults;
mod partition_shapes;
