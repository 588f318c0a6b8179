//! The end of a session: what brings it about, what the client is told, and what an answer is charged that was under way.

use super::state::Session;
use crate::admission::SendGuard;
use crate::billing::WithoutUsage;
use crate::error::RequestError;
use axum::extract::ws::{CloseFrame, Message, WebSocket, close_code};
use futures_util::stream::SplitStream;
use futures_util::{SinkExt, StreamExt};
use quorate_dialect::openai::ReportedUsage;
use quorate_dialect::realtime::{News, cancel_event, error_event};
use quorate_dialect::{ErrorBody, ErrorKind};
use quorate_upstream::{Hearing, Saying};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// For so long a client is waited for that is told why its session ends, and a provider that is to say what an answer has cost that was cut
/// off. Less than a node that stops leaves to its requests.
const GOODBYE_LIMIT: Duration = Duration::from_secs(1);

/// Why a session ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// The client has hung up.
    ClientLeft,
    /// It has lasted as long as it may.
    Expired(&'static str),
    /// As it says.
    Failed(RequestError),
}

impl End {
    /// What the client is told, and the code that its connection is closed with.
    fn told(&self) -> Option<(ErrorBody, u16)> {
        match self {
            Self::ClientLeft => None,
            Self::Expired(why) => {
                let error = ErrorBody::new(ErrorKind::InvalidRequestError, *why).coded("session_expired");
                Some((error, close_code::AWAY))
            }
            Self::Failed(error) => {
                let code = if matches!(error, RequestError::NotReady | RequestError::CutOff) {
                    close_code::RESTART
                } else if error.answer().0.is_client_error() {
                    close_code::POLICY
                } else {
                    close_code::ERROR
                };
                Some((error.body(), code))
            }
        }
    }
}

impl Session {
    /// Resolves when the session is to end, whoever still has something to say.
    pub(super) async fn over(&self, pass: &SendGuard) -> End {
        let (limits, closing, cut) = (
            self.services.limits.realtime,
            self.services.node.drain.stop_waiting(),
            self.services.node.drain.cut_off(),
        );
        tokio::select! {
            biased;
            why = self.revoked(pass) => End::Failed(why),
            () = cut.cancelled() => End::Failed(RequestError::CutOff),
            () = self.left_by(&closing) => End::Failed(RequestError::NotReady),
            () = tokio::time::sleep(limits.total) => End::Expired("the session has lasted as long as it may"),
            () = self.silence(limits.idle) => End::Expired("nothing was said in the session for too long"),
        }
    }

    /// A key whose streams may end by themselves lets an answer end, and no other begin.
    async fn revoked(&self, pass: &SendGuard) -> RequestError {
        let why = pass.revoked().await;
        if !pass.cuts_streams() {
            self.quiet().await;
        }
        why
    }

    /// The node leaves: between two answers, as long as there is time.
    async fn left_by(&self, closing: &CancellationToken) {
        closing.cancelled().await;
        self.quiet().await;
    }

    /// Resolves when no answer is under way.
    async fn quiet(&self) {
        loop {
            let changed = self.changed.notified();
            if self.answering.lock().is_none() {
                return;
            }
            changed.await;
        }
    }

    /// Resolves when an answer is under way and nothing comes of it.
    pub(super) async fn stalled(&self) {
        loop {
            let changed = self.changed.notified();
            if self.answering.lock().is_some() {
                return tokio::time::sleep(self.target.config.spec.timeouts.idle.into()).await;
            }
            changed.await;
        }
    }

    async fn silence(&self, idle: Duration) {
        loop {
            let silent = self.services.node.now().since(*self.last_said.lock());
            match idle.checked_sub(silent) {
                Some(left) if !left.is_zero() => tokio::time::sleep(left).await,
                Some(_) | None => return,
            }
        }
    }

    /// Tells the client why, has the provider stop, and settles what was under way.
    pub(super) async fn end(
        &self,
        end: End,
        mut client: SplitStream<WebSocket>,
        mut saying: Saying,
        mut hearing: Hearing,
    ) {
        let told = end.told();
        if let Some((error, _)) = &told {
            let is_answering = self.answering.lock().is_some();
            if is_answering {
                self.services.node.metrics.stream_cut();
            }
            tracing::info!(
                request = self.target.label.request(),
                key = self.target.label.key(),
                route = self.target.label.route(),
                code = error.code.as_deref(),
                is_answering,
                "session ended"
            );
        }
        let goodbye = async {
            let Some((error, code)) = told else { return };
            self.tell(error_event(&error, None)).await;
            let reason = error.code.unwrap_or_default().into_owned().into();
            drop(self.client.lock().await.send(Message::Close(Some(CloseFrame { code, reason }))).await);
            // What it has said meanwhile is read: else its side of the connection would break before it has heard why.
            while let Some(Ok(_)) = client.next().await {}
        };
        let last_words = self.last_words(&mut saying, &mut hearing);
        let _ = tokio::join!(
            tokio::time::timeout(GOODBYE_LIMIT, goodbye),
            tokio::time::timeout(GOODBYE_LIMIT, last_words),
        );
        // The provider is left before its place goes to somebody else (I11).
        drop((saying, hearing));
        if self.answering.lock().is_some() {
            self.settle(ReportedUsage::Absent, WithoutUsage::BOUND).await;
        }
    }

    /// Has the provider end its answer, and say what it has cost.
    async fn last_words(&self, saying: &mut Saying, hearing: &mut Hearing) {
        let is_answering = self.answering.lock().is_some();
        if is_answering && saying.say(cancel_event()).await.is_ok() {
            while let Ok(Some(event)) = hearing.hear().await {
                let news = self.conversation.lock().told(&event).news;
                match news {
                    News::Ended(usage) => return self.settle(usage, WithoutUsage::BOUND).await,
                    News::Failed(usage) => return self.settle(usage, WithoutUsage::Nothing).await,
                    News::NotBegun => return self.settle(ReportedUsage::Absent, WithoutUsage::Nothing).await,
                    News::Nothing | News::Spoken | News::Begun => {}
                }
            }
        }
        saying.close().await;
    }
}
