//! Copies an organisation's templates for each new end user, and evicts unused copies.

use super::{Ledger, is_live};
use crate::budget::end_user_template::{END_USERS_MAX_DEFAULT, Origin};
use crate::{BudgetSpec, EndUserShares, Outcome, ProvisionEndUser, Rejection, Template};
use quorate_domain::{BudgetId, EndUserId, Name, Revision, Span, Subject};

/// The minimum time for which a new copy is kept, even if nothing has been spent from it.
const COPY_AGE_MIN: Span = Span::from_millis(60_000);

impl Ledger {
    /// Returns the shares of the templates' slots.
    #[must_use]
    pub const fn end_user_shares(&self) -> &EndUserShares {
        &self.end_user_shares
    }

    /// Completes a ledger that was read from a snapshot.
    #[must_use]
    pub fn with_end_user_shares(self, end_user_shares: EndUserShares) -> Self {
        Self { end_user_shares, ..self }
    }

    /// Returns a template's state, or `None` if the budget is not a template.
    #[must_use]
    pub fn template(&self, id: BudgetId) -> Option<&Template> {
        self.templates.get(&id)
    }

    /// Returns whether any budget limits the organisation's end users, so that their identity matters.
    #[must_use]
    pub fn limits_end_users(&self, organisation: &Name) -> bool {
        let default = Subject::EndUserDefault(organisation.clone());
        let next =
            self.budgets.first_subject_from(&Subject::EndUser(organisation.clone(), EndUserId::first()));
        let first_route = Name::parse_route("(").expect("no name sorts before a bracket");
        let next_on_route = (self.budgets).first_subject_from(&Subject::EndUserModel(
            organisation.clone(),
            EndUserId::first(),
            first_route,
        ));
        !self.budgets_of(&default).is_empty()
            || matches!(next_on_route, Some(Subject::EndUserModel(of, ..)) if of == organisation)
            || matches!(next, Some(Subject::EndUser(of, _)) if of == organisation)
    }

    /// Returns the templates for which an end user has neither a copy nor an explicit budget.
    pub fn missing_templates<'a>(
        &'a self,
        organisation: &Name,
        end_user: &EndUserId,
    ) -> impl Iterator<Item = BudgetId> + 'a {
        let templates = self.budgets_of(&Subject::EndUserDefault(organisation.clone()));
        let known = match templates {
            [] => &[],
            _ => self.budgets_of(&Subject::EndUser(organisation.clone(), end_user.clone())),
        };
        let is_alike = |one: &BudgetId, other: &BudgetId| {
            let spec = |id| self.budgets.get(id).map(|budget| (budget.spec().unit, &budget.spec().kind));
            spec(one) == spec(other)
        };
        templates.iter().filter(move |template| !known.iter().any(|it| is_alike(it, template))).copied()
    }

    /// Creates an end user's missing budgets. Unused copies are evicted first, even if the command is then
    /// rejected.
    pub(super) fn provision(
        &mut self,
        user: ProvisionEndUser,
        tenant: Option<&Subject>,
    ) -> Result<Outcome, Rejection> {
        let ProvisionEndUser { organisation, end_user } = user;
        let missing: Vec<BudgetId> = self.missing_templates(&organisation, &end_user).collect();
        missing.iter().for_each(|template| self.evict_unused_copies(*template));
        let is_full = |id: &&BudgetId| {
            self.template(**id).is_some_and(|template| {
                template.is_full()
                    || tenant.is_some_and(|it| !self.end_user_shares.has_room(**id, template, it))
            })
        };
        if let Some(full) = missing.iter().find(is_full) {
            let most = self.template(*full).map_or(0, Template::end_users_max);
            return Err(Rejection::TooManyEndUsers { budget: *full, most });
        }
        let subject = Subject::EndUser(organisation, end_user);
        missing.into_iter().for_each(|template| self.copy_template(template, &subject, tenant));
        Ok(Outcome::Done)
    }

    fn copy_template(&mut self, template: BudgetId, subject: &Subject, tenant: Option<&Subject>) {
        let Some(written) = self.budgets.get(&template) else { return };
        let spec = BudgetSpec { subject: subject.clone(), ..written.spec().clone() };
        let copy = self.create_budget(spec);
        let origin = Origin { template, since: self.time };
        self.budgets.get_mut(&copy).into_iter().for_each(|budget| budget.set_origin(Some(origin)));
        self.templates.entry(template).and_modify(|it| it.add_copy(copy));
        tenant.into_iter().for_each(|tenant| self.end_user_shares.add(copy, (template, tenant.clone())));
    }

    /// Checks the template's next batch of copies, and evicts those that equal a fresh copy.
    fn evict_unused_copies(&mut self, template: BudgetId) {
        let next = self.templates.get_mut(&template).map(Template::next_eviction_batch).unwrap_or_default();
        let idle: Vec<_> = next.into_iter().filter(|copy| self.is_evictable(*copy)).collect();
        idle.iter().for_each(|copy| self.drop_budget(*copy));
        if !idle.is_empty() {
            self.remove_empty_sessions();
        }
    }

    fn is_evictable(&self, copy: BudgetId) -> bool {
        self.budgets.get(&copy).is_some_and(|budget| {
            let is_old = budget.origin().is_some_and(|origin| self.time >= origin.since.plus(COPY_AGE_MIN));
            is_old && budget.is_unused_at(self.time, &|session| is_live(&self.sessions, session))
        })
    }

    /// Applies a template's new settings to its copies. If the written budget is itself a copy, detaches it
    /// from its template.
    pub(super) fn propagate_write(&mut self, id: BudgetId, spec: &BudgetSpec, revision: Revision) {
        let copies = self.templates.get(&id).map(|template| template.copies().clone()).unwrap_or_default();
        copies.into_iter().for_each(|copy| self.apply_spec(copy, spec, revision));
        self.detach_from_template(id);
    }

    /// Deletes a template's copies and its state. Does nothing for other budgets.
    pub(super) fn remove_copies(&mut self, id: BudgetId) {
        let template = self.templates.remove(&id);
        let copies = template.map(|template| template.copies().clone()).unwrap_or_default();
        copies.into_iter().for_each(|copy| self.drop_budget(copy));
    }

    /// Makes a copy independent of its template.
    pub(super) fn detach_from_template(&mut self, id: BudgetId) {
        let Some(budget) = self.budgets.get_mut(&id) else { return };
        if let Some(origin) = budget.origin() {
            budget.set_origin(None);
            self.end_user_shares.remove(id);
            self.templates.entry(origin.template).and_modify(|template| template.remove_copy(id));
        }
    }

    /// Registers a budget as a template if its subject is an organisation's end-user default. Without
    /// `end_users_max`, the previous or default maximum applies.
    pub(super) fn register_template(&mut self, id: BudgetId, end_users_max: Option<u32>) {
        let is_default = |it: &crate::Budget| matches!(it.spec().subject, Subject::EndUserDefault(_));
        if !self.budgets.get(&id).is_some_and(is_default) {
            return;
        }
        let template = self.templates.entry(id).or_insert(Template::new(END_USERS_MAX_DEFAULT));
        end_users_max.into_iter().for_each(|most| template.set_end_users_max(most));
    }
}
