//! Coordinates the two legs of a hedged request, so that they never pay for the same model twice.

use crate::request::Client;
use parking_lot::Mutex;
use quorate_domain::Name;
use quorate_routing::Plan;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio_util::sync::CancellationToken;

/// One of the two legs of a hedged request: the primary, or the hedge that starts later.
#[derive(Clone)]
pub(super) struct HedgeLeg {
    is_hedge: bool,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    /// The models that the legs are calling.
    locked: Mutex<Vec<Name>>,
    hedge_failed: CancellationToken,
    was_hedge_charged: AtomicBool,
}

/// Keeps the other leg away from a model until it is dropped.
pub(super) struct ModelLock {
    shared: Arc<Shared>,
    /// `None` once the lock is permanent.
    model: Option<Name>,
}

impl HedgeLeg {
    /// Creates the primary leg and its hedge.
    pub(super) fn pair() -> (Self, Self) {
        let shared = Arc::new(Shared::default());
        (Self { is_hedge: false, shared: Arc::clone(&shared) }, Self { is_hedge: true, shared })
    }

    /// Locks a model, unless the other leg has it. A second call to it would be billed, and be no faster.
    pub(super) fn lock_model(&self, model: &Name) -> Option<ModelLock> {
        let mut locked = self.shared.locked.lock();
        if locked.contains(model) {
            return None;
        }
        locked.push(model.clone());
        Some(ModelLock { shared: Arc::clone(&self.shared), model: Some(model.clone()) })
    }

    /// Reports that this leg has failed.
    pub(super) fn failed(&self, was_charged: bool) {
        if self.is_hedge {
            self.shared.was_hedge_charged.store(was_charged, Ordering::Release);
            self.shared.hedge_failed.cancel();
        }
    }

    pub(super) fn was_hedge_charged(&self) -> bool {
        self.shared.was_hedge_charged.load(Ordering::Acquire)
    }

    /// Lets a primary that has given up continue with the hedge's target, once the hedge has failed.
    ///
    /// A hedge makes only one attempt, so the primary may do better there: with another credential, after a
    /// pause, or with a fallback. It does not try if the hedge was charged, because that would pay twice.
    pub(super) async fn resume_with_hedge_target(&self, plan: &mut Plan, client: &mut Client) -> bool {
        if self.is_hedge || !plan.resume_deferred() {
            return false;
        }
        tokio::select! {
            biased;
            () = client.gone() => false,
            () = self.shared.hedge_failed.cancelled() => !self.was_hedge_charged(),
        }
    }
}

impl ModelLock {
    /// Makes the lock permanent, because the model has responded and may still be streaming.
    pub(super) fn keep(mut self) {
        self.model = None;
    }
}

impl Drop for ModelLock {
    fn drop(&mut self) {
        self.shared.locked.lock().retain(|model| Some(model) != self.model.as_ref());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_model_is_free_again_after_a_failure_but_not_after_a_response() {
        let ((primary, hedge), model) = (HedgeLeg::pair(), Name::parse("m").unwrap());
        let failing = primary.lock_model(&model).unwrap();
        assert!(hedge.lock_model(&model).is_none());
        drop(failing);
        hedge.lock_model(&model).unwrap().keep();
        assert!(primary.lock_model(&model).is_none());
    }
}
