//! What the cluster remembers of configuration files (docs/adr/0066-field-ownership.md).

use quorate_domain::KeyId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most files whose declarations of one object are kept.
const SOURCES_MAX: usize = 8;

/// The digest of each field's value, by the field's JSON pointer.
pub type FieldDigests = BTreeMap<String, u64>;

/// What one file last set of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Declaration {
    /// The file's name.
    pub source: String,
    /// The fields that it set, as it wrote them.
    pub fields: FieldDigests,
    /// The values that these fields then had in the cluster, where they may have another spelling.
    pub stored: FieldDigests,
    /// Whether the file still lists the object.
    pub is_listed: bool,
}

/// The tables that applying files fills. Snapshots store them as one section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FileState {
    /// The declarations of each object, oldest first.
    pub(crate) declarations: Arc<BTreeMap<String, Vec<Declaration>>>,
    /// The key of each secret that carries another id than its key has.
    pub(crate) secret_ids: Arc<BTreeMap<KeyId, KeyId>>,
}

impl FileState {
    /// Replaces a file's declaration of an object. One without fields only removes the earlier one.
    pub(crate) fn declare(&mut self, object: String, declaration: Declaration) {
        let table = Arc::make_mut(&mut self.declarations);
        let mut all = table.remove(&object).unwrap_or_default();
        all.retain(|it| it.source != declaration.source);
        if !declaration.fields.is_empty() {
            all.push(declaration);
        }
        if all.len() > SOURCES_MAX {
            all.remove(0);
        }
        if !all.is_empty() {
            table.insert(object, all);
        }
    }

    /// Returns the id of the key to which a secret with this id belongs.
    pub(crate) fn key_of(&self, secret_id: KeyId) -> KeyId {
        self.secret_ids.get(&secret_id).copied().unwrap_or(secret_id)
    }
}
