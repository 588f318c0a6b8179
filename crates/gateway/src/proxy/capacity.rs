//! What a provider can take: budgets on providers, models and credentials, charged with every attempt, whoever it is for.
//!
//! One that is spent refuses nobody. It sends the request to the next credential or target, as a provider would that says itself that it is busy; only the last
//! target is worth standing in line for.

use super::Proxy;
use super::admit::{Admitted, Path};
use super::attempt::{Target, Tried, failed};
use super::bound::Size;
use super::charge::{Charged, Stake};
use super::reply::Caller;
use super::request::Ticket;
use super::reserve::resets_in;
use super::sizing::bounded_size;
use crate::error::RequestError;
use quorate_catalog::{Model, ModelSpec};
use quorate_dialect::openai::Unbounded;
use quorate_domain::{Name, Subject, Tokens, Unit};
use quorate_gateway_funds::{Cause as Shortage, Refusal};
use quorate_routing::{Cause, CoolDown};
use quorate_wallet::{Charge, Cost, Need, Reservation};
use std::sync::Arc;
use std::time::Duration;

/// Whoever holds a permit or a grant may be done soon; nobody knows when.
const BUSY_FOR: Duration = Duration::from_millis(100);
/// A request that is larger than all that a provider can take does not fit later either.
const TOO_BIG_FOR: Duration = Duration::from_secs(60);
/// As if the provider had said so itself.
pub(super) const BUSY: Cause = Cause::Status(429);
const NEED_A_BOUND: [Unit; 2] = [Unit::Tokens, Unit::NanoUsd];
/// Providers count a request that they refuse, too.
const SENT: Cost = Cost { tokens: Tokens::new(1), ..Cost::NOTHING };

impl Proxy {
    /// [Secures](Self::secure) an attempt by the first credential of its provider that has room. If none has, it stands in line for the one that is
    /// free soonest.
    pub(super) async fn secure_by_any(
        self: &Arc<Self>,
        admitted: &mut Admitted,
        (target, leisure): (&mut Target, Duration),
        ticket: &mut Ticket,
        caller: &mut Caller,
    ) -> Result<Stake, Tried> {
        if !target.by.has_others() || self.budgets_of(&[credential_of(target)]).is_empty() {
            return self.secure(admitted, target, leisure, caller).await;
        }
        let mut passed_over = ticket.tried.clone();
        let mut soonest = (CoolDown { cause: BUSY, left: Duration::MAX }, target.by);
        loop {
            match self.secure(admitted, target, Duration::ZERO, caller).await {
                Err(Tried::HeldBack(full)) if full.left < soonest.0.left => soonest = (full, target.by),
                Err(Tried::HeldBack(_)) => {}
                secured => return secured,
            }
            let Some(other) = self.enter_by_other(target, &passed_over, ticket) else { break };
            target.go_by(other, ticket);
            passed_over.push(target.credential());
        }
        target.go_by(soonest.1, ticket);
        let secured = match leisure {
            Duration::ZERO => Err(Tried::HeldBack(soonest.0)),
            _ => self.secure(admitted, target, leisure, caller).await,
        };
        // Nothing was sent by it: it may have its turn when the request comes back.
        secured.inspect_err(|_| _ = ticket.tried.pop())
    }

    /// Adds to a stake what the attempt takes of the budgets of its provider, its model and its credential. Stands in line there for `leisure`.
    pub(super) async fn take_capacity(
        &self,
        admitted: &mut Admitted,
        target: &Target,
        (mut stake, leisure): (Stake, Duration),
        caller: &mut Caller,
    ) -> Result<Stake, Tried> {
        let model = &target.model.spec;
        let path = self.capacity_of(target);
        let path = admitted.permits.still_to_reserve(&path);
        if path.is_empty() {
            return Ok(stake);
        }
        let size = bounded_size(admitted, model);
        let need = self.need_there(admitted, &path, (&target.model, size.as_ref().ok()), stake.bound);
        let taken = match size {
            // It would pass a budget that is spent, as nobody can say that it needs any of it.
            Err(unbounded) if lacks_only_a_limit(&unbounded, &path) || self.limits_spending_at(target) => {
                Err(failed(Cause::Unsuited.into(), unbounded, Charged::NOTHING))
            }
            Ok(_) | Err(_) => match self.parts.funds.try_reserve(&path, &need) {
                Ok(taken) => Ok(taken),
                Err(_) => self.stand_in_line_there(admitted, (&path, &need), leisure, caller).await,
            },
        };
        match taken {
            Ok(mut taken) => {
                stake.slot = Some(taken.split(Unit::Requests));
                stake.reservation.join(taken);
                Ok(stake)
            }
            Err(tried) => {
                self.parts.funds.cancel(stake.reservation);
                Err(tried)
            }
        }
    }

    /// The attempt is about to be sent, and counts at its target whatever comes of it.
    pub(super) async fn use_slot(&self, stake: &mut Stake) {
        if let Some(slot) = stake.slot.take() {
            self.parts.funds.settle(slot, &SENT).await;
        }
    }

