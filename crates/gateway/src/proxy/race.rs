//! Hedged requests: when a target has not answered after a while, the next one is asked as well, and the client has whichever answers first.
//!
//! Each of the two runs as a request of its own, with a client of its own. The one that loses sees its client hang up, and ends and is charged as
//! a stream does whose client hangs up. It is left at once where its provider's rule is to cancel, also if its answer was to come whole.

use super::Proxy;
use super::admit::Admitted;
use super::charge::Charged;
use super::reply::Caller;
use super::request::{Counts, Ticket};
use axum::response::Response;
use parking_lot::Mutex;
use quorate_domain::{Name, Tokens};
use quorate_routing::Plan;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot::{self, error::RecvError};
use tokio_util::sync::CancellationToken;

type Answer = oneshot::Receiver<Response>;

/// One of the two that serve a hedged request.
#[derive(Clone)]
pub(super) struct Runner {
    is_hedge: bool,
    race: Arc<Race>,
}

/// What the two runners share.
#[derive(Default)]
struct Race {
    tally: Mutex<Tally>,
    /// The models that they are asking.
    occupied: Mutex<Vec<Name>>,
    hedge_failed: CancellationToken,
}

/// How the runners have ended.
#[derive(Default)]
struct Tally {
    n_running: u8,
    status_of_first: Option<u16>,
    was_hedge_charged: bool,
    is_counted: bool,
}

/// Keeps the other runner from a model, until it is dropped.
pub(super) struct Lane {
    race: Arc<Race>,
    model: Name,
}

impl Drop for Lane {
    fn drop(&mut self) {
        self.race.occupied.lock().retain(|model| *model != self.model);
    }
}

impl Race {
    fn first(self: &Arc<Self>) -> Runner {
        self.tally.lock().n_running += 1;
        Runner { is_hedge: false, race: Arc::clone(self) }
    }

    fn hedge(self: &Arc<Self>) -> Runner {
        Runner { is_hedge: true, ..self.first() }
    }
}

impl Runner {
    /// Takes a model, unless the other runner has it: asked by both it would bill twice, and answer no sooner.
    pub(super) fn occupy(&self, model: &Name) -> Option<Lane> {
        let mut occupied = self.race.occupied.lock();
        if occupied.contains(model) {
            return None;
        }
        occupied.push(model.clone());
        Some(Lane { race: Arc::clone(&self.race), model: model.clone() })
    }

    /// Whether a plan that has given up goes on with the target that it left to the hedge; known when that has ended. A hedge has one
    /// attempt alone, so that the first runner may do better there: by another credential, after a pause, with a fallback. Not where
    /// the hedge was charged: it would be paid for twice.
    pub(super) async fn takes_up(&self, plan: &mut Plan, caller: &mut Caller) -> bool {
        if self.is_hedge || !plan.take_up() {
            return false;
        }
        tokio::select! {
            biased;
            () = caller.gone() => false,
            () = self.race.hedge_failed.cancelled() => !self.race.tally.lock().was_hedge_charged,
        }
    }

    /// The status by which the request is counted, if this end decides it: the first answer, or else the failure of the first runner.
    pub(super) fn end_with(&self, status: u16, charged: Charged) -> Option<u16> {
        let mut tally = self.race.tally.lock();
        tally.n_running = tally.n_running.saturating_sub(1);
        if self.is_hedge {
            tally.was_hedge_charged = charged != Charged::NOTHING;
        } else {
            tally.status_of_first = Some(status);
        }
        let told = match status {
            200..300 => status,
            _ => tally.status_of_first.filter(|_| tally.n_running == 0)?,
        };
        (!std::mem::replace(&mut tally.is_counted, true)).then_some(told)
    }
}

