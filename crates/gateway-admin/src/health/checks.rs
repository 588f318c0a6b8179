//! The health checks behind the probes, as pure functions of a [`NodeHealth`].

use quorate_gateway_replica::ClusterStatus;
use quorate_membership::internal::Readiness;
use quorate_membership::{DiskPressure, Unfit, VoterCount};
use serde::Serialize;
use std::time::Duration;

/// A node's view of itself and its cluster at one moment.
#[derive(Clone, Debug)]
pub(crate) struct NodeHealth {
    pub(crate) status: ClusterStatus,
    pub(crate) strength: VoterCount,
    /// The time left on the lease, which a majority has confirmed.
    pub(crate) lease_left: Duration,
    /// The time since the lease expired. `None` if it is valid, or if the node never had one.
    pub(crate) lease_expired_for: Option<Duration>,
    /// Whether the lease is valid and the log commits its entries.
    pub(crate) has_working_log: bool,
    pub(crate) readiness: Readiness,
    pub(crate) session: Session,
    pub(crate) is_draining: bool,
}

/// The state of the ledger session that a node needs to spend budgets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Session {
    Open,
    Missing,
    /// Recording a start ends any drain, so a node that was ready before that could lose an operator's.
    StartNotRecorded,
}

/// The result of one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CheckState {
    Ok,
    /// The check needs attention, but the probe still passes.
    Degraded,
    Failed,
}

/// A named check with its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Check {
    name: &'static str,
    state: CheckState,
    detail: String,
}

/// The checks of one probe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report(Vec<Check>);

/// The cluster's quorum and failure tolerance, as reported by `/clusterz` and `GET /cluster`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Quorum {
    pub(crate) verdict: &'static str,
    pub(crate) voters: usize,
    pub(crate) voters_heard: usize,
    /// The number of further voters that may fail; see [`VoterCount::tolerance`].
    pub(crate) tolerance: i64,
    pub(crate) leader: Option<u64>,
}

impl Check {
    pub(crate) fn new(name: &'static str, state: CheckState, detail: impl Into<String>) -> Self {
        Self { name, state, detail: detail.into() }
    }
}

impl Report {
    /// Returns the worst state among the checks.
    pub(crate) fn state(&self) -> CheckState {
        self.0.iter().map(|check| check.state).max().unwrap_or(CheckState::Ok)
    }

    pub(crate) fn checks(&self) -> &[Check] {
        &self.0
    }

    /// Formats one check per line: all of them, or only the failed ones.
    pub(crate) fn lines(&self, all: bool) -> String {
        let listed = self.0.iter().filter(|check| all || check.state == CheckState::Failed);
        listed.map(Check::line).collect()
    }
}

impl Check {
    fn line(&self) -> String {
        let mark = match self.state {
            CheckState::Ok => '+',
            CheckState::Degraded => '!',
            CheckState::Failed => '-',
        };
        format!("[{mark}] {} {}\n", self.name, self.detail)
    }
}

impl Quorum {
    /// Computes the verdict.
    pub(crate) fn new(status: &ClusterStatus, strength: VoterCount, has_working_log: bool) -> Self {
        let VoterCount { voters, reachable: voters_heard, .. } = strength;
        let tolerance = strength.tolerance();
        let verdict = match status.leader {
            None => "no_quorum",
            Some(_) if !has_working_log => "no_quorum",
            Some(_) if !status.differs_from.is_empty() => "replicas_differ",
            Some(_) if tolerance < 1 => "no_tolerance",
            Some(_) if voters_heard < voters => "degraded",
            Some(_) => "healthy",
        };
        let leader = status.leader.map(quorate_domain::NodeId::get);
        Self { verdict, voters, voters_heard, tolerance, leader }
    }
}

impl From<Vec<Check>> for Report {
    fn from(checks: Vec<Check>) -> Self {
        Self(checks)
    }
}

/// Returns the report of a node that is not in a cluster.
pub(crate) fn not_a_member() -> Report {
    Report(vec![Check::new("member", CheckState::Failed, "this node is not in a cluster yet")])
}

/// Returns the liveness report. It always passes: a response proves that the runtime still runs tasks.
pub(crate) fn live() -> Report {
    Report(vec![Check::new("process", CheckState::Ok, "responding")])
}

