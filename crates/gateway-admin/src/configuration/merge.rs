//! Decides each field of an object from three versions: the file's entry, what the file last set, and the stored
//! object (docs/apply.md#share-objects-with-the-console). Pure.

use super::fields::{self, Reader, covers, dotted, is_switch, leaves, shortest, tables_around};
use super::responses::DriftKind;
use crate::catalog::older_clients::later_fields;
use crate::error::AdminError;
use quorate_catalog::Catalog;
use quorate_catalog::internal::FieldDigests;
use serde_json::{Map, Value};

/// The fields that may hold a secret. The cluster stores no digest of them, against which to test guesses.
const SECRET_FIELDS: [&str; 7] =
    ["credential", "headers", "secret", "sha256", "url", "password", "client_secret"];

/// The fields that a document writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Strategy {
    /// Those that it sets, and those that it has dropped.
    #[default]
    Merge,
    /// All of them.
    Replace,
    /// All but the protected ones, which are merged. It is for a document without a name.
    Released,
    /// Only those that were edited.
    Edits,
    /// Only those of entries that are new both to the file and to the cluster.
    Additions,
}

/// The three versions of one object.
pub(super) struct Versions<'a> {
    pub(super) kind: &'a str,
    pub(super) entry: &'a Value,
    /// The [`digests`] of `entry`.
    pub(super) current: &'a FieldDigests,
    pub(super) last: Option<&'a FieldDigests>,
    pub(super) stored: Option<&'a Value>,
}

/// The kinds of drift of one object, each with its fields.
pub(super) type Drifts = Vec<(DriftKind, Vec<String>)>;

impl Strategy {
    /// Returns whether what the file's author has not edited is left alone.
    pub(super) const fn follows_edits(self) -> bool {
        matches!(self, Self::Edits | Self::Additions)
    }
}

