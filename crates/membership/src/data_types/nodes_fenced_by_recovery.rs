//! The nodes that a forced recovery excluded. They are remembered so that they can be stopped if they return.

use crate::{PlanId, StorageId};
use quorate_domain::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A node that a recovery excluded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fenced {
    /// Its data directory.
    pub storage: StorageId,
    /// Its last peer address.
    pub address: String,
    /// The first lineage without it.
    pub lineage: u32,
}

/// All nodes that recoveries have excluded, and the plan of the latest recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    pub(crate) plan: Option<PlanId>,
    pub(crate) nodes: BTreeMap<NodeId, Fenced>,
}

impl Fence {
    /// Returns the plan of the latest recovery.
    #[must_use]
    pub const fn plan(&self) -> Option<PlanId> {
        self.plan
    }

    /// Returns the excluded nodes.
    #[must_use]
    pub const fn nodes(&self) -> &BTreeMap<NodeId, Fenced> {
        &self.nodes
    }
}
