//! Reserves through the gateway's budget queue, and records with the checker how much a request may overspend
//! without a quorum.

use crate::cluster::world_state_shared_by_tasks::{LiveNode, World};
use crate::random_plan::ROUTE;
use crate::states_a_campaign_must_reach::Reached;
use crate::workloads::admin_limit_and_key_changes::organisation;
use quorate_catalog::EndUser;
use quorate_domain::{BudgetId, NodeId, Span, Subject, Unit};
use quorate_gateway::simulator_exports::{NotReserved, Payer, Queued};
use quorate_wallet::{Need, Reservation};
use std::sync::Arc;
use std::time::Duration;

/// The amounts that a request may overspend, until its provider bills it.
///
/// If it is dropped before that, the node may or may not report them. A crashed node has them in its journal,
/// whether or not the request was sent.
pub(crate) struct PendingOverspend {
    world: Arc<World>,
    node: NodeId,
    amounts: Vec<(BudgetId, u64)>,
}

impl PendingOverspend {
    fn new(world: &Arc<World>, alive: &LiveNode, amounts: Vec<(BudgetId, u64)>) -> Self {
        let node = alive.replica.node();
        let mut checker = world.checker.lock();
        amounts
            .iter()
            .for_each(|(budget, amount)| checker.overspending.record_in_flight(node, *budget, *amount));
        drop(checker);
        Self { world: world.clone(), node, amounts }
    }

    /// Removes the budgets that a grant covered after all.
    fn without_granted(mut self, reservation: &Reservation) -> Self {
        let is_granted =
            |(budget, _): &mut (BudgetId, u64)| reservation.taken().any(|(of, ..)| of == *budget);
        let mut checker = self.world.checker.lock();
        for (budget, amount) in self.amounts.extract_if(.., is_granted) {
            checker.overspending.never_sent(self.node, budget, amount);
        }
        drop(checker);
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.amounts.is_empty()
    }

    /// Records the provider's bill.
    pub(crate) fn bill(mut self, actual: u64) {
        let mut checker = self.world.checker.lock();
        for (budget, overspend) in std::mem::take(&mut self.amounts) {
            checker.overspending.billed(self.node, budget, (overspend, actual));
        }
    }
}

impl Drop for PendingOverspend {
    fn drop(&mut self) {
        let mut checker = self.world.checker.lock();
        for (budget, amount) in &self.amounts {
            checker.overspending.never_sent(self.node, *budget, *amount);
            checker.overspending.allow_unsent(self.node, *budget, *amount);
        }
    }
}

impl World {
    /// Reserves for a request: at once from the node's grants, after queueing, or by overspending.
    pub(crate) async fn reserve(
        self: &Arc<Self>,
        alive: &LiveNode,
        payer: &mut Payer,
        need: &Need,
        timeout: Duration,
    ) -> Result<(Reservation, PendingOverspend), NotReserved> {
        let granted = |reservation| (reservation, PendingOverspend::new(self, alive, Vec::new()));
        if let Some(reservation) = alive.queue.try_reserve(payer, need) {
            return Ok(granted(reservation));
        }
        let deadline = alive.clock.mono().plus(Span::of(timeout));
        match alive.queue.wait((payer, ROUTE), need, deadline, std::future::pending()).await? {
            Queued::Reserved(reservation) => return Ok(granted(reservation)),
            Queued::MayOverspend => {}
        }
        let amounts = payer.budgets.iter().filter(|charge| charge.unit != Unit::Permits);
        let id_of = |budget| self.checker.lock().copies.overspent_as(budget, end_user_of(payer));
        let amounts = amounts.map(|charge| (id_of(charge.budget), need.most.to_reserve(charge.unit).get()));
        // Record the overspend first, because it reaches the journal before the call below returns.
        let overspend = PendingOverspend::new(self, alive, amounts.collect());
        let reservation = alive.queue.overspend(payer, need).await?;
        let overspend = overspend.without_granted(&reservation);
        self.reach_if(!overspend.is_empty(), Reached::Overspent);
        Ok((reservation, overspend))
    }
}

pub(super) fn end_user_of(payer: &Payer) -> Option<Subject> {
    let EndUser::Is(id) = &payer.attribution.end_user else { return None };
    Some(Subject::EndUser(organisation(), id.clone()))
}
