//! Applies a command as one transaction.
//!
//! The changes are applied in order, and references are checked after the last one. A rejection rolls back
//! all of them.

mod account_and_login_changes;
mod agent_login_edits;
mod cascade_to_keys_and_budgets;
mod learning_edits;
mod mcp_edits;
mod option_changes;
mod price_edits;
mod track_tenants_moved_between_orgs;

pub use track_tenants_moved_between_orgs::{BudgetTransfer, BudgetTransfers};

use crate::catalog::kinds::{Stored, UndoRecord};
use crate::command::extra_changes::ExtraChanges;
use crate::learning::LearningTable;
use crate::learning::details::LearningDetailTable;
use crate::options::{ObjectOptionTable, OptionTable};
use crate::organisation_team_and_user_specs::check_markup;
use crate::{
    AccessChange, ApiKey, Apply, Catalog, Change, Command, Digest, Expected, Foundation, Founding, KeySpec,
    KeyState, McpEdit, NewKey, Object, ObjectId, Outcome, Pepper, PromptEdit, PromptSpec, Rejection, Role,
};
use quorate_domain::{ClusterId, KeyId, LogTime, Name, Revision, Span, Subject};
use std::sync::Arc;
use track_tenants_moved_between_orgs::Placements;

impl Catalog {
    /// The most changes in one command. The limit keeps log entries small.
    pub const CHANGES_MAX: usize = 1_000;
    /// The longest time for which a key's previous secret may stay valid after a rotation: 90 days.
    pub const OVERLAP_MAX: Span = Span::from_millis(90 * 24 * 60 * 60 * 1_000);

    /// Applies one committed command.
    ///
    /// Every command has a deterministic outcome, so the same log gives the same catalogue on every node. A
    /// rejected command leaves the catalogue unchanged (invariant C5).
    pub fn apply(&mut self, at: LogTime, command: Command) -> Outcome {
        self.apply_with_transfers(at, command).0
    }

    /// Applies a command like [`Self::apply`], and also returns the budget transfers for the subjects that it
    /// put into another organisation.
    pub fn apply_with_transfers(&mut self, at: LogTime, command: Command) -> (Outcome, BudgetTransfers) {
        self.apply_extended(at, command, ExtraChanges::default())
    }

    /// Applies a command like [`Self::apply_with_transfers`]. The extra changes belong to the transaction of a
    /// [`Command::Apply`], and other commands have none.
    pub fn apply_extended(
        &mut self,
        at: LogTime,
        command: Command,
        extra: ExtraChanges,
    ) -> (Outcome, BudgetTransfers) {
        let mut transfers = BudgetTransfers::default();
        let result = match command {
            Command::Found(founding) => self.initialise(at, founding),
            Command::Apply(Apply { actor: _, reason: _, changes }) => {
                self.apply_all(at, changes, extra, &mut transfers)
            }
            Command::GoOn { cluster, left_out } => self.resume_from_copy(cluster, left_out),
        };
        (result.map_or_else(Outcome::Rejected, |revision| Outcome::Applied { revision }), transfers)
    }

    fn initialise(&mut self, at: LogTime, founding: Founding) -> Result<Revision, Rejection> {
        let Founding { cluster, pepper, admin, admin_digest } = founding;
        if let Some(foundation) = &self.foundation {
            let is_repeat = foundation.cluster == cluster && self.keys.contains_key(&admin);
            return if is_repeat {
                Ok(self.revision)
            } else {
                Err(Rejection::AlreadyFounded { cluster: foundation.cluster })
            };
        }
        self.revision = self.revision.next();
        self.foundation = Some(Foundation { cluster, at, pepper: Pepper::new(pepper) });
        let new = NewKey { id: admin, role: Role::Admin, spec: KeySpec::default(), digest: admin_digest };
        self.keys.put(admin, Some(Arc::new(new.into_key(at, self.revision))));
        Ok(self.revision)
    }

