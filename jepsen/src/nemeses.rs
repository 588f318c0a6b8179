//! What breaks hosts: a plan made from a seed, which is a list that can be read, cut and edited, and the hands that carry it out.

pub(crate) mod cluster_fault;
pub(crate) mod executor;
pub(crate) mod fault_schedule;
mod node_fault;
mod partition_shapes;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// All there are. Each does one thing at a time, and several go on side by side.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Nemesis {
    /// Cuts links between nodes: halves, one alone, a ring, a bridge, one way, or the leader off
    Partition,
    /// Delays, loses, doubles or reorders what nodes tell each other, or leaves little bandwidth
    Weather,
    /// `kill -9` of the leader, one node, a minority, a majority or all; then they are started again
    Kill,
    /// The same with a signal to stop, and the next start at once
    Restart,
    /// Restarts nodes as the next release, and back: versions are mixed
    Upgrade,
    /// Stops the time of processes, and lets them go on as if nothing had been
    Pause,
    /// Sets clocks of nodes off by up to hours, for good or there and back again
    Clock,
    /// Makes disks slow, full or broken
    Disk,
    /// Cuts the power: what was not synced is lost
    Power,
    /// Drains nodes, removes them, loses or damages their disks, and has others take their places
    Membership,
    /// Providers hang, fail, break off, say nothing or too much of usage, or cannot be reached from some nodes
    Provider,
    /// Has another node lead, again and again
    Leader,
}

impl Nemesis {
    /// Its name, as in commands and plans.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}
