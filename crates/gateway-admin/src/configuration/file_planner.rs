//! Merges each entry of a file with its stored object, adds the result to a plan, and notes what the file has set.

use super::digests::{declaration, digests, with_applied_edits};
use super::document::Entries;
use super::entries::{self, budget_name, find_budget};
use super::merge::{Strategy, Versions, remembered};
use super::plan::{FileDigests, Plan};
use super::problem::Problem;
use super::responses::Drift;
use crate::budgets::parse_definition::{BudgetDefinition, BudgetInput, LIMIT_MAX};
use crate::budgets::report_json::audit_name;
use crate::catalog::kinds::Kind;
use crate::error::AdminError;
use crate::request::body::deserialize;
use quorate_catalog::Change;
use quorate_catalog::internal::{Declaration, FieldDigests, Options};
use quorate_domain::{Amount, KeyId, Subject, Unit};
use quorate_gateway_replica::Replica;
use quorate_ledger::BudgetSpec;
use serde_json::{Value, json};
use std::collections::BTreeMap;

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

pub(super) struct FilePlanner<'a> {
    pub(super) plan: &'a mut Plan,
    pub(super) replica: &'a dyn Replica,
    pub(super) writer: &'a Writer,
    pub(super) last: FileDigests,
    /// The new declarations, each with the fields that get the file's values.
    pub(super) declared: Vec<(String, Declaration, Vec<String>)>,
    /// The budgets after the plan, as entries.
    pub(super) budgets: BTreeMap<String, Value>,
    /// The dollars that were spent elsewhere.
    pub(super) spent: BTreeMap<Subject, Amount>,
    /// For a new key that replaces a revoked one, that key.
    pub(super) revoked: BTreeMap<Subject, KeyId>,
}

/// An entry in its file.
#[derive(Clone, Copy)]
pub(super) struct Located<'a> {
    pub(super) path: &'a str,
    /// The object's name in declarations.
    pub(super) object: &'a str,
    /// The object's name for people.
    pub(super) shown: &'a str,
    pub(super) entry: &'a Value,
}

impl FilePlanner<'_> {
    /// Returns the object to write, if there is one.
    pub(super) fn merge<T: PartialEq>(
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

    pub(super) fn merge_objects(&mut self, kind: &Kind, entries: &Entries) -> Vec<(String, Change)> {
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

    pub(super) fn add_cluster(&mut self, entry: &Value) {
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

    pub(super) fn read_spent(&mut self, entries: &Entries) {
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

    /// A budget of a key that is skipped is only noted.
    pub(super) fn add_budget(&mut self, path: &str, entry: &Value, is_wanted: bool) {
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
}

fn read_budget(entry: Value) -> Result<(BudgetSpec, Option<u32>), AdminError> {
    let budget = deserialize::<BudgetInput>(entry)?.validate().map_err(AdminError::Body)?;
    Ok((budget.spec, budget.end_users_max))
}
