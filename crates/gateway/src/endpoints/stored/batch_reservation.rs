//! What is reserved for a batch, until it is known whether its provider may have accepted it.

use super::batch_bound::{Amounts, Tally};
use crate::admission::SendGuard;
use crate::endpoints::direct_call::{Answer, Call, Visit};
use crate::error::{RequestError, discourage_retry};
use crate::pipeline::dispatch::classify::is_proxy_timeout;
use crate::request::{Charged, RequestOptions};
use axum::response::{IntoResponse, Response};
use quorate_domain::Name;
use quorate_wallet::{Cost, Reservation};
use std::sync::Arc;

/// The bound of a batch, on all of its budgets. It is settled when it is dropped, which a client that hangs up can cause at any wait: charged in
/// full if the provider may have the batch, and else given back.
pub(super) struct Advance<'a> {
    visit: &'a Visit,
    pass: Arc<SendGuard>,
    bound: Cost,
    reservations: Vec<Reservation>,
    is_refused: bool,
}

impl<'a> Advance<'a> {
    /// Reserves on all budgets or on none.
    ///
    /// # Errors
    /// A budget does not cover its amount; or the key or its budgets changed during the wait.
    pub(super) async fn reserve(visit: &'a Visit, tally: &Tally) -> Result<Self, RequestError> {
        let amounts = tally.amounts(visit).await?;
        let (pass, bound) = (visit.pass(), tally.bound());
        let mut advance = Self { visit, pass, bound, reservations: Vec::new(), is_refused: false };
        advance.stand_in_line(amounts).await?;
        // A budget that is gone lets everything pass, and another may be there in its place.
        if tally.amounts(visit).await? != advance.taken() {
            return Err(RequestError::QuotaUnavailable);
        }
        Ok(advance)
    }

    async fn stand_in_line(&mut self, amounts: Amounts) -> Result<(), RequestError> {
        let services = &self.visit.services;
        let patience = RequestOptions::read(self.visit.head.expose(), &services.limits)?.budget_wait;
        let (since, closing) = (services.node.now(), services.node.drain.stop_waiting());
        for (budget, amount) in amounts {
            let left = patience.saturating_sub(services.node.now().since(since));
            let reserved =
                closing.run_until_cancelled(services.node.funds.reserve_amount(budget, amount, left));
            let reserved = reserved.await.ok_or(RequestError::NotReady)?;
            self.reservations.push(reserved.map_err(|refusal| services.reserver.queue.reject(&refusal))?);
        }
        Ok(())
    }

    fn taken(&self) -> Amounts {
        let taken = self.reservations.iter().flat_map(Reservation::taken);
        taken.map(|(budget, _, amount)| (budget, amount)).collect()
    }

    /// Sends the call that creates the batch, and settles by what comes of it.
    pub(super) async fn spend(mut self, provider: &Name, call: Call) -> Result<Response, RequestError> {
        let answer = self.visit.ask_with(Arc::clone(&self.pass), provider, call).await;
        self.is_refused = is_surely_refused(&answer);
        let told = async { answer?.passed_on().await }.await;
        if self.costs_nothing() {
            return told;
        }
        let mut response = told.unwrap_or_else(IntoResponse::into_response);
        if !response.status().is_success() {
            discourage_retry(response.headers_mut());
        }
        Ok(response)
    }

    /// A call that has not left by now never does.
    fn costs_nothing(&self) -> bool {
        self.is_refused || self.pass.try_cancel()
    }
}

impl Drop for Advance<'_> {
    fn drop(&mut self) {
        let funds = &self.visit.services.node.funds;
        if self.costs_nothing() {
            self.reservations.drain(..).for_each(|reservation| funds.cancel(reservation));
        } else {
            // Reservations that are dropped are charged in full, and a watermark covers that already (G1).
            self.visit
                .exchange
                .lock()
                .add_charge(Charged { reported: Cost::NOTHING, assumed: Some(self.bound) });
        }
    }
}

/// A server that fails may have stored the batch before, and runs it all the same.
fn is_surely_refused(answer: &Result<Answer, RequestError>) -> bool {
    match answer {
        Ok(Answer::Refused(refusal)) => {
            refusal.status().is_client_error() && !is_proxy_timeout(refusal.status())
        }
        Err(RequestError::CredentialsExhausted) => true,
        Ok(Answer::Given(_)) | Err(_) => false,
    }
}
