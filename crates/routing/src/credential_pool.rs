//! The credentials of a provider: whose turn it is, and which are put aside.

use crate::circuit_breaker::{Breaker, CoolDown};
use crate::session_affinity::Affinity;
use quorate_domain::{CredentialId, MonoTime, Name};
use std::collections::BTreeMap;

/// By what a request chooses among the credentials of a provider.
#[derive(Clone, Copy, Debug)]
pub struct CredentialChoice<'a> {
    /// With which requests it belongs together. They have the same credential, whose account knows their prompts from its cache.
    pub affinity: Affinity,
    /// Those that it was sent with already. Others come before them.
    pub tried: &'a [CredentialId],
}

/// What failed with which credentials: whatever was asked, or one model alone.
#[derive(Clone, Debug, Default)]
pub(crate) struct CredentialBreakers(BTreeMap<(CredentialId, Option<Name>), Breaker>);

impl CredentialBreakers {
    /// The place of the credential that is next for a model. Without any there is nothing to choose.
    ///
    /// # Errors
    /// All are put aside. Says of the first one that may come back why, and for how long.
    pub(crate) fn choose(
        &self,
        credentials: &[CredentialId],
        model: &Name,
        choice: CredentialChoice<'_>,
        now: MonoTime,
    ) -> Result<usize, CoolDown> {
        let order = |id: CredentialId| (choice.tried.contains(&id), choice.affinity.distance_to(id));
        let ready = |(_, id): &(usize, CredentialId)| self.check(*id, model, now).is_ok();
        let ids = credentials.iter().copied();
        if let Some((index, _)) = ids.clone().enumerate().filter(ready).min_by_key(|(_, id)| order(*id)) {
            return Ok(index);
        }
        let cool_downs = ids.filter_map(|id| self.check(id, model, now).err());
        // One that is refused does not come back by itself.
        let first = cool_downs.min_by_key(|cool_down| (cool_down.cause.is_auth_rejection(), cool_down.left));
        first.map_or(Ok(0), Err)
    }

    /// Whether there is one that may be asked and was not tried yet.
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

    /// Whether nothing is sent with a credential for now, be it to one model alone; or it has done nothing but fail since it last was so.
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

    /// Does something to all that is remembered of a credential and a model.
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
