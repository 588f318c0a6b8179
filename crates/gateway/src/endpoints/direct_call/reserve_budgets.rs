//! Holds the reservation of a direct call until it is known whether the provider may bill the call.

use super::authenticated_request::DirectRequest;
use crate::admission::{Coverage, Permit};
use crate::billing::{NO_TURN_COOLDOWN, background_demand, provider_budget_lookup};
use crate::error::RequestError;
use crate::request::{Payer, Permits, RequestOptions};
use quorate_catalog::{ModelSpec, ProviderSpec};
use quorate_domain::Subject;
use quorate_gateway_funds::HeldTurn;
use quorate_wallet::{Cost, Reservation};
use std::num::NonZeroU8;

/// The maximum cost of a call, reserved from all of its budgets.
///
/// A client's disconnect can drop it at any `await`. It is then charged in full if the provider may have the
/// call, and released otherwise.
pub(crate) struct DirectReservation<'a> {
    request: &'a DirectRequest,
    /// The permit with which the call must be sent.
    pub(crate) permit: Permit,
    /// What is still reserved. `None` once it has been taken for settlement.
    pub(crate) held: Option<Reservation>,
    /// Notes the full charge in the request's record.
    on_full_charge: Option<Box<dyn FnOnce() + Send + Sync + 'a>>,
}

impl<'a> DirectReservation<'a> {
    pub(crate) fn new(request: &'a DirectRequest, permit: Permit, held: Reservation) -> Self {
        Self { request, permit, held: Some(held), on_full_charge: None }
    }

    /// Admits the payer's call, and holds its bound. The payer keeps its concurrency permits.
    pub(crate) async fn admit(request: &'a DirectRequest, payer: &mut Payer) -> Result<Self, RequestError> {
        request.exchange.lock().attribution = Some(payer.attribution.clone());
        let (permit, held) = request.services.admit_direct(payer).await?;
        Ok(Self::new(request, permit, held))
    }

    /// Does the same for a call that its provider bills, and so also pays the budgets of that provider, its first
    /// credential and the model. A background key waits for its turn, which lasts as long as the call.
    pub(crate) async fn admit_at(
        request: &'a DirectRequest,
        payer: &mut Payer,
        provider: &ProviderSpec,
        model: Option<&ModelSpec>,
    ) -> Result<(Self, Option<HeldTurn>), RequestError> {
        let name = &provider.name;
        let mut subjects =
            vec![Subject::Provider(name.clone()), Subject::Credential(name.clone(), NonZeroU8::MIN)];
        subjects.extend(model.map(|model| Subject::Model(model.name.clone())));
        let bound = payer.direct.as_ref().map_or(Cost::NOTHING, |call| call.bound);
        payer.direct.iter_mut().for_each(|call| call.subjects.clone_from(&subjects));
        loop {
            let (is_background, keys) = (payer.background_wait().is_some(), &request.services.admission.keys);
            let mut turn = if is_background {
                Self::wait_for_turn(request, provider, &subjects, bound).await?
            } else {
                None
            };
            payer.key = keys.admit(&payer.key, payer.headers.expose(), Coverage::Unlimited).await?;
            let reservation = Self::admit(request, payer).await?;
            if is_background || payer.background_wait().is_none() {
                turn.iter_mut().for_each(HeldTurn::mark_reserved);
                return Ok((reservation, turn));
            }
            // The key's class has changed while the call queued.
            payer.permits = Permits::default();
        }
    }

    /// Waits for a background key's share of the provider's limits, if it has any.
    async fn wait_for_turn(
        request: &DirectRequest,
        provider: &ProviderSpec,
        subjects: &[Subject],
        bound: Cost,
    ) -> Result<Option<HeldTurn>, RequestError> {
        let (services, number) = (&request.services, request.exchange.lock().number);
        let (turns, budgets) = (
            &services.reserver.capacity.turns,
            provider_budget_lookup::of_subjects(&services.node, subjects),
        );
        if budgets.is_empty() {
            return Ok(None);
        }
        let demand = background_demand(provider, &budgets, &bound.into());
        let waiting = async {
            if let Some(turn) = turns.try_take(&demand) {
                return Some(turn);
            }
            let (longest, places) = services.background_waits.get()?;
            let (_place, _counted) = (places.try_acquire().ok()?, services.node.metrics.background_waiting());
            let longest = RequestOptions::shorten_wait(request.headers.expose(), *longest);
            tokio::time::timeout(longest, turns.wait(number, vec![demand])).await.ok()?
        };
        let turn = services.node.drain.stop_waiting().run_until_cancelled(waiting).await;
        turn.ok_or(RequestError::NotReady)?.map(Some).ok_or(RequestError::CoolingDown(NO_TURN_COOLDOWN))
    }

    /// Sets what to do if the reservation is charged in full.
    pub(crate) fn on_full_charge(&mut self, note: impl FnOnce() + Send + Sync + 'a) {
        self.on_full_charge = Some(Box::new(note));
    }

    /// Takes the reservation, in order to settle it.
    pub(crate) fn take(&mut self) -> Option<Reservation> {
        let mut held = self.held.take()?;
        self.request.exchange.lock().receipt.iter().for_each(|receipt| held.attach(receipt));
        Some(held)
    }

    /// Releases everything, because the provider has done no work.
    pub(crate) fn release(&mut self) {
        self.held.take().into_iter().for_each(|held| self.request.services.node.funds.cancel(held));
    }
}

impl Drop for DirectReservation<'_> {
    fn drop(&mut self) {
        if self.permit.guard().try_cancel() {
            self.release();
        }
        // A reservation that is dropped is charged in full, and a watermark covers that already (G1).
        if let (Some(_held), Some(note)) = (self.take(), self.on_full_charge.take()) {
            note();
        }
    }
}
