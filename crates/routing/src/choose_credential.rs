//! Chooses among a provider's credentials, and keeps a circuit breaker for each one that fails.

use crate::circuit_breaker::{Breaker, CoolDown};
use crate::session_affinity::Affinity;
use quorate_domain::{CredentialId, MonoTime, Name};
use std::collections::BTreeMap;

/// The inputs with which a request chooses among a provider's credentials.
#[derive(Clone, Copy, Debug)]
pub struct CredentialCriteria<'a> {
    /// The request's session affinity. A session keeps one credential, whose account has its prompts cached.
    pub affinity: Affinity,
    /// The credentials that the request has already tried. Untried ones are preferred.
    pub tried: &'a [CredentialId],
}

/// The breakers of credentials, each for all models or for one.
#[derive(Clone, Debug, Default)]
pub(crate) struct CredentialBreakers(BTreeMap<(CredentialId, Option<Name>), Breaker>);

impl CredentialBreakers {
    /// Returns the index of the credential to use for a model, or 0 if there are no credentials.
    ///
    /// # Errors
    /// All credentials are cooling down. The error is the cool-down that ends first, preferring credentials
    /// that were not rejected.
    pub(crate) fn choose(
        &self,
        credentials: &[CredentialId],
        model: &Name,
        choice: CredentialCriteria<'_>,
        now: MonoTime,
    ) -> Result<usize, CoolDown> {
        let order = |id: CredentialId| (choice.tried.contains(&id), choice.affinity.distance_to(id));
        let ready = |(_, id): &(usize, CredentialId)| self.check(*id, model, now).is_ok();
        let ids = credentials.iter().copied();
        if let Some((index, _)) = ids.clone().enumerate().filter(ready).min_by_key(|(_, id)| order(*id)) {
            return Ok(index);
        }
        let cool_downs = ids.filter_map(|id| self.check(id, model, now).err());
        // A rejected credential does not recover by itself, so report it last.
        let first = cool_downs.min_by_key(|cool_down| (cool_down.cause.is_auth_rejection(), cool_down.left));
        first.map_or(Ok(0), Err)
    }

    /// Returns whether an untried credential is available.
    pub(crate) fn has_other(
        &self,
        credentials: &[CredentialId],
        model: &Name,
        tried: &[CredentialId],
        now: MonoTime,
    ) -> bool {
        let mut others = credentials.iter().filter(|id| !tried.contains(id));
        others.any(|id| self.check(*id, model, now).is_ok())
    }

    /// Returns whether a credential is cooling down or has an open breaker, for any model.
    pub(crate) fn is_suspended(&self, credential: CredentialId, now: MonoTime) -> bool {
        let of_it = self.0.range((credential, None)..).take_while(|((id, _), _)| *id == credential);
        of_it.map(|(_, breaker)| breaker).any(|breaker| breaker.is_open() || breaker.check(now).is_err())
    }

    fn check(&self, credential: CredentialId, model: &Name, now: MonoTime) -> Result<(), CoolDown> {
        if self.0.is_empty() {
            return Ok(());
        }
        let breakers = uses(credential, model).into_iter().filter_map(|part| self.0.get(&part));
        let cool_downs = breakers.filter_map(|breaker| breaker.check(now).err());
        cool_downs.max_by_key(|cool_down| cool_down.left).map_or(Ok(()), Err)
    }

    /// Applies `change` to the credential's breakers for all models and for `model`.
    pub(crate) fn each(&mut self, credential: CredentialId, model: &Name, change: impl Fn(&mut Breaker)) {
        for part in uses(credential, model) {
            self.0.get_mut(&part).into_iter().for_each(&change);
        }
    }

    pub(crate) fn entry(
        &mut self,
        part: (CredentialId, Option<Name>),
        new: impl FnOnce() -> Breaker,
    ) -> &mut Breaker {
        self.0.entry(part).or_insert_with(new)
    }

    pub(crate) fn forget_old(&mut self, now: MonoTime) {
        self.0.retain(|_, breaker| !breaker.is_obsolete(now));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn uses(credential: CredentialId, model: &Name) -> [(CredentialId, Option<Name>); 2] {
    [(credential, None), (credential, Some(model.clone()))]
}