    fn resume_from_copy(&mut self, cluster: Option<ClusterId>, left_out: u64) -> Result<Revision, Rejection> {
        let foundation = self.foundation.as_mut().ok_or(Rejection::NotFounded)?;
        foundation.cluster = cluster.unwrap_or(foundation.cluster);
        self.revision = Revision::new(self.revision.get().saturating_add(left_out));
        Ok(self.revision)
    }

    fn apply_all(
        &mut self,
        at: LogTime,
        changes: Vec<Change>,
        extra: ExtraChanges,
        transfers: &mut BudgetTransfers,
    ) -> Result<Revision, Rejection> {
        if self.foundation.is_none() {
            return Err(Rejection::NotFounded);
        }
        if changes.len() > Self::CHANGES_MAX {
            return Err(Rejection::TooManyChanges {
                count: changes.len() as u64,
                max: Self::CHANGES_MAX as u64,
            });
        }
        let revision = self.revision.next();
        let placements = Placements::new(self, at);
        let mut transaction = Transaction {
            catalog: self,
            at,
            revision,
            undo_log: Vec::new(),
            purged: Vec::new(),
            access: Vec::new(),
            mcp_edits: Vec::new(),
            learning: LearningTable::new(),
            learning_details: LearningDetailTable::new(),
            options: OptionTable::new(),
            services: ObjectOptionTable::new(),
            placements,
        };
        let agent_login = extra.agent_login.clone();
        match transaction.run(changes, extra) {
            Ok(()) => {
                transaction.end_agent_logins_of_revoked_keys();
                *transfers = transaction.commit_placements();
                let revision = transaction.commit();
                // A move in the same command ends only the user's earlier logins.
                agent_login.into_iter().for_each(|(id, edit)| self.agent_logins.write(id, edit, at));
                Ok(revision)
            }
            Err(rejection) => {
                transaction.roll_back();
                Err(rejection)
            }
        }
    }
}

/// A command that is being applied. It ends with [`Transaction::commit`] or [`Transaction::roll_back`].
struct Transaction<'a> {
    catalog: &'a mut Catalog,
    at: LogTime,
    revision: Revision,
    undo_log: Vec<UndoRecord>,
    /// The cache purges. They take effect in [`Self::commit`], so they need no rollback.
    purged: Vec<Option<ObjectId>>,
    /// The changes to the access tables, which also take effect in [`Self::commit`].
    access: Vec<AccessChange>,
    /// The same for the pins and grants of MCP servers.
    mcp_edits: Vec<(Name, McpEdit)>,
    /// The edited states of learned routes, which replace the stored ones in [`Self::commit`].
    learning: LearningTable,
    learning_details: LearningDetailTable,
    /// The new options, which also take effect in [`Self::commit`].
    options: OptionTable,
    /// The same for other objects.
    services: ObjectOptionTable,
    placements: Placements,
}

