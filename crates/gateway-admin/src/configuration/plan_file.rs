//! Merges each entry of a file with its stored object, adds the result to a plan, and notes what the file has set.

use super::document::Entries;
use super::entries::{self, budget_name, find_budget};
use super::fields;
use super::key_entry::{KeyEntry, ResolvedKey};
use super::merge::{Strategy, Versions, digests, remembered};
use super::plan::{FileDigests, Plan};
use super::plan_keys::{DesiredKey, KeySecret};
use super::problem::Problem;
use super::responses::{Drift, DriftKind};
use super::rotation::Predecessors;
use crate::budgets::parse_definition::{BudgetDefinition, BudgetInput, LIMIT_MAX};
use crate::budgets::report_json::audit_name;
use crate::catalog::kinds::{KINDS, Kind};
use crate::error::AdminError;
use crate::open_jobs::OpenJobs;
use crate::request::body::deserialize;
use quorate_catalog::internal::{Declaration, FieldDigests, LEVEL_OPTIONS, Options};
use quorate_catalog::{ApiKey, ApiKeyText, Catalog, Change, KeySpec};
use quorate_domain::{Amount, KeyId, Subject, Unit};
use quorate_gateway_replica::Replica;
use quorate_ledger::BudgetSpec;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A file, and how it is applied.
#[derive(Clone, Default)]
pub(super) struct Writer {
    /// The file's name. It is empty for [`Strategy::Released`].
    pub(super) source: String,
    pub(super) strategy: Strategy,
    /// What the file last set. By default, the cluster's declarations say that.
    pub(super) last: Option<FileDigests>,
    pub(super) prunes: bool,
    pub(super) revokes_keys: bool,
}

struct FilePlanner<'a> {
    plan: &'a mut Plan,
    replica: &'a dyn Replica,
    writer: &'a Writer,
    last: FileDigests,
    /// The dollars that were spent elsewhere.
    spent: BTreeMap<Subject, Amount>,
    /// For a new key that replaces a revoked one, that key.
    revoked: BTreeMap<Subject, KeyId>,
}

/// An entry in its file.
#[derive(Clone, Copy)]
struct Located<'a> {
    path: &'a str,
    /// The object's name in declarations.
    object: &'a str,
    /// The object's name for people.
    shown: &'a str,
    entry: &'a Value,
}

impl Writer {
    pub(super) fn plan(&self, plan: &mut Plan, replica: &dyn Replica, entries: &Entries) {
        let last = self.last.clone().unwrap_or_else(|| declared_by(&plan.base, &self.source));
        let (spent, revoked) = Default::default();
        let mut file = FilePlanner { plan, replica, writer: self, last, spent, revoked };
        let objects: Vec<_> = KINDS.iter().flat_map(|kind| file.merge_objects(kind, entries)).collect();
        file.plan.add_objects(objects);
        file.add_cluster(&entries.cluster);
        file.read_spent(entries);
        file.add_keys(entries);
        if self.prunes {
            if self.revokes_keys && entries.has("keys") {
                file.plan.prune_keys();
            }
            file.plan.prune_objects(|table| entries.has(table), |it| OpenJobs::objection_to(replica, it));
        }
        entries.table("budgets").for_each(|(path, entry)| file.add_budget(&path, entry, true));
        if self.prunes {
            file.plan.prune_budgets(&replica.ledger().read(), entries.has("budgets"));
        }
        file.finish();
    }
}

/// Returns what a file has last set, as far as the cluster remembers.
pub(super) fn declared_by(catalog: &Catalog, source: &str) -> FileDigests {
    let own = |object: &String| Some((object.clone(), declaration(catalog, object, source)?.fields.clone()));
    catalog.declarations().keys().filter_map(own).collect()
}

fn declaration<'a>(catalog: &'a Catalog, object: &str, source: &str) -> Option<&'a Declaration> {
    catalog.declarations().get(object)?.iter().find(|it| it.source == source)
}

