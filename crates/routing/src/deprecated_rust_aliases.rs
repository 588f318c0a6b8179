//! Earlier public names, kept so that dependent code still compiles.

use crate::{
    Affinity, Cause, CooldownNotice, Health, Plan, ProviderPreferences, SeededRng, TargetKey, TargetStatus,
};
use quorate_domain::{CredentialId, MonoTime, Name};
use std::time::Duration;

#[doc(hidden)]
pub use crate::CooldownNotice as Notice;
#[doc(hidden)]
pub use crate::CredentialCriteria as Turn;
#[doc(hidden)]
pub use crate::FailureEffects as Learned;
#[doc(hidden)]
pub use crate::NoticeSubject as About;
#[doc(hidden)]
pub use crate::ProviderPreferences as Wishes;
#[doc(hidden)]
pub use crate::RetryBudget as Repeats;
#[doc(hidden)]
pub use crate::SeededRng as Lots;
#[doc(hidden)]
pub use crate::TargetChoice as Choice;
#[doc(hidden)]
pub use crate::TargetKey as Whom;
#[doc(hidden)]
pub use crate::TargetStats as Outlook;
#[doc(hidden)]
pub use crate::TargetStatus as Standing;

impl Affinity {
    /// Forwards to [`Affinity::from_random`].
    #[deprecated(note = "renamed to `from_random`")]
    #[must_use]
    pub const fn by_lot(random: u64) -> Self {
        Self::from_random(random)
    }
}

impl Cause {
    /// Forwards to [`Cause::is_auth_rejection`].
    #[deprecated(note = "renamed to `is_auth_rejection`")]
    #[must_use]
    pub const fn refuses_us(self) -> bool {
        self.is_auth_rejection()
    }

    /// Forwards to [`Cause::is_credential_specific`].
    #[deprecated(note = "renamed to `is_credential_specific`")]
    #[must_use]
    pub const fn is_of_credential(self) -> bool {
        self.is_credential_specific()
    }
}

impl Health {
    /// Forwards to [`Health::apply_notice`].
    #[deprecated(note = "renamed to `apply_notice`")]
    pub fn heard(&mut self, notice: &CooldownNotice, now: MonoTime) {
        self.apply_notice(notice, now);
    }

    /// Forwards to [`Health::is_suspended`].
    #[deprecated(note = "renamed to `is_suspended`")]
    #[must_use]
    pub fn is_aside(&self, credential: CredentialId, now: MonoTime) -> bool {
        self.is_suspended(credential, now)
    }

    /// Forwards to [`Health::status`].
    #[deprecated(note = "renamed to `status`")]
    #[must_use]
    pub fn standing(&self, key: TargetKey<'_>, now: MonoTime) -> TargetStatus {
        self.status(key, now)
    }
}

impl SeededRng {
    /// Forwards to [`SeededRng::sample_percent`].
    #[deprecated(note = "renamed to `sample_percent`")]
    pub fn fall_on(&mut self, percent: u8) -> bool {
        self.sample_percent(percent)
    }
}

impl Plan {
    /// Forwards to [`Plan::queue_timeout`].
    #[deprecated(note = "renamed to `queue_timeout`")]
    #[must_use]
    pub fn leisure(&self) -> Duration {
        self.queue_timeout()
    }

    /// Forwards to [`Plan::for_hedge`].
    #[deprecated(note = "renamed to `for_hedge`")]
    #[must_use]
    pub fn of_second(&self) -> Option<Self> {
        self.for_hedge()
    }

    /// Forwards to [`Plan::defer`].
    #[deprecated(note = "renamed to `defer`")]
    pub const fn put_off(&mut self) {
        self.defer();
    }

    /// Forwards to [`Plan::resume_deferred`].
    #[deprecated(note = "renamed to `resume_deferred`")]
    pub fn take_up(&mut self) -> bool {
        self.resume_deferred()
    }
}

impl ProviderPreferences {
    /// Forwards to [`ProviderPreferences::pin_to`].
    #[deprecated(note = "renamed to `pin_to`")]
    pub fn keep_to(&mut self, provider: Name) {
        self.pin_to(provider);
    }

    /// Forwards to [`ProviderPreferences::is_pinned`].
    #[deprecated(note = "renamed to `is_pinned`")]
    #[must_use]
    pub const fn names_kept(&self) -> bool {
        self.is_pinned()
    }
}
