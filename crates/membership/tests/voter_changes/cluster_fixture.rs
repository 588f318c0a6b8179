//! A test cluster: a membership table and the leader's view of it, without Raft or a network.

use quorate_domain::{BootId, ClusterId, LogTime, NodeId, Secret, Span};
use quorate_membership::{
    Admission, AutopilotAction, AutopilotSettings, CAUGHT_UP_LAG, Change, ChangeRequest, Command,
    ConditionalChange, Founding, LeaderView, Levels, Membership, NewToken, NodeStarted, NodeView, Outcome,
    Plan, Profile, Rejection, Report, Requester, Root, StorageId, TokenId, VoterCount, autopilot_action,
};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const NOW: LogTime = LogTime::from_millis(1_000);
const HOUR: u64 = 3_600_000;

pub(crate) struct Cluster {
    pub(crate) table: Membership,
    pub(crate) view: LeaderView,
}

pub(crate) fn id(node: u64) -> NodeId {
    NodeId::new(node)
}

pub(crate) fn set<const N: usize>(nodes: [u64; N]) -> BTreeSet<NodeId> {
    nodes.map(NodeId::new).into()
}

fn profile(storage: u64, zone: Option<&str>) -> Profile {
    Profile {
        name: None,
        zone: zone.map(|zone| zone.parse().unwrap()),
        peer_address: format!("10.0.0.{storage}:7000"),
        admin_address: format!("10.0.0.{storage}:8081"),
        release: "1".to_owned(),
        levels: Levels::OURS,
    }
}

impl Cluster {
    /// Creates a cluster of node 1 alone.
    pub(crate) fn new() -> Self {
        let root = Root { certificate: vec![1], key: Secret::new(vec![1; 32]), since: NOW, until: NOW };
        let (cluster, storage, trusted) = (ClusterId::new(9), StorageId::new(1), root.id());
        let (profile, boot) = (profile(1, None), BootId::new(1));
        let mut table = Membership::default();
        table.apply(NOW, Command::Found(Founding { cluster, storage, profile, root, starts: 1, boot }));
        let (token, until, actor) = (TokenId::new(1), LogTime::from_millis(u64::MAX), "ann".to_owned());
        let new = NewToken { token, digest: [0; 32], until, uses: 999, actor, root: trusted };
        table.apply(NOW, Command::CreateToken(new));
        let mut view =
            LeaderView { leader: id(1), voters: set([1]), nodes: BTreeMap::new(), unfit: BTreeMap::new() };
        view.nodes.insert(id(1), healthy());
        Self { table, view }
    }

    /// Creates a cluster of `nodes` nodes, of which the first `voters` vote.
    pub(crate) fn of(nodes: u64, voters: u64) -> Self {
        let mut cluster = Self::new();
        (2..=nodes).for_each(|_| cluster.admit(None));
        cluster.set_voters((1..=voters).map(id).collect());
        cluster
    }

    /// Admits the next node, reachable and caught up.
    pub(crate) fn admit(&mut self, zone: Option<&str>) {
        let storage = self.table.issued_ids().count() as u64 + 1;
        let (token, profile) = (TokenId::new(1), profile(storage, zone));
        let admission = Admission { token, storage: StorageId::new(storage), profile, key: [0; 32] };
        let Outcome::Admitted(node) = self.table.apply(NOW, Command::Admit(admission)) else { return };
        self.view.nodes.insert(node, healthy());
    }

    /// Reports a new start of a node.
    pub(crate) fn start(&mut self, node: u64) {
        let record = self.table.get(id(node)).unwrap();
        let (storage, profile, starts) = (record.storage, record.profile.clone(), record.starts + 1);
        let started = NodeStarted { node: id(node), storage, starts, boot: BootId::new(starts), profile };
        assert_eq!(self.table.apply(NOW, Command::Introduce(started)), Outcome::Done);
    }

    pub(crate) fn change(&mut self, change: Change) -> Outcome {
        let by = Requester { actor: "ann".to_owned(), reason: None };
        let order = ConditionalChange { expected: self.table.revision(), by, change };
        self.table.apply(NOW, Command::Change(order))
    }

    /// Makes Raft's voters those of the table.
    pub(crate) fn sync_raft_voters(&mut self) {
        self.view.voters = self.table.voters().clone();
    }

    pub(crate) fn set_voters(&mut self, voters: BTreeSet<NodeId>) {
        assert_eq!(self.change(Change::Seat { voters }), Outcome::Done);
        self.sync_raft_voters();
    }

    pub(crate) fn set_autopilot(&mut self, change: impl FnOnce(&mut AutopilotSettings)) {
        let mut settings = *self.table.autopilot();
        change(&mut settings);
        assert_eq!(self.change(Change::Autopilot(settings)), Outcome::Done);
    }

    pub(crate) fn silence(&mut self, node: u64, hours: u64) {
        let silent = Span::from_millis(hours * HOUR);
        self.view.nodes.insert(id(node), NodeView { lag: Some(9_999), silent, caught_up: None });
    }

    pub(crate) fn mark_catching_up(&mut self, node: u64) {
        let peer = NodeView { lag: Some(CAUGHT_UP_LAG), silent: Span::default(), caught_up: None };
        self.view.nodes.insert(id(node), peer);
    }

    /// Reports that a node has finished its drain.
    pub(crate) fn finish_drain(&mut self, node: u64) {
        let boot = self.table.get(id(node)).unwrap().boot;
        self.table.apply(NOW, Command::Report { node: id(node), boot, report: Report::Drained });
    }

    pub(crate) fn drain(&mut self, node: u64) {
        assert_eq!(self.change(Change::Drain { node: id(node), within: None }), Outcome::Done);
        self.finish_drain(node);
    }

    pub(crate) fn count_voters(&self) -> VoterCount {
        self.view.count_voters(&self.table, self.table.voters())
    }

    pub(crate) fn action(&self) -> Option<AutopilotAction> {
        self.action_after(0)
    }

    /// Returns the autopilot's action `millis` after the time of all commands.
    pub(crate) fn action_after(&self, millis: u64) -> Option<AutopilotAction> {
        autopilot_action(&self.table, &self.view, NOW.plus(Span::from_millis(millis)))
    }

    /// Applies the autopilot's actions until it has none, and returns the voters after each.
    pub(crate) fn run_autopilot(&mut self) -> Vec<BTreeSet<NodeId>> {
        let mut history = Vec::new();
        while let Some(AutopilotAction { change, .. }) = self.action() {
            assert_eq!(self.change(change), Outcome::Done);
            self.sync_raft_voters();
            history.push(self.table.voters().clone());
            assert!(history.len() < 20, "the autopilot must converge: {history:?}");
        }
        history
    }

    pub(crate) fn plan(&self, request: &ChangeRequest) -> Result<Plan, Rejection> {
        Plan::of(&self.table, &self.view, request)
    }
}

pub(crate) fn refusals(cluster: &Cluster, request: &ChangeRequest) -> Vec<String> {
    cluster.plan(request).unwrap().refusals().map(str::to_owned).collect()
}

fn healthy() -> NodeView {
    NodeView { lag: Some(0), silent: Span::default(), caught_up: Some(Span::from_millis(10_000)) }
}
