//! Speech on its way from the provider to the client: sound that nobody here reads, passed on as it comes.
//!
//! Nothing in it says what it cost: it is charged all that was reserved, as if it had come in one piece. One that breaks off breaks the client's
//! connection, too, or half a sentence would pass for a whole one.

use super::Proxy;
use super::attempt::{Answered, Asked, Target, Tried};
use super::charge::{Assume, Charged, Stake};
use super::pass::Pass;
use super::reply::{Caller, Listener};
use super::request::Ticket;
use super::stay::Stay;
use super::stream::{ends, log_broken};
use crate::metrics::Phase;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, StatusCode};
use quorate_dialect::openai::ReportedUsage;
use quorate_upstream::{Reply, UpstreamBody, UpstreamResponse};
use std::sync::Arc;

/// Speech that has begun.
pub(super) struct Sound {
    status: StatusCode,
    headers: HeaderMap,
    body: UpstreamBody,
    /// What came first; `None` if nothing did.
    first: Option<Bytes>,
    stake: Stake,
    target: Target,
    stay: Stay,
    /// What it must not outlive, if there is such a thing.
    pass: Option<Arc<Pass>>,
}

/// Whether a provider answers with sound alone.
pub(super) fn is_sound(response: &UpstreamResponse) -> bool {
    let content_type = response.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    response.reply() == Reply::Answer && content_type.is_some_and(|kind| kind.starts_with("audio/"))
}

impl Sound {
    /// Waits for the first of it: until then another target can still be tried.
    pub(super) async fn begin(
        proxy: &Proxy,
        Asked { target, pass, stake, mut stay, .. }: Asked,
        response: UpstreamResponse,
        caller: &mut Caller,
    ) -> Tried {
        let UpstreamResponse { status, headers, mut body, .. } = response;
        let first = tokio::select! {
            biased;
            first = body.piece() => Some(first),
            () = stay.over(caller, &*proxy.parts.clock) => None,
        };
        let failure = match first {
            Some(Ok(first)) => {
                let pass = Some(pass).filter(|pass| pass.ends_streams());
                let sound = Self { status, headers, body, first, stake, target, stay, pass };
                return Tried::Answered(Answered::Sound(Box::new(sound)));
            }
            Some(Err(error)) => Some(error),
            None => None,
        };
        // The provider is left before its place goes to somebody else (I11).
        drop(body);
        match failure {
            Some(error) => proxy.not_answered(&target, stake, &error).await,
            None => Tried::Left { charged: proxy.charge_in_full(stake).await },
        }
    }

    pub(super) const fn status(&self) -> StatusCode {
        self.status
    }

    pub(super) const fn headers_mut(&mut self) -> &mut HeaderMap {
        &mut self.headers
    }

    /// Passes it on to its end and settles it. Says what was charged.
    pub(super) async fn pass_on(mut self, proxy: &Proxy, caller: Caller, ticket: &mut Ticket) -> Charged {
        let _open = proxy.parts.metrics.stream_open();
        let mut client = caller.give_stream(self.status, std::mem::take(&mut self.headers));
        let is_whole = self.give_all(&mut client).await;
        let Self { body, stake, target, .. } = self;
        drop(body);
        ticket.others_worked(proxy);
        let charged = proxy.settle(stake, ReportedUsage::Absent, &target, Assume::AllOfIt).await;
        ticket.phase_ended(proxy, Phase::Settle);
        if !is_whole {
            proxy.parts.metrics.stream_cut();
            client.break_off();
        }
        charged
    }

    /// Whether the client has all of it.
    async fn give_all(&mut self, client: &mut Listener) -> bool {
        let mut next = Ok(self.first.take());
        loop {
            if let Err(error) = &next {
                log_broken(&self.target.label, error);
            }
            let Ok(Some(piece)) = next else { return next.is_ok() };
            tokio::select! {
                biased;
                _why = ends(self.pass.as_deref(), &self.stay) => return false,
                () = client.hear(piece) => {}
            }
            if !client.is_there() {
                return false;
            }
            next = tokio::select! {
                biased;
                _why = ends(self.pass.as_deref(), &self.stay) => return false,
                () = client.gone() => return false,
                piece = self.body.piece() => piece,
            };
        }
    }
}
