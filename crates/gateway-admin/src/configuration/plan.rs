//! The writes that a document needs. They are tried on a copy of the catalogue, so that an invalid document changes
//! nothing. Pure.
//!
//! A caller adds the objects, then the keys, then the budgets.

use super::plan_budgets::BudgetPlan;
use super::problem::Problem;
use super::responses::Drift;
use crate::audit_entries::catalog_change;
use crate::budgets::parse_definition::BudgetDefinition;
use crate::error::AdminError;
use quorate_audit::Change as Described;
use quorate_catalog::internal::{ExtraChanges, FieldDigests};
use quorate_catalog::{
    Actor, ApiKey, Apply, BudgetTransfers, Catalog, Change, Command, Keyring, ObjectId, Outcome, Rejection,
};
use quorate_domain::{Amount, LogTime, NodeId};
use quorate_ledger::Ledger;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The fields that a file sets, by object.
pub type FileDigests = BTreeMap<String, FieldDigests>;

#[derive(Default)]
pub(super) struct Plan {
    /// The catalogue that the plan starts from.
    pub(super) base: Catalog,
    /// The catalogue after the changes so far.
    pub(super) trial: Catalog,
    pub(super) level: u32,
    pub(super) keyring: Keyring,
    pub(super) now: LogTime,
    /// Whether what exists keeps its settings. It can still be disabled, and take spend.
    pub(super) keeps_existing: bool,

    /// The commands that write all objects but keys.
    pub(super) objects: Vec<Vec<Change>>,
    /// Whether they restart or delete the budgets of a tenant that comes from another organisation.
    pub(super) transfers_budgets: bool,
    /// The changes after those commands. Each prefix of them is valid.
    pub(super) steps: Vec<Change>,
    /// The extra changes. An object's options are written only with a change of that object.
    pub(super) extra: ExtraChanges,
    pub(super) budgets: BudgetPlan,
    /// The keys that get revoked, disabled or rotated.
    pub(super) stopped: Vec<Arc<ApiKey>>,

    /// The objects and keys that the document names.
    pub(super) named: BTreeSet<ObjectId>,
    pub(super) digests: FileDigests,
    /// The objects that the file no longer lists, and that still exist, each with its name for people.
    pub(super) dropped: BTreeMap<String, String>,
    pub(super) described: Vec<Described>,
    pub(super) drift: Vec<Drift>,
    pub(super) warnings: Vec<String>,
    /// A plan with a problem must not be written.
    pub(super) problems: Vec<Problem>,
}

impl Plan {
    pub(super) fn new(base: Catalog, level: u32, keyring: Keyring, now: LogTime) -> Self {
        Self { trial: base.clone(), base, level, keyring, now, ..Self::default() }
    }

    /// Returns the descriptions of all changes.
    pub(super) fn changes(&self) -> impl Iterator<Item = &Described> {
        let (writes, removals) = (self.budgets.writes.iter(), self.budgets.removals.iter());
        self.described.iter().chain(writes.map(|it| &it.2)).chain(removals.map(|it| &it.1))
    }

    /// Returns the value of `result`, or records its problem.
    pub(super) fn accept<T>(&mut self, result: Result<T, Problem>) -> Option<T> {
        result.map_err(|problem| self.problems.push(problem)).ok()
    }

    /// Creates or updates a budget. A budget of dollars has used at least `spent_usd` afterwards.
    pub(super) fn add_budget(
        &mut self,
        path: &str,
        ledger: &Ledger,
        budget: BudgetDefinition,
        spent_usd: Amount,
    ) {
        let subject = &budget.spec.subject;
        let added = if self.trial.has_subject(subject) {
            self.budgets.add(ledger, budget, spent_usd, self.keeps_existing)
        } else {
            Err(format!("{} does not exist, so the budget would limit nothing", subject.for_logs()))
        };
        let differing = self.accept(added.map_err(|cause| Problem::of_entry(path, cause))).flatten();
        self.warnings.extend(differing.as_deref().map(kept));
    }

    /// Adds a change after all others.
    pub(super) fn step(&mut self, change: Change) -> Result<(), Rejection> {
        let described = catalog_change(&self.trial, &change, &self.extra);
        self.try_command(std::slice::from_ref(&change))?;
        self.described.extend(described);
        self.steps.push(change);
        Ok(())
    }

    /// Applies changes with their options to the trial.
    pub(super) fn try_command(&mut self, changes: &[Change]) -> Result<BudgetTransfers, Rejection> {
        let extra = self.trial.effective_changes(&self.extra.of_written(changes));
        try_changes(&mut self.trial, changes.to_vec(), extra, self.now)
    }

    /// Records a problem if the cluster cannot store a change or its options before `upgrade finalize`.
    pub(super) fn check_level_of(&mut self, path: &str, change: &Change) {
        let extra = self.base.effective_changes(&self.extra.of_written(std::slice::from_ref(change)));
        self.check_level(path, change.level().max(extra.level()));
    }

    pub(super) fn check_level(&mut self, path: &str, needs: u32) {
        if needs > self.level {
            self.problems.push(Problem::new(path, AdminError::Level { level: self.level, needs }));
        }
    }
}

pub(super) fn kept(object: &str) -> String {
    format!("{object} has other settings here, which are kept")
}

/// Applies changes to a copy of the catalogue.
pub(crate) fn try_changes(
    trial: &mut Catalog,
    changes: Vec<Change>,
    extra: ExtraChanges,
    now: LogTime,
) -> Result<BudgetTransfers, Rejection> {
    let command = Command::Apply(Apply { actor: Actor::Node(NodeId::default()), reason: None, changes });
    match trial.apply_extended(now, command, extra) {
        (Outcome::Applied { .. }, transfers) => Ok(transfers),
        (Outcome::Rejected(rejection), _) => Err(rejection),
    }
}
