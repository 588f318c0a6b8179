//! How this node keeps its lease, and how it helps others to keep theirs (docs/adr/0010-freshness-lease.md).

use super::lease_state::Freshness;
use super::revocation_barrier;
use crate::replica::local_node::LocalNode;
use crate::transport::{Lane, Request, Response};
use quorate_domain::NodeId;
use quorate_lease::{Confirmed, Renewals};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// After a renewal that came to nothing, unless the leader changes before.
const PAUSE: Duration = Duration::from_millis(50);

/// Runs until the replica stops.
pub(crate) async fn run(local: Arc<LocalNode>, freshness: Arc<Freshness>) {
    let beat = Duration::from(freshness.bound.beat());
    let mut renewals = Renewals::new(freshness.bound, Arc::clone(&freshness.lease));
    let mut leader = local.leader.subscribe();
    loop {
        revocation_barrier::note_departures(&local, &freshness);
        leader.mark_unchanged();
        let begun = local.clock.mono();
        let asked = renewals.ask(begun);
        let confirmed = tokio::select! {
            confirmed = ask(&local, &freshness) => confirmed,
            () = tokio::time::sleep(beat) => None,
            // Nobody waits for a leader that is paused when there is another one.
            _ = leader.changed() => None,
        };
        let pause = match confirmed {
            Some(confirmed) => {
                local.metrics.lease.renewed.inc();
                renewals.answered(asked, confirmed);
                note_log_time(&local, &freshness);
                beat.saturating_sub(local.clock.mono().since(begun))
            }
            None => {
                local.metrics.lease.failed.inc();
                PAUSE
            }
        };
        follow(&local, &freshness, &mut renewals, (&mut leader, pause)).await;
    }
}

/// Asks whoever leads.
async fn ask(local: &LocalNode, freshness: &Freshness) -> Option<Confirmed> {
    let (leader, bound) = (local.leader()?, freshness.bound.span());
    if leader == local.id {
        return Some(Confirmed { index: freshness.confirmed().await?, bound });
    }
    let question = Request::Renew { node: local.id, bound };
    let within = Duration::from(freshness.bound.beat());
    let answer = local.link(leader)?.ask(Lane::Control, &question, within).await.ok()?;
    let Response::Renewed { index, bound } = answer else { return None };
    freshness.heard(leader, bound);
    Some(Confirmed { index, bound })
}

/// Applies what is awaited, until the next renewal is due or another leader may be asked.
async fn follow(
    local: &LocalNode,
    freshness: &Freshness,
    renewals: &mut Renewals,
    (leader, pause): (&mut watch::Receiver<Option<NodeId>>, Duration),
) {
    let mut applied = local.applied.clone();
    // What was applied before counts, too.
    applied.mark_changed();
    let mut due = std::pin::pin!(tokio::time::sleep(pause));
    loop {
        tokio::select! {
            () = &mut due => return,
            _ = leader.changed() => return,
            Ok(()) = applied.changed(), if renewals.awaits_entries() => {
                renewals.applied(*applied.borrow_and_update());
                note_log_time(local, freshness);
            }
        }
    }
}

/// Notes what log time was at a renewal: should it be the last one, time goes on from there by this node's own clock.
fn note_log_time(local: &LocalNode, freshness: &Freshness) {
    let log = local.state.time();
    freshness.lease.saw(log, local.clock.mono());
}
