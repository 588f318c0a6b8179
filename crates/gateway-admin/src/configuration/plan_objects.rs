//! Plans the named objects of a document, which may come in any order. Pure.

use super::batches;
use super::plan::{Plan, kept};
use super::problem::{PROBLEMS_MAX, Problem};
use crate::audit_entries::{catalog_change, cluster_change};
use crate::error::AdminError;
use crate::raft_commit::disables_tenant;
use quorate_catalog::internal::{ExtraChanges, Options};
use quorate_catalog::{ApiKey, Catalog, Change, ObjectId};
use quorate_domain::Subject;
use quorate_prices::internal::prepare_with;
use std::collections::BTreeMap;

const TRANSFERS: &str = "a tenant was last in another organisation: if it moves, its budgets start from zero, and if it is \
    new, the budgets of the earlier one are deleted";

/// The path of each object's entry.
#[derive(Default)]
struct Paths(BTreeMap<ObjectId, String>);

impl Paths {
    fn of(&self, change: &Change) -> &str {
        change.object().and_then(|it| self.0.get(&it)).map_or("the file", String::as_str)
    }
}

impl Plan {
    /// Creates or updates objects, each with the path of its entry. Their options must be in [`Plan::extra`].
    pub(super) fn add_objects(&mut self, objects: impl IntoIterator<Item = (String, Change)>) {
        let (mut paths, mut changes) = (Paths::default(), Vec::new());
        for (path, mut change) in objects {
            let Some(object) = change.object() else { continue };
            if !self.named.insert(object.clone()) {
                self.problems.push(Problem::of_entry(&path, format!("{object} is defined twice")));
                continue;
            }
            let prepared = self.compile_and_encrypt(&mut change);
            self.accept(prepared.map_err(|error| Problem::new(&path, error)));
            paths.0.insert(object, path);
            changes.push(change);
        }
        let mut changes = self.complete_models(changes, &paths);
        self.named.extend(changes.iter().filter_map(Change::object));
        changes.retain(|change| self.describe(change));
        changes.iter().for_each(|change| self.check_level_of(paths.of(change), change));
        let disables = changes.iter().any(disables_tenant);
        for batch in batches::split(batches::referenced_first(changes)) {
            self.add_batch(batch, &paths);
        }
        if disables {
            let is_stopped =
                |key: &ApiKey, by: &Catalog| by.disabled_tenant(key.role, &key.spec.owner).is_some();
            let keys = self.base.keys().values();
            self.stopped.extend(
                keys.filter(|it| is_stopped(it, &self.trial) && !is_stopped(it, &self.base)).cloned(),
            );
        }
        self.warnings.extend(self.transfers_budgets.then(|| TRANSFERS.to_owned()));
    }

    /// Writes the options of the cluster.
    pub(super) fn add_cluster(&mut self, path: &str, options: Options) {
        let extra = ExtraChanges::from([(Subject::Cluster, options)]);
        let Some(described) = cluster_change(&self.base, &extra) else { return };
        if self.keeps_existing && self.base.options().contains_key(&Subject::Cluster) {
            return self.warnings.push(kept("the cluster"));
        }
        self.check_level(path, extra.level());
        self.described.push(described);
        self.extra.options.extend(extra.options);
    }

    fn compile_and_encrypt(&self, change: &mut Change) -> Result<(), AdminError> {
        if let Change::PutGuardrail { spec, .. } = change {
            quorate_guardrails::validate(spec).map_err(AdminError::Body)?;
        }
        Ok(self.keyring.encrypt_changes(&self.base, std::slice::from_mut(change))?)
    }

    /// Fills in the models from the model catalogue, and adds those that routes imply.
    fn complete_models(&mut self, mut changes: Vec<Change>, paths: &Paths) -> Vec<Change> {
        // These stay in the plan as they are, so that what refers to them is not reported too.
        let mut incomplete = Vec::new();
        while self.problems.len() < PROBLEMS_MAX {
            let error = match prepare_with(&self.base, &changes, &self.extra, self.level) {
                Ok(complete) => return [complete, incomplete].concat(),
                Err(error) => error,
            };
            let offender =
                changes.remove(find_offender(&changes, Some(&ObjectId::Model(error.model.clone()))));
            self.problems.push(Problem::of_entry(paths.of(&offender), error));
            incomplete.push(offender);
        }
        Vec::new()
    }

    /// Records the description of a change, and returns whether the change is needed.
    fn describe(&mut self, change: &Change) -> bool {
        let Some(described) = catalog_change(&self.base, change, &self.extra) else { return false };
        let is_kept = self.keeps_existing && described.action == "update";
        if is_kept {
            self.warnings.push(kept(&described.object));
        } else {
            self.described.push(described);
        }
        !is_kept
    }

    /// Adds one command. After a rejection it goes on without the offender, to find the other mistakes too.
    fn add_batch(&mut self, mut batch: Vec<Change>, paths: &Paths) {
        while !batch.is_empty() && self.problems.len() < PROBLEMS_MAX {
            match self.try_command(&batch) {
                Ok(transfers) => {
                    self.transfers_budgets |= !transfers.is_empty();
                    return self.objects.push(batch);
                }
                Err(rejection) => {
                    let offender = batch.remove(find_offender(&batch, rejection.object().as_ref()));
                    self.problems.push(Problem::new(paths.of(&offender), AdminError::Catalog(rejection)));
                }
            }
        }
    }
}

/// Returns the index of the change that writes an object, or else refers to it. An object outside the document can
/// only be rejected for a change of its tenants.
fn find_offender(changes: &[Change], object: Option<&ObjectId>) -> usize {
    let first = |matches: &dyn Fn(&Change) -> bool| changes.iter().position(matches);
    first(&|it| it.object().as_ref() == object)
        .or_else(|| first(&|it| object.is_some_and(|object| it.references().contains(object))))
        .or_else(|| first(&|it| matches!(it, Change::PutTeam { .. } | Change::PutUser { .. })))
        .unwrap_or_default()
}
