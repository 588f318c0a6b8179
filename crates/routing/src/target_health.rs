//! A node's circuit breakers and failed health checks, and the cool-down notices that it shares with others.

use crate::choose_credential::CredentialBreakers;
use crate::circuit_breaker::{Breaker, CoolDown, StreamPart};
use crate::classify_attempt_failure::Blame;
use crate::unknown_models::UnknownModels;
use crate::{Affinity, AttemptFailure, Cause, CredentialCriteria};
use quorate_catalog::CooldownPolicy;
use quorate_domain::{CredentialId, MonoTime, Name, Revision, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The health of a target, ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TargetStatus {
    /// The target can be used.
    Healthy,
    /// Its provider fails its health checks, or does not know the model. It is tried only after the healthy
    /// targets.
    Down,
    /// A breaker holds its requests back. Other targets are tried before the request waits for it.
    CoolingDown,
}

/// The names that select a target's circuit breakers.
#[derive(Clone, Copy, Debug)]
pub struct TargetKey<'a> {
    /// The provider that serves the model.
    pub provider: &'a Name,
    /// The model's name.
    pub model: &'a Name,
    /// The provider's credentials, as far as they are known.
    pub credentials: &'a [CredentialId],
}

/// One node's circuit breakers for providers, models and credentials. Only those that have failed take
/// memory.
#[derive(Clone, Debug, Default)]
pub struct Health {
    providers: BTreeMap<Name, Breaker>,
    models: BTreeMap<Name, Breaker>,
    credentials: CredentialBreakers,
    /// The number of consecutive health checks that each provider has failed.
    failed_checks: BTreeMap<Name, u8>,
    /// For models with a [`CooldownPolicy`], the end of the current window and the failures in it.
    recent_failures: BTreeMap<Name, (MonoTime, u32)>,
    unknown_models: UnknownModels,
}

/// The effects of recording a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailureEffects {
    /// Whether the failure opened a circuit breaker.
    pub opens: bool,
    /// The notice to send to other nodes, if there is one.
    pub notice: Option<CooldownNotice>,
}

/// A message to other nodes that a provider, model or credential needs a pause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CooldownNotice {
    /// The provider, model or credential to pause.
    pub about: NoticeSubject,
    /// The length of the pause, counted from the notice's arrival.
    pub pause: Span,
}

/// The subject of a [`CooldownNotice`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NoticeSubject {
    /// A provider with all its models.
    Provider(Name),
    /// One model.
    Model(Name),
    /// A credential, for all models or for the named one.
    Credential(CredentialId, Option<Name>),
}

/// The longest pause that other nodes observe for a rejected credential. The provider may be rejecting only
/// this node's address, which looks the same.
const SHARED_REJECTION_MAX: Span = Span::from_millis(10_000);

/// The consecutive failed checks after which a provider is down. A single failure may be chance.
const FAILED_CHECKS_MIN: u8 = 2;

/// The time over which a [`CooldownPolicy`] counts failures.
const COOLDOWN_WINDOW: Span = Span::from_millis(60_000);

impl Health {
    /// Returns a target's health at `now`.
    #[must_use]
    pub fn status(&self, key: TargetKey<'_>, now: MonoTime) -> TargetStatus {
        let choice = CredentialCriteria { affinity: Affinity::from_random(0), tried: &[] };
        match self.choose(key, choice, now) {
            Ok(_) if self.is_down(key.provider) || self.unknown_models.is_avoided(key.model, now) => {
                TargetStatus::Down
            }
            Ok(_) => TargetStatus::Healthy,
            Err(_) => TargetStatus::CoolingDown,
        }
    }

