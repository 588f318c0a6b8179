//! Faults as checks look at them: from when to when, whom they strike, and what they can do to them. A history names an [`Effect`] for each; the little that follows
//! from the nemesis alone stands here.

use super::MILLISECOND;
use super::client_request::ClientRequest;
use crate::history::event_values::{Effect, Fault};
use crate::history::operations::{Operation, Outcome};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Another node leads by then: some elections (`election_ms`) on a busy machine.
const REELECTION: u64 = 2_000 * MILLISECOND;

/// A fault that was made. The first time is from when it can have had an effect, the second from when it surely had, and so with its end.
#[derive(Debug)]
pub(crate) struct FaultInterval {
    pub(crate) index: usize,
    pub(crate) fault: Fault,
    pub(crate) injected: (u64, u64),
    /// `u64::MAX` if it was not.
    pub(crate) healed: (u64, u64),
    /// When all whom it struck had answered somebody again; if one never did, when it should have.
    pub(crate) recovered: u64,
    /// Whether most nodes were well, whatever else was broken meanwhile.
    leaves_majority: bool,
}

impl FaultInterval {
    /// Whether it was surely made. One that was not may have been in part.
    pub(crate) const fn was_injected(&self) -> bool {
        self.injected.1 < u64::MAX
    }

    /// Whether it strikes a node.
    pub(crate) fn targets(&self, node: &str) -> bool {
        self.fault.nodes.is_empty() || self.fault.nodes.iter().any(|target| target == node)
    }

    /// Whether a request can fail of it, if it meets it.
    pub(crate) fn may_fail(&self, request: &ClientRequest) -> bool {
        let is_of_node = request.op.node.as_ref().is_none_or(|node| self.targets(node));
        self.fault.effect != Effect::Hindered && is_of_node
    }

    /// Whether it may have had an effect at some time between two instants.
    pub(crate) const fn overlaps(&self, from: u64, to: u64) -> bool {
        self.injected.0 <= to && self.healed.1 >= from
    }

    /// Whether processes can have died of it.
    pub(crate) const fn may_kill(&self) -> bool {
        matches!(self.fault.effect, Effect::Crashed | Effect::Lost)
    }

    /// Whether what its nodes held can be in doubt for it: their disks do not come back, or somebody takes them for dead.
    pub(crate) const fn leaves_doubt(&self) -> bool {
        matches!(self.fault.effect, Effect::Lost | Effect::Doubted)
    }

    /// Between which instants a node may not have reached the ledger for it. What befalls a few others costs it a change of the lead, when it begins and when it ends.
    pub(crate) fn ledger_outages(&self, node: &str) -> Vec<(u64, u64)> {
        if self.is_provider_fault() {
            Vec::new()
        } else if self.targets(node) || !self.leaves_majority {
            vec![(self.injected.0, self.recovered)]
        } else {
            [self.injected, self.healed]
                .map(|(from, to)| (from, to.min(self.healed.1).saturating_add(REELECTION)))
                .into()
        }
    }

    /// Whether it befell providers, or the way to them: nodes and their ledger are well.
    pub(crate) fn is_provider_fault(&self) -> bool {
        self.fault.nemesis == "provider"
    }

    /// How many tokens providers say of each answer for it, whatever they bill; none if they tell the truth.
    pub(crate) fn tokens_claimed(&self) -> u64 {
        let lie = self.fault.detail.pointer("/misbehave/changes/usage/lie").and_then(Value::as_object);
        lie.into_iter().flatten().filter_map(|(_, tokens)| tokens.as_u64()).sum()
    }

    /// Whether it has ended processes once it was made: one whose disk is full can go on.
    pub(crate) fn surely_ends_processes(&self) -> bool {
        ["kill", "restart", "upgrade", "power"].contains(&self.fault.nemesis.as_str())
    }

    /// Whether nodes are told to stop.
    pub(crate) fn stops(&self) -> bool {
        ["restart", "upgrade", "membership"].contains(&self.fault.nemesis.as_str())
    }

    /// Whether a node may end by itself for it with this exit code (docs/errors/README.md).
    pub(crate) fn explains(&self, code: i32) -> bool {
        match self.fault.nemesis.as_str() {
            "disk" => [70, 71].contains(&code),
            // A write that fails before the process has no power either.
            "power" => code == 70,
            "upgrade" => code == 75,
            "clock" => code == 76,
            // It is removed, or comes back with another disk, or with other bits on it.
            "membership" => (70..80).contains(&code),
            _ => false,
        }
    }
}

/// All that were made, in that order.
pub(super) fn faults(
    injected: &[Operation<Fault, Fault>],
    healed: &[Operation<Fault, Fault>],
    (requests, recovery): (&[ClientRequest], u64),
    n_nodes: usize,
) -> Vec<FaultInterval> {
    let end = |fault: u64| {
        let heal = healed.iter().find(|heal| heal.input.fault == fault && heal.done().is_some());
        heal.map_or((u64::MAX, u64::MAX), |heal| (heal.began, heal.ended()))
    };
    // One that failed may have been made in part.
    let intervals = injected.iter().map(|injected| {
        let surely = if matches!(injected.outcome, Outcome::Done(_)) { injected.ended() } else { u64::MAX };
        let healed = end(injected.input.fault);
        let (index, fault, injected) = (injected.index, injected.input.clone(), (injected.began, surely));
        let mut interval =
            FaultInterval { index, fault, injected, healed, recovered: healed.1, leaves_majority: false };
        interval.recovered = recovered(requests, &interval, recovery);
        interval
    });
    let mut all: Vec<_> = intervals.collect();
    let leave: Vec<bool> = all.iter().map(|fault| leaves_majority(fault, &all, n_nodes)).collect();
    all.iter_mut().zip(leave).for_each(|(fault, leaves)| fault.leaves_majority = leaves);
    all
}

fn recovered(requests: &[ClientRequest], fault: &FaultInterval, recovery: u64) -> u64 {
    let healed = fault.healed.1;
    let mut first_response: BTreeMap<&str, u64> = BTreeMap::new();
    for request in requests {
        let Some(node) = request.op.node.as_deref().filter(|node| fault.targets(node)) else { continue };
        let first = first_response.entry(node).or_insert(healed.saturating_add(recovery));
        if let Some(completed) =
            request.op.completed.filter(|_| request.op.began >= healed && request.is_answered())
        {
            *first = (*first).min(completed);
        }
    }
    first_response.into_values().max().unwrap_or(healed)
}

fn leaves_majority(fault: &FaultInterval, all: &[FaultInterval], n_nodes: usize) -> bool {
    let concurrent = all.iter().filter(|other| !other.is_provider_fault());
    let concurrent =
        concurrent.filter(|other| other.injected.0 <= fault.recovered && other.recovered >= fault.injected.0);
    let concurrent: Vec<_> = concurrent.collect();
    let targets: BTreeSet<&String> = concurrent.iter().flat_map(|other| &other.fault.nodes).collect();
    concurrent.iter().all(|other| !other.fault.nodes.is_empty()) && targets.len() * 2 < n_nodes
}
