//! One request as logs and metrics know it, and the loop over the targets of its route.

use super::Proxy;
use super::admit::Admitted;
use super::attempt::{Answered, Tried};
use super::charge::Charged;
use super::idempotency::{Early, Execution};
use super::race::Runner;
use super::reply::Caller;
use crate::error::RequestError;
use crate::metrics::{Phase, Result as Counted};
use crate::stopwatch::Stopwatch;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue};
use quorate_domain::{CredentialId, KeyId, MonoTime, Name, Span};
use quorate_routing::{AttemptFailure, Cause, GiveUp, Plan, Step};
use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A client's own request id is taken over if it is short and printable.
const CLIENT_ID_LENGTH_MAX: usize = 128;
pub(super) const X_REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The name of a request: the client's own, or one of ours.
///
/// Kept as the header it travels in, both ways: cloning it copies nothing.
#[derive(Clone, Debug)]
pub(super) struct RequestId(HeaderValue);

impl RequestId {
    fn new(proxy: &Proxy, headers: &HeaderMap, number: u64) -> Self {
        let is_good =
            |own: &&HeaderValue| own.to_str().is_ok() && (1..=CLIENT_ID_LENGTH_MAX).contains(&own.len());
        if let Some(own) = headers.get(X_REQUEST_ID).filter(is_good) {
            return Self(own.clone());
        }
        let mut text = String::with_capacity(32);
        // Unique in the cluster: a node's boot is drawn at random, and it numbers its requests.
        let _infallible = write!(text, "req_{:016x}{number:08x}", proxy.parts.replica.boot().get());
        Self(
            HeaderValue::from_maybe_shared(Bytes::from(text))
                .expect("letters and digits are legal in a header"),
        )
    }

    pub(super) fn as_str(&self) -> &str {
        self.0.to_str().expect("a request id is printable")
    }

    pub(super) fn header(&self) -> HeaderValue {
        self.0.clone()
    }
}

/// What every line of the log says of a request, as far as it is known. Cloning it copies nothing.
#[derive(Clone, Debug)]
pub(super) struct Label {
    pub(super) id: RequestId,
    pub(super) key: Option<KeyId>,
    pub(super) route: Option<Name>,
}

impl Label {
    pub(super) fn request(&self) -> &str {
        self.id.as_str()
    }

    pub(super) fn key(&self) -> Option<u64> {
        self.key.map(KeyId::get)
    }

    pub(super) fn route(&self) -> Option<&str> {
        self.route.as_ref().map(Name::as_str)
    }
}

/// How a ticket counts among the requests of clients.
#[derive(Clone)]
pub(super) enum Counts {
    Itself,
    /// It is hedged.
    OnceFor(Runner),
    /// A copy that no client sent.
    Not,
}

/// What is known of a request so far; logged and counted when it ends.
pub(super) struct Ticket {
    pub(super) label: Label,
    /// What its attempts were charged so far.
    charged: Charged,
    pub(super) begun: MonoTime,
    /// When it must be over, whatever is tried.
    pub(super) deadline: MonoTime,
    pub(super) number: u64,
    /// How many attempts were sent.
    pub(super) n_sent: u32,
    /// By which credentials of providers it was sent.
    pub(super) tried: Vec<CredentialId>,
    pub(super) counts: Counts,
    watch: Stopwatch,
    /// Its record in the log, if it has an `Idempotency-Key`, until that is ended. Apart, as most have none.
    pub(super) execution: Option<Box<Execution>>,
}

impl Ticket {
    pub(super) fn new(proxy: &Proxy, headers: &HeaderMap, begun: MonoTime) -> Self {
        let number = proxy.n_requests.fetch_add(1, Ordering::Relaxed);
        let id = RequestId::new(proxy, headers, number);
        let label = Label { id, key: None, route: None };
        Self {
            label,
            charged: Charged::NOTHING,
            begun,
            deadline: MonoTime::NEVER,
            number,
            n_sent: 0,
            tried: Vec::new(),
            counts: Counts::Itself,
            watch: Stopwatch::start(begun),
            execution: None,
        }
    }