impl Versions<'_> {
    /// Returns the object to write, or `None` if it is left as it is.
    pub(super) fn merge<T: PartialEq>(
        &self,
        strategy: Strategy,
        read: &dyn Fn(Value) -> Result<T, AdminError>,
    ) -> Result<Option<(T, Drifts)>, AdminError> {
        if !self.is_written(strategy) {
            return Ok(None);
        }
        let alone = read(self.entry.clone())?;
        let Some(stored) = self.stored else {
            let was_deleted = self.last.is_some() && strategy != Strategy::Released;
            return Ok(Some((
                alone,
                was_deleted.then_some((DriftKind::Deleted, Vec::new())).into_iter().collect(),
            )));
        };
        let try_read = &|entry| read(entry).ok();
        // A prompt's entry is one version, which has nothing from the others.
        if strategy == Strategy::Replace
            || self.kind == "prompt"
            || try_read(stored.clone()).as_ref() == Some(&alone)
        {
            return Ok(Some((alone, Vec::new())));
        }
        let merged = match strategy == Strategy::Released {
            true => self.with_protected_fields(stored),
            false => self.with_other_fields(stored, strategy, try_read),
        };
        let others = leaves(&merged).into_iter().filter(|(pointer, value)| {
            self.entry.pointer(pointer).is_none()
                && (!is_empty_table(value) || is_switch(&merged, pointer, try_read))
        });
        let kept: Vec<_> = others.map(|(pointer, _)| dotted(&pointer)).collect();
        let object = read(merged)?;
        let overwritten =
            if strategy == Strategy::Merge { self.overwritten(stored, try_read) } else { Vec::new() };
        let drift = [(DriftKind::Overwritten, overwritten), (DriftKind::Kept, kept)];
        Ok(Some((object, drift.into_iter().filter(|(_, fields)| !fields.is_empty()).collect())))
    }

    fn is_written(&self, strategy: Strategy) -> bool {
        let (is_new, is_edited) = (self.last.is_none(), self.last != Some(self.current));
        match strategy {
            Strategy::Merge | Strategy::Replace | Strategy::Released => true,
            // An edit brings back no deleted object, which may be an offboarded user. A limit must hold, though.
            Strategy::Edits => is_edited && (is_new || self.stored.is_some() || self.kind == "budget"),
            Strategy::Additions => is_new && self.stored.is_none_or(is_empty_table),
        }
    }

    fn is_unedited(&self, pointer: &str) -> bool {
        self.last.is_some_and(|last| last.get(pointer) == self.current.get(pointer))
    }

    fn with_other_fields<T: PartialEq>(
        &self,
        stored: &Value,
        strategy: Strategy,
        read: Reader<'_, T>,
    ) -> Value {
        // Without its defaults, because some follow from other fields, as a provider's URL does from its vendor.
        let mut merged = shortest(stored.clone(), self.entry, read);
        let is_dropped = |pointer: &str| self.entry.pointer(pointer).is_none();
        for pointer in self.last.into_iter().flat_map(FieldDigests::keys).filter(|it| is_dropped(it)) {
            let switch = tables_around(pointer).find(|it| is_dropped(it) && is_switch(stored, it, read));
            fields::remove(&mut merged, switch.unwrap_or(pointer));
        }
        for (pointer, value) in leaves(self.entry) {
            let is_on = is_empty_table(value) && is_switch(stored, &pointer, read);
            if !(is_on || (strategy.follows_edits() && self.is_unedited(&pointer))) {
                fields::set(&mut merged, &pointer, value.clone());
            }
        }
        // A tenant that the file disables or enables is no longer disabled by a scoped role.
        let writes_state =
            !is_dropped("/disabled") && !(strategy.follows_edits() && self.is_unedited("/disabled"));
        if is_dropped("/disabled_by") && (writes_state || merged["disabled"] != true) {
            fields::remove(&mut merged, "/disabled_by");
        }
        merged
    }

    fn with_protected_fields(&self, stored: &Value) -> Value {
        let mut merged = self.entry.clone();
        for pointer in protected_fields(self.kind) {
            // `disabled_by` goes with `disabled`.
            let leader = pointer.trim_end_matches("_by");
            let is_own = covers(self.entry, leader) || self.last.is_some_and(|it| it.contains_key(leader));
            let is_set = |value: &&Value| !value.is_null() && (leader != "/disabled" || **value != false);
            if let Some(value) = stored.pointer(&pointer).filter(is_set).filter(|_| !is_own) {
                fields::set(&mut merged, &pointer, value.clone());
            }
        }
        merged
    }

    /// Returns the fields that the file has not changed, and another writer has.
    fn overwritten<T: PartialEq>(&self, stored: &Value, read: Reader<'_, T>) -> Vec<String> {
        let differs = |pointer: &str, value: &Value| {
            let mut restored = stored.clone();
            fields::set(&mut restored, pointer, value.clone());
            restored != *stored && read(restored) != read(stored.clone())
        };
        let changed = leaves(self.entry).into_iter().filter(|(pointer, value)| {
            self.is_unedited(pointer)
                && !(is_empty_table(value) && is_switch(stored, pointer, read))
                && differs(pointer, value)
        });
        changed.map(|(pointer, _)| dotted(&pointer)).collect()
    }
}

/// Returns a digest of each value that an entry sets.
pub(super) fn digests(catalog: &Catalog, entry: &Value) -> FieldDigests {
    leaves(entry)
        .into_iter()
        .map(|(pointer, value)| (pointer, catalog.field_digest(&value.to_string())))
        .collect()
}

/// Returns the part of an entry's digests that the cluster remembers.
pub(super) fn remembered(kind: &str, source: &str, mut digests: FieldDigests) -> FieldDigests {
    if source.is_empty() {
        let protected = protected_fields(kind);
        // Documents without a name are unrelated, so one that lacks the cluster's options has not dropped them.
        digests.retain(|pointer, _| kind != "cluster" && protected.contains(pointer));
    }
    let is_secret = |pointer: &str| pointer.split('/').any(|name| SECRET_FIELDS.contains(&name));
    digests.iter_mut().filter(|(pointer, _)| is_secret(pointer)).for_each(|(_, digest)| *digest = 0);
    digests
}

/// Returns the fields that a document without a name does not reset: an emergency stop, and what release 0.3.0 lacks.
fn protected_fields(kind: &str) -> Vec<String> {
    let of_tenant = ["/disabled", "/disabled_by"].into_iter().filter(|_| kind != "key");
    later_fields(kind).into_iter().chain(of_tenant.map(str::to_owned)).collect()
}

fn is_empty_table(value: &Value) -> bool {
    value.as_object().is_some_and(Map::is_empty)
}
