//! `GET /cluster`: the cluster's status as this node sees it.

use crate::auth::extractors::LocalAdmin;
use crate::error::AdminError;
use crate::health::checks::Quorum;
use crate::responses::{Cluster, Disk, History, Member, NodeView};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_domain::NodeId;
use quorate_gateway_replica::{ClusterStatus, MemberStatus, Replica};
use quorate_membership::{DiskPressure, DiskUse, Unfit};
use std::sync::Arc;

/// Reports the status. Works without a leader, which is when operators need it most.
pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: LocalAdmin,
) -> Result<Json<Cluster>, AdminError> {
    let replica = admin.replica()?;
    let status = replica.status();
    let has_working_log = replica.lease().has_working_log(admin.clock.mono());
    let quorum = Quorum::new(&status, status.strength(&replica.membership().read()), has_working_log);
    Ok(Json(Cluster {
        view: node_view(&**replica, &status),
        term: status.term,
        lease_left_ms: Some(lease_left_ms(&admin, &**replica)),
        revocation_bound_ms: replica.revocation_bound().millis(),
        last_log: status.last_log,
        committed: status.committed,
        requests_under_way: admin.request_path.get().map(|request_path| request_path.in_flight() as u64),
        history: status.history.clone().map(|it| History { applied: it.applied, sha256: it.sha256 }),
        takes_part: Some(status.takes_part),
        verdict: quorum.verdict.to_owned(),
        sentence: summary(&status, &quorum),
        tolerance: quorum.tolerance,
        members: status.members.iter().map(member).collect(),
    }))
}

pub(super) fn lease_left_ms(admin: &Admin, replica: &dyn Replica) -> u64 {
    u64::try_from(replica.lease().left(admin.clock.mono()).as_millis()).unwrap_or(u64::MAX)
}

/// Returns what this node reports about itself. It locks the membership and the ledger.
pub(super) fn node_view(replica: &dyn Replica, status: &ClusterStatus) -> NodeView {
    NodeView {
        cluster: status.cluster.clone(),
        node: status.node.get(),
        leader: status.leader.map(NodeId::get),
        applied: status.applied,
        snapshot: status.snapshot,
        differs_from: status.differs_from.iter().map(|node| node.get()).collect(),
        broken_invariant: status.broken_invariant.clone(),
        unfit: status.unfit.map(unfit),
        disk: status.disk.map(disk),
        clock_skew_ms: status.clock_skew_ms,
        removed_sessions: super::removed_sessions::find(replica),
    }
}

pub(super) fn member(status: &MemberStatus) -> Member {
    Member {
        node: status.node.get(),
        peer_address: status.peer_address.clone(),
        is_voter: status.is_voter,
        lag: status.lag,
        equal_at: status.equal_at,
        silent_ms: status.silent_ms,
        requests: status.requests,
        clock_ahead_ms: status.clock_ahead_ms,
        unfit: status.unfit.map(unfit),
        disk: status.disk.map(disk),
    }
}

fn unfit(reason: Unfit) -> String {
    let word = match reason {
        Unfit::Disk => "disk",
        Unfit::Stall => "stall",
        Unfit::Clock => "clock",
    };
    word.to_owned()
}

fn disk(usage: DiskUse) -> Disk {
    let fill = match usage.fill {
        DiskPressure::Ample => "ample",
        DiskPressure::Filling => "filling",
        DiskPressure::Scarce => "scarce",
        DiskPressure::ReadOnly => "read_only",
    };
    Disk { fill: fill.to_owned(), used_permille: usage.used_permille.into() }
}

/// Describes the verdict in words.
fn summary(status: &ClusterStatus, quorum: &Quorum) -> String {
    let Quorum { voters, voters_heard, tolerance, .. } = quorum;
    let reachable = format!("{voters_heard} of {voters} voters reachable");
    match status.leader {
        _ if !status.differs_from.is_empty() => {
            let others = status.differs_from.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            format!(
                "replicas have diverged: the state of node {others} differs from that of node {}",
                status.node
            )
        }
        Some(leader) => {
            format!("{reachable}, node {leader} is the leader; {} more may fail", tolerance.max(&0))
        }
        None => format!(
            "{reachable}, and node {} has no leader. It serves requests from its grants until its \
             lease expires; admin changes are refused",
            status.node
        ),
    }
}
