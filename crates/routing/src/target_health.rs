//! What a node remembers of its providers' failures, and whom it leaves in peace for that.

use crate::attempt_failure::Blame;
use crate::circuit_breaker::{Breaker, CoolDown, StreamPart};
use crate::credential_pool::CredentialBreakers;
use crate::{Affinity, AttemptFailure, Cause, CredentialChoice};
use quorate_domain::{CredentialId, MonoTime, Name, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How a target stands. The healthy come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TargetHealth {
    /// Nothing speaks against it.
    Healthy,
    /// Its provider fails its health checks. It is asked when the healthy have not answered.
    Down,
    /// Nothing is sent to it for now: others are tried before it is waited for.
    CoolingDown,
}

/// A model at its provider.
#[derive(Clone, Copy, Debug)]
pub struct TargetKey<'a> {
    /// Who serves it.
    pub provider: &'a Name,
    /// The model.
    pub model: &'a Name,
    /// By which credentials the provider can be asked, as far as that is known.
    pub credentials: &'a [CredentialId],
}

/// The failures of all providers, and of models where these alone are meant, as one node sees them. Grows only with those that
/// failed.
#[derive(Clone, Debug, Default)]
pub struct Health {
    providers: BTreeMap<Name, Breaker>,
    models: BTreeMap<Name, Breaker>,
    credentials: CredentialBreakers,
    /// How many health checks in a row each provider has failed.
    failed_checks: BTreeMap<Name, u8>,
}

/// What a failure taught.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailureEffects {
    /// Whether the target is left in peace from now on because it does nothing but fail.
    pub opens: bool,
    /// What other nodes should know as well.
    pub notice: Option<CooldownNotice>,
}

/// What one node tells the others: a provider wants a pause, from whoever asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CooldownNotice {
    /// Who is to be left in peace.
    pub about: NoticeSubject,
    /// For how long, from when it is heard.
    pub pause: Span,
}

/// Whom a notice is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NoticeSubject {
    /// A provider with all its models.
    Provider(Name),
    /// One model alone.
    Model(Name),
    /// A credential, for all models or for one alone.
    Credential(CredentialId, Option<Name>),
}

/// A node whose address a provider does not take believes that a credential is dead. Others do without it for no longer.
const SHARED_REJECTION_MAX: Span = Span::from_millis(10_000);

/// One check that fails is an accident.
const FAILED_CHECKS_MIN: u8 = 2;

impl Health {
    /// How a target stands at `now`.
    #[must_use]
    pub fn status(&self, key: TargetKey<'_>, now: MonoTime) -> TargetHealth {
        let choice = CredentialChoice { affinity: Affinity::from_random(0), tried: &[] };
        match self.choose(key, choice, now) {
            Ok(_) if self.is_down(key.provider) => TargetHealth::Down,
            Ok(_) => TargetHealth::Healthy,
            Err(_) => TargetHealth::CoolingDown,
        }
    }

    /// Lets a request through to a target, or says for how long nobody is. Returns the place of the credential that it is sent with.
    ///
    /// # Errors
    /// It is cooling down, be it with all of its credentials, or others are trying whether it works again.
    pub fn enter(
        &mut self,
        key: TargetKey<'_>,
        choice: CredentialChoice<'_>,
        now: MonoTime,
    ) -> Result<usize, CoolDown> {
        let index = self.choose(key, choice, now)?;
        self.breakers(key).for_each(|breaker| breaker.enter(now));
        if let Some(id) = key.credentials.get(index) {
            self.credentials.each(*id, key.model, |breaker| breaker.enter(now));
        }
        Ok(index)
    }

    fn choose(
        &self,
        key: TargetKey<'_>,
        choice: CredentialChoice<'_>,
        now: MonoTime,
    ) -> Result<usize, CoolDown> {
        self.check(key, now)?;
        self.credentials.choose(key.credentials, key.model, choice, now)
    }

    /// Whether a request that failed for this reason may go better at once with a credential that it has not tried.
    #[must_use]
    pub fn has_spare(&self, key: TargetKey<'_>, cause: Cause, tried: &[CredentialId], now: MonoTime) -> bool {
        cause.is_credential_specific()
            && self.check(key, now).is_ok()
            && self.credentials.has_other(key.credentials, key.model, tried, now)
    }

    /// Whether a credential is put aside, or was when it was last tried.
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

    /// Whether nothing is remembered, so that asking and telling of success can be spared.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.providers.is_empty()
            && self.models.is_empty()
            && self.credentials.is_empty()
            && self.failed_checks.is_empty()
    }

    /// Whether a provider fails its health checks.
    #[must_use]
    pub fn is_down(&self, provider: &Name) -> bool {
        self.failed_checks.get(provider).is_some_and(|n_failed| *n_failed >= FAILED_CHECKS_MIN)
    }

    /// Learns that a provider has failed a health check. Says whether it is down because of this one.
    pub fn check_failed(&mut self, provider: &Name) -> bool {
        let n_failed = self.failed_checks.entry(provider.clone()).or_default();
        *n_failed = n_failed.saturating_add(1);
        *n_failed == FAILED_CHECKS_MIN
    }

    /// Forgets the checks that a provider has failed: it has passed one, or is checked no more. Says whether it was down.
    pub fn forget_checks(&mut self, provider: &Name) -> bool {
        self.failed_checks.remove(provider).is_some_and(|n_failed| n_failed >= FAILED_CHECKS_MIN)
    }

    /// Learns of the failure of a request that was sent at `sent`, by this credential.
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

    /// Goes by what another node was told.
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

    /// Learns of an answer to a request that was sent at `sent`, by this credential.
    pub fn succeeded(&mut self, key: TargetKey<'_>, id: CredentialId, sent: MonoTime, now: MonoTime) {
        self.record_success((key, id), now, |breaker| breaker.succeeded(sent));
    }

    /// Learns that a stream has come so far, which was asked for at `sent` by this credential.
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
        self.providers.retain(|_, breaker| !breaker.is_obsolete(now));
        self.models.retain(|_, breaker| !breaker.is_obsolete(now));
    }
}

#[cfg(test)]
mod tests;