    /// Lets a request through to a target, and returns the index of the credential to use.
    ///
    /// # Errors
    /// The target or all of its credentials are cooling down, or its trial admits no more requests yet.
    pub fn enter(
        &mut self,
        key: TargetKey<'_>,
        choice: CredentialCriteria<'_>,
        now: MonoTime,
    ) -> Result<usize, CoolDown> {
        let index = self.choose(key, choice, now)?;
        self.breakers(key).for_each(|breaker| breaker.enter(now));
        self.unknown_models.postpone(key.model, now);
        if let Some(id) = key.credentials.get(index) {
            self.credentials.each(*id, key.model, |breaker| breaker.enter(now));
        }
        Ok(index)
    }

    fn choose(
        &self,
        key: TargetKey<'_>,
        choice: CredentialCriteria<'_>,
        now: MonoTime,
    ) -> Result<usize, CoolDown> {
        self.check(key, now)?;
        self.credentials.choose(key.credentials, key.model, choice, now)
    }

    /// Returns whether a request that failed with `cause` can be retried at once with an untried credential.
    #[must_use]
    pub fn has_spare(&self, key: TargetKey<'_>, cause: Cause, tried: &[CredentialId], now: MonoTime) -> bool {
        cause.is_credential_specific()
            && self.check(key, now).is_ok()
            && self.credentials.has_other(key.credentials, key.model, tried, now)
    }

    /// Returns whether a credential is cooling down or has an open breaker, for any model.
    #[must_use]
    pub fn is_suspended(&self, id: CredentialId, now: MonoTime) -> bool {
        self.credentials.is_suspended(id, now)
    }

    fn check(&self, key: TargetKey<'_>, now: MonoTime) -> Result<(), CoolDown> {
        let breakers = [self.providers.get(key.provider), self.models.get(key.model)];
        let cool_downs = breakers.into_iter().flatten().filter_map(|breaker| breaker.check(now).err());
        cool_downs.max_by_key(|cool_down| cool_down.left).map_or(Ok(()), Err)
    }

    fn breakers(&mut self, key: TargetKey<'_>) -> impl Iterator<Item = &mut Breaker> {
        self.providers.get_mut(key.provider).into_iter().chain(self.models.get_mut(key.model))
    }

