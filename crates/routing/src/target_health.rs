//! What a node remembers of its providers' failures, and whom it leaves in peace for that.

use crate::attempt_failure::Blame;
use crate::circuit_breaker::{Breaker, CoolDown, StreamPart};
use crate::credential_pool::Refusals;
use crate::{Affinity, AttemptFailure, Cause, Turn};
use quorate_domain::{CredentialId, MonoTime, Name, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How a target stands. The healthy come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// Nothing speaks against it.
    Healthy,
    /// Its provider fails its health checks. It is asked when the healthy have not answered.
    Down,
    /// Nothing is sent to it for now: others are tried before it is waited for.
    CoolingDown,
}

/// A model at its provider.
#[derive(Clone, Copy, Debug)]
pub struct Whom<'a> {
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
    credentials: Refusals,
    /// How many health checks in a row each provider has failed.
    failed_checks: BTreeMap<Name, u8>,
}

/// What a failure taught.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Learned {
    /// Whether the target is left in peace from now on because it does nothing but fail.
    pub opens: bool,
    /// What other nodes should know as well.
    pub notice: Option<Notice>,
}

/// What one node tells the others: a provider wants a pause, from whoever asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    /// Who is to be left in peace.
    pub about: About,
    /// For how long, from when it is heard.
    pub pause: Span,
}

/// Whom a notice is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum About {
    /// A provider with all its models.
    Provider(Name),
    /// One model alone.
    Model(Name),
    /// A credential, for all models or for one alone.
    Credential(CredentialId, Option<Name>),
}

/// A node whose address a provider does not take believes that a credential is dead. Others do without it for no longer.
const REFUSED_ELSEWHERE_MAX: Span = Span::from_millis(10_000);

/// One check that fails is an accident.
const FAILED_CHECKS_MIN: u8 = 2;

impl Health {
    /// How a target stands at `now`.
    #[must_use]
    pub fn standing(&self, whom: Whom<'_>, now: MonoTime) -> Standing {
        let turn = Turn { affinity: Affinity::by_lot(0), tried: &[] };
        match self.choose(whom, turn, now) {
            Ok(_) if self.is_down(whom.provider) => Standing::Down,
            Ok(_) => Standing::Healthy,
            Err(_) => Standing::CoolingDown,
        }
    }

    /// Lets a request through to a target, or says for how long nobody is. Returns the place of the credential that it is sent with.
    ///
    /// # Errors
    /// It is cooling down, be it with all of its credentials, or others are trying whether it works again.
    pub fn enter(&mut self, whom: Whom<'_>, turn: Turn<'_>, now: MonoTime) -> Result<usize, CoolDown> {
        let place = self.choose(whom, turn, now)?;
        self.breakers(whom).for_each(|breaker| breaker.enter(now));
        if let Some(credential) = whom.credentials.get(place) {
            self.credentials.each(*credential, whom.model, |breaker| breaker.enter(now));
        }
        Ok(place)
    }

    fn choose(&self, whom: Whom<'_>, turn: Turn<'_>, now: MonoTime) -> Result<usize, CoolDown> {
        self.check(whom, now)?;
        self.credentials.choose(whom.credentials, whom.model, turn, now)
    }

    /// Whether a request that failed for this reason may go better at once with a credential that it has not tried.
    #[must_use]
    pub fn has_spare(&self, whom: Whom<'_>, cause: Cause, tried: &[CredentialId], now: MonoTime) -> bool {
        cause.is_of_credential()
            && self.check(whom, now).is_ok()
            && self.credentials.has_other(whom.credentials, whom.model, tried, now)
    }

    /// Whether a credential is put aside, or was when it was last tried.
    #[must_use]
    pub fn is_aside(&self, credential: CredentialId, now: MonoTime) -> bool {
        self.credentials.is_aside(credential, now)
    }

    fn check(&self, whom: Whom<'_>, now: MonoTime) -> Result<(), CoolDown> {
        let breakers = [self.providers.get(whom.provider), self.models.get(whom.model)];
        let cool_downs = breakers.into_iter().flatten().filter_map(|breaker| breaker.check(now).err());
        cool_downs.max_by_key(|cool_down| cool_down.left).map_or(Ok(()), Err)
    }

    fn breakers(&mut self, whom: Whom<'_>) -> impl Iterator<Item = &mut Breaker> {
        self.providers.get_mut(whom.provider).into_iter().chain(self.models.get_mut(whom.model))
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
        (whom, by): (Whom<'_>, CredentialId),
        failure: AttemptFailure,
        sent: MonoTime,
        now: MonoTime,
    ) -> Learned {
        let about = match failure.blame() {
            Blame::Provider => About::Provider(whom.provider.clone()),
            Blame::Model => About::Model(whom.model.clone()),
            Blame::Credential => About::Credential(by, None),
            Blame::CredentialAtModel => About::Credential(by, Some(whom.model.clone())),
            Blame::Nobody => return Learned::default(),
        };
        let breaker = self.breaker(&about, failure, now);
        let opens = breaker.failed(failure, sent, now);
        let longest = if failure.cause.refuses_us() { REFUSED_ELSEWHERE_MAX } else { Span::FOREVER };
        let news = breaker.news(now).map(|pause| pause.min(longest));
        Learned { opens, notice: news.map(|pause| Notice { about, pause }) }
    }

    /// Goes by what another node was told.
    pub fn heard(&mut self, notice: &Notice, now: MonoTime) {
        let cause = match notice.about {
            About::Credential(_, None) => Cause::CredentialsRefused,
            About::Credential(_, Some(_)) | About::Provider(_) | About::Model(_) => Cause::Status(429),
        };
        self.breaker(&notice.about, cause.into(), now).heard(notice.pause, now);
    }

    fn breaker(&mut self, about: &About, failure: AttemptFailure, now: MonoTime) -> &mut Breaker {
        let (breakers, name) = match about {
            About::Provider(name) => (&mut self.providers, name),
            About::Model(name) => (&mut self.models, name),
            About::Credential(id, model) => {
                return self.credentials.entry((*id, model.clone()), || Breaker::new(failure, now));
            }
        };
        breakers.entry(name.clone()).or_insert_with(|| Breaker::new(failure, now))
    }

    /// Learns of an answer to a request that was sent at `sent`, by this credential.
    pub fn succeeded(&mut self, whom: Whom<'_>, by: CredentialId, sent: MonoTime, now: MonoTime) {
        self.mend((whom, by), now, |breaker| breaker.succeeded(sent));
    }

    /// Learns that a stream has come so far, which was asked for at `sent` by this credential.
    pub fn streamed(
        &mut self,
        asked: (Whom<'_>, CredentialId),
        part: StreamPart,
        sent: MonoTime,
        now: MonoTime,
    ) {
        self.mend(asked, now, |breaker| breaker.streamed(part, sent));
    }

    fn mend(&mut self, (whom, by): (Whom<'_>, CredentialId), now: MonoTime, mend: impl Fn(&mut Breaker)) {
        self.breakers(whom).for_each(&mend);
        self.credentials.each(by, whom.model, &mend);
        self.credentials.forget_old(now);
        self.providers.retain(|_, breaker| !breaker.is_over(now));
        self.models.retain(|_, breaker| !breaker.is_over(now));
    }
}

#[cfg(test)]
mod tests;