    /// That of a copy of the request.
    pub(super) fn copied(&self, proxy: &Proxy) -> Self {
        Self {
            label: self.label.clone(),
            charged: Charged::NOTHING,
            begun: self.begun,
            deadline: self.deadline,
            number: proxy.n_requests.fetch_add(1, Ordering::Relaxed),
            n_sent: 0,
            tried: Vec::new(),
            counts: self.counts.clone(),
            watch: Stopwatch::start(proxy.parts.clock.mono()),
            execution: None,
        }
    }

    /// Its client, or an operator, gives it so long; `None`: as long as it takes.
    pub(super) fn ends_within(&mut self, time: Option<Duration>) {
        self.deadline = time.map_or(MonoTime::NEVER, |time| self.begun.plus(Span::of(time)));
    }

    /// That of a copy that no client waits for: it begins now, and has the time that the operator gives, whatever the client gave.
    pub(super) fn of_shadow(mut self, proxy: &Proxy) -> Self {
        self.counts = Counts::Not;
        self.begun = proxy.parts.clock.mono();
        self.ends_within(proxy.parts.limits.request_time);
        self
    }

    /// A phase of the gateway's own work has ended.
    pub(super) fn phase_ended(&mut self, proxy: &Proxy, phase: Phase) {
        self.watch.end(phase, proxy.parts.clock.mono());
    }

    /// What passed up to here since the last phase was not the gateway's own work.
    pub(super) fn others_worked(&mut self, proxy: &Proxy) {
        self.watch.skip(proxy.parts.clock.mono());
    }

    /// The request ended without an answer of a provider.
    pub(super) fn refused(&self, proxy: &Proxy, error: &RequestError) {
        let (status, _, code, ..) = error.answer();
        self.count(proxy, status.as_u16());
        proxy.parts.metrics.charged(&self.charged.reported, self.charged.assumed.as_ref());
        tracing::info!(
            request = self.label.request(),
            key = self.label.key(),
            route = self.label.route(),
            status = status.as_u16(),
            code = code.as_str(),
            "request refused"
        );
    }

    /// The request ended with an answer, which may have been cut.
    pub(super) fn ended(&self, proxy: &Proxy, status: u16) {
        self.count(proxy, status);
        proxy.parts.metrics.overhead(&self.watch);
        proxy.parts.metrics.charged(&self.charged.reported, self.charged.assumed.as_ref());
        let charged = self.charged.total();
        tracing::debug!(
            request = self.label.request(),
            key = self.label.key(),
            route = self.label.route(),
            status,
            tokens = charged.tokens.get(),
            nano_usd = charged.money.get(),
            assumed_tokens = self.charged.assumed.map(|assumed| assumed.tokens.get()),
            took_us = u64::try_from(self.took(proxy).as_micros()).unwrap_or(u64::MAX),
            "request answered"
        );
    }

    /// What its attempts were charged so far.
    pub(super) const fn charged(&self) -> &Charged {
        &self.charged
    }

    /// What of its time was the gateway's own, so far.
    pub(super) fn overhead(&self) -> Duration {
        self.watch.own()
    }

    /// What its attempts were charged, with the one that is about to end.
    pub(super) fn charged_with(&self, last: Charged) -> Charged {
        self.charged.plus(last)
    }

    /// Ends the record with what the client is about to be told.
    async fn conclude(&mut self, proxy: &Proxy, response: Response) -> Response {
        match self.execution.take() {
            None => response,
            Some(execution) => Box::pin(execution.end_with(proxy, response, self.charged)).await,
        }
    }

    /// Ends the record of a request whose client is told nothing.
    async fn conclude_unheard(&mut self, proxy: &Proxy) {
        if let Some(execution) = self.execution.take() {
            Box::pin(execution.end_unheard(proxy, self.charged)).await;
        }
    }

    /// Keeps a client from trying again by itself what may be billed a second time.
    fn seal(&self, mut failure: Response) -> Response {
        if self.charged != Charged::NOTHING {
            crate::error::discourage_retry(failure.headers_mut());
        }
        failure
    }

    fn count(&self, proxy: &Proxy, status: u16) {
        let counted = match &self.counts {
            Counts::Itself => Some(status),
            Counts::OnceFor(runner) => runner.end_with(status, self.charged),
            Counts::Not => None,
        };
        if let Some(status) = counted {
            proxy.parts.metrics.request_ended(Counted::of(status), self.took(proxy));
        }
    }

