//! What happens in a run, as an explicit list: so that it can be printed, shrunk, and run again.

use crate::harness::plan_shrinking::Shrinkable;
use crate::plans::clock_drift::ClockDrift;
use quorate_domain::{BootId, BudgetId, NodeId, Refill, Unit};
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// A whole run. The seed also draws what is too fine to list: how long each message and each fsync takes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The number it was made from.
    pub seed: u64,
    /// How many nodes there are.
    pub nodes: usize,
    /// How long after a window's beginning the run starts; windows are minutes.
    pub starts_at_ms: u64,
    /// The budgets; every request's path is a part of them, in this order.
    pub budgets: Vec<BudgetPlan>,
    /// The network and the disks.
    pub timing: Timing,
    /// The requests.
    pub requests: Vec<RequestPlan>,
    /// What goes wrong.
    pub faults: Vec<Fault>,
    /// By how many parts in a million each node's own clock is too fast; true where nothing is said.
    pub drift_ppm: Vec<i64>,
}

/// When a budget begins anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KindPlan {
    /// Never.
    Lifetime,
    /// Each minute.
    Minutes,
    /// Little by little.
    Bucket(Refill),
}

/// One budget.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BudgetPlan {
    /// When it begins anew.
    pub kind: KindPlan,
    /// What it counts.
    pub unit: Unit,
    /// Its limit.
    pub limit: u64,
    /// What requests reserve of it.
    pub reserve: quorate_ledger::Reserve,
    /// How it comes to be.
    pub making: BudgetOrigin,
}

/// How a budget comes to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BudgetOrigin {
    /// Somebody writes it at the beginning.
    Written,
    /// The same, for all end users: it is on no path.
    Template,
    /// It is made from the template before it, when a request has it on its path for the first time.
    FirstSight,
}

/// How the network and the disks behave, in microseconds and parts per thousand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The longest a message takes.
    pub message_us: u64,
    /// The longest a write to the journal takes.
    pub sync_us: u64,
    /// Of a thousand messages, so many are lost.
    pub lost: u32,
    /// Of a thousand messages, so many arrive twice.
    pub doubled: u32,
    /// Of a thousand messages, so many take a hundred times as long.
    pub late: u32,
}

impl Timing {
    /// Whether every message arrives, and in time.
    pub(crate) const fn is_reliable(&self) -> bool {
        self.lost == 0 && self.late == 0
    }
}

/// One request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestPlan {
    /// When it comes.
    pub at_us: u64,
    /// To which node.
    pub node: usize,
    /// The budgets on its path, as places in the plan's list, rising.
    pub path: Vec<usize>,
    /// The most it can cost.
    pub bound: u64,
    /// The least it can be cut to, if the budget has no more left.
    pub cut_to: Option<u64>,
    /// What it is expected to use.
    pub expected: u64,
    /// What the provider bills; `None` if it does not say: the most it may be is charged then.
    pub actual: Option<u64>,
    /// How long the provider works.
    pub takes_us: u64,
    /// How long it may wait for budget.
    pub patience_us: u64,
    /// When its client hangs up, counted from its coming.
    pub leaves_after_us: Option<u64>,
    /// Its key says that it goes on without a majority, whatever it costs.
    #[serde(default)]
    pub may_overspend: bool,
}

/// Something that goes wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// When.
    pub at_us: u64,
    /// What.
    pub what: FaultKind,
}

/// What goes wrong, and for how long.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FaultKind {
    /// A node dies and comes back; perhaps without its journal.
    Crash {
        /// The node.
        node: usize,
        /// How long it is gone.
        for_us: u64,
        /// What becomes of its disk.
        disk: DiskFate,
    },
    /// A node can neither be heard nor hear.
    CutOff {
        /// The node.
        node: usize,
        /// For how long.
        for_us: u64,
        /// Only what is sent to it is lost, or only what it sends, or both.
        which: Direction,
    },
    /// A node stands still and does not know it.
    Pause {
        /// The node.
        node: usize,
        /// For how long.
        for_us: u64,
    },
    /// A node's replica is behind, and replaced by a snapshot of the leader's.
    Snapshot {
        /// The node.
        node: usize,
    },
    /// There is no leader, and then another one.
    NoLeader {
        /// For how long.
        for_us: u64,
    },
    /// The leader's clock jumps.
    ClockJump {
        /// By how much.
        by_ms: i64,
    },
    /// An operator sets a limit.
    SetLimit {
        /// The place of the budget in the plan's list.
        budget: usize,
        /// The new limit.
        limit: u64,
    },
    /// An operator declares a node's session dead.
    Expire {
        /// The node.
        node: usize,
    },
    /// A node is stopped in order, and started again.
    Drain {
        /// The node.
        node: usize,
        /// How long it is gone.
        for_us: u64,
    },
}

/// What becomes of the disk of a node that dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskFate {
    /// It comes back with the node.
    Kept,
    /// It is gone.
    Lost,
    /// Somebody puts back a copy that is older than what the ledger has heard of it, by so many writes at least.
    RolledBack {
        /// How many.
        older: usize,
    },
}

/// Which messages of a node are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Direction {
    /// Those sent to it.
    To,
    /// Those it sends.
    From,
    /// Both.
    Both,
}

impl Plan {
    /// Whether nothing goes wrong but that messages overtake each other, arrive twice, and tell of new limits.
    #[must_use]
    pub fn is_fault_free(&self) -> bool {
        self.timing.is_reliable()
            && self.faults.iter().all(|fault| {
                matches!(
                    fault.what,
                    FaultKind::SetLimit { .. } | FaultKind::ClockJump { .. } | FaultKind::Snapshot { .. }
                )
            })
    }

    /// The clock of a node.
    pub(crate) fn clock(&self, node: usize) -> ClockDrift {
        ClockDrift { ppm: self.drift_ppm.get(node).copied().unwrap_or(0) }
    }
}

impl Shrinkable for Plan {
    fn lengths(&self) -> Vec<usize> {
        vec![self.faults.len(), self.requests.len()]
    }

    fn drop_part(&mut self, list: usize, part: Range<usize>) {
        match list {
            0 => drop(self.faults.drain(part)),
            _ => drop(self.requests.drain(part)),
        }
    }
}

/// The id that the ledger gives the budget at this place of the plan: they are made in order.
pub(crate) const fn budget_id(index: usize) -> BudgetId {
    BudgetId::new(index as u64 + 1)
}

/// The place of the plan at which a budget stands.
pub(crate) fn budget_index(budget: BudgetId) -> usize {
    usize::try_from(budget.get() - 1).expect("budgets are numbered from one")
}

pub(crate) const fn node_id(index: usize) -> NodeId {
    NodeId::new(index as u64 + 1)
}

pub(crate) const fn boot_id(index: usize, boot: u64) -> BootId {
    BootId::new(index as u64 * 1_000 + boot)
}

/// Whether a budget of this unit is charged for a request that costs this much.
pub(crate) const fn in_unit(unit: Unit, tokens: u64) -> u64 {
    match unit {
        Unit::Tokens | Unit::NanoUsd => tokens,
        Unit::Requests | Unit::Permits => 1,
    }
}