impl NodeHealth {
    /// Checks that the node has caught up with the log since it started.
    pub(crate) fn startup(&self) -> Report {
        let applied = self.status.applied.unwrap_or(0);
        let caught_up = if self.lease_expired_for.is_some() || !self.lease_left.is_zero() {
            Check::new("caught_up", CheckState::Ok, format!("applied {applied}"))
        } else {
            let known = self.status.last_log.unwrap_or(0).max(self.status.committed.unwrap_or(0));
            let reason = match self.status.leader {
                _ if !self.status.takes_part => {
                    "its data directory was copied or moved here: it stays out of Raft until most other \
                     nodes know"
                        .to_owned()
                }
                Some(leader) => format!("node {leader} is the leader"),
                None => "no leader yet, so the commit index is unknown".to_owned(),
            };
            Check::new(
                "caught_up",
                CheckState::Failed,
                format!("applied {applied} of {known} known; {reason}"),
            )
        };
        Report(vec![Check::new("member", CheckState::Ok, format!("node {}", self.status.node)), caught_up])
    }

    /// Checks whether a load balancer should send requests here.
    ///
    /// An expired lease or a stalled disk fails it only if a peer may do better, or if the lease stays away
    /// (docs/adr/0029-what-ready-means.md).
    pub(crate) fn ready(&self) -> Report {
        let draining = if self.is_draining {
            Check::new("draining", CheckState::Failed, "this node is draining")
        } else {
            Check::new("draining", CheckState::Ok, "no")
        };
        let session = match self.session {
            Session::Open => Check::new("session", CheckState::Ok, "open"),
            Session::Missing => Check::new("session", CheckState::Failed, "no ledger session yet"),
            Session::StartNotRecorded => {
                Check::new("session", CheckState::Failed, "this start is not recorded yet")
            }
        };
        let lease = self.lease();
        Report(vec![draining, session, lease, self.leader(CheckState::Degraded), self.clock(), self.stall()])
    }

    /// Checks whether admin changes would be accepted.
    pub(crate) fn admin(&self) -> Report {
        let confirmed = self.quorum_check("confirmed");
        let disk = match self.status.disk {
            None => Check::new("disk", CheckState::Ok, "not checked yet"),
            Some(disk) => {
                let used = format!("{} % used", disk.used_permille / 10);
                match disk.fill {
                    DiskPressure::Ample => Check::new("disk", CheckState::Ok, used),
                    DiskPressure::Filling | DiskPressure::Scarce => {
                        Check::new("disk", CheckState::Degraded, used)
                    }
                    DiskPressure::ReadOnly => Check::new(
                        "disk",
                        CheckState::Failed,
                        format!("{used}: this node rejects admin changes"),
                    ),
                }
            }
        };
        Report(vec![self.leader(CheckState::Failed), confirmed, disk, self.clock()])
    }

    /// Checks that the cluster has a quorum and would keep it if one more voter failed.
    pub(crate) fn cluster(&self) -> (Quorum, Report) {
        let quorum = Quorum::new(&self.status, self.strength, self.has_working_log);
        let leader = self.leader(CheckState::Failed);
        let confirmed = self.quorum_check("quorum");
        let state = if quorum.tolerance > 0 { CheckState::Ok } else { CheckState::Failed };
        let replicas = match self.status.differs_from.as_slice() {
            [] => Check::new("replicas", CheckState::Ok, "no divergence found"),
            nodes => Check::new("replicas", CheckState::Failed, format!("state differs on nodes {nodes:?}")),
        };
        (
            quorum,
            Report(vec![
                leader,
                confirmed,
                Check::new("tolerance", state, self.strength.describe("reachable")),
                replicas,
            ]),
        )
    }

    fn leader(&self, state_if_missing: CheckState) -> Check {
        match self.status.leader {
            Some(leader) if self.lease_left.is_zero() => Check::new(
                "leader",
                state_if_missing,
                format!("last known: node {leader}, not confirmed by a majority"),
            ),
            Some(leader) => Check::new("leader", CheckState::Ok, format!("node {leader}")),
            None => Check::new("leader", state_if_missing, "unknown"),
        }
    }

