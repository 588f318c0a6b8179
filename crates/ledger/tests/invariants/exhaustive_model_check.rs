//! Explores every run of a small cluster within fixed bounds. The ledger, nodes and checks are those of the
//! random runs.

use super::simulated_cluster::{Cluster, Delivery, Step, Verdict};
use super::simulated_node::Bug;
use quorate_ledger::{Availability, Kind};
use stateright::{Checker, HasDiscoveries, Model, Property};
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};
use std::hash::{Hash, Hasher};

/// The number of times that each kind of event may happen, over all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Bounds {
    /// Request arrivals.
    requests: u8,
    /// Messages that nodes send.
    messages: u8,
    /// Lost, late or repeated messages and responses.
    faults: u8,
    /// Crashes that keep the journal.
    crashes: u8,
    /// Crashes that lose it.
    lost_disks: u8,
    /// Expiries of sessions that are still running.
    expiries: u8,
}

/// A small cluster and the bounds of its runs.
#[derive(Clone, Copy, Debug)]
struct Scenario {
    n_nodes: usize,
    limit: u64,
    /// The amounts that a request may need.
    needs: &'static [u64],
    bounds: Bounds,
    bug: Option<Bug>,
}

/// The extra amount that nodes request beyond the needs of their queues.
const EXTRA: u64 = 1;

/// A cluster's state and its remaining bounds.
#[derive(Clone, Debug, PartialEq)]
struct ModelState {
    cluster: Cluster,
    left: Bounds,
    broken: Option<String>,
}

/// Hashes the whole state through its debug text.
impl Hash for ModelState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        write!(Text(hasher), "{self:?}").expect("a hasher takes everything");
    }
}

struct Text<'a, H>(&'a mut H);

impl<H: Hasher> fmt::Write for Text<'_, H> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.write(text.as_bytes());
        Ok(())
    }
}

/// Uses up one event of a bound. Returns `None` if none is left.
fn pay(left: &mut u8) -> Option<()> {
    *left = left.checked_sub(1)?;
    Some(())
}

impl Bounds {
    fn pay(&mut self, step: &Step) -> Option<()> {
        match step {
            Step::Arrive { .. } | Step::Reserve { .. } => pay(&mut self.requests),
            Step::RequestGrant { delivery, .. } | Step::Report { delivery, .. } => {
                pay(&mut self.messages)?;
                if *delivery == Delivery::Answered { Some(()) } else { pay(&mut self.faults) }
            }
            Step::Redeliver { .. } => pay(&mut self.faults),
            Step::Restart { .. } => pay(&mut self.crashes),
            Step::LoseDisk { .. } => pay(&mut self.lost_disks),
            Step::Expire { .. } => pay(&mut self.expiries),
            Step::ToggleOverdue { .. }
            | Step::LastCall { .. }
            | Step::Leave { .. }
            | Step::ReadReplica { .. }
            | Step::Serve { .. }
            | Step::Settle { .. }
            | Step::Overrun { .. }
            | Step::Overspend { .. }
            | Step::DeliverResponse { .. }
            | Step::Reopen { .. }
            | Step::Return { .. }
            | Step::Pass { .. }
            | Step::Raise { .. } => Some(()),
        }
    }
}

impl Scenario {
    fn steps_of(&self, node: usize, steps: &mut Vec<Step>) {
        steps.extend(self.needs.iter().map(|need| Step::Arrive { node, need: *need }));
        let fates = [Delivery::Answered, Delivery::AnswerLost, Delivery::AnswerLate, Delivery::Late];
        steps.extend(fates.map(|delivery| Step::RequestGrant { node, extra: EXTRA, delivery }));
        steps.extend([0, u64::MAX].map(|spent| Step::Settle { node, spent }));
        steps.extend([Step::ReadReplica { node }, Step::Serve { node }, Step::Return { node }]);
        steps.push(Step::Reserve { node, size: 1, headroom: 1 });
        steps.extend([Step::Restart { node }, Step::LoseDisk { node }, Step::Expire { node }]);
    }
}

impl Model for Scenario {
    type State = ModelState;
    type Action = Step;

    fn init_states(&self) -> Vec<ModelState> {
        let mut cluster = Cluster::new(Kind::Lifetime, self.limit, self.n_nodes);
        for node in &mut cluster.nodes {
            (node.bug, node.flags_overdue) = (self.bug, true);
        }
        vec![ModelState { cluster, left: self.bounds, broken: None }]
    }

    fn actions(&self, state: &ModelState, steps: &mut Vec<Step>) {
        if state.broken.is_some() {
            return;
        }
        (0..self.n_nodes).for_each(|node| self.steps_of(node, steps));
        let (copies, late) = state.cluster.in_transit();
        steps.extend((0..copies).map(|which| Step::Redeliver { which }));
        steps.extend((0..late).map(|which| Step::DeliverResponse { which }));
    }

