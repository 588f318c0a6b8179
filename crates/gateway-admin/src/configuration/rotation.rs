//! Finds the key whose secret a file's entry replaces (docs/apply.md#replace-a-keys-secret). Pure.

use super::entries::declarable_keys;
use super::key_entry::{KeyEntry, ResolvedKey};
use quorate_catalog::internal::FieldDigests;
use quorate_catalog::{ApiKey, Catalog};
use quorate_domain::KeyId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The digests of an entry's label and owner.
type Identity = [Option<u64>; 4];

/// The keys that a file no longer names.
pub(super) struct Predecessors {
    /// Those whose secret the file had, by what it called them.
    declared: BTreeMap<Identity, Vec<Arc<ApiKey>>>,
    /// The working keys that it never named, by label.
    others: BTreeMap<String, Vec<Arc<ApiKey>>>,
    /// The number of entries with a new secret and without the id of a working key.
    n_claims: BTreeMap<Identity, usize>,
    /// The number of all entries.
    n_entries: BTreeMap<Identity, usize>,
}

impl Predecessors {
    pub(super) fn new<'a>(
        catalog: &Catalog,
        last: impl Iterator<Item = (&'a String, &'a FieldDigests)>,
        entries: impl Iterator<Item = (&'a KeyEntry, &'a ResolvedKey, &'a FieldDigests)>,
    ) -> Self {
        let (mut named, mut n_claims, mut n_entries) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
        for (entry, key, digests) in entries {
            let by_id = working_key(catalog, entry);
            named.extend(by_id.iter().map(|it| it.id).chain([key.id]));
            *n_entries.entry(identity(digests)).or_default() += 1;
            if by_id.is_none() && catalog.key(key.id).is_none() {
                *n_claims.entry(identity(digests)).or_default() += 1;
            }
        }
        let mut found = Self { declared: BTreeMap::new(), others: BTreeMap::new(), n_claims, n_entries };
        for (object, digests) in last {
            let id = object.strip_prefix("key ").and_then(|id| id.parse().ok()).map(KeyId::new);
            if let Some(key) = id.filter(|id| named.insert(*id)).and_then(|id| catalog.key(id)) {
                found.declared.entry(identity(digests)).or_default().push(key);
            }
        }
        if !found.n_claims.is_empty() {
            for key in declarable_keys(catalog).filter(|key| !named.contains(&key.id)) {
                let Some(label) = &key.spec.label else { continue };
                found.others.entry(label.as_str().to_owned()).or_default().push(Arc::clone(key));
            }
        }
        found
    }

    /// Returns the key whose secret the entry replaces. That key may be revoked.
    ///
    /// An error starts with the field to correct.
    pub(super) fn of(
        &self,
        catalog: &Catalog,
        (entry, key, digests): (&KeyEntry, &ResolvedKey, &FieldDigests),
    ) -> Result<Option<Arc<ApiKey>>, String> {
        let by_id = working_key(catalog, entry);
        if catalog.key(key.id).is_some() {
            let other = by_id.filter(|it| it.id != key.id);
            return other.map_or(Ok(None), |_| Err(format!("id: the secret belongs to key {}", key.id)));
        }
        let identity = identity(digests);
        // Without a label, only its owner's one key is recognised. Any other may just have been added.
        let is_recognised = |keys: &&Vec<Arc<ApiKey>>| {
            let n_working = || keys.iter().filter(|it| !it.is_revoked()).count();
            key.spec.label.is_some() || (self.n_entries.get(&identity) == Some(&1) && n_working() <= 1)
        };
        let Some(candidates) = self.declared.get(&identity).filter(|_| by_id.is_none()).filter(is_recognised)
        else {
            return Ok(entry.id.and_then(|id| catalog.key(KeyId::new(id))));
        };
        let working: Vec<_> = candidates.iter().filter(|it| !it.is_revoked()).collect();
        match working.as_slice() {
            [] => Ok(candidates.iter().max_by_key(|it| it.created_at).cloned()),
            [only] if self.n_claims.get(&identity) == Some(&1) => Ok(Some(Arc::clone(only))),
            [first, ..] => Err(format!(
                "secret: it is new, and several keys of this file have this label and owner; add the `id` of the key \
                 whose secret it replaces, such as {}",
                first.id
            )),
        }
    }

    /// Returns a warning if a new key looks like a replacement for one that the file never named.
    pub(super) fn namesake_of(&self, new: &ResolvedKey) -> Option<String> {
        let label = new.spec.label.as_ref()?.as_str();
        let old = self.others.get(label)?.iter().find(|it| it.spec.owner == new.spec.owner)?.id;
        Some(format!(
            "key {} {label:?} is new, and key {old} of the same label still works, with its own budgets; if the new secret \
             replaces it, run `quorate key revoke {old}`",
            new.id
        ))
    }
}

/// Returns the key with the entry's `id`, unless it is revoked.
fn working_key(catalog: &Catalog, entry: &KeyEntry) -> Option<Arc<ApiKey>> {
    catalog.key(KeyId::new(entry.id?)).filter(|key| !key.is_revoked())
}

fn identity(digests: &FieldDigests) -> Identity {
    ["/label", "/organisation", "/team", "/user"].map(|field| digests.get(field).copied())
}
