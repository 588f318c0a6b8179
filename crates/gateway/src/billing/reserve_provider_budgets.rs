//! Reserves on the budgets of a target's provider, model and credential.
//!
//! An exhausted budget here rejects no request. It acts like a 429 from the provider: the request moves on to
//! the next credential or target, and queues only at the last one.

use super::budget_queue::{BudgetQueue, window_ends_in};
use super::cost_bound::Size;
use super::fit_attempt_to_budgets::{bounded_size, needs_a_bound};
use super::learned_usage_estimates::Estimates;
use super::provider_budget_lookup;
use super::reservation::AttemptReservation;
use crate::admission::{Admission, BudgetSet};
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::{Admitted, Charged, Client, FailedAttempt};
use crate::targets::Target;
use quorate_catalog::Model;
use quorate_dialect::chat::Unbounded;
use quorate_domain::{Tokens, Unit};
use quorate_gateway_funds::{Cause as Shortage, Refusal};
use quorate_routing::{Cause, CoolDown};
use quorate_wallet::{Charge, Cost, Need, Reservation};
use std::sync::Arc;
use std::time::Duration;

/// The cause that routing sees when a target has no capacity.
pub(crate) const BUSY: Cause = Cause::Status(429);
/// The cooldown if the wait is unknown, because another request holds the permit or the grant.
const BUSY_COOLDOWN: Duration = Duration::from_millis(100);
/// The cooldown for a request that exceeds the whole limit, and so will not fit later either.
const TOO_BIG_COOLDOWN: Duration = Duration::from_secs(60);
/// A non-zero cost, which makes a budget of requests count the attempt.
const ONE_REQUEST: Cost = Cost { tokens: Tokens::new(1), ..Cost::NOTHING };

/// Reserves the capacity of targets.
pub(crate) struct ProviderCapacity {
    node: Arc<NodeContext>,
    admission: Arc<Admission>,
    queue: BudgetQueue,
    estimates: Arc<Estimates>,
}

impl ProviderCapacity {
    pub(super) fn new(
        node: &Arc<NodeContext>,
        admission: &Arc<Admission>,
        estimates: &Arc<Estimates>,
    ) -> Self {
        let queue = BudgetQueue::new(node, admission);
        Self {
            node: Arc::clone(node),
            admission: Arc::clone(admission),
            queue,
            estimates: Arc::clone(estimates),
        }
    }

    /// Adds the target's budgets to a reservation, queueing at most `wait`. Releases the reservation on
    /// failure.
    pub(super) async fn reserve(
        &self,
        request: &mut Admitted,
        target: &Target,
        (mut reserved, wait): (AttemptReservation, Duration),
        client: &mut Client,
    ) -> Result<AttemptReservation, FailedAttempt> {
        let budgets = provider_budget_lookup::of_target(&self.node, target);
        let budgets = request.payer.permits.not_held(&budgets);
        if budgets.is_empty() {
            return Ok(reserved);
        }
        let size = bounded_size(request, &target.model.spec);
        let need = self.need(request, &budgets, (&target.model, size.as_ref().ok()), reserved.bound);
        let taken = match size {
            // A request without a bound reserves nothing, so it would pass a budget that is spent.
            Err(unbounded)
                if lacks_only_a_limit(&unbounded, &budgets)
                    || provider_budget_lookup::target_has_spend_limit(&self.node, target) =>
            {
                Err(FailedAttempt::skipped(Cause::Unsuited, unbounded))
            }
            Ok(_) | Err(_) => match self.node.funds.try_reserve(&budgets, &need) {
                Ok(taken) => Ok(taken),
                Err(_) => self.queue(request, (&budgets, &need), wait, client).await,
            },
        };
        match taken {
            Ok(mut taken) => {
                reserved.request_slot = Some(taken.split(Unit::Requests));
                reserved.reservation.join(taken);
                Ok(reserved)
            }
            Err(failed) => {
                self.node.funds.cancel(reserved.reservation);
                Err(failed)
            }
        }
    }

    /// Counts an attempt that is about to be sent. Providers count the requests that they reject, too.
    pub(crate) async fn charge_request(&self, reserved: &mut AttemptReservation) {
        if let Some(slot) = reserved.request_slot.take() {
            self.node.funds.settle(slot, &ONE_REQUEST).await;
        }
    }

    /// Queues for the target's budgets, and then repeats admission.
    async fn queue(
        &self,
        request: &mut Admitted,
        (budgets, need): (&[Charge], &Need),
        wait: Duration,
        client: &mut Client,
    ) -> Result<Reservation, FailedAttempt> {
        let (funds, stop_waiting) = (&self.node.funds, self.node.drain.stop_waiting());
        let may_overspend = self.queue.may_overspend(&request.payer);
        let reserve = async {
            if may_overspend {
                funds.overspend(budgets, need).await
            } else {
                funds.reserve(budgets, need, wait).await
            }
        };
        let reserved = tokio::select! {
            biased;
            () = client.gone() => return Err(FailedAttempt::Abandoned { charged: Charged::NOTHING }),
            () = stop_waiting.cancelled() => return Err(RequestError::NotReady.into()),
            reserved = reserve => reserved,
        };
        let taken = reserved.map_err(|refusal| FailedAttempt::HeldBack(self.cooldown(&refusal)))?;
        let (payer, model) = request.payer_and_model();
        let failed = match self.admission.readmit(payer, model).await {
            Ok(BudgetSet::Unchanged) => return Ok(taken),
            // The request starts over with its new budgets.
            Ok(BudgetSet::Changed) => FailedAttempt::HeldBack(CoolDown { cause: BUSY, left: Duration::ZERO }),
            Err(error) => error.into(),
        };
        funds.cancel(taken);
        Err(failed)
    }

    /// Returns the attempt's bound as a need. A request without a bound is charged only when it ends.
    fn need(
        &self,
        request: &Admitted,
        budgets: &[Charge],
        (model, size): (&Model, Option<&Size>),
        bound: Cost,
    ) -> Need {
        let Some(size) = size else { return bound.into() };
        let expected = self.estimates.for_budgets(budgets, model, &request.inference);
        let need = request.inference.need(&model.spec, size, Tokens::ZERO, &expected);
        Need { expected: need.expected.min(bound.tokens), ..bound.into() }
    }

    /// Returns how long the request should avoid the target.
    fn cooldown(&self, refusal: &Refusal) -> CoolDown {
        let left = match refusal {
            Refusal::Unavailable => BUSY_COOLDOWN,
            Refusal::Denied { budget, need, shortage, cause: Shortage::TooBig, .. } => {
                tracing::warn!(
                    budget = budget.get(),
                    need = need.get(),
                    limit = shortage.limit.get(),
                    "a request exceeds the whole limit of a provider or a model"
                );
                TOO_BIG_COOLDOWN
            }
            Refusal::Denied { budget, shortage, .. } => {
                let refills_in = shortage.refills_in.or_else(|| window_ends_in(&self.node.ledger(), *budget));
                refills_in.map_or(BUSY_COOLDOWN, Duration::from)
            }
        };
        CoolDown { cause: BUSY, left }
    }
}

/// Returns whether a token or money limit applies, and the request is unbounded only for want of an output
/// limit.
///
/// Rate limits admit requests that cannot have a bound, such as images. If they also admitted every chat
/// request without an output limit, they would limit nothing.
fn lacks_only_a_limit(unbounded: &RequestError, budgets: &[Charge]) -> bool {
    *unbounded == Unbounded::NoOutputLimit.into() && needs_a_bound(budgets)
}
