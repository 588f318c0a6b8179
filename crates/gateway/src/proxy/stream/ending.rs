//! The end of a stream, whoever ends it: what it is charged, and what its client and its record are told.
//!
//! One that is left before its end, for whatever reason, is first read as far as it has come: what its provider generated
//! beyond what was asked for is billed, and nobody reserved it.

use super::{Stopped, Stream};
use crate::error::RequestError;
use crate::metrics::Phase;
use crate::proxy::Proxy;
use crate::proxy::charge::{Assume, Charged, beyond, cost, larger};
use crate::proxy::idempotency::Execution;
use crate::proxy::reply::Listener;
use crate::proxy::request::Ticket;
use bytes::Bytes;
use quorate_dialect::openai::{
    Covers, DONE, ProviderError, ReportedUsage, StreamEnd, StreamReader, error_event, length_event,
};
use quorate_domain::{Clock, Span};
use quorate_routing::Cause;
use quorate_wallet::Cost;
use std::time::Duration;

/// How long more is waited for when a stream is left, all waits together: a busy machine may not let a provider say at once what it has generated.
const RESIDUE_PATIENCE: Span = Span::from_millis(250);
/// More than all sockets on the way can hold: what comes after it is new.
const RESIDUE_BYTES_MAX: usize = 16 << 20;

impl Stream {
    /// Ends a stream that is longer than was asked for as its provider should have: the limit was met.
    pub(super) async fn cut(mut self, proxy: &Proxy, mut client: Listener, ticket: &mut Ticket) -> Charged {
        let failure = self.reader.seen().is_broken_off.then(|| self.why_cut());
        self.read_residue(&*proxy.parts.clock).await;
        proxy.parts.metrics.limit_ignored();
        tracing::warn!(
            request = self.target.label.request(),
            key = self.target.label.key(),
            route = self.target.label.route(),
            provider = self.target.provider.name().as_str(),
            limit = self.extent.limit.get(),
            "the provider ignores the limit of its answers: the stream is cut"
        );
        let head = self.reader.chunk_head().unwrap_or_default();
        let last = [failure.unwrap_or_else(|| length_event(&head, self.extent.n_choices)), Bytes::new()];
        let (charged, execution) = self.settle(proxy, ticket, Stopped::AtLimit).await;
        say_last(proxy, execution, &mut client, last).await;
        charged
    }

    /// Ends a stream that is left before its end. Its client, if there is one, is told why.
    pub(super) async fn leave(mut self, proxy: &Proxy, client: Listener, ticket: &mut Ticket) -> Charged {
        self.read_residue(&*proxy.parts.clock).await;
        proxy.parts.metrics.stream_cut();
        let last_words = self.withdrawn.as_ref().map(|why| failure_of(&self.reader, why));
        let (charged, execution) = self.settle(proxy, ticket, Stopped::Left).await;
        if let Some(words) = last_words {
            client.cut_short(words);
        }
        end_unheard(proxy, execution, ticket.charged_with(charged)).await;
        charged
    }

    /// Reads what had come already: it was generated, and will be billed. A client that reads slowly leaves much of an answer unread, and whether that
    /// is longer than was asked for is seen only when it has been read (G1).
    async fn read_residue(&mut self, clock: &dyn Clock) {
        // It came in time, whenever it is read.
        self.body.lift_deadlines();
        let mut patience = Duration::from(RESIDUE_PATIENCE);
        let mut n_bytes = 0;
        while n_bytes < RESIDUE_BYTES_MAX && !self.reader.seen().done {
            // There may be much of it, and others have work as well.
            tokio::task::yield_now().await;
            let asked = clock.mono();
            let Ok(Ok(Some(piece))) = tokio::time::timeout(patience, self.body.piece()).await else { return };
            patience = patience.saturating_sub(clock.mono().since(asked));
            n_bytes += piece.len();
            if self.reader.feed(&piece).is_err() {
                return;
            }
        }
    }

    async fn settle(
        self,
        proxy: &Proxy,
        ticket: &mut Ticket,
        stopped: Stopped,
    ) -> (Charged, Option<Box<Execution>>) {
        let is_cut = stopped != Stopped::ByProvider || matches!(self.reader.end(), StreamEnd::Cut);
        let (usage, least) = (self.usage(is_cut), self.least_cost());
        let Self { body, stake, target, execution, .. } = self;
        if is_cut {
            // The provider is left before its place goes to somebody else (I11).
            drop(body);
        }
        let charged = proxy.settle(stake, usage, &target, Assume::AtLeast(least)).await;
        ticket.phase_ended(proxy, Phase::Settle);
        (charged, execution)
    }

    /// The usage, if it is known to be that of the whole answer: what it has come to so far is not what the provider bills
    /// in the end.
    pub(super) fn usage(&self, is_cut: bool) -> ReportedUsage {
        let seen = self.reader.seen();
        let is_told = match seen.usage_covers {
            Covers::All => true,
            Covers::SoFar => (!is_cut || seen.done) && !seen.is_broken_off && seen.error.is_none(),
            Covers::Part => false,
        };
        if is_told { seen.usage } else { ReportedUsage::Absent }
    }

