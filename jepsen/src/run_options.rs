//! The options of one run: its workload, nemeses, seed and binaries.

use crate::hosts::preload_faults::HostFaults;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// What is to be done.
#[derive(Clone, Debug)]
pub(crate) struct RunOptions {
    pub(crate) seed: u64,
    pub(crate) workload: WorkloadKind,
    pub(crate) nemeses: Vec<Nemesis>,
    pub(crate) n_nodes: usize,
    pub(crate) seconds: u64,
    pub(crate) out: PathBuf,
    pub(crate) programs: Programs,
    pub(crate) command: String,
    /// Of the program that is tried.
    pub(crate) commit: String,
    /// What all machines suffer once there is a cluster: a mistake that must be found.
    pub(crate) planted: HostFaults,
}

impl RunOptions {
    /// What the nodes are called.
    pub(crate) fn nodes(&self) -> Vec<String> {
        (1..=self.n_nodes).map(|number| format!("n{number}")).collect()
    }
}

/// Where the programs are that are tried.
#[derive(Clone, Debug)]
pub(crate) struct Programs {
    pub(crate) quorate: PathBuf,
    pub(crate) provider: PathBuf,
    /// The release after the first.
    pub(crate) next: PathBuf,
}

/// All there are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum WorkloadKind {
    /// Requests of two teams of one organisation and of keys by themselves, on budgets that are spent and raised again and again
    Quota,
    /// Requests on a bucket that leaks, and on a budget that begins anew each minute
    Rates,
    /// Requests of teams between which limits are moved: their books are those of the whole
    Teams,
    /// Requests that grants cover, of keys that may do without a quorum: they must be served
    Grants,
    /// Keys that are revoked while they are used
    Revocation,
    /// More requests at the same time than there are permits
    Permits,
    /// Requests that are repeated under one idempotency key
    Idempotency,
    /// Objects of the configuration as registers with compare-and-set
    Registers,
    /// Keys that are made and listed
    Keys,
}

impl WorkloadKind {
    /// Its name, as in commands.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}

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