impl Proxy {
    /// Serves a request by its plan, and by that of the second as well if the first has not answered after so long.
    pub(super) async fn race(
        self: Arc<Self>,
        (admitted, mut ticket): (Admitted, Ticket),
        (plan, of_second): (Plan, Plan),
        after: Duration,
        mut caller: Caller,
    ) {
        let race = Arc::new(Race::default());
        ticket.counts = Counts::OnceFor(race.first());
        let mut second = (admitted.copied(), ticket.copied(&self));
        // The first one holds its budget: what that leaves may be too little for a whole answer, and neither a short one nor that of a cheaper model must win.
        second.0.wishes.output_tokens_min = Tokens::new(u64::MAX);
        second.0.was_too_dear = true;
        // By the time it is sent its key may have other budgets.
        second.0.was_sent = true;
        second.0.preferences.iter_mut().for_each(|preferences| preferences.stay());
        let mut first = self.start(admitted, ticket, plan);
        let answer = tokio::select! {
            biased;
            () = caller.gone() => return,
            answer = &mut first => answer.ok(),
            () = tokio::time::sleep(after) => {
                self.parts.metrics.hedged();
                second.1.counts = Counts::OnceFor(race.hedge());
                let second = self.start(second.0, second.1, of_second);
                tokio::select! {
                    biased;
                    () = caller.gone() => return,
                    answer = winner(first, second, || race.hedge_failed.cancel()) => answer,
                }
            }
        };
        if let Some(answer) = answer {
            caller.give(answer);
        }
    }

    fn start(self: &Arc<Self>, admitted: Admitted, ticket: Ticket, plan: Plan) -> Answer {
        let (sender, answer) = oneshot::channel();
        self.requests.spawn(Arc::clone(self).serve(
            Box::new(admitted),
            ticket,
            plan,
            Caller::with_other(sender),
        ));
        answer
    }
}

/// The first answer that is no failure. If both are, that of the first runner: the second may have been refused what the first one held.
async fn winner(mut first: Answer, mut second: Answer, second_failed: impl FnOnce()) -> Option<Response> {
    let is_good = |answer: &Result<Response, RecvError>| {
        answer.as_ref().is_ok_and(|answer| answer.status().is_success())
    };
    let (first, second) = tokio::select! {
        first = &mut first => if is_good(&first) { return first.ok() } else { (first, second.await) },
        second = &mut second => {
            if is_good(&second) {
                return second.ok();
            }
            second_failed();
            (first.await, second)
        }
    };
    if is_good(&first) {
        return first.ok();
    }
    if is_good(&second) {
        return second.ok();
    }
    let may_charge_twice = [&first, &second].into_iter().flatten().any(crate::error::discourages_retry);
    let mut told = first.or(second).ok()?;
    if may_charge_twice {
        crate::error::discourage_retry(told.headers_mut());
    }
    Some(told)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::StatusCode;

    fn answered(status: StatusCode) -> Answer {
        let (sender, answer) = oneshot::channel();
        let mut response = Response::default();
        *response.status_mut() = status;
        sender.send(response).unwrap();
        answer
    }

    #[test]
    fn a_hedged_request_is_counted_once_and_by_its_answer_if_there_is_one() {
        let counted = |(of_first, of_hedge)| {
            let race = Arc::new(Race::default());
            let (first, hedge) = (race.first(), race.hedge());
            let ends =
                [first.end_with(of_first, Charged::NOTHING), hedge.end_with(of_hedge, Charged::NOTHING)];
            ends.into_iter().flatten().collect::<Vec<_>>()
        };
        assert_eq!(
            [(499, 200), (200, 499), (200, 200), (502, 429)].map(counted),
            [[200], [200], [200], [502]]
        );
    }

    #[tokio::test]
    async fn an_answer_wins_over_a_failure_however_late_it_comes() {
        let (sender, late) = oneshot::channel();
        let failed = answered(StatusCode::BAD_GATEWAY);
        let (won, ()) = tokio::join!(winner(failed, late, || ()), async {
            tokio::task::yield_now().await;
            sender.send(Response::default()).unwrap();
        });
        assert_eq!(won.unwrap().status(), StatusCode::OK);
    }

    #[tokio::test]
    async fn of_two_failures_that_of_the_first_runner_is_told_and_of_two_that_say_nothing_none() {
        let (sender, late) = oneshot::channel();
        let (told, ()) = tokio::join!(winner(late, answered(StatusCode::TOO_MANY_REQUESTS), || ()), async {
            tokio::task::yield_now().await;
            sender.send(answered(StatusCode::BAD_GATEWAY).await.unwrap()).unwrap();
        });
        assert_eq!(told.unwrap().status(), StatusCode::BAD_GATEWAY);
        let silent = || oneshot::channel().1;
        assert!(winner(silent(), silent(), || ()).await.is_none());
    }
}
