//! Merges each entry of a file with its stored object, adds the result to a plan, and notes what the file has set.

use super::digests::{KEY_SECRETS, declaration, digests, is_secret, stored_digest, with_applied_edits};
use super::document::Entries;
use super::entries::{self, budget_name, find_budget};
use super::fields;
use super::key_entry::{KeyEntry, ResolvedKey};
use super::merge::{Strategy, Versions, remembered};
use super::plan::{FileDigests, Plan};
use super::plan_keys::{DesiredKey, KeySecret};
use super::problem::Problem;
use super::responses::{AppliedChange, Drift, DriftKind};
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
    /// What a node last saw in its own file. It goes before the cluster's declarations.
    pub(super) seen: FileDigests,
    pub(super) prunes: bool,
    pub(super) revokes_keys: bool,
}

struct FilePlanner<'a> {
    plan: &'a mut Plan,
    replica: &'a dyn Replica,
    writer: &'a Writer,
    last: FileDigests,
    /// The new declarations, each with the fields that get the file's values.
    declared: Vec<(String, Declaration, Vec<String>)>,
    /// The budgets after the plan, as entries.
    budgets: BTreeMap<String, Value>,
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
        let mut last = declared_by(&plan.base, &self.source);
        last.extend(self.seen.clone());
        let (declared, budgets, spent, revoked) = Default::default();
        let mut file = FilePlanner { plan, replica, writer: self, last, declared, budgets, spent, revoked };
        let objects: Vec<_> = KINDS.iter().flat_map(|kind| file.merge_objects(kind, entries)).collect();
        file.plan.add_objects(objects);
        // A node may read its file while an editor has just emptied it.
        if !(self.strategy.follows_edits() && entries.is_empty()) {
            file.add_cluster(&entries.cluster);
        }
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
        file.finish_declarations();
        file.finish_drift();
    }
}

/// Returns what a file has last set, as far as the cluster remembers.
fn declared_by(catalog: &Catalog, source: &str) -> FileDigests {
    let own = |object: &String| Some((object.clone(), declaration(catalog, object, source)?.fields.clone()));
    catalog.declarations().keys().filter_map(own).collect()
}

