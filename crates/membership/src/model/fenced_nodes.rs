//! Who was left behind when a cluster was recovered without them: they must learn of it, should they come back.

use crate::{PlanId, StorageId};
use quorate_domain::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A node that was left behind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fenced {
    /// Its storage.
    pub storage: StorageId,
    /// Where it listened for its peers.
    pub address: String,
    /// The lineage that began without it.
    pub lineage: u32,
}

/// All that were left behind, and by which plan the latest were.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    pub(crate) plan: Option<PlanId>,
    pub(crate) nodes: BTreeMap<NodeId, Fenced>,
}

impl Fence {
    /// The plan by which the cluster was recovered last.
    #[must_use]
    pub const fn plan(&self) -> Option<PlanId> {
        self.plan
    }

    /// The nodes that were left behind, by id.
    #[must_use]
    pub const fn nodes(&self) -> &BTreeMap<NodeId, Fenced> {
        &self.nodes
    }
}
