//! Checks M1, M3, M4 and M6 over random sequences of joins, failures, plans and autopilot actions.

use crate::cluster_fixture::{Cluster, id};
use proptest::prelude::*;
use quorate_domain::NodeId;
use quorate_membership::{
    AutopilotAction, Change, ChangeRequest, Command, Mode, Outcome, Plan, Rejection, Successor,
};
use std::collections::BTreeSet;

#[derive(Clone, Debug)]
enum Step {
    Admit(u8),
    Silence(u64, u64),
    Recover(u64),
    Request(ChangeRequest),
    Stale(ChangeRequest),
    Drained(u64),
    Autopilot,
    Target(u32, bool),
}

fn request() -> impl Strategy<Value = ChangeRequest> {
    let node = || (1..12_u64).prop_map(id);
    prop_oneof![
        node().prop_map(|node| ChangeRequest::Drain(node, None)),
        node().prop_map(ChangeRequest::Undrain),
        node().prop_map(ChangeRequest::Remove),
        node().prop_map(|node| ChangeRequest::Replace(node, Successor::Anyone)),
        node().prop_map(ChangeRequest::Stay),
        node().prop_map(ChangeRequest::ConfirmOff),
        (node(), proptest::option::of(node())).prop_map(|(new, old)| ChangeRequest::Promote(new, old)),
        node().prop_map(ChangeRequest::Demote),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => (0..4_u8).prop_map(Step::Admit),
        2 => (1..12_u64, 0..30_u64).prop_map(|(node, hours)| Step::Silence(node, hours)),
        3 => (1..12_u64).prop_map(Step::Recover),
        4 => request().prop_map(Step::Request),
        1 => request().prop_map(Step::Stale),
        1 => (1..12_u64).prop_map(Step::Drained),
        5 => Just(Step::Autopilot),
        1 => (1..9_u32, any::<bool>()).prop_map(|(target, paused)| Step::Target(target, paused)),
    ]
}

/// Returns whether the plan warns of a temporary loss of quorum, which draining a single voter may cause.
fn warns_of_lost_quorum(plan: &Plan) -> bool {
    plan.checks.iter().any(|check| check.text.starts_with("there is no quorum while"))
}

struct Checker {
    cluster: Cluster,
    ids: BTreeSet<u64>,
}

impl Checker {
    fn run_step(&mut self, step: Step) {
        let last = self.cluster.table.issued_ids().count();
        match step {
            Step::Admit(zone) => self.cluster.admit(Some(["a", "b", "c", "d"][usize::from(zone)])),
            Step::Silence(node, hours) if self.is_member(node) && id(node) != self.cluster.view.leader => {
                self.cluster.silence(node, hours);
            }
            Step::Recover(node) if self.is_member(node) => {
                let healthy = self.cluster.view.nodes[&self.cluster.view.leader];
                self.cluster.view.nodes.insert(id(node), healthy);
            }
            Step::Silence(..) | Step::Recover(_) => {}
            Step::Request(request) => self.request(&request),
            Step::Stale(request) => self.apply_stale_plan(&request),
            Step::Drained(node) if self.is_member(node) => self.cluster.finish_drain(node),
            Step::Drained(_) => {}
            Step::Autopilot => self.run_autopilot(),
            Step::Target(target, paused) => self.cluster.set_autopilot(|settings| {
                settings.target = target;
                settings.mode = if paused { Mode::Paused } else { Mode::Active };
            }),
        }
        self.sync_raft_voters();
        let given = self.cluster.table.issued_ids().skip(last);
        given.for_each(|node| assert!(self.ids.insert(node.get()), "M1: id {node} was given twice"));
    }

    fn is_member(&self, node: u64) -> bool {
        self.cluster.table.get(id(node)).is_some()
    }