    fn took(&self, proxy: &Proxy) -> Duration {
        proxy.parts.clock.mono().since(self.begun)
    }
}

impl Proxy {
    /// Answers a request that was let in, or repeats what an earlier one with its `Idempotency-Key` was answered.
    pub(super) async fn run(
        self: Arc<Self>,
        mut admitted: Box<Admitted>,
        mut ticket: Ticket,
        mut caller: Caller,
    ) {
        if let Some(claim) = admitted.once.take() {
            match Box::pin(self.claim(claim, &mut admitted, &mut ticket, &mut caller)).await {
                Ok(execution) => ticket.execution = Some(Box::new(execution)),
                Err(early) => {
                    drop(admitted);
                    return self.end_early(early, &ticket, caller);
                }
            }
        }
        let plan = self.plan(&admitted, &ticket);
        ticket.phase_ended(&self, Phase::Parse);
        // An answer that is to be kept is that of one attempt.
        let hedge = admitted.route.spec.hedge.filter(|_| ticket.execution.is_none());
        match hedge.zip(plan.of_second()) {
            Some((after, second)) => {
                Box::pin(self.race((*admitted, ticket), (plan, second), after.into(), caller)).await;
            }
            None => self.serve(admitted, ticket, plan, caller).await,
        }
    }

    /// Tries the targets of the route until one answers, and gives the client that answer or the last failure.
    pub(super) async fn serve(
        self: Arc<Self>,
        mut admitted: Box<Admitted>,
        mut ticket: Ticket,
        mut plan: Plan,
        mut caller: Caller,
    ) {
        // A failed decryption is reported only if no account that might decrypt the request is left.
        let (mut last, mut undecryptable) = (None, None);
        loop {
            if caller.is_gone() && admitted.was_sent {
                // Nobody would hear of another attempt, but somebody would pay for it.
                return self.left(ticket, caller).await;
            }
            let begun = self.parts.clock.mono();
            match plan.next_step(self.targets.repeats()) {
                Step::Send(place) => {
                    match self.attempt(&mut admitted, (place, plan.leisure()), &mut ticket, &mut caller).await
                    {
                        Tried::Answered(mut answered) => {
                            self.add_rate_headers(&admitted.path, answered.headers_mut());
                            self.tell_remaining(&admitted.path, answered.headers_mut());
                            self.cast_shadow(&admitted, &ticket);
                            // A client that has its answer finds its permit free again.
                            drop(admitted);
                            return self.give(answered, ticket, caller).await;
                        }
                        Tried::Failed { failure, response, charged } => {
                            ticket.charged = ticket.charged.plus(charged);
                            self.note_failure(failure, &mut plan, &ticket);
                            if failure.cause == Cause::OtherAccount {
                                undecryptable.get_or_insert(response);
                            } else if !failure.cause.refuses_us() {
                                last = Some(response);
                            }
                            ticket.others_worked(&self);
                        }
                        Tried::HeldBack(cool_down) => {
                            self.parts.metrics.attempt_held_back();
                            plan.waited(self.parts.clock.mono().since(begun));
                            plan.held_back(cool_down);
                        }
                        Tried::Occupied => plan.put_off(),
                        Tried::Refused(error) => {
                            drop(admitted);
                            return self.refuse(ticket, caller, error).await;
                        }
                        Tried::Left { charged } => {
                            ticket.charged = ticket.charged.plus(charged);
                            drop(admitted);
                            return self.left(ticket, caller).await;
                        }
                    }
                }
                Step::Wait(pause) => {
                    let pause = pause.min(ticket.deadline.since(begun));
                    tokio::select! {
                        () = tokio::time::sleep(pause) => ticket.others_worked(&self),
                        () = caller.gone() => return self.left(ticket, caller).await,
                    }
                }
                Step::GiveUp(why) => {
                    if !self.goes_on(&mut admitted, &mut ticket, (&mut plan, why), &mut caller).await {
                        let last = last.or(undecryptable.filter(|_| why == GiveUp::NoTarget));
                        let last = last.unwrap_or_else(|| self.given_up(&admitted, why).into_response());
                        drop(admitted);
                        return self.fail(ticket, caller, last).await;
                    }
                }
            }
        }
    }

