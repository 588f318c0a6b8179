//! Finds the key that each entry of a file means, and merges the entry with it.

use super::digests::{KEY_SECRETS, digests};
use super::document::Entries;
use super::file_planner::{FilePlanner, Located};
use super::key_entry::{KeyEntry, ResolvedKey};
use super::merge::Strategy;
use super::plan_keys::{DesiredKey, KeySecret};
use super::problem::Problem;
use super::rotation::Predecessors;
use super::{entries, fields};
use crate::error::AdminError;
use crate::request::body::deserialize;
use quorate_catalog::internal::{FieldDigests, Options};
use quorate_catalog::{ApiKey, ApiKeyText, KeySpec};
use quorate_domain::{KeyId, Subject};
use serde_json::{Value, json};

impl FilePlanner<'_> {
    pub(super) fn add_keys(&mut self, entries: &Entries) {
        let mut keys = Vec::new();
        for ((path, written), entry) in entries.table("keys").zip(&entries.keys) {
            let resolved = entry.resolve(&self.plan.base).map_err(|cause| Problem::of_field(&path, cause));
            if let Some(key) = self.plan.accept(resolved) {
                keys.push((path, written, entry, key, digests(&self.plan.base, written)));
            }
        }
        let all = keys.iter().map(|(_, _, entry, key, digests)| (*entry, key, digests));
        let replaceable = self.last.iter().filter(|(object, fields)| self.is_replaceable(object, fields));
        let predecessors = Predecessors::new(&self.plan.trial, replaceable, all);
        for (path, written, entry, key, digests) in &keys {
            let old = predecessors.of(&self.plan.trial, (entry, key, digests));
            let Some(old) = self.plan.accept(old.map_err(|cause| Problem::of_field(path, cause))) else {
                continue;
            };
            let is_new = old.is_none() && self.plan.trial.key(key.id).is_none();
            let id = self.add_key(path, written, (entry, key), old.as_deref());
            if is_new && self.plan.has_key(id) && !self.plan.keeps_existing && !self.writer.revokes_keys {
                self.plan.warnings.extend(predecessors.namesake_of(key));
            }
            for mut budget in written["budgets"].as_array().into_iter().flatten().cloned() {
                fields::set(&mut budget, "/subject", json!(Subject::Key(id).to_string()));
                self.add_budget(path, &budget, self.plan.has_key(id));
            }
        }
    }

    /// Returns whether a new secret may be meant for a key that the file has listed at some time.
    fn is_replaceable(&self, object: &str, fields: &FieldDigests) -> bool {
        let listing =
            self.plan.base.declarations().get(object).into_iter().flatten().filter(|it| it.is_listed);
        let (own, others): (Vec<_>, Vec<_>) = listing.partition(|it| it.source == self.writer.source);
        let was_listed = match self.writer.seen.get(object) {
            Some(seen) => KEY_SECRETS.iter().any(|it| seen.contains_key(*it)),
            None => !own.is_empty(),
        };
        was_listed || (fields.contains_key("/label") && others.is_empty())
    }

    /// Returns the id of the entry's key.
    fn add_key(
        &mut self,
        path: &str,
        written: &Value,
        (entry, key): (&KeyEntry, &ResolvedKey),
        old: Option<&ApiKey>,
    ) -> KeyId {
        let is_known = self.last.contains_key(&format!("key {}", key.id));
        let (id, secret) = match (key.digest, old) {
            (None, _) => (key.id, KeySecret::Absent),
            (Some(digest), Some(old)) if !old.is_revoked() => {
                (old.id, KeySecret::Replacement(key.id, digest))
            }
            (Some(digest), _) if is_known || ApiKeyText::parse_id(entry.secret.trim()).is_ok() => {
                (key.id, KeySecret::Own(digest))
            }
            (Some(digest), _) => (key.id, KeySecret::Hashed(digest)),
        };
        self.revoked.extend(old.filter(|it| it.is_revoked()).map(|it| (Subject::Key(id), it.id)));
        let mut settings = written.clone();
        ["/id", "/budgets"].iter().for_each(|field| fields::remove(&mut settings, field));
        let stored = self.plan.trial.key(id).map(|it| entries::key(&self.plan.trial, &it));
        let object = &format!("key {id}");
        let located = Located { path, object, shown: object, entry: &settings };
        let Some((spec, options)) = self.merge(located, stored.as_ref(), &read_key) else { return id };
        let (is_disabled, was_disabled) =
            (spec.disabled_by.is_some(), stored.is_some_and(|it| it["disabled"] == true));
        let disabled = match self.writer.strategy {
            Strategy::Replace | Strategy::Released => entry.disabled,
            Strategy::Merge | Strategy::Edits | Strategy::Additions => {
                (entry.disabled.is_some() || is_disabled != was_disabled).then_some(is_disabled)
            }
        };
        self.plan.add_key(path, DesiredKey { id, secret, spec, options, disabled });
        id
    }
}

fn read_key(mut entry: Value) -> Result<(KeySpec, Options), AdminError> {
    let options = deserialize(Options::take_from_key(&mut entry))?;
    Ok((deserialize::<KeyEntry>(entry)?.spec().map_err(AdminError::Body)?, options))
}
