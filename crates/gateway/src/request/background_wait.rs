//! What a background request has learned about its targets' capacity, and so what it can wait for.

use quorate_domain::MonoTime;
use quorate_gateway_funds::HeldTurn;
use quorate_wallet::Demand;
use std::time::Duration;

/// The state of a background request between its waits.
#[derive(Default)]
pub(crate) struct BackgroundWait {
    /// The demands that got no turn since the last wait.
    pub(crate) demands: Vec<Demand>,
    /// The shortest pause after which a rate-limited target may take the request.
    pub(crate) pause: Option<Duration>,
    /// The turn that ended the last wait.
    pub(crate) turn: Option<HeldTurn>,
    /// The end of all waiting. It is set by the first wait.
    pub(crate) until: Option<MonoTime>,
    pub(crate) n_pauses: u32,
    /// Whether a failed attempt was charged. Trying the targets again could repeat that.
    pub(crate) was_charged: bool,
}

impl BackgroundWait {
    /// Notes that a target is at its limit for this long.
    pub(crate) fn note_pause(&mut self, pause: Duration) {
        self.pause = Some(self.pause.map_or(pause, |other| other.min(pause)));
    }

    /// Forgets the targets that were tried so far, because the request will not return to them.
    pub(crate) fn forget_targets(&mut self) {
        (self.demands, self.pause, self.turn) = (Vec::new(), None, None);
    }
}

/// A copy of a request, such as a hedge or a shadow, starts afresh.
impl Clone for BackgroundWait {
    fn clone(&self) -> Self {
        Self::default()
    }
}
