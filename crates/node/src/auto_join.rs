//! Lets nodes that share a secret form a cluster and rejoin it without an operator
//! (docs/adr/0060-automatic-joins.md).
//!
//! A node without a cluster asks all its seeds what they are (`find_cluster`). From their responses,
//! `choose_cluster` decides whether it joins, founds or waits. A member hands out join tokens, and first
//! approves the replacement of a node that lost its directory (`admit_nodes`).

pub(crate) mod admit_nodes;
mod choose_cluster;
pub(crate) mod find_cluster;
mod messages;
pub(crate) mod set_aside_data_dir;
