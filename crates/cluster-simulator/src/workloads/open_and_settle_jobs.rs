//! Opens jobs through the gateway's funds, and simulates their provider and two pollers that race to settle.

use crate::check_invariants_against_true_bills::HoldingKey;
use crate::cluster::world_state_shared_by_tasks::{LiveNode, World};
use crate::random_plan::RequestPlan;
use crate::states_a_campaign_must_reach::Reached;
use http::HeaderMap;
use quorate_domain::{Amount, Span};
use quorate_gateway::simulator_exports::hold_job;
use quorate_ledger::{Command, JobId, Outcome, SettleJob};
use quorate_wallet::Reservation;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

const CALL_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_EVERY: Duration = Duration::from_millis(300);
/// A job runs this many times as long as its request.
const SLOWER: u64 = 3;

/// Why a job was not opened.
pub(crate) enum NotOpened {
    /// The ledger did not respond in time.
    Unavailable,
    /// Its session was declared dead, or the configuration changed while it waited for a lease. A job cannot
    /// repeat admission (docs/availability.md).
    Outdated,
}

/// The holds of a job that is not sent yet. If it never is, they may or may not be refunded, because the node
/// may die first.
struct UnsentJob<'a> {
    world: &'a World,
    holds: Vec<(HoldingKey, u64)>,
}

impl Drop for UnsentJob<'_> {
    fn drop(&mut self) {
        self.world.checker.lock().job_unsent(&self.holds);
    }
}

/// The proposals of both pollers of one job.
#[derive(Default)]
struct Proposals {
    made: AtomicU32,
    accepted: AtomicU32,
}

impl World {
    /// Moves `holds` out of a reservation into a job, and sends it.
    pub(crate) async fn run_job(
        self: &Arc<Self>,
        alive: &LiveNode,
        (request, headers): (&RequestPlan, &HeaderMap),
        reservation: &mut Reservation,
        holds: Vec<(HoldingKey, u64)>,
    ) -> Result<(), NotOpened> {
        let mut unsent = UnsentJob { world: self, holds };
        let revision = || alive.replica.state().catalog.read().revision();
        let waits_from = (!alive.bridged.lease().is_fresh(alive.clock.mono())).then(revision);
        let opened = hold_job(&alive.context, reservation, Default::default(), Span::FOREVER, headers);
        let Ok(mut job) = opened.await else {
            self.reach(Reached::JobUnsent);
            let is_outdated = self.is_fenced(&unsent.holds) || waits_from.is_some_and(|it| it != revision());
            return Err(if is_outdated { NotOpened::Outdated } else { NotOpened::Unavailable });
        };
        job.mark_sent();
        self.checker.lock().jobs_running += 1;
        self.spawn(self.clone().finish_job(job.id(), request.clone(), std::mem::take(&mut unsent.holds)));
        Ok(())
    }

    /// Returns whether the session of any of these reservations has ended.
    pub(crate) fn is_fenced(&self, holdings: &[(HoldingKey, u64)]) -> bool {
        let Some(furthest) = self.furthest() else { return false };
        let ledger = furthest.replica.state().ledger.read();
        holdings.iter().any(|((_, _, session), _)| !ledger.is_live(*session))
    }

    async fn finish_job(self: Arc<Self>, job: JobId, request: RequestPlan, holds: Vec<(HoldingKey, u64)>) {
        tokio::time::sleep(Duration::from_millis(request.takes_ms * SLOWER)).await;
        self.checker.lock().job_billed(&holds, request.actual);
        let spent = holds.iter().map(|(key, held)| (key.0, Amount::new(request.actual.min(*held)))).collect();
        let (settle, proposals) =
            (SettleJob { job, spent, summary: Some(String::new()) }, Proposals::default());
        tokio::join!(self.poll_job(&settle, &proposals), self.poll_job(&settle, &proposals));
        self.checker.lock().jobs_running -= 1;
    }

    /// Proposes a settlement through random nodes until the ledger responds.
    async fn poll_job(&self, settle: &SettleJob, proposals: &Proposals) {
        let job = settle.job;
        let outcome = loop {
            tokio::time::sleep(self.rng.micros(1..POLL_EVERY.as_micros() as u64)).await;
            let Some(alive) = self.random_alive() else { continue };
            proposals.made.fetch_add(1, Ordering::Relaxed);
            let proposal = alive.bridged.propose_ledger(Command::SettleJob(settle.clone()), CALL_TIMEOUT);
            if let Ok(Ok(outcome)) = tokio::time::timeout(CALL_TIMEOUT * 2, proposal).await {
                break outcome;
            }
        };
        if outcome != Outcome::Done {
            if proposals.made.load(Ordering::Relaxed) == 1 {
                self.violate("I16", format!("job {job} was sent, and the ledger never held it"));
            }
        } else if proposals.accepted.fetch_add(1, Ordering::Relaxed) > 0 {
            self.violate("I17", format!("job {job} is settled twice"));
        } else {
            let has_ended = |node: Arc<LiveNode>| !node.replica.state().ledger.read().is_live(job.session);
            self.reach_if(self.furthest().is_some_and(has_ended), Reached::JobOutlivedSession);
        }
    }
}
