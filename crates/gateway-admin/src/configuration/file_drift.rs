//! Completes a file's declarations and its drift, once all of its entries are planned.

use super::digests::{declaration, is_secret, stored_digest};
use super::entries::{self, find_budget};
use super::file_planner::FilePlanner;
use super::responses::{Drift, DriftKind};
use crate::budgets::report_json::audit_name;
use crate::catalog::kinds::KINDS;
use crate::responses::AppliedChange;
use quorate_catalog::internal::{Declaration, FieldDigests, LEVEL_OPTIONS};
use quorate_domain::{KeyId, Subject};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

impl FilePlanner<'_> {
    /// Completes each new declaration with the values that the plan gives its fields.
    pub(super) fn finish_declarations(&mut self) {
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
    pub(super) fn finish_drift(mut self) {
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
            // A node repeats this warning, because the operator may have missed it in the log.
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

    fn declare(&mut self, object: &str, new: Declaration) {
        let is_known = declaration(&self.plan.base, object, &new.source)
            .map_or(new.fields.is_empty(), |old| *old == new);
        if !is_known && self.plan.level >= LEVEL_OPTIONS && !self.plan.keeps_existing {
            self.plan.extra.declarations.insert(object.to_owned(), new);
        }
    }
}
