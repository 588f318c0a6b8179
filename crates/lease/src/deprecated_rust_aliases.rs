//! Earlier public names, kept so that dependent code still compiles.

use crate::{
    Lease, LeaseSnapshot, RenewalRequest, RenewalResponse, Renewals, RevocationBound, RevocationStatus,
    RevocationWait,
};
use quorate_domain::{LogTime, MonoTime, Span};

#[doc(hidden)]
pub use crate::LeaseSnapshot as Held;
#[doc(hidden)]
pub use crate::RenewalRequest as Asked;
#[doc(hidden)]
pub use crate::RenewalResponse as Confirmed;
#[doc(hidden)]
pub use crate::RevocationStatus as Standing;
#[doc(hidden)]
pub use crate::RevocationWait as Withdrawal;

impl LeaseSnapshot {
    /// Forwards to [`LeaseSnapshot::is_fresh`].
    #[deprecated(note = "renamed to `is_fresh`")]
    #[must_use]
    pub fn lasts(self, now: MonoTime) -> bool {
        self.is_fresh(now)
    }
}

impl Lease {
    /// Forwards to [`Lease::snapshot`].
    #[deprecated(note = "renamed to `snapshot`")]
    #[must_use]
    pub fn hold(&self) -> LeaseSnapshot {
        self.snapshot()
    }

    /// Forwards to [`Lease::record_log_time`].
    #[deprecated(note = "renamed to `record_log_time`")]
    pub fn saw(&self, log: LogTime, now: MonoTime) {
        self.record_log_time(log, now);
    }
}

impl Renewals {
    /// Forwards to [`Renewals::begin`].
    #[deprecated(note = "renamed to `begin`")]
    #[must_use]
    pub const fn ask(&self, now: MonoTime) -> RenewalRequest {
        self.begin(now)
    }

    /// Forwards to [`Renewals::on_response`].
    #[deprecated(note = "renamed to `on_response`")]
    pub fn answered(&mut self, request: RenewalRequest, response: RenewalResponse) {
        self.on_response(request, response);
    }
}

impl RevocationBound {
    /// Forwards to [`RevocationBound::renewal_interval`].
    #[deprecated(note = "renamed to `renewal_interval`")]
    #[must_use]
    pub const fn beat(self) -> Span {
        self.renewal_interval()
    }

    /// Forwards to [`RevocationBound::round_interval`].
    #[deprecated(note = "renamed to `round_interval`")]
    #[must_use]
    pub const fn pace(self) -> Span {
        self.round_interval()
    }

    /// Forwards to [`RevocationBound::wait_end`].
    #[deprecated(note = "renamed to `wait_end`")]
    #[must_use]
    pub const fn waited_out(self, since: MonoTime) -> MonoTime {
        self.wait_end(since)
    }
}

impl RevocationWait {
    /// Forwards to [`RevocationWait::status`].
    #[deprecated(note = "renamed to `status`")]
    #[must_use]
    pub fn standing(&self, now: MonoTime) -> RevocationStatus {
        self.status(now)
    }
}
