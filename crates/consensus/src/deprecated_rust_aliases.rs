//! Earlier public names, kept so that dependent code still compiles.

use crate::recovery::Plan;
use crate::{Fingerprint, Journal, ReadError, Replica, State, WriteTimer};
use quorate_domain::MonoTime;
use quorate_lease::Standing;
use quorate_membership::Sight;
use std::time::Duration;
use tokio::sync::broadcast;

#[doc(hidden)]
pub use crate::host::DiskFile as Content;
#[doc(hidden)]
pub use crate::host::DiskSpace as Room;
#[doc(hidden)]
pub use crate::host::RaftRng as Lots;
#[doc(hidden)]
pub use crate::host::RecordVisitor as Visit;
#[doc(hidden)]
pub use crate::host::WriterHandle as Hands;
#[doc(hidden)]
pub use crate::host::write_stall_timer::WriteTimer as Underway;
#[doc(hidden)]
pub use crate::recovery::LogPosition as At;
#[doc(hidden)]
pub use crate::recovery::RestoreOptions as Wanted;
#[doc(hidden)]
pub use crate::recovery::confirm_moved as moved;

impl Replica {
    /// Forwards to [`Replica::write_timer`].
    #[deprecated(note = "renamed to `write_timer`")]
    #[must_use]
    pub fn underway(&self) -> WriteTimer {
        self.write_timer()
    }

    /// Forwards to [`Replica::revocation_barrier`].
    #[deprecated(note = "renamed to `revocation_barrier`")]
    pub async fn everywhere(&self, since: MonoTime) -> Standing {
        self.revocation_barrier(since).await
    }

    /// Forwards to [`Replica::gossip`].
    #[deprecated(note = "renamed to `gossip`")]
    pub fn tell(&self, message: Vec<u8>) {
        self.gossip(message);
    }

    /// Forwards to [`Replica::subscribe_gossip`].
    #[deprecated(note = "renamed to `subscribe_gossip`")]
    #[must_use]
    pub fn news(&self) -> broadcast::Receiver<Vec<u8>> {
        self.subscribe_gossip()
    }

    /// Forwards to [`Replica::set_request_counter`].
    #[deprecated(note = "renamed to `set_request_counter`")]
    pub fn tell_requests(&self, count: impl Fn() -> usize + Send + Sync + 'static) {
        self.set_request_counter(count);
    }

    /// Forwards to [`Replica::leader_view`].
    ///
    /// # Errors
    /// The same as [`Replica::leader_view`].
    #[deprecated(note = "renamed to `leader_view`")]
    pub async fn sight(&self, within: Duration) -> Result<Sight, ReadError> {
        self.leader_view(within).await
    }
}

impl Journal {
    /// Forwards to [`Journal::write_timer`].
    #[deprecated(note = "renamed to `write_timer`")]
    #[must_use]
    pub fn underway(&self) -> WriteTimer {
        self.write_timer()
    }
}

impl WriteTimer {
    /// Forwards to [`WriteTimer::started_at`].
    #[deprecated(note = "renamed to `started_at`")]
    #[must_use]
    pub fn begun(&self) -> Option<MonoTime> {
        self.started_at()
    }
}

impl State {
    /// Forwards to [`State::log_digest`].
    #[deprecated(note = "renamed to `log_digest`")]
    #[must_use]
    pub fn history(&self) -> Option<Fingerprint> {
        self.log_digest()
    }
}

impl Plan {
    /// Forwards to [`Plan::to_text`].
    #[deprecated(note = "renamed to `to_text`")]
    #[must_use]
    pub fn told(&self) -> String {
        self.to_text()
    }
}