impl Transaction<'_> {
    fn run(&mut self, changes: Vec<Change>, extra: ExtraChanges) -> Result<(), Rejection> {
        changes.into_iter().try_for_each(|change| self.change(change))?;
        self.revoke_keys_from_former_admins()?;
        self.revoke_dependent_keys()?;
        self.detach_revoked_keys();
        self.empty_unbounded_mcp_lists();
        let ExtraChanges { options, services, declarations, secret_ids, prices, agent_login, learning } =
            extra;
        learning.into_iter().try_for_each(|change| self.edit_learning_details(*change))?;
        agent_login.iter().try_for_each(|(id, edit)| self.check_agent_login(*id, edit))?;
        options.into_iter().try_for_each(|(subject, options)| self.put_options(subject, options))?;
        services.into_iter().try_for_each(|(service, options)| self.put_object_options(service, options))?;
        prices.iter().try_for_each(|edit| self.prepare_prices(edit))?;
        self.check_encryption()?;
        self.undo_log.iter().try_for_each(|before| self.catalog.check_changed(before))?;
        secret_ids.iter().try_for_each(|(key, id)| self.check_secret_id(*id, *key))?;
        // No rejection can follow, so these tables need no rollback.
        let files = &mut self.catalog.files;
        declarations.into_iter().for_each(|(object, declaration)| files.declare(object, declaration));
        if !secret_ids.is_empty() {
            Arc::make_mut(&mut files.secret_ids).extend(secret_ids.into_iter().map(|(key, id)| (id, key)));
        }
        prices.iter().for_each(|edit| self.write_prices(edit));
        Ok(())
    }

    /// Checks that a secret's id stands for no other key, and that its key exists.
    fn check_secret_id(&self, id: KeyId, key: KeyId) -> Result<(), Rejection> {
        let (keys, secret_ids) = (&self.catalog.keys, &self.catalog.files.secret_ids);
        if keys.contains_key(&id) || secret_ids.get(&id).is_some_and(|it| *it != key) {
            return Err(Rejection::AlreadyExists { object: ObjectId::Key(id) });
        }
        if keys.contains_key(&key) { Ok(()) } else { Err(Rejection::Missing { object: ObjectId::Key(key) }) }
    }

    fn commit(mut self) -> Revision {
        if !self.undo_log.is_empty()
            || !self.purged.is_empty()
            || !self.access.is_empty()
            || !self.mcp_edits.is_empty()
            || !self.options.is_empty()
        {
            self.catalog.revision = self.revision;
        }
        self.commit_mcp_edits();
        self.commit_learning();
        self.commit_options();
        self.commit_object_options();
        self.access.into_iter().for_each(|change| self.catalog.write_access(change, self.at));
        let content = &mut self.catalog.content;
        for target in self.purged {
            if target.is_none() {
                content.purges.clear();
            }
            content.purges.insert(target, self.revision);
            content.last_purge = self.revision;
        }
        self.catalog.revision
    }

    fn roll_back(self) {
        self.undo_log.into_iter().rev().for_each(|before| before.restore(self.catalog));
    }

    fn change(&mut self, change: Change) -> Result<(), Rejection> {
        match change {
            Change::PutProvider { expected, spec } => self.put(expected, spec),
            Change::DeleteProvider { expected, name } => self.delete::<crate::ProviderSpec>(expected, name),
            Change::PutModel { expected, spec } => self.put(expected, spec),
            Change::DeleteModel { expected, name } => self.delete::<crate::ModelSpec>(expected, name),
            Change::PutRoute { expected, spec } => {
                if self.catalog.tenancy.is_none() {
                    spec.check_target_count(crate::RouteSpec::TARGETS_MAX_AT_LEVEL_3)?;
                }
                self.put(expected, spec)
            }
            Change::DeleteRoute { expected, name } => self.delete::<crate::RouteSpec>(expected, name),
            Change::PutOrganisation { expected, spec } => {
                check_markup(spec.markup, ObjectId::Organisation(spec.name.clone()))?;
                self.put(expected, spec)
            }
            Change::DeleteOrganisation { expected, name } => {
                self.delete::<crate::OrganisationSpec>(expected, name)
            }
            Change::PutTeam { expected, spec } => {
                check_markup(spec.markup, ObjectId::Team(spec.name.clone()))?;
                self.put(expected, spec)
            }
            Change::DeleteTeam { expected, name } => self.delete::<crate::TeamSpec>(expected, name),
            Change::PutUser { expected, spec } => self.put(expected, spec),
            Change::DeleteUser { expected, name } => self.delete::<crate::UserSpec>(expected, name),
            Change::CreateKey(new) => self.create_key(new),
            Change::UpdateKey { id, expected, spec } => self.update_key(id, expected, spec),
            Change::RotateKey { id, expected, digest, overlap } => {
                self.rotate_key(id, expected, digest, overlap)
            }
            Change::RevokeKey { id, expected } => self.revoke_key(id, expected),
            Change::PutGuardrail { expected, spec } => self.put(expected, spec),
            Change::DeleteGuardrail { expected, name } => self.delete::<crate::GuardrailSpec>(expected, name),
            Change::PutReceiver { expected, spec } => self.put(expected, spec),
            Change::DeleteReceiver { expected, name } => self.delete::<crate::ReceiverSpec>(expected, name),
            Change::PutMcpServer { expected, spec } => self.put(expected, spec),
            Change::DeleteMcpServer { expected, name } => self.delete::<crate::McpServerSpec>(expected, name),
            Change::EditMcpServer { name, edit } => self.edit_mcp(name, edit),
            Change::EditLearning { route, epoch, edit } => self.edit_learning(route, epoch, edit),
            Change::EditPrompt { expected, name, edit } => self.edit_prompt(expected, name, edit),
            Change::DeletePrompt { expected, name } => self.delete::<PromptSpec>(expected, name),
            Change::PurgeCache { target } => self.purge(target),
            Change::Access(change) => self.change_access(change),
        }
    }

    fn put<S: Stored>(&mut self, expected: Expected, spec: S) -> Result<(), Rejection> {
        let name = spec.name().clone();
        let before = S::table(self.catalog).get(&name).cloned();
        expected.check(S::id(name.clone()), before.as_ref().map(|object| object.revision))?;
        spec.check()?;
        let spec = spec.merge_previous(before.as_ref().map(|object| &object.spec))?;
        if before.as_ref().is_some_and(|object| object.spec == spec) {
            return Ok(());
        }
        let mut created_at = self.at;
        if let Some(tenant) = spec.as_tenant() {
            created_at = self.placements.created_at;
            if before.as_ref().and_then(|object| object.spec.as_tenant()).as_ref() != Some(&tenant) {
                self.placements.record(self.catalog, tenant.0);
            }
        }
        let continued = before.as_ref().filter(|object| spec.continues(&object.spec));
        let created_at = continued.map_or(created_at, |object| object.created_at);
        let object =
            Object { spec, revision: self.revision, created_at, updated_at: self.at.max(created_at) };
        S::table_mut(self.catalog).insert(name.clone(), Arc::new(object));
        self.undo_log.push(S::undo_record(name, before));
        Ok(())
    }

    fn delete<S: Stored>(&mut self, expected: Expected, name: Name) -> Result<(), Rejection> {
        let object = S::id(name.clone());
        let before = S::table(self.catalog).get(&name).cloned();
        let Some(found) = before.as_ref() else { return Err(Rejection::Missing { object }) };
        expected.check(object, Some(found.revision))?;
        if let Some((tenant, _)) = found.spec.as_tenant() {
            self.placements.record_deletion(self.catalog, tenant);
        }
        S::table_mut(self.catalog).remove(&name);
        self.undo_log.push(S::undo_record(name, before));
        Ok(())
    }

    fn edit_prompt(&mut self, expected: Expected, name: Name, edit: PromptEdit) -> Result<(), Rejection> {
        let (object, before) = (ObjectId::Prompt(name.clone()), self.catalog.content.prompts.get(&name));
        expected.check(object.clone(), before.map(|prompt| prompt.revision))?;
        let before = match before {
            Some(prompt) => prompt.spec.clone(),
            None if matches!(edit, PromptEdit::Write(_)) => PromptSpec::empty(name),
            None => return Err(Rejection::Missing { object }),
        };
        self.put(expected, before.edited(edit).map_err(|problem| Rejection::Invalid { object, problem })?)
    }

    fn purge(&mut self, target: Option<ObjectId>) -> Result<(), Rejection> {
        if let Some(object) = target.clone().filter(|object| !self.catalog.exists(object)) {
            return Err(Rejection::Missing { object });
        }
        self.purged.push(target);
        Ok(())
    }

    fn create_key(&mut self, new: NewKey) -> Result<(), Rejection> {
        let key = new.id;
        if self.catalog.files.secret_ids.contains_key(&key) {
            return Err(Rejection::AlreadyExists { object: ObjectId::Key(key) });
        }
        if let Some(existing) = self.catalog.keys.get(&key) {
            // A retry after a lost response repeats the same key, and changes nothing.
            let is_repeat =
                existing.digest == new.digest && existing.role == new.role && existing.spec == new.spec;
            return if is_repeat {
                Ok(())
            } else {
                Err(Rejection::AlreadyExists { object: ObjectId::Key(key) })
            };
        }
        let created = new.into_key(self.at, self.revision);
        if created.has_expired_at(self.at) {
            return Err(Rejection::ExpiredAtBirth { key });
        }
        self.check_key(key, created.role, &created.spec)?;
        self.write_key(created);
        Ok(())
    }

    fn update_key(&mut self, id: KeyId, expected: Expected, spec: KeySpec) -> Result<(), Rejection> {
        let before = self.unrevoked_key(id, expected)?;
        let spec = spec.replacing(&before.spec);
        if before.spec.owner != spec.owner {
            self.placements.record(self.catalog, Subject::Key(id));
        }
        if before.spec != spec {
            self.check_key(id, before.role, &spec)?;
            let loosest = before.loosest.max(spec.without_quorum);
            self.write_key(ApiKey { spec, loosest, ..self.next_version(&before) });
        }
        Ok(())
    }

    fn check_key(&self, id: KeyId, role: Role, spec: &KeySpec) -> Result<(), Rejection> {
        role.check(spec).map_err(|problem| Rejection::Invalid { object: ObjectId::Key(id), problem })?;
        self.check_active(spec.owner.user.as_ref().filter(|_| spec.disabled_by.is_none()))
    }

    fn rotate_key(
        &mut self,
        id: KeyId,
        expected: Expected,
        digest: Digest,
        overlap: Span,
    ) -> Result<(), Rejection> {
        let before = self.catalog.keys.get(&id).cloned();
        if before.is_some_and(|key| key.digest == digest && !key.is_revoked()) {
            return Ok(());
        }
        let before = self.unrevoked_key(id, expected)?;
        if overlap > Catalog::OVERLAP_MAX {
            return Err(Rejection::OverlapTooLong { overlap, max: Catalog::OVERLAP_MAX });
        }
        let state = if overlap == Span::from_millis(0) {
            KeyState::Active
        } else {
            KeyState::Rotating { old: before.digest, until: self.at.plus(overlap) }
        };
        self.write_key(ApiKey { digest, state, ..self.next_version(&before) });
        Ok(())
    }

    fn revoke_key(&mut self, id: KeyId, expected: Expected) -> Result<(), Rejection> {
        if self.catalog.keys.get(&id).is_some_and(|key| key.is_revoked()) {
            return Ok(());
        }
        let before = self.unrevoked_key(id, expected)?;
        self.write_key(ApiKey { state: KeyState::Revoked { at: self.at }, ..self.next_version(&before) });
        Ok(())
    }

    fn unrevoked_key(&self, id: KeyId, expected: Expected) -> Result<Arc<ApiKey>, Rejection> {
        let object = ObjectId::Key(id);
        let Some(key) = self.catalog.keys.get(&id) else { return Err(Rejection::Missing { object }) };
        if key.is_revoked() {
            return Err(Rejection::KeyRevoked { key: id });
        }
        expected.check(object, Some(key.revision))?;
        Ok(Arc::clone(key))
    }

    fn next_version(&self, before: &ApiKey) -> ApiKey {
        ApiKey { revision: self.revision, updated_at: self.at, ..before.clone() }
    }

    fn write_key(&mut self, key: ApiKey) {
        let id = key.id;
        let before = self.catalog.keys.put(id, Some(Arc::new(key)));
        self.undo_log.push(UndoRecord::Key(id, before));
    }
}

#[cfg(test)]
mod file_state_tests;
#[cfg(test)]
mod guardrail_prompt_and_cache_purge_tests;
#[cfg(test)]
mod learning_tests;
#[cfg(test)]
mod option_tests;
#[cfg(test)]
mod tenant_recreate_and_reparent_tests;
#[cfg(test)]
mod tests;