    /// Waits for a target. Whether the request is still let in, and by the same budgets, is seen afterwards.
    async fn stand_in_line_there(
        &self,
        admitted: &mut Admitted,
        (path, need): (&[Charge], &Need),
        leisure: Duration,
        caller: &mut Caller,
    ) -> Result<Reservation, Tried> {
        let closing = self.closing();
        let reserved = tokio::select! {
            biased;
            () = caller.gone() => return Err(Tried::Left { charged: Charged::NOTHING }),
            () = closing.cancelled() => return Err(Tried::Refused(RequestError::NotReady)),
            reserved = self.reserve_there(admitted, path, need, leisure) => reserved,
        };
        let taken = reserved.map_err(|refusal| Tried::HeldBack(self.crowded(&refusal)))?;
        let changed = match self.admit_again(admitted).await {
            Ok(Path::Same) => return Ok(taken),
            // It reserves anew, by the budgets that it has now.
            Ok(Path::Other) => Tried::HeldBack(CoolDown { cause: BUSY, left: Duration::ZERO }),
            Err(error) => Tried::Refused(error),
        };
        self.parts.funds.cancel(taken);
        Err(changed)
    }

    /// The budgets that an attempt at the target is charged to, whoever it is for.
    pub(super) fn capacity_of(&self, target: &Target) -> Vec<Charge> {
        self.budgets_of(&subjects_of(target))
    }

    /// Whether a provider, one of its models or one of its credentials has any budget.
    pub(super) fn has_budgets_at(&self, provider: &Name) -> bool {
        let subjects = self.parts.replica.catalog().read().subjects_at(provider);
        !self.budgets_of(&subjects).is_empty()
    }

    /// Whether a budget of tokens or money limits what is spent at the target, once and for all and not by the minute.
    fn limits_spending_at(&self, target: &Target) -> bool {
        let path = self.path_without_rates(&subjects_of(target));
        path.iter().any(|charge| NEED_A_BOUND.contains(&charge.unit))
    }

    /// The budgets of providers, models and credentials that are no rates.
    pub(super) fn path_without_rates(&self, subjects: &[Subject]) -> Vec<Charge> {
        let mut path = self.budgets_of(subjects);
        let ledger = self.parts.replica.ledger().read();
        let is_rate =
            |budget| ledger.budget(budget).is_none_or(|budget| budget.spec().kind.refill().is_some());
        path.retain(|charge| !is_rate(charge.budget));
        path
    }

    fn budgets_of(&self, subjects: &[Subject]) -> Vec<Charge> {
        // Only end users have budgets that have to be made first.
        self.parts.funds.path_of(subjects).unwrap_or_default()
    }

    /// The bound of the attempt. What has none is counted when it is answered.
    fn need_there(
        &self,
        admitted: &Admitted,
        path: &[Charge],
        (model, size): (&Model, Option<&Size>),
        bound: Cost,
    ) -> Need {
        let Some(size) = size else { return bound.into() };
        let expected = self.expected(path, model, &admitted.inference);
        let need = admitted.inference.need(&model.spec, size, Tokens::ZERO, &expected);
        Need { expected: need.expected.min(bound.tokens), ..bound.into() }
    }

    async fn reserve_there(
        &self,
        admitted: &Admitted,
        path: &[Charge],
        need: &Need,
        leisure: Duration,
    ) -> Result<Reservation, Refusal> {
        if self.may_overspend(admitted) {
            return self.parts.funds.overspend(path, need).await;
        }
        self.parts.funds.reserve(path, need, leisure).await
    }

    /// For how long nobody need ask there again.
    fn crowded(&self, refusal: &Refusal) -> CoolDown {
        let left = match refusal {
            Refusal::Unavailable => BUSY_FOR,
            Refusal::Denied { budget, need, shortage, cause: Shortage::TooBig, .. } => {
                tracing::warn!(
                    budget = budget.get(),
                    need = need.get(),
                    limit = shortage.limit.get(),
                    "a request is larger than all that a provider or a model can take"
                );
                TOO_BIG_FOR
            }
            Refusal::Denied { budget, shortage, .. } => {
                let refills_in =
                    shortage.refills_in.or_else(|| resets_in(&self.parts.replica.ledger().read(), *budget));
                refills_in.map_or(BUSY_FOR, Duration::from)
            }
        };
        CoolDown { cause: BUSY, left }
    }
}

fn subjects_of(target: &Target) -> [Subject; 3] {
    let ModelSpec { provider, name, .. } = &target.model.spec;
    [Subject::Provider(provider.clone()), Subject::Model(name.clone()), credential_of(target)]
}

fn credential_of(target: &Target) -> Subject {
    target.provider.credential_subject(target.by.place)
}

/// Rates let pass what can have no bound, as pictures. Were that so of every conversation without a limit, they would hold nothing back.
fn lacks_only_a_limit(unbounded: &RequestError, path: &[Charge]) -> bool {
    *unbounded == Unbounded::NoOutputLimit.into()
        && path.iter().any(|charge| NEED_A_BOUND.contains(&charge.unit))
}