    /// Returns whether no failure is recorded, so that callers can skip checks and success reports.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.providers.is_empty()
            && self.models.is_empty()
            && self.credentials.is_empty()
            && self.failed_checks.is_empty()
            && self.unknown_models.is_empty()
    }

    /// Records that the provider does not know this revision of a model. No breaker counts that.
    #[doc(hidden)]
    pub fn found_unknown(&mut self, model: &Name, revision: Revision, now: MonoTime) {
        self.unknown_models.record(model, revision, now);
    }

    /// Notes a model's current revision. An edit may have corrected an unknown model.
    #[doc(hidden)]
    pub fn note_revision(&mut self, model: &Name, revision: Revision) {
        self.unknown_models.forget_earlier(model, revision);
    }

    /// Returns whether a provider is failing its health checks.
    #[must_use]
    pub fn is_down(&self, provider: &Name) -> bool {
        self.failed_checks.get(provider).is_some_and(|n_failed| *n_failed >= FAILED_CHECKS_MIN)
    }

    /// Records a failed health check. Returns whether this one marked the provider as down.
    pub fn check_failed(&mut self, provider: &Name) -> bool {
        let n_failed = self.failed_checks.entry(provider.clone()).or_default();
        *n_failed = n_failed.saturating_add(1);
        *n_failed == FAILED_CHECKS_MIN
    }

    /// Clears a provider's failed checks, because it has passed one or is no longer checked. Returns whether
    /// it was down.
    pub fn forget_checks(&mut self, provider: &Name) -> bool {
        self.failed_checks.remove(provider).is_some_and(|n_failed| n_failed >= FAILED_CHECKS_MIN)
    }

    /// Records the failure of a request that was sent at `sent` with the credential `id`.
    pub fn failed(
        &mut self,
        (key, id): (TargetKey<'_>, CredentialId),
        failure: AttemptFailure,
        sent: MonoTime,
        now: MonoTime,
    ) -> FailureEffects {
        let about = match failure.blame() {
            Blame::Provider => NoticeSubject::Provider(key.provider.clone()),
            Blame::Model => NoticeSubject::Model(key.model.clone()),
            Blame::Credential => NoticeSubject::Credential(id, None),
            Blame::CredentialAtModel => NoticeSubject::Credential(id, Some(key.model.clone())),
            Blame::Nobody => return FailureEffects::default(),
        };
        let breaker = self.breaker(&about, failure, now);
        let opens = breaker.failed(failure, sent, now);
        let longest = if failure.cause.is_auth_rejection() { SHARED_REJECTION_MAX } else { Span::FOREVER };
        let pause = breaker.take_notice(now).map(|pause| pause.min(longest));
        FailureEffects { opens, notice: pause.map(|pause| CooldownNotice { about, pause }) }
    }

    /// Counts a failure against a model's own policy. Returns the notice for other nodes if that pauses it.
    pub fn count_towards_cooldown(
        &mut self,
        (model, policy): (&Name, CooldownPolicy),
        failure: AttemptFailure,
        now: MonoTime,
    ) -> Option<CooldownNotice> {
        // A connection may fail from this node alone.
        if failure.blame() == Blame::Nobody || failure.has_spare || failure.cause == Cause::Connect {
            return None;
        }
        self.recent_failures.retain(|_, (end, _)| now < *end);
        let (_, count) = self.recent_failures.entry(model.clone()).or_insert((now.plus(COOLDOWN_WINDOW), 0));
        *count = count.saturating_add(1);
        (*count > policy.failures_max).then(|| {
            let notice = CooldownNotice { about: NoticeSubject::Model(model.clone()), pause: policy.pause };
            self.recent_failures.remove(model);
            self.apply_notice(&notice, now);
            notice
        })
    }

    /// Applies a cool-down that another node reported.
    pub fn apply_notice(&mut self, notice: &CooldownNotice, now: MonoTime) {
        let cause = match notice.about {
            NoticeSubject::Credential(_, None) => Cause::CredentialsRefused,
            NoticeSubject::Credential(_, Some(_)) | NoticeSubject::Provider(_) | NoticeSubject::Model(_) => {
                Cause::Status(429)
            }
        };
        self.breaker(&notice.about, cause.into(), now).apply_notice(notice.pause, now);
    }

    fn breaker(&mut self, about: &NoticeSubject, failure: AttemptFailure, now: MonoTime) -> &mut Breaker {
        let (breakers, name) = match about {
            NoticeSubject::Provider(name) => (&mut self.providers, name),
            NoticeSubject::Model(name) => (&mut self.models, name),
            NoticeSubject::Credential(id, model) => {
                return self.credentials.entry((*id, model.clone()), || Breaker::new(failure, now));
            }
        };
        breakers.entry(name.clone()).or_insert_with(|| Breaker::new(failure, now))
    }

    /// Records the success of a request that was sent at `sent` with the credential `id`.
    pub fn succeeded(&mut self, key: TargetKey<'_>, id: CredentialId, sent: MonoTime, now: MonoTime) {
        self.record_success((key, id), now, |breaker| breaker.succeeded(sent));
    }

    /// Records that a stream, which was requested at `sent`, has reached `part`.
    pub fn streamed(
        &mut self,
        attempt: (TargetKey<'_>, CredentialId),
        part: StreamPart,
        sent: MonoTime,
        now: MonoTime,
    ) {
        self.record_success(attempt, now, |breaker| breaker.streamed(part, sent));
    }

    fn record_success(
        &mut self,
        (key, id): (TargetKey<'_>, CredentialId),
        now: MonoTime,
        update: impl Fn(&mut Breaker),
    ) {
        self.breakers(key).for_each(&update);
        self.credentials.each(id, key.model, &update);
        self.credentials.forget_old(now);
        self.unknown_models.forget(key.model, now);
        self.providers.retain(|_, breaker| !breaker.is_obsolete(now));
        self.models.retain(|_, breaker| !breaker.is_obsolete(now));
    }
}

#[cfg(test)]
mod tests;
