//! An attempt that was sent to its provider and is not settled yet.

use crate::admission::SendGuard;
use crate::billing::AttemptReservation;
use crate::error::RequestError;
use crate::request::DisconnectPolicy;
use crate::targets::{SentTo, Target};
use quorate_dialect::chat::Usage;
use quorate_domain::MonoTime;
use quorate_upstream::AttemptError;
use std::sync::Arc;

/// Everything that an attempt holds while its response is read.
pub(in crate::pipeline) struct SentAttempt {
    pub(in crate::pipeline) target: Target,
    pub(in crate::pipeline) sent_to: SentTo,
    pub(in crate::pipeline) guard: Arc<SendGuard>,
    pub(in crate::pipeline) reserved: AttemptReservation,
    pub(in crate::pipeline) disconnect: DisconnectPolicy,
}

impl SentAttempt {
    /// Resolves when an open stream must stop: its key is revoked and cuts streams, or the node cuts it off.
    pub(in crate::pipeline) fn interrupted(&self) -> impl Future<Output = RequestError> + use<> {
        let (guard, cut_off) = (Arc::clone(&self.guard), self.disconnect.cut_off());
        async move {
            tokio::select! {
                biased;
                reason = guard.revoked(), if guard.cuts_streams() => reason,
                () = cut_off => RequestError::CutOff,
            }
        }
    }

    /// Notes that the provider's connection closes now, which limits the charge without usage. `prompt` is what
    /// the provider has reported for the prompt.
    pub(in crate::pipeline) fn note_closed(&mut self, prompt: Option<&Usage>, now: MonoTime) {
        if let Some(meter) = self.reserved.closing_meter() {
            self.reserved.assumed = meter.cost(&self.target.model.spec, prompt, now.since(self.sent_to.at));
        }
    }

    /// Logs a stream that broke or stalled after its first content.
    pub(in crate::pipeline) fn log_broken_stream(&self, error: &AttemptError) {
        let label = &self.target.label;
        tracing::warn!(request = label.request(), key = label.key(), route = label.route(), %error, "stream broke");
    }
}