    fn lease(&self) -> Check {
        let (state, detail) = match (self.describe_lease(), self.readiness) {
            (Ok(detail), _) => (CheckState::Ok, detail),
            (Err(detail), Readiness::NoQuorum) => (CheckState::Failed, detail),
            (Err(detail), Readiness::NoLease(peer)) => {
                (CheckState::Failed, format!("{detail}; node {peer} has a lease"))
            }
            (Err(_), Readiness::Ready | Readiness::StalledDisk(_)) => {
                (CheckState::Degraded, "expired, but no peer does better: requests wait".to_owned())
            }
        };
        Check::new("lease", state, detail)
    }

    fn quorum_check(&self, name: &'static str) -> Check {
        match self.describe_lease() {
            Ok(_) if !self.has_working_log => Check::new(
                name,
                CheckState::Failed,
                "the log is stalled: a majority responds, but stores no entries",
            ),
            Ok(detail) => Check::new(name, CheckState::Ok, detail),
            Err(detail) => Check::new(name, CheckState::Failed, detail),
        }
    }

    fn describe_lease(&self) -> Result<String, String> {
        if !self.lease_left.is_zero() {
            return Ok(format!(
                "confirmed by a majority, valid for another {} ms",
                self.lease_left.as_millis()
            ));
        }
        Err(match self.lease_expired_for {
            Some(elapsed) => format!("expired {} s ago: no contact with a majority since", elapsed.as_secs()),
            None => "not confirmed by a majority yet".to_owned(),
        })
    }

    fn clock(&self) -> Check {
        match (self.status.clock_skew_ms, self.status.unfit) {
            (Some(ms), Some(Unfit::Clock)) => Check::new(
                "clock",
                CheckState::Degraded,
                format!("{ms} ms ahead of most other nodes: this node should not lead"),
            ),
            (Some(ms), _) => {
                Check::new("clock", CheckState::Ok, format!("{ms} ms ahead of most other nodes"))
            }
            (None, _) => Check::new("clock", CheckState::Ok, "not compared with a majority"),
        }
    }

