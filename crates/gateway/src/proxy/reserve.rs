//! Reserving for an attempt, and what a client is told when there is no money for it.
//!
//! A request may stand in line for seconds. Who it is, what it may do and what it is charged to is what is so when it
//! leaves the line, and nobody is sent to a provider whose client has hung up meanwhile.
//!
//! A key that may goes on where there is no majority to ask: what no grant covers is overspent then, and told afterwards.

use super::Proxy;
use super::admit::{Admitted, Path};
use super::attempt::Target;
use super::bound::Size;
use super::charge::Stake;
use super::estimates::{Asked, Expected};
use super::inference::Inference;
use super::reply::Caller;
use super::sizing::{needs_a_bound, size_of};
use crate::error::{Denial, RequestError};
use quorate_catalog::{Model, WithoutQuorum};
use quorate_domain::{BudgetId, MonoTime, Span, Tokens};
use quorate_gateway_funds::{Funds, Refusal};
use quorate_ledger::Reserve;
use quorate_wallet::{Charge, Cost, Need, Reservation};
use std::sync::Arc;
use std::time::Duration;

/// How often it is looked whether nobody can be asked.
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// So often a request reserves anew because the budgets it is charged to have changed while it stood in line.
const PATHS_MAX: usize = 8;

/// Why nothing is reserved.
pub(super) enum Unreserved {
    /// The request is refused.
    Refused(RequestError),
    /// The client hung up in line.
    ClientGone,
}

impl Proxy {
    /// Reserves the most that the attempt can cost, and the permits that the request does not hold yet.
    ///
    /// Budgets that go by estimates reserve the expected usage instead. A request whose bytes no grant at hand
    /// covers, or that would crowd out others, is counted and limited to its share before it queues. Counting
    /// and queueing use the same wait timeout.
    pub(super) async fn reserve(
        self: &Arc<Self>,
        admitted: &mut Admitted,
        target: &Target,
        caller: &mut Caller,
    ) -> Result<Stake, Unreserved> {
        let model = &*target.model;
        self.set_terms(admitted, target);
        let size = size_of(admitted, &model.spec).map_err(Unreserved::Refused)?;
        if size.is_none_or(|size| self.room_if_crowding(admitted, &model.spec, &size).is_none()) {
            let need = self.need_of(admitted, model, size);
            let path = admitted.permits.still_to_reserve(&admitted.path);
            if let Ok(reservation) = self.parts.funds.try_reserve(&path, &need) {
                return Ok(self.stake(admitted, (model, size), reservation, (need.most, None)));
            }
        }
        // Boxed, since few requests get here and its state is large.
        Box::pin(self.reserve_slowly(admitted, target, size, caller)).await
    }

    async fn reserve_slowly(
        self: &Arc<Self>,
        admitted: &mut Admitted,
        target: &Target,
        by_bytes: Option<Size>,
        caller: &mut Caller,
    ) -> Result<Stake, Unreserved> {
        let model = &*target.model;
        if self.may_overspend(admitted) {
            return self.overspend(admitted, model).await;
        }
        let waited_since = self.parts.clock.mono();
        let counted = match by_bytes {
            Some(size) => tokio::select! {
                biased;
                () = caller.gone() => return Err(Unreserved::ClientGone),
                counted = self.counted(admitted, target, size) => Some(counted),
            },
            None => None,
        };
        let size = counted.map(|size| self.shared(admitted, &model.spec, size));
        let need = self.need_of(admitted, model, size);
        let reserved = self.stand_in_line(admitted, (&need, waited_since), caller).await;
        self.parts.metrics.budget_wait(self.parts.clock.mono().since(waited_since));
        match reserved? {
            Some(reservation) => self.cut(admitted, (model, size), reservation, need.most),
            None => self.overspend(admitted, model).await,
        }
    }

    /// Resolves when nobody can be asked.
    async fn quorum_is_lost(&self) {
        while !self.is_quorum_lost() {
            let left = self.parts.replica.lease().left(self.parts.clock.mono());
            tokio::time::sleep(left.max(LOOK_EVERY)).await;
        }
    }

    /// Whether this node has not heard from a majority for as long as the revocation bound, and has asked the ledger in vain since.
    /// The first alone is so of a process that stood still, too, and of a node that hears nothing and is heard.
    fn is_quorum_lost(&self) -> bool {
        !self.parts.replica.lease().is_fresh(self.parts.clock.mono()) && self.parts.funds.is_out_of_reach()
    }

