//! Keeps this node from leading while it is unfit or draining, or while another voter is better placed
//! (docs/adr/0027-machine-faults.md).

use super::follower_progress::Leadership;
use crate::replica::copied_data_dir_quarantine::Quarantine;
use crate::replica::health::poll::own_condition;
use crate::replica::lease::own_lease_and_peer_lease_bounds::LeaseState;
use crate::replica::shared_raft_handles::LocalNode;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_lease::Lease;
use quorate_membership::internal::{Advantage, POLL_INTERVAL, better_leader};
use quorate_membership::{self as membership, Objection, Unfit};
use std::sync::Arc;

/// After this many election timeouts without a leader, an unfit node stands for election too. The fit nodes
/// may not stand, or may not reach a majority.
const LEADERLESS_ELECTIONS_MAX: u32 = 8;

/// The reason for a transfer of leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    Objection(Objection),
    Advantage(Advantage),
}

/// The state kept between checks.
#[derive(Default)]
struct Candidacy {
    leaderless_since: Option<MonoTime>,
    unfit: Option<Unfit>,
    /// The reason to hand over, and the number of checks in a row that found it.
    streak: Option<(Reason, u32)>,
}

/// Runs until the replica stops.
pub(crate) async fn run(leadership: Arc<Leadership>, quarantine: Arc<Quarantine>, leases: Arc<LeaseState>) {
    let mut candidacy = Candidacy::default();
    loop {
        tokio::time::sleep(POLL_INTERVAL.into()).await;
        let successor = candidacy.update(&leadership, &quarantine, &leases.lease);
        let wanted = successor
            .filter(|_| leadership.local.is_leader())
            .or_else(|| better_placed(&leadership, &leases));
        let Some((to, reason)) = candidacy.once_lasting(wanted) else { continue };
        tracing::info!(to = to.get(), ?reason, "another node is better suited to lead");
        if let Err(error) = leadership.transfer_to(to).await {
            tracing::warn!(%error, "leadership transfer failed");
        }
    }
}

/// Returns the voter that is better placed than this node, if this node leads.
fn better_placed(leadership: &Leadership, leases: &LeaseState) -> Option<(NodeId, Reason)> {
    let (view, own) = (leadership.leader_view()?, own_condition(&leadership.health, leases));
    let table = leadership.local.state.membership.read();
    let (node, advantage) = better_leader(&table, &view, &own, &leadership.health.polls.lock())?;
    Some((node, Reason::Advantage(advantage)))
}

impl Reason {
    /// Returns the number of checks in a row that must find this reason.
    const fn checks(self) -> u32 {
        match self {
            // The peers may have the same fault, and their reports of it arrive up to three polls later.
            Self::Objection(Objection::Unfit) | Self::Advantage(Advantage::Reach) => 4,
            // Nothing is wrong, so a region that has just returned first shows for ten seconds that it stays.
            Self::Advantage(Advantage::Preferred) => 20,
            Self::Objection(_) => 1,
        }
    }
}

impl Candidacy {
    /// Returns the `wanted` transfer once its reason has lasted long enough.
    fn once_lasting(&mut self, wanted: Option<(NodeId, Reason)>) -> Option<(NodeId, Reason)> {
        let (before, (_, reason)) = (self.streak.take(), wanted?);
        let checks = before.filter(|(earlier, _)| *earlier == reason).map_or(1, |(_, checks)| checks + 1);
        self.streak = (checks < reason.checks()).then_some((reason, checks));
        wanted.filter(|_| self.streak.is_none())
    }

    /// Returns a better node if this one is unfit or draining. This node then does not stand for election,
    /// unless the other candidates lack its entries, or the cluster stays without a leader.
    fn update(
        &mut self,
        leadership: &Leadership,
        quarantine: &Quarantine,
        lease: &Lease,
    ) -> Option<(NodeId, Reason)> {
        let (local, now) = (&leadership.local, leadership.local.clock.mono());
        // A follower keeps naming a leader that has crashed, even if that node is back and cannot lead again.
        // Only a valid lease shows that there is a leader.
        let has_leader = local.leader().is_some() && lease.is_fresh(now);
        self.leaderless_since = if has_leader { None } else { self.leaderless_since.or(Some(now)) };
        let limit = Span::of(local.timings.election_max * LEADERLESS_ELECTIONS_MAX);
        let is_stuck = self.leaderless_since.is_some_and(|since| now >= since.plus(limit));
        let view = leadership.view();
        self.report_fitness(local, view.unfit.get(&local.id).copied());
        let better = {
            let table = local.state.membership.read();
            let objection = membership::objection(&table, &view, local.id);
            // The reconciler handles a leader that is about to lose its vote.
            let reason = objection.filter(|objection| *objection < Objection::Unseated);
            reason.and_then(|it| {
                Some((membership::next_leader(&table, &view, local.id, it)?, Reason::Objection(it)))
            })
        };
        let is_needed = is_stuck || leadership.stale_candidates.lock().need_this_node(now);
        local.raft.runtime_config().elect(quarantine.takes_part() && (better.is_none() || is_needed));
        better
    }

    fn report_fitness(&mut self, local: &LocalNode, unfit: Option<Unfit>) {
        local.metrics.machine.unfit.set(i64::from(unfit.is_some()));
        match (self.unfit, unfit) {
            (before, Some(reason)) if before != unfit => {
                tracing::warn!(
                    ?reason,
                    "this node is unfit to lead and will leave leadership to a healthy node"
                );
            }
            (Some(_), None) => tracing::info!("this node is fit to lead again"),
            (_, Some(_)) | (None, None) => {}
        }
        self.unfit = unfit;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leadership_moves_only_for_a_reason_that_lasts() {
        let (mut candidacy, reach) =
            (Candidacy::default(), Some((NodeId::new(2), Reason::Advantage(Advantage::Reach))));
        let flapping = [reach, reach, reach, None, reach, reach, reach];
        assert_eq!(flapping.map(|it| candidacy.once_lasting(it)), [None; 7]);
        assert_eq!([reach, reach].map(|it| candidacy.once_lasting(it)), [reach, None]);
    }
}