    /// What it cost at the least, when no usage tells: all that was reserved, what it is longer than was asked for, and
    /// no less than what its provider said that it had come to so far.
    pub(super) fn least_cost(&self) -> Cost {
        let (seen, model) = (self.reader.seen(), &self.target.model.spec);
        let by = self.extent.exceeded_by(seen.least_tokens());
        let so_far = seen.usage.found().map_or(Cost::NOTHING, |usage| cost(&usage, model));
        larger(beyond(self.stake.bound, by, model.price.dearest_output()), so_far)
    }

    /// The event that tells a client that its provider has not given all of the answer.
    fn why_cut(&self) -> Bytes {
        let unreachable = || RequestError::ProviderUnreachable {
            provider: self.target.provider.name().to_string(),
            may_have_been_charged: true,
        };
        failure_of(&self.reader, &self.broken.clone().unwrap_or_else(unreachable))
    }

    /// Whether it was we who waited no longer.
    const fn is_out_of_time(&self) -> bool {
        matches!(self.broken, Some(RequestError::DeadlineExceeded | RequestError::ProviderTimeout { .. }))
    }

    /// Ends a stream that its provider has ended or broken off, or whose time is over.
    pub(super) async fn end(
        mut self,
        proxy: &Proxy,
        mut client: Listener,
        last: Bytes,
        ticket: &mut Ticket,
    ) -> Charged {
        // What the client is told is decided by what it has, not by what is read of the rest.
        let is_cut = matches!(self.reader.end(), StreamEnd::Cut) && !self.reader.seen().done;
        let last = match self.reader.end() {
            StreamEnd::Done => [last, Bytes::new()],
            StreamEnd::Failed | StreamEnd::Finished => [last, Bytes::from_static(DONE)],
            StreamEnd::Cut => [self.why_cut(), Bytes::new()],
        };
        self.tell_of_end(proxy, &client, ticket);
        let stopped = if self.is_out_of_time() { Stopped::Left } else { Stopped::ByProvider };
        if stopped == Stopped::Left {
            self.read_residue(&*proxy.parts.clock).await;
        }
        let (charged, execution) = self.settle(proxy, ticket, stopped).await;
        if is_cut && !client.is_there() {
            // What more there was nobody knows.
            end_unheard(proxy, execution, ticket.charged_with(charged)).await;
        } else {
            say_last(proxy, execution, &mut client, last).await;
        }
        charged
    }

    /// Its client has had a good status long ago: that it was not whole is known by log and metric alone. Later requests go by it, too.
    fn tell_of_end(&self, proxy: &Proxy, client: &Listener, ticket: &Ticket) {
        let end = self.reader.end();
        if matches!(end, StreamEnd::Done | StreamEnd::Finished) {
            return proxy.remember_whole_stream(&self.sent);
        }
        proxy.parts.metrics.stream_cut();
        // Of a connection that broke or stood still the log has the reason already.
        if self.broken.is_none() {
            tracing::warn!(
                request = self.target.label.request(),
                key = self.target.label.key(),
                route = self.target.label.route(),
                provider = self.target.provider.name().as_str(),
                ?end,
                "stream ended before its answer did"
            );
        }
        if !self.is_ended_by_request() && !client.has_lagged() {
            proxy.remember_failure(&self.sent, &mut Cause::AfterContent.into(), ticket);
        }
    }

    /// Whether it is not whole for what was asked, or for the time that was given to it: that says nothing of its provider.
    fn is_ended_by_request(&self) -> bool {
        let seen = self.reader.seen();
        let is_refusal =
            |error: &ProviderError| error.objection().is_some() || matches!(error.status(), Some(400..500));
        let is_late = self.broken == Some(RequestError::DeadlineExceeded);
        is_late || seen.error.as_ref().map_or(seen.is_broken_off, is_refusal)
    }
}

/// Gives the client the end of its stream, once the log has it if it has a record there.
async fn say_last(proxy: &Proxy, execution: Option<Box<Execution>>, client: &mut Listener, last: [Bytes; 2]) {
    if let Some(mut execution) = execution {
        last.iter().for_each(|piece| execution.record(piece));
        Box::pin(execution.end_recorded(proxy)).await;
    }
    for piece in last {
        client.hear(piece).await;
    }
}

async fn end_unheard(proxy: &Proxy, execution: Option<Box<Execution>>, charged: Charged) {
    if let Some(execution) = execution {
        Box::pin(execution.end_unheard(proxy, charged)).await;
    }
}

/// The event that tells a client why its stream ends here.
fn failure_of(reader: &StreamReader, error: &RequestError) -> Bytes {
    let head = reader.chunk_head().unwrap_or_default();
    error_event(&head, &error.body())
}