impl FilePlanner<'_> {
    /// Returns the object to write, if there is one.
    fn merge<T: PartialEq>(
        &mut self,
        Located { path, object, shown, entry }: Located<'_>,
        stored: Option<&Value>,
        read: &dyn Fn(Value) -> Result<T, AdminError>,
    ) -> Option<T> {
        let (kind, Writer { source, strategy, .. }) =
            (object.split(' ').next().unwrap_or_default(), self.writer);
        let catalog = &self.plan.base;
        let (current, own) = (digests(catalog, entry), declaration(catalog, object, source));
        let last = self.last.get(object).cloned().map(|last| match own {
            Some(own) => with_applied_edits(kind, last, &own.fields, &current),
            None => last,
        });
        let all = catalog.declarations().get(object).into_iter().flatten();
        let others = all.filter(|it| it.is_listed && it.source != *source && !it.source.is_empty()).collect();
        let versions =
            Versions { catalog, kind, entry, current: &current, last: last.as_ref(), stored, own, others };
        let merged = versions.merge(*strategy, read).map_err(|error| Problem::new(path, error));
        if matches!(merged, Ok(Some(_))) || (*strategy == Strategy::Edits && own.is_none()) {
            let fields = remembered(kind, source, current.clone());
            let is_written = |pointer: &&String| {
                let is_equal = stored.is_some_and(|it| it.pointer(pointer) == entry.pointer(pointer));
                is_equal || !(strategy.follows_edits() && versions.is_unedited(pointer))
            };
            let written = fields.keys().filter(is_written).cloned().collect();
            let mut stored = own.map(|it| it.stored.clone()).unwrap_or_default();
            stored.retain(|pointer, _| fields.contains_key(pointer));
            let new = Declaration { source: source.clone(), fields, stored, is_listed: true };
            self.declared.push((object.to_owned(), new, written));
        }
        let merged = self.plan.accept(merged).flatten();
        self.plan.digests.insert(object.to_owned(), current);
        let (merged, drift) = merged?;
        self.plan.drift.extend(drift.into_iter().map(|(kind, fields)| Drift {
            kind,
            object: shown.to_owned(),
            fields,
        }));
        Some(merged)
    }

    fn declare(&mut self, object: &str, new: Declaration) {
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
            let (mut stored, object) =
                ((kind.entry)(&self.plan.base, &name), &format!("{} {name}", kind.name));
            if let Some(model) = stored.as_mut().filter(|_| kind.name == "model") {
                let was_written = |field: &str| {
                    self.last.get(object).is_some_and(|it| it.contains_key(&format!("/{field}")))
                };
                quorate_prices::internal::remove_vendor_settings(&self.plan.base, model, was_written);
            }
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
        // A node drops only what its own copy has set.
        let last = if self.writer.strategy.follows_edits() { &self.writer.seen } else { &self.last };
        if first_field.is_none() && last.get(OBJECT).is_none_or(FieldDigests::is_empty) {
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

    /// A budget of a key that is skipped is only noted.
    fn add_budget(&mut self, path: &str, entry: &Value, is_wanted: bool) {
        let Some((spec, _)) =
            self.plan.accept(read_budget(entry.clone()).map_err(|it| Problem::new(path, it)))
        else {
            return;
        };
        let (object, replica) = (&budget_name(&spec), self.replica);
        let ledger = replica.ledger().read();
        // The default of `end_users_max` is stored, but no writer has chosen it.
        let default_max = BudgetDefinition::from(spec.clone()).for_new_budget(self.plan.level).end_users_max;
        let render = |spec: &BudgetSpec, max: Option<u32>| {
            let mut rendered = entries::budget_entry(spec, max.filter(|it| Some(*it) != default_max));
            rendered["subject"] = entry["subject"].clone();
            rendered
        };
        let stored = find_budget(&ledger, object).filter(|it| it.made_from.is_none());
        let stored =
            stored.map(|it| render(&entries::base_spec(&ledger, &it), it.end_users.map(|it| it.most)));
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
        self.budgets.insert(object.clone(), render(&budget.spec, budget.end_users_max));
        self.plan.add_budget(path, &ledger, budget, spent.unwrap_or_default());
    }

    /// Completes each new declaration with the values that the plan gives its fields.
    fn finish_declarations(&mut self) {
        for (object, mut new, written) in std::mem::take(&mut self.declared) {
            if let Some(planned) = (!written.is_empty()).then(|| self.planned(&object)).flatten() {
                new.stored.extend(
                    written.into_iter().map(|it| (it.clone(), stored_digest(&self.plan.base, &planned, &it))),
                );
            }
            self.declare(&object, new);
        }
    }

    /// Renders an object as it is after the plan.
    fn planned(&self, object: &str) -> Option<Value> {
        let trial = &self.plan.trial;
        match object.split_once(' ') {
            None => Some(json!(
                self.plan
                    .extra
                    .options
                    .get(&Subject::Cluster)
                    .cloned()
                    .unwrap_or_else(|| trial.options_of(&Subject::Cluster))
            )),
            Some(("budget", _)) => self.budgets.get(object).cloned(),
            Some(("key", id)) => Some(entries::key(trial, &*trial.key(KeyId::new(id.parse().ok()?))?)),
            Some((kind, name)) => (KINDS.iter().find(|it| it.name == kind)?.entry)(trial, name),
        }
    }

    /// Keeps the drift that the plan confirms, and adds the objects that the file no longer lists.
    fn finish_drift(mut self) {
        let changed: BTreeSet<_> = self.plan.changes().map(|it| it.object.clone()).collect();
        let updates = self.plan.changes().filter(|it| it.action == "update");
        let updates: BTreeMap<_, _> =
            updates.map(|it| (it.object.clone(), AppliedChange::from(it).after)).collect();
        self.plan.drift.retain_mut(|it| {
            if let (DriftKind::Overwritten, Some(after)) = (it.kind, updates.get(&it.object)) {
                it.fields.retain(|field| {
                    let table = field.split('.').next().unwrap_or_default();
                    !field.split('.').any(is_secret)
                        || [table, "omitted_bytes"].iter().any(|it| after.get(it).is_some())
                });
                return !it.fields.is_empty();
            }
            it.kind == DriftKind::Kept || changed.contains(&it.object)
        });
        let mut unlisted = std::mem::take(&mut self.last);
        unlisted
            .retain(|object, _| !self.writer.source.is_empty() && !self.plan.digests.contains_key(object));
        for object in unlisted.into_keys() {
            let remaining = self.find(&object).filter(|shown| !changed.contains(shown));
            let old = declaration(&self.plan.base, &object, &self.writer.source).cloned();
            let was_listed = old.as_ref().is_none_or(|it| it.is_listed);
            // A node keeps warning, because nobody may have seen its log.
            if let Some(old) = old.filter(|_| !self.writer.strategy.follows_edits()) {
                let fields = if remaining.is_some() { old.fields } else { FieldDigests::new() };
                self.declare(&object, Declaration { fields, is_listed: false, ..old });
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
            _ => self.planned(object).is_some(),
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