impl FilePlanner<'_> {
    /// Returns the object to write, if there is one.
    fn merge<T: PartialEq>(
        &mut self,
        Located { path, object, shown, entry }: Located<'_>,
        stored: Option<&Value>,
        read: &dyn Fn(Value) -> Result<T, AdminError>,
    ) -> Option<T> {
        let (kind, strategy) = (object.split(' ').next().unwrap_or_default(), self.writer.strategy);
        let current = digests(&self.plan.base, entry);
        let versions = Versions { kind, entry, current: &current, last: self.last.get(object), stored };
        let merged = versions.merge(strategy, read).map_err(|error| Problem::new(path, error));
        let merged = self.plan.accept(merged).flatten();
        if merged.is_some() || strategy == Strategy::Edits {
            self.declare(object, remembered(kind, &self.writer.source, current.clone()), true);
        }
        self.plan.digests.insert(object.to_owned(), current);
        let (merged, drift) = merged?;
        self.plan.drift.extend(drift.into_iter().map(|(kind, fields)| Drift {
            kind,
            object: shown.to_owned(),
            fields,
        }));
        Some(merged)
    }

    fn declare(&mut self, object: &str, fields: FieldDigests, is_listed: bool) {
        let new = Declaration { source: self.writer.source.clone(), fields, is_listed };
        let is_known = declaration(&self.plan.base, object, &new.source)
            .map_or(new.fields.is_empty(), |old| *old == new);
        if !is_known && self.plan.level >= LEVEL_OPTIONS && !self.plan.keeps_existing {
            self.plan.extra.declarations.insert(object.to_owned(), new);
        }
    }

    fn merge_objects(&mut self, kind: &Kind, entries: &Entries) -> Vec<(String, Change)> {
        let name_of = |entry: &Value| entry["name"].as_str().unwrap_or_default().to_owned();
        let last_paths: BTreeMap<_, _> =
            entries.table(kind.table).map(|(path, it)| (name_of(it), path)).collect();
        // Programs for release 0.3.0 may repeat an object, whose last entry counts.
        let allows_repeats = self.writer.strategy == Strategy::Released && kind.name != "prompt";
        let mut changes = Vec::new();
        for (path, entry) in entries.table(kind.table) {
            let name = name_of(entry);
            if allows_repeats && last_paths[&name] != path {
                continue;
            }
            let mut stored = (kind.entry)(&self.plan.base, &name);
            if let Some(model) = stored.as_mut().filter(|_| kind.name == "model") {
                quorate_prices::internal::remove_vendor_settings(&self.plan.base, model, entry);
            }
            let object = &format!("{} {name}", kind.name);
            let located = Located { path: &path, object, shown: object, entry };
            if let Some((change, extra)) = self.merge(located, stored.as_ref(), &kind.read) {
                self.plan.extra.options.extend(extra.options);
                self.plan.extra.services.extend(extra.services);
                changes.push((path, change));
            }
        }
        changes
    }

    fn add_cluster(&mut self, entry: &Value) {
        const OBJECT: &str = "cluster";
        let first_field = entry.as_object().and_then(|it| it.keys().next());
        if first_field.is_none() && self.last.get(OBJECT).is_none_or(FieldDigests::is_empty) {
            return;
        }
        let located = Located {
            path: first_field.map_or("the file", String::as_str),
            object: OBJECT,
            shown: OBJECT,
            entry,
        };
        let stored = json!(self.plan.base.options_of(&Subject::Cluster));
        if let Some(options) = self.merge(located, Some(&stored), &deserialize::<Options>) {
            self.plan.add_cluster(located.path, options);
        }
    }

    fn read_spent(&mut self, entries: &Entries) {
        for (name, amount) in &entries.spent {
            let subject = self
                .plan
                .base
                .identify_hash(name)
                .map_or_else(|| name.parse(), |(id, _)| Ok(Subject::Key(id)));
            let read = subject
                .map_err(|cause| cause.to_string())
                .and_then(|subject| Ok((subject, amount.amount(Unit::NanoUsd, "amount")?.min(LIMIT_MAX))));
            self.spent.extend(self.plan.accept(read.map_err(|cause| Problem::of_entry("spent", cause))));
        }
    }

    fn add_keys(&mut self, entries: &Entries) {
        let mut keys = Vec::new();
        for ((path, written), entry) in entries.table("keys").zip(&entries.keys) {
            let resolved = entry.resolve(&self.plan.base).map_err(|cause| Problem::of_field(&path, cause));
            if let Some(key) = self.plan.accept(resolved) {
                keys.push((path, written, entry, key, digests(&self.plan.base, written)));
            }
        }
        let all = keys.iter().map(|(_, _, entry, key, digests)| (*entry, key, digests));
        let predecessors = Predecessors::new(&self.plan.trial, &self.last, all);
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

    /// A budget of a key that is skipped is only noted.
    fn add_budget(&mut self, path: &str, entry: &Value, is_wanted: bool) {
        let Some((spec, _)) =
            self.plan.accept(read_budget(entry.clone()).map_err(|it| Problem::new(path, it)))
        else {
            return;
        };
        let (object, replica) = (&budget_name(&spec), self.replica);
        let ledger = replica.ledger().read();
        let stored = find_budget(&ledger, object).filter(|it| it.made_from.is_none()).map(|report| {
            let mut stored = entries::budget(&ledger, &report);
            stored["subject"] = entry["subject"].clone();
            stored
        });
        let located = Located { path, object, shown: &audit_name(&spec), entry };
        let Some((spec, end_users_max)) =
            self.merge(located, stored.as_ref(), &read_budget).filter(|_| is_wanted)
        else {
            return;
        };
        let inherited = self.revoked.get(&spec.subject).and_then(|old| {
            find_budget(&ledger, &budget_name(&BudgetSpec { subject: Subject::Key(*old), ..spec.clone() }))
        });
        let spent = self.spent.get(&spec.subject).copied().max(inherited.map(|it| it.used));
        let mut budget = BudgetDefinition { spec, end_users_max };
        if stored.is_some_and(|it| it.get("end_users_max").is_some())
            && self.writer.strategy != Strategy::Released
        {
            budget = budget.for_new_budget(self.plan.level);
        }
        self.plan.add_budget(path, &ledger, budget, spent.unwrap_or_default());
    }

    /// Reports the drift, with the objects that the file no longer lists.
    fn finish(mut self) {
        let changed: BTreeSet<_> = self.plan.changes().map(|it| it.object.clone()).collect();
        self.plan.drift.retain(|it| it.kind == DriftKind::Kept || changed.contains(&it.object));
        let mut unlisted = std::mem::take(&mut self.last);
        unlisted
            .retain(|object, _| !self.writer.source.is_empty() && !self.plan.digests.contains_key(object));
        for (object, fields) in unlisted {
            let remaining = self.find(&object).filter(|shown| !changed.contains(shown));
            let was_listed =
                declaration(&self.plan.base, &object, &self.writer.source).is_none_or(|it| it.is_listed);
            // A node keeps warning, because nobody may have seen its log.
            if !self.writer.strategy.follows_edits() {
                self.declare(&object, if remaining.is_some() { fields } else { FieldDigests::new() }, false);
            }
            if let Some(shown) = remaining.filter(|_| was_listed) {
                self.plan.drift.push(Drift {
                    kind: DriftKind::Dropped,
                    object: shown.clone(),
                    fields: Vec::new(),
                });
                self.plan.dropped.insert(object, shown);
            }
        }
    }

    /// Returns the name for people of an object that is still in use.
    fn find(&self, object: &str) -> Option<String> {
        let exists = match object.split_once(' ')? {
            ("key", id) => self.plan.has_key(KeyId::new(id.parse().ok()?)),
            ("budget", _) => {
                let spec = find_budget(&self.replica.ledger().read(), object)?.spec;
                let is_revoked = matches!(spec.subject, Subject::Key(id) if !self.plan.has_key(id));
                return (!is_revoked && self.plan.trial.has_subject(&spec.subject))
                    .then(|| audit_name(&spec));
            }
            (kind, name) => {
                (KINDS.iter().find(|it| it.name == kind)?.entry)(&self.plan.trial, name).is_some()
            }
        };
        exists.then(|| object.to_owned())
    }
}

fn read_key(mut entry: Value) -> Result<(KeySpec, Options), AdminError> {
    let options = deserialize(Options::take_from_key(&mut entry))?;
    Ok((deserialize::<KeyEntry>(entry)?.spec().map_err(AdminError::Body)?, options))
}

fn read_budget(entry: Value) -> Result<(BudgetSpec, Option<u32>), AdminError> {
    let budget = deserialize::<BudgetInput>(entry)?.validate().map_err(AdminError::Body)?;
    Ok((budget.spec, budget.end_users_max))
}
