//! What breaks hosts: a plan made from a seed, which is a list that can be read, cut and edited, and the hands that carry it out.

pub(crate) mod cluster_fault;
pub(crate) mod executor;
pub(crate) mod fault_schedule;
mod node_fault;
mod partition_shapes;