    /// Whether there is more to try for a plan that has given up: the next route that the client names, or else what it left to its hedge.
    async fn goes_on(
        &self,
        admitted: &mut Admitted,
        ticket: &mut Ticket,
        (plan, why): (&mut Plan, GiveUp),
        caller: &mut Caller,
    ) -> bool {
        if let Some(next) = self.next_route(admitted, ticket, why) {
            *plan = next;
            return true;
        }
        let Counts::OnceFor(runner) = &ticket.counts else { return false };
        let takes_up = runner.takes_up(plan, caller).await;
        ticket.others_worked(self);
        takes_up && !self.is_too_late(ticket)
    }

    async fn fail(&self, mut ticket: Ticket, caller: Caller, last: Response) {
        if caller.has_other() && caller.is_gone() {
            return self.left(ticket, caller).await;
        }
        let last = ticket.conclude(self, last).await;
        ticket.ended(self, last.status().as_u16());
        caller.give(ticket.seal(last));
    }

    /// Tells the plan of a failure.
    pub(super) fn note_failure(&self, failure: AttemptFailure, plan: &mut Plan, ticket: &Ticket) {
        self.parts.metrics.attempt_failed(failure.cause);
        plan.failed(failure);
        if ticket.n_sent > 0 && self.is_too_late(ticket) {
            plan.too_late();
        }
    }

    /// After a slow failure another attempt would make the client wait as long again.
    fn is_too_late(&self, ticket: &Ticket) -> bool {
        self.parts.limits.retry_within.is_some_and(|within| ticket.took(self) > within)
    }

    async fn refuse(&self, mut ticket: Ticket, caller: Caller, error: RequestError) {
        ticket.refused(self, &error);
        let response = ticket.conclude(self, error.into_response()).await;
        caller.give(ticket.seal(response));
    }

    /// Nothing more is tried. A client that has not hung up is told that this node has cut it off.
    async fn left(&self, mut ticket: Ticket, caller: Caller) {
        if !caller.is_gone() {
            return self.refuse(ticket, caller, RequestError::CutOff).await;
        }
        ticket.conclude_unheard(self).await;
        ticket.ended(self, CLIENT_GONE);
    }

    /// The request is not executed now.
    fn end_early(&self, early: Early, ticket: &Ticket, caller: Caller) {
        match early {
            Early::Replayed(response) => {
                ticket.ended(self, response.status().as_u16());
                caller.give(response);
            }
            Early::Refused(error) => {
                ticket.refused(self, &error);
                caller.give(error.into_response());
            }
            Early::ClientGone => ticket.ended(self, CLIENT_GONE),
        }
    }

    async fn give(&self, answered: Answered, mut ticket: Ticket, caller: Caller) {
        match answered {
            Answered::Whole { mut response, charged, read_at } => {
                ticket.watch.skip(read_at);
                ticket.phase_ended(self, Phase::Settle);
                ticket.charged = ticket.charged.plus(charged);
                ticket.tell_details(self, true, response.headers_mut());
                let response = ticket.conclude(self, response).await;
                ticket.ended(self, response.status().as_u16());
                caller.give(response);
            }
            Answered::Stream(mut stream) => {
                ticket.tell_details(self, false, stream.headers_mut());
                let status = stream.status().as_u16();
                let charged = Box::pin(stream.pass_on(self, caller, &mut ticket)).await;
                ticket.charged = ticket.charged.plus(charged);
                ticket.ended(self, status);
            }
            Answered::Sound(mut sound) => {
                ticket.tell_details(self, false, sound.headers_mut());
                let status = sound.status().as_u16();
                let charged = Box::pin(sound.pass_on(self, caller, &mut ticket)).await;
                ticket.charged = ticket.charged.plus(charged);
                ticket.ended(self, status);
            }
        }
    }
}

/// What a client is told of targets that did not say anything to it themselves.
pub(super) const fn given_up(why: GiveUp) -> RequestError {
    match why {
        GiveUp::CoolingDown(left) => RequestError::CoolingDown(left),
        GiveUp::CredentialsRefused => RequestError::CredentialsExhausted,
        GiveUp::NoTarget => RequestError::NoMatchingProvider,
        // What failed was told.
        GiveUp::Useless(_) | GiveUp::Exhausted(_) => RequestError::NoUsableProvider,
    }
}

/// The client hung up: nginx's status for it, which no client sees.
pub(super) const CLIENT_GONE: u16 = 499;
