//! Hedged requests: when a target has not answered after a while, the next one is asked as well, and the client has whichever answers first.
//!
//! Each of the two runs as a request of its own, with a client of its own. The one that loses sees its client hang up, and ends and is charged as
//! a stream does whose client hangs up. It is left at once where its provider's rule is to cancel, also if its answer was to come whole.

use super::Proxy;
use super::admit::Admitted;
use super::capacity::BUSY;
use super::reply::Caller;
use super::request::{Counts, Ticket};
use axum::response::Response;
use parking_lot::Mutex;
use quorate_domain::{Name, Tokens};
use quorate_routing::{CoolDown, Plan};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::oneshot::{self, error::RecvError};

/// Longer than any plan waits: a runner does not come back to the model of the other one.
const OCCUPIED_FOR: Duration = Duration::from_secs(60);

type Answer = oneshot::Receiver<Response>;

/// What the two runners of a request share.
pub(super) struct Runners {
    /// How many still run; none once metrics have counted the request.
    uncounted: AtomicU8,
    /// The models that they are asking.
    occupied: Mutex<Vec<Name>>,
}

/// Keeps the other runner from a model, until it is dropped.
pub(super) struct Lane {
    runners: Arc<Runners>,
    model: Name,
}

impl Drop for Lane {
    fn drop(&mut self) {
        self.runners.occupied.lock().retain(|model| *model != self.model);
    }
}

impl Runners {
    const fn one() -> Self {
        Self { uncounted: AtomicU8::new(1), occupied: Mutex::new(Vec::new()) }
    }

    /// Takes a model for one runner: asked by both it would bill twice, and answer no sooner.
    pub(super) fn occupy(self: &Arc<Self>, model: &Name) -> Result<Lane, CoolDown> {
        let mut occupied = self.occupied.lock();
        if occupied.contains(model) {
            return Err(CoolDown { cause: BUSY, left: OCCUPIED_FOR });
        }
        occupied.push(model.clone());
        Ok(Lane { runners: Arc::clone(self), model: model.clone() })
    }

    fn add_one(&self) {
        let _unless_counted =
            self.uncounted.fetch_update(Relaxed, Relaxed, |running| (running > 0).then(|| running + 1));
    }

    /// Whether the request is counted by this end of a runner: the first answer, or else the last failure.
    pub(super) fn end_with(&self, status: u16) -> bool {
        if (200..300).contains(&status) {
            return self.uncounted.swap(0, Relaxed) > 0;
        }
        self.uncounted.fetch_update(Relaxed, Relaxed, |running| running.checked_sub(1)) == Ok(1)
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
        let runners = Arc::new(Runners::one());
        ticket.counts = Counts::OnceFor(Arc::clone(&runners));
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
                runners.add_one();
                let second = self.start(second.0, second.1, of_second);
                tokio::select! {
                    biased;
                    () = caller.gone() => return,
                    answer = winner(first, second) => answer,
                }
            }
        };
        if let Some(answer) = answer {
            caller.give(answer);
        }
    }

    fn start(self: &Arc<Self>, admitted: Admitted, ticket: Ticket, plan: Plan) -> Answer {
        let (sender, answer) = oneshot::channel();
        self.requests.spawn(Arc::clone(self).serve(admitted, ticket, plan, Caller::with_other(sender)));
        answer
    }
}

/// The first answer that is no failure. If both are, that of the first runner: the second may have been refused what the first one held.
async fn winner(mut first: Answer, mut second: Answer) -> Option<Response> {
    let is_good = |answer: &Result<Response, RecvError>| {
        answer.as_ref().is_ok_and(|answer| answer.status().is_success())
    };
    let (first, second) = tokio::select! {
        first = &mut first => if is_good(&first) { return first.ok() } else { (first, second.await) },
        second = &mut second => if is_good(&second) { return second.ok() } else { (first.await, second) },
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
        let counted = |ends: [u16; 2]| {
            let runners = Runners::one();
            runners.add_one();
            ends.into_iter().filter(|status| runners.end_with(*status)).collect::<Vec<_>>()
        };
        assert_eq!(
            [[499, 200], [200, 499], [200, 200], [429, 502]].map(counted),
            [[200], [200], [200], [502]]
        );
    }

    #[tokio::test]
    async fn an_answer_wins_over_a_failure_however_late_it_comes() {
        let (sender, late) = oneshot::channel();
        let failed = answered(StatusCode::BAD_GATEWAY);
        let (won, ()) = tokio::join!(winner(failed, late), async {
            tokio::task::yield_now().await;
            sender.send(Response::default()).unwrap();
        });
        assert_eq!(won.unwrap().status(), StatusCode::OK);
    }

    #[tokio::test]
    async fn of_two_failures_that_of_the_first_runner_is_told_and_of_two_that_say_nothing_none() {
        let (sender, late) = oneshot::channel();
        let (told, ()) = tokio::join!(winner(late, answered(StatusCode::TOO_MANY_REQUESTS)), async {
            tokio::task::yield_now().await;
            sender.send(answered(StatusCode::BAD_GATEWAY).await.unwrap()).unwrap();
        });
        assert_eq!(told.unwrap().status(), StatusCode::BAD_GATEWAY);
        let silent = || oneshot::channel().1;
        assert!(winner(silent(), silent()).await.is_none());
    }
}
