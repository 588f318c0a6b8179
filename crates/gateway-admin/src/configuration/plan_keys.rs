//! Plans the keys of a document. Pure.

use super::key_entry::ResolvedKey;
use super::plan::{Plan, kept};
use super::problem::Problem;
use quorate_catalog::internal::Options;
use quorate_catalog::{
    AccessChange, ApiKey, Change, Digest, Expected, KeySpec, NewKey, ObjectId, Rejection, Role,
};
use quorate_domain::{Amount, KeyId, Span, Subject};
use quorate_ledger::Ledger;
use std::sync::Arc;

/// A key as a document wants it.
pub(super) struct DesiredKey {
    pub(super) id: KeyId,
    pub(super) secret: KeySecret,
    pub(super) spec: KeySpec,
    pub(super) options: Options,
    /// `None` leaves an existing key enabled or disabled.
    pub(super) disabled: Option<bool>,
}

/// What an entry says about its key's secret.
#[derive(Clone, Copy)]
pub(super) enum KeySecret {
    /// The entry has only an id.
    Absent,
    /// The secret names the key. It may be an earlier one.
    Own(Digest),
    /// The key's id comes from the hash of an imported secret, so another key may have that id by chance.
    Hashed(Digest),
    /// The secret is new, and replaces the key's own. It has an id of its own.
    Replacement(KeyId, Digest),
}

impl Plan {
    /// Creates, updates or rotates a key.
    pub(super) fn add_key(&mut self, path: &str, key: DesiredKey) {
        let first_step = self.steps.len();
        let added = self.write_key(key).map_err(|cause| Problem::of_entry(path, cause));
        self.accept(added);
        let steps = self.steps.split_off(first_step);
        steps.iter().for_each(|change| self.check_level_of(path, change));
        self.steps.extend(steps);
    }

    /// Adds a key that has no options, with its budgets.
    pub(super) fn add_resolved_key(&mut self, path: &str, ledger: &Ledger, key: ResolvedKey) {
        let ResolvedKey { id, digest, spec, budgets } = key;
        let secret = digest.map_or(KeySecret::Absent, KeySecret::Own);
        self.add_key(path, DesiredKey { id, secret, spec, options: Options::default(), disabled: None });
        if self.has_key(id) {
            budgets.into_iter().for_each(|it| self.add_budget(path, ledger, it.into(), Amount::ZERO));
        }
    }

    /// Returns whether a key exists after the changes so far, and is not revoked.
    pub(super) fn has_key(&self, id: KeyId) -> bool {
        self.trial.key(id).is_some_and(|key| !key.is_revoked())
    }

    fn write_key(&mut self, key: DesiredKey) -> Result<(), String> {
        let (id, label) = (key.id, key.spec.label.as_ref().map_or("", |it| it.as_str()));
        let name = format!("key {id} {label:?}");
        if !self.named.insert(ObjectId::Key(id)) {
            return Err(format!("key {id} is defined twice"));
        }
        self.extra.options.insert(Subject::Key(id), key.options.clone());
        let skipped = match (self.trial.key(id), key.secret) {
            (Some(old), _) if old.role != Role::Client => {
                return Err(format!("key {id} is not a client key"));
            }
            (Some(old), _) if old.is_revoked() => "is revoked",
            (Some(old), KeySecret::Hashed(digest)) if old.digest != digest => "has another secret by now",
            (Some(old), secret) => {
                if matches!(secret, KeySecret::Own(digest) if old.digest != digest) {
                    self.warnings.push(format!("{name} has another secret by now, which it keeps"));
                }
                return self.update_key(&old, key).map_err(|it| it.to_string());
            }
            (None, KeySecret::Absent) => "does not exist in this cluster, and the entry has no secret",
            (None, _) if self.has_expired(&key.spec) && key.spec.disabled_by.is_some() => return Ok(()),
            (None, _) if self.has_expired(&key.spec) => "has expired",
            (
                None,
                KeySecret::Own(digest) | KeySecret::Hashed(digest) | KeySecret::Replacement(_, digest),
            ) => {
                let new = NewKey { id, role: Role::Client, spec: key.spec, digest };
                return self.step(Change::CreateKey(new)).map_err(|it| it.to_string());
            }
        };
        self.warnings.push(format!("{name} is skipped: it {skipped}"));
        Ok(())
    }

    fn update_key(&mut self, old: &Arc<ApiKey>, key: DesiredKey) -> Result<(), Rejection> {
        let DesiredKey { id, secret, spec, options, disabled } = key;
        let (expected, by) = (Expected::Any, (disabled == Some(true)).then_some(Role::Admin));
        let spec = spec.replacing(&old.spec);
        let has_new_options = options != self.trial.options_of(&Subject::Key(id));
        // An import sends only the hash and the time of an expired key.
        let differs = (spec != old.spec || has_new_options) && !(by.is_some() && self.has_expired(&spec));
        if differs && self.keeps_existing {
            self.warnings.push(kept(&format!("key {id}")));
        } else if differs {
            self.step(Change::UpdateKey { id, expected, spec })?;
        }
        // Before the key is enabled, so that a leaked secret never works again.
        if let KeySecret::Replacement(own_id, digest) = secret {
            self.extra.secret_ids.insert(id, own_id);
            self.step(Change::RotateKey { id, expected, digest, overlap: Span::from_millis(0) })?;
            self.stopped.push(Arc::clone(old));
        }
        if disabled == Some(old.spec.disabled_by.is_none()) {
            self.step(AccessChange::SetDisabled { id, expected, by }.into())?;
        }
        self.stopped.extend(by.map(|_| Arc::clone(old)));
        Ok(())
    }

    fn has_expired(&self, key: &KeySpec) -> bool {
        key.expires_at.is_some_and(|at| at <= self.now)
    }
}
