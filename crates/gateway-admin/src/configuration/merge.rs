//! Decides each field of an object from three versions: the file's entry, what the file last set, and the stored
//! object (docs/apply.md#share-objects-with-the-console). Pure.

use super::digests::{shortened, stored_digest};
use super::fields::{self, Reader, covers, dotted, is_switch, leaves, shortest, tables_around};
use super::responses::DriftKind;
use crate::catalog::older_clients::later_fields;
use crate::error::AdminError;
use quorate_catalog::Catalog;
use quorate_catalog::internal::{Declaration, FieldDigests};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// The fields of a tenant's emergency stop.
const DISABLED: [&str; 2] = ["/disabled", "/disabled_by"];
/// A key has this field since release 0.1.0, but its value `always_closed` is later than 0.3.0.
const QUORUM_MODE: &str = "/without_quorum";

/// The fields that a document writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Strategy {
    /// Those that it sets, and those that it has dropped.
    #[default]
    Merge,
    /// All but an emergency stop.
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
    pub(super) catalog: &'a Catalog,
    pub(super) kind: &'a str,
    pub(super) entry: &'a Value,
    /// The digests of `entry`.
    pub(super) current: &'a FieldDigests,
    pub(super) last: Option<&'a FieldDigests>,
    pub(super) stored: Option<&'a Value>,
    /// The declarations of the object by this file, and by the others that list it.
    pub(super) own: Option<&'a Declaration>,
    pub(super) others: Vec<&'a Declaration>,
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
        if self.kind == "prompt" || try_read(stored.clone()).as_ref() == Some(&alone) {
            return Ok(Some((alone, Vec::new())));
        }
        let merged = match strategy {
            Strategy::Merge | Strategy::Edits | Strategy::Additions => {
                self.with_other_fields(stored, strategy, try_read)
            }
            Strategy::Replace | Strategy::Released => self.with_protected_fields(stored, strategy),
        };
        let others = leaves(&merged).into_iter().filter(|(pointer, value)| {
            self.entry.pointer(pointer).is_none()
                && (!is_empty_table(value) || is_switch(&merged, pointer, try_read))
        });
        let kept: Vec<_> = others.map(|(pointer, _)| dotted(&pointer)).collect();
        let overwritten = match strategy {
            Strategy::Merge | Strategy::Edits => self.overwritten(stored, &merged, try_read),
            Strategy::Replace | Strategy::Released | Strategy::Additions => Vec::new(),
        };
        let object = read(merged)?;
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

    pub(super) fn is_unedited(&self, pointer: &str) -> bool {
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
            self.reset(&mut merged, stored, pointer, read);
        }
        // A team's receiver gets its stored secrets for no other destination, so those of the file are written again.
        let is_redirected = self.kind == "receiver"
            && !stored["team"].is_null()
            && ["/url", "/smtp/host", "/smtp/port", "/smtp/security"].iter().any(|it| !self.is_unedited(it));
        for (pointer, value) in leaves(self.entry) {
            let is_on = is_empty_table(value) && is_switch(stored, &pointer, read);
            let is_needed = is_redirected && is_masked(stored, &pointer);
            if !(is_on || (strategy.follows_edits() && self.is_unedited(&pointer) && !is_needed)) {
                fields::set(&mut merged, &pointer, value.clone());
            }
        }
        // A tenant that the file disables or enables is no longer disabled by a scoped role.
        let keeps_state =
            is_dropped("/disabled") || (strategy.follows_edits() && self.is_unedited("/disabled"));
        if is_dropped("/disabled_by") && (!keeps_state || merged["disabled"] != true) {
            fields::remove(&mut merged, "/disabled_by");
        }
        merged
    }

    /// Removes a dropped field, and a feature that it has turned on.
    fn reset<T: PartialEq>(&self, merged: &mut Value, stored: &Value, pointer: &str, read: Reader<'_, T>) {
        let tables: Vec<_> = tables_around(pointer).filter(|it| self.entry.pointer(it).is_none()).collect();
        fields::remove(merged, tables.iter().find(|it| is_switch(stored, it, read)).unwrap_or(&pointer));
        for table in tables.iter().rev() {
            if merged.pointer(table).is_some_and(is_empty_table) {
                fields::remove(merged, table);
            }
        }
    }

    /// Returns whether a field still has the value that a file gave it, or `None` if that is unknown.
    fn is_as_left_by(&self, file: &Declaration, stored: &Value, pointer: &str) -> Option<bool> {
        Some(*file.stored.get(pointer)? == stored_digest(self.catalog, stored, pointer))
    }

    fn with_protected_fields(&self, stored: &Value, strategy: Strategy) -> Value {
        let mut merged = self.entry.clone();
        for pointer in protected_fields(self.kind) {
            // `disabled_by` goes with `disabled`.
            let leader = pointer.trim_end_matches("_by");
            let is_own = covers(self.entry, leader)
                || self.own.and_then(|file| self.is_as_left_by(file, stored, leader)) == Some(true);
            let is_protected = |value: &&Value| match (leader, self.kind) {
                _ if value.is_null() => false,
                ("/disabled", _) => **value != false,
                _ if strategy == Strategy::Replace => false,
                (QUORUM_MODE, "key") => **value == "always_closed",
                _ => true,
            };
            if let Some(value) = stored.pointer(&pointer).filter(is_protected).filter(|_| !is_own) {
                fields::set(&mut merged, &pointer, value.clone());
            }
        }
        merged
    }

    /// Returns the fields to which another writer has given a value that the file now replaces or resets. That
    /// includes a dropped field which another file sets too.
    ///
    /// A masked secret never equals the file's, so the caller must check that it changes.
    fn overwritten<T: PartialEq>(&self, stored: &Value, merged: &Value, read: Reader<'_, T>) -> Vec<String> {
        let Some(last) = self.last else { return Vec::new() };
        let meant = read(stored.clone());
        let differs = |pointer: &str, value: Option<&Value>| {
            let mut other = stored.clone();
            match value {
                Some(value) => fields::set(&mut other, pointer, value.clone()),
                None => fields::remove(&mut other, pointer),
            }
            other != *stored && read(other) != meant
        };
        let all: BTreeSet<_> = last.keys().chain(self.current.keys()).collect();
        let is_foreign = |pointer: &str| match self.is_unedited(pointer) {
            // The change of a table of secrets may be the edit of another of them.
            true if is_masked(stored, pointer) => {
                all.iter().all(|it| it.split('/').nth(1) != pointer.split('/').nth(1) || self.is_unedited(it))
            }
            true => true,
            false if last.contains_key(pointer) => {
                let is_shared = self.others.iter().any(|file| file.fields.contains_key(pointer));
                (is_shared && !self.current.contains_key(pointer))
                    || self.own.and_then(|file| self.is_as_left_by(file, stored, pointer)) == Some(false)
            }
            // A table that the file has emptied is no new field.
            false => {
                differs(pointer, None)
                    && !last.keys().any(|it| tables_around(it).any(|table| table == pointer))
            }
        };
        all.iter()
            .filter(|it| differs(it, merged.pointer(it)) && is_foreign(it))
            .map(|it| dotted(it))
            .collect()
    }
}

/// Returns the part of an entry's digests that the cluster remembers.
pub(super) fn remembered(kind: &str, source: &str, mut digests: FieldDigests) -> FieldDigests {
    if source.is_empty() {
        let protected = protected_fields(kind);
        // Documents without a name are unrelated, so one that lacks the cluster's options has not dropped them.
        digests.retain(|pointer, _| kind != "cluster" && protected.contains(pointer));
    }
    digests.iter_mut().for_each(|(pointer, digest)| *digest = shortened(pointer, *digest));
    digests
}

/// Returns the fields that a document without a name does not reset: an emergency stop, and what release 0.3.0 lacks.
fn protected_fields(kind: &str) -> Vec<String> {
    let more = if kind == "key" { &[QUORUM_MODE][..] } else { &DISABLED };
    later_fields(kind).into_iter().chain(more.iter().map(|it| (*it).to_owned())).collect()
}

fn is_masked(stored: &Value, pointer: &str) -> bool {
    stored.pointer(pointer).is_some_and(|it| it.to_string().contains("\"***"))
}

fn is_empty_table(value: &Value) -> bool {
    value.as_object().is_some_and(Map::is_empty)
}
