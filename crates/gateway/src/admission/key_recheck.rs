//! Rechecks a request's key just before its first byte goes to a provider, and while its stream is open.

use super::authenticate_key::{Coverage, Keys};
use super::outage_wait::{through_outage, wait_with_reservation};
use crate::error::RequestError;
use crate::request::Payer;
use http::HeaderMap;
use parking_lot::Mutex;
use quorate_catalog::{ApiKey, OnRevocation};
use quorate_domain::Secret;
use quorate_upstream::PreSendCheck;
use std::fmt;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

/// How often an open stream rechecks a key that works without a lease.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A shorter timer may fire at once, which would spin.
const SLEEP_MIN: Duration = Duration::from_millis(1);

/// The permission to send one attempt.
pub struct SendGuard {
    keys: Keys,
    headers: Arc<Secret<HeaderMap>>,
    key: Arc<ApiKey>,
    coverage: Coverage,
    /// The first reason for which the attempt was blocked.
    rejection: Mutex<Option<RequestError>>,
    state: Mutex<SendState>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SendState {
    NotSent,
    /// The provider may have received the request.
    Sent,
    /// The request was cancelled in time, and will never be sent.
    Cancelled,
}

impl SendGuard {
    /// Creates the guard of an attempt that this payer's budgets cover.
    #[must_use]
    pub fn new(keys: &Keys, payer: &Payer) -> Arc<Self> {
        Self::with_coverage(keys, &payer.headers, &payer.key, Coverage::of(&payer.budgets))
    }

    pub(crate) fn with_coverage(
        keys: &Keys,
        headers: &Arc<Secret<HeaderMap>>,
        key: &Arc<ApiKey>,
        coverage: Coverage,
    ) -> Arc<Self> {
        Arc::new(Self {
            keys: keys.clone(),
            headers: Arc::clone(headers),
            key: Arc::clone(key),
            coverage,
            rejection: Mutex::new(None),
            state: Mutex::new(SendState::NotSent),
        })
    }

    /// Checks that the request may still be sent.
    ///
    /// # Errors
    /// The key is no longer valid, or the lease has ended and the key needs one.
    pub fn check(&self) -> Result<(), RequestError> {
        self.keys.recheck(&self.key, self.headers.expose(), self.coverage).map(drop)
    }

    /// Like [`Self::check`], but waits for a lease.
    pub(crate) async fn check_through_outage(&self) -> Result<(), RequestError> {
        through_outage(&self.keys.node, self.headers.expose(), || ready(self.check())).await
    }

    /// Does the same for a call that has reserved already: see [`wait_with_reservation`].
    pub(crate) async fn check_with_reservation(&self) -> Result<(), RequestError> {
        wait_with_reservation(&self.keys.node, self.headers.expose(), || self.check()).await
    }

    /// Returns whether the attempt was blocked only for lack of a lease, and may be sent after a wait.
    pub(crate) async fn may_resend(&self) -> bool {
        if self.rejection() != Some(RequestError::NotFresh) {
            return false;
        }
        let checked = self.check_with_reservation().await;
        *self.rejection.lock() = checked.clone().err();
        checked.is_ok()
    }

    /// Returns why the guard blocked the attempt, if it did.
    pub(crate) fn rejection(&self) -> Option<RequestError> {
        self.rejection.lock().clone()
    }

    /// Prevents the attempt from being sent. Returns `false` if the provider may already have it.
    pub(crate) fn try_cancel(&self) -> bool {
        let mut state = self.state.lock();
        if *state == SendState::NotSent {
            *state = SendState::Cancelled;
        }
        *state == SendState::Cancelled
    }

    /// Returns whether an open stream must end when the key is revoked.
    pub(crate) fn cuts_streams(&self) -> bool {
        self.key.spec.on_revocation == OnRevocation::CutStreams
    }

    /// Resolves with the reason when [`Self::check`] first fails.
    pub(crate) async fn revoked(&self) -> RequestError {
        let node = &self.keys.node;
        let mut applied = node.replica.applied();
        loop {
            applied.borrow_and_update();
            if let Err(reason) = self.check() {
                return reason;
            }
            let lease_left = node.replica.lease().left(node.now());
            let sleep = if lease_left.is_zero() { POLL_INTERVAL } else { lease_left.max(SLEEP_MIN) };
            tokio::select! {
                Ok(()) = applied.changed() => {}
                () = tokio::time::sleep(sleep) => {}
            }
        }
    }
}

impl PreSendCheck for SendGuard {
    fn holds(&self) -> bool {
        let mut state = self.state.lock();
        if *state == SendState::Cancelled {
            return false;
        }
        match self.check() {
            Ok(()) => {
                *state = SendState::Sent;
                true
            }
            Err(reason) => {
                self.rejection.lock().get_or_insert(reason);
                false
            }
        }
    }
}

impl fmt::Debug for SendGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SendGuard").field("key", &self.key.id).finish_non_exhaustive()
    }
}
