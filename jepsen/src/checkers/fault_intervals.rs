//! Describes each fault for the checkers: its interval, its targets and its possible consequences.
//!
//! The history gives each fault an [`Effect`]. The few consequences that depend on the nemesis itself are
//! also defined here.

use super::MILLISECOND;
use super::request_joined_with_bill::ClientRequest;
use crate::history::event_payload_types::{Effect, Fault};
use crate::history::pair_invocations_with_completions::{Operation, Outcome};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The time within which another node becomes leader. It allows for several elections (`election_ms`) on a
/// busy machine.
const REELECTION: u64 = 2_000 * MILLISECOND;

/// A fault and its timing. `injected` and `healed` each hold the time from which the step may have taken
/// effect, and the time by which it certainly had.
#[derive(Debug)]
pub(crate) struct FaultInterval {
    pub(crate) index: usize,
    pub(crate) fault: Fault,
    pub(crate) injected: (u64, u64),
    /// Both times are `u64::MAX` if the fault was never healed.
    pub(crate) healed: (u64, u64),
    /// The time by which every target had answered a request again. A target that never did counts with its
    /// recovery deadline.
    pub(crate) recovered: u64,
    /// Whether a majority of nodes was unaffected by this fault and all concurrent ones.
    leaves_majority: bool,
}

impl FaultInterval {
    /// Returns whether the injection certainly succeeded. A failed one may still have had a partial effect.
    pub(crate) const fn was_injected(&self) -> bool {
        self.injected.1 < u64::MAX
    }

    /// Returns whether the fault targets `node`. A fault that names no nodes targets all.
    pub(crate) fn targets(&self, node: &str) -> bool {
        self.fault.nodes.is_empty() || self.fault.nodes.iter().any(|target| target == node)
    }

    /// Returns whether the fault can make `request` fail, if the two overlap.
    pub(crate) fn may_fail(&self, request: &ClientRequest) -> bool {
        let is_of_node = request.op.node.as_ref().is_none_or(|node| self.targets(node));
        self.fault.effect != Effect::Hindered && is_of_node
    }

    /// Returns whether the fault may have been active between `from` and `to`.
    pub(crate) const fn overlaps(&self, from: u64, to: u64) -> bool {
        self.injected.0 <= to && self.healed.1 >= from
    }

    /// Returns whether the fault can kill processes.
    pub(crate) const fn may_kill(&self) -> bool {
        matches!(self.fault.effect, Effect::Crashed | Effect::Lost)
    }

    /// Returns whether the fault can leave its targets' grants in doubt, because their disks are lost or they
    /// are declared dead.
    pub(crate) const fn leaves_doubt(&self) -> bool {
        matches!(self.fault.effect, Effect::Lost | Effect::Doubted)
    }

    /// Returns the intervals in which the fault may cut `node` off from the ledger. A fault on a minority of
    /// other nodes costs only an election at its start and another at its end.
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

    /// Returns whether the fault affects only the provider or the route to it, and leaves the nodes and the
    /// ledger healthy.
    pub(crate) fn is_provider_fault(&self) -> bool {
        self.fault.nemesis == "provider"
    }

    /// Returns the token count that the fault makes the provider report for each response, regardless of its
    /// bill. Returns 0 if the provider is truthful.
    pub(crate) fn tokens_claimed(&self) -> u64 {
        let lie = self.fault.detail.pointer("/misbehave/changes/usage/lie").and_then(Value::as_object);
        lie.into_iter().flatten().filter_map(|(_, tokens)| tokens.as_u64()).sum()
    }

    /// Returns whether the targets' processes have certainly ended once the fault is injected. A process with
    /// a full disk may keep running.
    pub(crate) fn surely_ends_processes(&self) -> bool {
        ["kill", "restart", "upgrade", "power"].contains(&self.fault.nemesis.as_str())
    }

    /// Returns whether the fault asks nodes to stop.
    pub(crate) fn stops(&self) -> bool {
        ["restart", "upgrade", "membership"].contains(&self.fault.nemesis.as_str())
    }

    /// Returns whether the fault explains a node's exit code (docs/errors/README.md).
    pub(crate) fn explains(&self, code: i32) -> bool {
        match self.fault.nemesis.as_str() {
            "disk" => [70, 71].contains(&code),
            // A write can fail just before the process loses power too.
            "power" => code == 70,
            "upgrade" => code == 75,
            "clock" => code == 76,
            // The node is removed, or returns with a new or corrupted disk.
            "membership" => (70..80).contains(&code),
            _ => false,
        }
    }
}

/// Pairs each `break` operation with its `heal`, in order of invocation.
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
    // A failed injection may have had a partial effect.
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