    fn next_state(&self, state: &ModelState, step: Step) -> Option<ModelState> {
        let mut next = state.clone();
        next.left.pay(&step)?;
        next.cluster.take(&step);
        if let Step::Arrive { node, .. } = step {
            // Every request is a last call at once, so that denials occur within few steps.
            next.cluster.take(&Step::LastCall { node });
        }
        if next.cluster == state.cluster {
            return None;
        }
        next.broken = next.cluster.check().and_then(|()| next.check_the_end()).err();
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("G1", |_, state: &ModelState| !state.breaks("G1")),
            Property::always("G2", |_, state: &ModelState| !state.breaks("G2")),
            Property::always("I1", |_, state: &ModelState| !state.breaks("I1")),
            Property::always("I3", |_, state: &ModelState| !state.breaks("I3")),
            Property::always("I4", |_, state: &ModelState| !state.breaks("I4")),
            Property::always("I5", |_, state: &ModelState| !state.breaks("I5")),
            Property::always("I6", |_, state: &ModelState| !state.breaks("I6")),
            Property::sometimes("all is billed", |_, state: &ModelState| state.cluster.is_all_billed()),
            Property::sometimes("a request is denied", |_, state: &ModelState| state.denies(|_| true)),
            Property::sometimes("a round denies a request", |_, state: &ModelState| {
                state.denies(|outcome| matches!(outcome, Availability::Held { .. }))
            }),
            Property::sometimes("something is in doubt", |_, state: &ModelState| {
                !state.cluster.in_doubt().is_zero()
            }),
            Property::sometimes("a crash is charged", |_, state: &ModelState| {
                !state.cluster.crash_charged().is_zero()
            }),
        ]
    }
}

impl ModelState {
    /// Checks I5 once no message is left to send.
    fn check_the_end(&self) -> Verdict {
        if self.left.messages > 0 { Ok(()) } else { self.cluster.clone().check_quiescence() }
    }

    fn denies(&self, how: impl Fn(Availability) -> bool) -> bool {
        self.cluster.denials().any(how)
    }

    fn breaks(&self, id: &str) -> bool {
        self.broken.as_ref().is_some_and(|text| text.starts_with(id))
    }
}

impl Bounds {
    /// Returns bounds without faults. A debug build is ten times slower, so it gets one message fewer.
    const fn of(requests: u8, messages: u8) -> Self {
        let messages = if cfg!(debug_assertions) { messages - 1 } else { messages };
        Self { requests, messages, faults: 0, crashes: 0, lost_disks: 0, expiries: 0 }
    }
}

/// Two nodes and two requests, of which only one fits the limit.
const TWO: Scenario = Scenario { n_nodes: 2, limit: 3, needs: &[2], bounds: Bounds::of(2, 3), bug: None };

/// Explores all states. Asserts that every invariant holds and that each `reachable` property occurs.
fn explore(text: &str, scenario: Scenario, reachable: &[&'static str]) {
    let checker = scenario.checker().spawn_bfs().join();
    let (states, depth) = (checker.unique_state_count(), checker.max_depth());
    log(format_args!("{text}: {states} states, at most {depth} steps"));
    for path in checker.discoveries().into_values() {
        let broken = path.last_state().broken.clone();
        assert_eq!(broken, None, "{text}: after {:?}", path.into_actions());
    }
    for name in reachable {
        assert!(checker.discovery(name).is_some(), "{text}: unreachable: {name}");
    }
}

#[expect(clippy::print_stdout, reason = "with --nocapture, how much was explored")]
fn log(text: fmt::Arguments<'_>) {
    println!("{text}");
}

#[test]
fn all_lives_of_two_nodes() {
    let scenario = Scenario { bounds: Bounds::of(2, 4), ..TWO };
    explore("two nodes", scenario, &["all is billed", "a request is denied"]);
}

#[test]
fn all_lives_of_three_nodes() {
    explore("three nodes", Scenario { n_nodes: 3, ..TWO }, &["a request is denied"]);
}

#[test]
fn all_lives_of_a_request_that_needs_what_another_one_has() {
    let scenario = Scenario { limit: 2, bounds: Bounds::of(2, 5), ..TWO };
    explore("rounds", scenario, &["a round denies a request"]);
}

#[test]
fn all_lives_with_a_message_that_is_lost_late_or_repeated() {
    let bounds = Bounds { faults: 1, ..TWO.bounds };
    explore("a fault of the network", Scenario { bounds, ..TWO }, &["a request is denied"]);
}

#[test]
fn all_lives_with_a_crash() {
    let bounds = Bounds { crashes: 1, ..TWO.bounds };
    explore("a crash", Scenario { bounds, ..TWO }, &["a crash is charged"]);
}

#[test]
fn all_lives_with_a_lost_disk() {
    let bounds = Bounds { lost_disks: 1, ..TWO.bounds };
    explore("a lost disk", Scenario { bounds, ..TWO }, &["something is in doubt"]);
}

#[test]
fn all_lives_with_a_session_that_is_declared_dead() {
    let bounds = Bounds { expiries: 1, ..TWO.bounds };
    explore("an expiry", Scenario { bounds, ..TWO }, &["something is in doubt"]);
}

/// Asserts that the checker finds a violation of invariant `id` when nodes have this bug.
fn find(id: &'static str, bug: Bug, scenario: Scenario) {
    let first = HasDiscoveries::AnyOf(BTreeSet::from([id]));
    let scenario = Scenario { bug: Some(bug), ..scenario };
    let checker = scenario.checker().finish_when(first).spawn_bfs().join();
    let path = checker.discovery(id).unwrap_or_else(|| panic!("{bug:?} breaks {id}, and it is not found"));
    let broken = path.last_state().broken.clone();
    log(format_args!("{bug:?}, {broken:?}: {:?}", path.into_actions()));
}

#[test]
fn each_planted_node_bug_is_found() {
    let two_messages = Bounds { messages: 2, ..TWO.bounds };
    let crash = Scenario { bounds: Bounds { crashes: 1, ..two_messages }, ..TWO };
    find("I3", Bug::JournalsTooLate, crash);
    find("I3", Bug::KeepsItsGrants, crash);
    find("I5", Bug::ReportsDifferences, Scenario { limit: 8, bounds: two_messages, ..TWO });
    let two_rounds = Bounds { requests: 1, messages: 5, ..two_messages };
    find("G2", Bug::KeepsWhatIsRecalled, Scenario { needs: &[3], bounds: two_rounds, ..TWO });
}