    /// Whether a request may spend what nobody granted: its key says so, and nobody can be asked.
    pub(super) fn may_overspend(&self, admitted: &Admitted) -> bool {
        is_open(admitted) && self.is_quorum_lost()
    }

    /// Until when it comes out whether the ledger, which is out of reach now, can be asked: the lease ends, or it answers.
    fn known_until(&self) -> MonoTime {
        let now = self.parts.clock.mono();
        now.plus(Span::of(self.parts.replica.lease().left(now) + Funds::KNOWN_AFTER))
    }

    /// Lets a request go on whatever it costs, by the key and the budgets of now.
    async fn overspend(&self, admitted: &mut Admitted, model: &Model) -> Result<Stake, Unreserved> {
        self.admit_again(admitted).await.map_err(Unreserved::Refused)?;
        // A budget that is new needs a bound that none before did.
        let size = size_of(admitted, &model.spec).map_err(Unreserved::Refused)?;
        let need = self.need_of(admitted, model, size);
        let path = admitted.permits.still_to_reserve(&admitted.path);
        let reserved = self.parts.funds.overspend(&path, &need).await;
        let reservation = reserved.map_err(|refusal| self.no_money(&refusal))?;
        if reservation.overspends() {
            self.parts.metrics.overspends();
        }
        Ok(self.stake(admitted, (model, size), reservation, (need.most, None)))
    }

    /// Returns what a request of this size needs of its budgets. One without a size needs no tokens or money.
    fn need_of(&self, admitted: &Admitted, model: &Model, size: Option<Size>) -> Need {
        let Some(size) = size else { return Cost::NOTHING.into() };
        let expected = self.expected(&admitted.path, model, &admitted.inference);
        admitted.inference.need(&model.spec, &size, admitted.wishes.output_tokens_min, &expected)
    }

    /// Returns the expected usage, if a budget of the path goes by estimates.
    pub(super) fn expected(&self, path: &[Charge], model: &Model, inference: &Inference) -> Expected {
        if path.iter().all(|charge| charge.reserve == Reserve::Bound) {
            return Expected::BOUND;
        }
        let visible = inference.prompt_visible(&model.spec);
        match self.estimates.expected(model, visible) {
            Expected::BOUND if inference.as_chat().is_some() => Expected::typical(visible),
            learned => learned,
        }
    }

    fn stake(
        &self,
        admitted: &mut Admitted,
        (model, size): (&Model, Option<Size>),
        mut reservation: Reservation,
        (bound, cut_to): (Cost, Option<Tokens>),
    ) -> Stake {
        admitted.permits.take_from(&mut reservation, &self.parts.funds);
        reservation.estimated().inspect(|tokens| self.parts.metrics.estimated(*tokens));
        if size.is_some_and(|size| size.allowance.is_some()) {
            self.parts.metrics.admitted_by_allowance();
        }
        let asked = size.and_then(|size| Asked::of(&admitted.inference, &model.spec, &size, cut_to));
        Stake {
            reservation,
            workload: admitted.inference.workload(),
            always_searches: admitted
                .inference
                .as_chat()
                .is_some_and(|chat| chat.terms().rules.unasked_searches > 0),
            bound,
            cut_to,
            asked,
            permits: admitted.permits.clone(),
            slot: None,
        }
    }

    /// Cuts the response to what the reservation covers, if that is less than the client's own limit.
    fn cut(
        &self,
        admitted: &mut Admitted,
        (model, size): (&Model, Option<Size>),
        mut reservation: Reservation,
        most: Cost,
    ) -> Result<Stake, Unreserved> {
        if size.is_none() && needs_a_bound(&admitted.path) {
            // The budget was created while the request queued, and nothing was reserved for its usage.
            self.parts.funds.cancel(reservation);
            let refused = size_of(admitted, &model.spec).err();
            return Err(Unreserved::Refused(refused.unwrap_or(RequestError::QuotaUnavailable)));
        }
        let cut = size.and_then(|size| admitted.inference.cut_to(&model.spec, &size, &reservation));
        if let Some((_, bound)) = &cut {
            self.parts.funds.shrink(&mut reservation, bound);
            self.parts.metrics.answer_cut();
        }
        let limited = cut.map_or((most, None), |(limit, bound)| (bound, Some(limit)));
        Ok(self.stake(admitted, (model, size), reservation, limited))
    }