    fn request(&mut self, request: &ChangeRequest) {
        let Ok(plan) = self.cluster.plan(request) else { return };
        let Some(change) = plan.change.clone().filter(|_| plan.refusals().next().is_none()) else { return };
        let (before, had_quorum) = (self.cluster.table.voters().clone(), self.has_quorum_after_drains());
        assert_eq!(self.cluster.change(change), Outcome::Done, "a safe plan must apply: {plan:?}");
        if had_quorum && !warns_of_lost_quorum(&plan) {
            assert!(self.has_quorum_after_drains(), "M6: a quorum must outlive the drained nodes: {plan:?}");
        }
        assert_eq!(*self.cluster.table.voters(), plan.voters_after, "M4: the voters are those of the plan");
        assert!(self.cluster.table.voters().len() % 2 == 1, "{plan:?}");
        if before != plan.voters_after {
            assert!(self.has_quorum(&before) && self.has_quorum(&plan.voters_after), "{plan:?}");
        }
    }

    fn has_quorum(&self, voters: &BTreeSet<NodeId>) -> bool {
        voters.iter().filter(|voter| self.cluster.view.reaches(**voter)).count() * 2 > voters.len()
    }

    /// Returns whether a majority remains once all draining and drained nodes are stopped.
    fn has_quorum_after_drains(&self) -> bool {
        let (table, voters) = (&self.cluster.table, self.cluster.table.voters());
        let serves = |voter: &&NodeId| table.get(**voter).unwrap().standing.is_serving();
        voters.iter().filter(serves).filter(|voter| self.cluster.view.reaches(**voter)).count() * 2
            > voters.len()
    }

    /// Checks that a plan is rejected if the membership changes before it is applied.
    fn apply_stale_plan(&mut self, request: &ChangeRequest) {
        let Ok(plan) = self.cluster.plan(request) else { return };
        let Some(change) = plan.change else { return };
        self.cluster.admit(None);
        let by = quorate_membership::Requester { actor: "bob".to_owned(), reason: None };
        let order = quorate_membership::ConditionalChange { expected: plan.revision, by, change };
        let before = self.cluster.table.clone();
        let outcome = self.cluster.table.apply(crate::cluster_fixture::NOW, Command::Change(order));
        let revision = before.revision();
        assert_eq!(outcome, Outcome::Rejected(Rejection::Conflict { expected: plan.revision, revision }));
        assert_eq!(self.cluster.table, before, "M4: a stale plan must change nothing");
    }

    fn run_autopilot(&mut self) {
        for _ in 0..20 {
            let Some(AutopilotAction { change, .. }) = self.cluster.action() else { return };
            let (before, had_quorum) = (self.cluster.table.voters().clone(), self.has_quorum_after_drains());
            assert_eq!(self.cluster.change(change.clone()), Outcome::Done);
            assert!(!had_quorum || self.has_quorum_after_drains(), "{change:?}");
            let after = self.cluster.table.voters();
            assert!(after == &before || after.len() % 2 == 1, "M3: {before:?} → {after:?}");
            assert!([&before, after].into_iter().all(|voters| self.has_quorum(voters)), "M3: {change:?}");
            if let Change::Remove { node, .. } = change {
                assert_ne!(
                    Some(node),
                    Some(self.cluster.view.leader).filter(|leader| self.cluster.table.get(*leader).is_some())
                );
            }
            self.sync_raft_voters();
        }
        panic!("the autopilot does not converge");
    }

    /// Updates Raft's voters from the table, and elects a reachable voter if the leader has lost its vote.
    fn sync_raft_voters(&mut self) {
        self.cluster.sync_raft_voters();
        let (table, view) = (&self.cluster.table, &mut self.cluster.view);
        view.nodes.retain(|node, _| table.get(*node).is_some());
        if !view.voters.contains(&view.leader) {
            let healthy = table.voters().iter().find(|voter| view.reaches(**voter));
            view.leader = *healthy.expect("a change leaves a quorum that is reachable");
        }
        assert!(table.voters().iter().all(|voter| table.get(*voter).is_some()));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    fn voter_changes_are_safe_in_any_order(steps in proptest::collection::vec(step(), 1..60)) {
        let mut checker = Checker { cluster: Cluster::new(), ids: BTreeSet::from([1]) };
        steps.into_iter().for_each(|step| checker.run_step(step));
    }
}