    fn stall(&self) -> Check {
        if let Readiness::StalledDisk(peer) = self.readiness {
            return Check::new(
                "writes",
                CheckState::Failed,
                format!("its disk is stalled, and that of node {peer} is not"),
            );
        }
        match self.status.unfit {
            Some(unfit @ Unfit::Stall) => Check::new("writes", CheckState::Degraded, unfit.to_string()),
            Some(Unfit::Disk | Unfit::Clock) | None => Check::new("writes", CheckState::Ok, "not stalled"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::NodeId;
    use quorate_gateway_replica::MemberStatus;
    use quorate_membership::Presence::{self, Leaving, Missing, Staying};
    use quorate_membership::{DiskUse, Membership};

    fn member(node: u64, silent_ms: Option<u64>) -> MemberStatus {
        MemberStatus {
            node: NodeId::new(node),
            peer_address: String::new(),
            is_voter: true,
            lag: None,
            equal_at: None,
            silent_ms,
            clock_ahead_ms: None,
            unfit: None,
            disk: None,
            requests: None,
        }
    }

    fn health(others: [Presence; 2]) -> NodeHealth {
        let status = ClusterStatus {
            cluster: String::new(),
            node: NodeId::new(1),
            leader: Some(NodeId::new(2)),
            term: 1,
            last_log: Some(9),
            committed: Some(8),
            applied: Some(8),
            snapshot: None,
            history: None,
            differs_from: Vec::new(),
            broken_invariant: None,
            takes_part: true,
            unfit: None,
            disk: None,
            clock_skew_ms: None,
            members: Vec::new(),
        };
        NodeHealth {
            status,
            strength: [Staying].into_iter().chain(others).collect(),
            lease_left: Duration::from_secs(1),
            lease_expired_for: None,
            has_working_log: true,
            readiness: Readiness::Ready,
            session: Session::Open,
            is_draining: false,
        }
    }

    fn partitioned() -> NodeHealth {
        let mut health = health([Missing, Missing]);
        health.status.leader = None;
        health.lease_left = Duration::ZERO;
        (health.has_working_log, health.readiness) = (false, Readiness::NoQuorum);
        health.lease_expired_for = Some(Duration::from_secs(3));
        health
    }

    #[test]
    fn tolerance_is_the_number_of_reachable_voters_beyond_a_majority() {
        let assess = |others| {
            let (quorum, report) = health(others).cluster();
            (quorum.verdict, quorum.tolerance, report.state())
        };
        assert_eq!(assess([Staying, Staying]), ("healthy", 1, CheckState::Ok));
        assert_eq!(assess([Staying, Missing]), ("no_tolerance", 0, CheckState::Failed));
        assert_eq!(assess([Staying, Leaving]), ("no_tolerance", 0, CheckState::Failed));
        let lines = health([Staying, Leaving]).cluster().1.lines(false);
        assert_eq!(
            lines,
            "[-] tolerance 3 of 3 voters reachable, 1 of them about to be stopped; 0 more may fail\n"
        );
        let (quorum, report) = partitioned().cluster();
        assert_eq!((quorum.verdict, report.state()), ("no_quorum", CheckState::Failed));
    }

    #[test]
    fn divergence_takes_precedence_over_low_tolerance() {
        let mut health = health([Staying, Missing]);
        health.status.differs_from = vec![NodeId::new(3)];
        assert_eq!(health.cluster().0.verdict, "replicas_differ");
    }

    #[test]
    fn a_voter_is_unreachable_after_five_seconds_of_silence() {
        let mut status = health([Staying, Staying]).status;
        status.members =
            vec![member(1, None), member(2, Some(4_999)), member(3, Some(5_000)), member(4, None)];
        let strength = status.strength(&Membership::default());
        assert_eq!((strength.voters, strength.reachable), (4, 2));
    }

    #[test]
    fn without_a_leader_a_node_is_degraded_until_its_lease_ends_and_then_unready() {
        let mut health = partitioned();
        assert_eq!(
            health.ready().lines(false),
            "[-] lease expired 3 s ago: no contact with a majority since\n"
        );
        assert_eq!(health.admin().state(), CheckState::Failed);
        (health.lease_left, health.lease_expired_for) = (Duration::from_millis(700), None);
        assert_eq!(
            (health.ready().state(), health.ready().lines(false)),
            (CheckState::Degraded, String::new())
        );
    }

    #[test]
    fn a_stall_of_all_nodes_fails_admin_readiness_but_not_client_readiness() {
        let without_lease = NodeHealth { readiness: Readiness::Ready, ..partitioned() };
        let without_log = NodeHealth { has_working_log: false, ..health([Staying, Staying]) };
        for health in [without_lease, without_log] {
            assert_ne!(health.ready().state(), CheckState::Failed);
            assert_eq!(
                (health.admin().state(), health.cluster().0.verdict),
                (CheckState::Failed, "no_quorum")
            );
        }
    }

    #[test]
    fn startup_passes_once_the_node_has_ever_held_a_lease() {
        let mut health = partitioned();
        assert_eq!(health.startup().state(), CheckState::Ok);
        health.lease_expired_for = None;
        let lines = health.startup().lines(false);
        assert_eq!(
            lines,
            "[-] caught_up applied 8 of 9 known; no leader yet, so the commit index is unknown\n"
        );
        health.status.takes_part = false;
        assert!(health.startup().lines(false).contains("copied or moved"));
    }

    #[test]
    fn an_almost_full_disk_fails_admin_readiness_but_not_client_readiness() {
        let mut health = health([Staying, Staying]);
        health.status.disk = Some(DiskUse { used_permille: 975, fill: DiskPressure::ReadOnly });
        health.status.unfit = Some(Unfit::Disk);
        assert_eq!((health.admin().state(), health.ready().state()), (CheckState::Failed, CheckState::Ok));
    }

    #[test]
    fn clock_skew_degrades_the_probes_without_failing_them() {
        let mut health = health([Staying, Staying]);
        health.status.clock_skew_ms = Some(3_000);
        health.status.unfit = Some(Unfit::Clock);
        let clock = "[!] clock 3000 ms ahead of most other nodes: this node should not lead\n";
        assert!(health.admin().lines(true).contains(clock) && health.ready().lines(true).contains(clock));
        assert_eq!(
            (health.admin().state(), health.ready().state()),
            (CheckState::Degraded, CheckState::Degraded)
        );
    }
}