    /// Waits for the budgets of the request's path; for those of a new path, if it has another one when it is served. Its patience
    /// runs from `since`. A key that may overspend waits no longer than until it is sure that nobody can be asked (`None`); while that
    /// may still come out it is not turned away because the ledger is out of reach, but stands in line again.
    async fn stand_in_line(
        &self,
        admitted: &mut Admitted,
        (need, since): (&Need, MonoTime),
        caller: &mut Caller,
    ) -> Result<Option<Reservation>, Unreserved> {
        let (mut paths, mut known_until, closing) = (0, None, self.closing());
        while paths < PATHS_MAX {
            let waited = self.parts.clock.mono().since(since);
            let patience = admitted.wishes.budget_wait.saturating_sub(waited);
            let path = admitted.permits.still_to_reserve(&admitted.path);
            let reserved = tokio::select! {
                biased;
                () = caller.gone() => return Err(Unreserved::ClientGone),
                () = closing.cancelled() => {
                    return Err(Unreserved::Refused(RequestError::NotReady));
                }
                reserved = self.parts.funds.reserve(&path, need, patience) => reserved,
                () = self.quorum_is_lost(), if is_open(admitted) => return Ok(None),
            };
            let reservation = match reserved {
                Ok(reservation) => reservation,
                Err(Refusal::Unavailable)
                    if is_open(admitted)
                        && self.parts.funds.is_open()
                        && self.parts.clock.mono()
                            < *known_until.get_or_insert_with(|| self.known_until()) =>
                {
                    tokio::time::sleep(LOOK_EVERY).await;
                    continue;
                }
                Err(refusal) => return Err(self.no_money(&refusal)),
            };
            paths += 1;
            let is_whole = holds_of_each(&reservation, &path);
            match self.admit_again(admitted).await {
                Ok(Path::Same) if is_whole => return Ok(Some(reservation)),
                Ok(Path::Same | Path::Other) => {}
                Err(error) => {
                    self.parts.funds.cancel(reservation);
                    return Err(Unreserved::Refused(error));
                }
            }
            self.parts.funds.cancel(reservation);
        }
        Err(Unreserved::Refused(RequestError::QuotaUnavailable))
    }

    fn no_money(&self, refusal: &Refusal) -> Unreserved {
        self.parts.metrics.budget_refused(refusal);
        Unreserved::Refused(self.explain(refusal))
    }

    pub(super) fn explain(&self, refusal: &Refusal) -> RequestError {
        match refusal {
            Refusal::Unavailable => RequestError::QuotaUnavailable,
            Refusal::Denied { budget, need, shortage, cause, doubtful } => {
                let ledger = self.parts.replica.ledger().read();
                // A budget that was removed meanwhile denies nothing any more: the next try will succeed.
                let Some(found) = ledger.budget(*budget) else { return RequestError::QuotaUnavailable };
                RequestError::Denied(Denial {
                    subject: found.spec().subject.clone(),
                    unit: found.spec().unit,
                    cause: *cause,
                    need: need.get(),
                    limit: shortage.limit.get(),
                    in_doubt: doubtful.get(),
                    is_bucket: found.spec().kind.refill().is_some(),
                    resets_in: shortage.refills_in.or_else(|| resets_in(&ledger, *budget)),
                })
            }
        }
    }
}

/// Whether its key goes on without a quorum whatever it costs.
fn is_open(admitted: &Admitted) -> bool {
    admitted.key.spec.without_quorum == WithoutQuorum::Open
}

/// Whether none of these budgets let it pass without taking anything: the wallet may know that one is gone, and another be there
/// in its place.
fn holds_of_each(reservation: &Reservation, path: &[Charge]) -> bool {
    path.iter().all(|charge| reservation.taken().any(|(budget, _, _)| budget == charge.budget))
}

pub(super) fn resets_in(ledger: &quorate_ledger::Ledger, budget: BudgetId) -> Option<Span> {
    let window = ledger.budget(budget)?.current().window();
    window.end.map(|end| end.since(ledger.time()))
}
