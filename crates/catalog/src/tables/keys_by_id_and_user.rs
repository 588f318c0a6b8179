//! The table of API keys, with an index by user so that a change to one user need not scan every key.

use crate::ApiKey;
use quorate_domain::{ChunkedMap, KeyId, Name};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

/// All keys and their index. Only the map by id is serialised.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeyTable {
    pub(crate) by_id: BTreeMap<KeyId, Arc<ApiKey>>,
    by_user: BTreeSet<(Name, KeyId)>,
    /// The same as `by_id`, in a form that a snapshot can copy at once. The public API has the other form.
    pub(crate) shared: SharedKeys,
}

pub(crate) type SharedKeys = ChunkedMap<KeyId, Arc<ApiKey>>;

fn index_entry(id: KeyId, key: &ApiKey) -> Option<(Name, KeyId)> {
    Some((key.spec.owner.user.clone()?, id))
}

impl KeyTable {
    /// Writes or removes a key, and returns its earlier version.
    pub(crate) fn put(&mut self, id: KeyId, key: Option<Arc<ApiKey>>) -> Option<Arc<ApiKey>> {
        let entry = key.as_ref().and_then(|key| index_entry(id, key));
        let old = match key {
            Some(key) => {
                self.shared.insert(id, Arc::clone(&key));
                self.by_id.insert(id, key)
            }
            None => self.shared.remove(&id).and(self.by_id.remove(&id)),
        };
        if let Some(old) = old.as_ref().and_then(|old| index_entry(id, old)) {
            self.by_user.remove(&old);
        }
        self.by_user.extend(entry);
        old
    }

    /// Returns the keys that name a user, by id.
    pub(crate) fn of_user<'a>(&'a self, user: &Name) -> impl Iterator<Item = &'a Arc<ApiKey>> + use<'a> {
        let range = (user.clone(), KeyId::new(0))..=(user.clone(), KeyId::new(u64::MAX));
        self.by_user.range(range).filter_map(|(_, id)| self.by_id.get(id))
    }
}

impl Deref for KeyTable {
    type Target = BTreeMap<KeyId, Arc<ApiKey>>;

    fn deref(&self) -> &Self::Target {
        &self.by_id
    }
}

impl Serialize for KeyTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_id.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for KeyTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        SharedKeys::deserialize(deserializer).map(Self::from)
    }
}

impl From<SharedKeys> for KeyTable {
    fn from(shared: SharedKeys) -> Self {
        let by_id = shared.iter().map(|(id, key)| (*id, Arc::clone(key))).collect();
        let by_user = shared.iter().filter_map(|(id, key)| index_entry(*id, key)).collect();
        Self { by_id, by_user, shared }
    }
}
