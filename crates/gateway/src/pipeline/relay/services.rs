//! The services that the `relay` stage uses.

use crate::billing::Settler;
use crate::node_context::NodeContext;
use crate::targets::TargetHealth;

/// The part of the node's services that relaying needs.
pub(in crate::pipeline) struct RelayServices<'a> {
    pub(in crate::pipeline) node: &'a NodeContext,
    pub(in crate::pipeline) settler: &'a Settler,
    pub(in crate::pipeline) health: &'a TargetHealth,
    pub(in crate::pipeline) shows_details: bool,
}
