//! An ideal replicated log with a real ledger: accepted entries have one order and are never lost.
//!
//! Commands and responses can still be lost, duplicated, delayed and reordered, and replicas lag.

use crate::checkers::ended_session_and_crash_charge::AllowedEffects;
use crate::checkers::queue_fairness::Skipped;
use crate::node_and_request_state::event_queue::Event;
use crate::oracles::true_spending::HoldingKey;
use crate::plans::plan_format::{BudgetOrigin, KindPlan, budget_id};
use crate::simulation::create_end_user_budget_on_first_use;
use crate::simulation::delegation::apply_entry;
use crate::simulation::world_state::World;
use crate::states_a_campaign_must_reach::Reached;
use quorate_domain::{Amount, BudgetId, LogTime, SessionId, Subject};
use quorate_ledger::{Budget, BudgetSpec, Command, Expected, Kind, Outcome, PutBudget, QueueEntry};

impl World {
    fn wall_ms(&self) -> u64 {
        const BEGINNING_MS: u64 = 1_800_000_000_000 / 60_000 * 60_000;
        let wall = BEGINNING_MS + self.plan.starts_at_ms + self.now / 1_000;
        wall.saturating_add_signed(self.log.wall_offset_ms)
    }

    /// Returns the log time of an entry that is committed now.
    pub(crate) fn log_time(&self) -> LogTime {
        LogTime::from_millis(self.wall_ms()).max(self.log.ledger.time())
    }

    /// Commits an entry, checks its effects and sends it to every replica. Returns `None` if there is no
    /// leader.
    pub(crate) fn append(&mut self, command: Command) -> Option<Outcome> {
        if !self.log.has_leader {
            return None;
        }
        if self.log.entries.len() as u64 == self.plan.level_5_from() {
            self.log.ledger.begin_level_5();
        }
        let at = self.log_time();
        let lapsed = self.lapsed_at(at);
        let is_new = |grant: &&_| self.log.ledger.lapsed_grants().all(|earlier| earlier != **grant);
        let written_off: Vec<_> = lapsed.iter().filter(is_new).copied().collect();
        let central = self.log.ledger.central().clone();
        let queued_rate_limits = self.queued_rate_limits();
        let allowed = AllowedEffects::of(&self.log.ledger, at, &command);
        let outcome = apply_entry(&mut self.log.ledger, at, command.clone());
        self.oracle.follow_write_offs(&lapsed, &self.log.ledger);
        let effects_check = allowed.check(&self.log.ledger, &outcome);
        let mut fairness = std::mem::take(&mut self.fairness);
        let is_unsatisfiable = |budget, session, queued: &QueueEntry| {
            self.is_unsatisfiable(budget, session, queued, &written_off)
        };
        let fairness_check = fairness.check(&self.log.ledger, &command, &is_unsatisfiable);
        self.fairness = fairness;
        self.coverage.reach_if(fairness_check == Ok(Skipped::Unsatisfiable), Reached::PassedOver);
        if let Err(violation) = effects_check.and(fairness_check.map(|_| ())) {
            self.violation.get_or_insert(violation);
        }
        self.cover_central_mode(&central, &command);
        self.cover_grants(&outcome);
        self.cover_rate_limits(&queued_rate_limits);
        self.rates.observe(&self.log.ledger);
        self.log.entries.push((at, command));
        let upto = self.log.entries.len();
        for node in 0..self.nodes.len() {
            self.replicate(node, upto);
        }
        Some(outcome)
    }

    /// Returns the grants that are written off at `at`, before an entry's command can grant them again.
    fn lapsed_at(&self, at: LogTime) -> Vec<(SessionId, BudgetId, Amount)> {
        let ledger = &self.log.ledger;
        // The refill that precedes a write-off may serve a queued request.
        let may_lapse = |(id, it): (_, &Budget)| {
            self.rates.is_rate_limit(id)
                && (!it.current().outstanding().is_zero() || it.current().queue_len() > 0)
        };
        if self.is_fault_free || !ledger.budgets().any(may_lapse) {
            return ledger.lapsed_grants().collect();
        }
        let mut later = ledger.clone();
        later.apply(at, Command::Tick);
        later.lapsed_grants().collect()
    }

    /// Resolves the dead sessions' shares of rate limits that are due, as the leader does.
    pub(crate) fn resolve_due_doubt(&mut self) {
        let due: Vec<_> = self.log.ledger.due_resolutions().collect();
        for resolve in due {
            let key = (resolve.budget, resolve.window, resolve.session);
            let before = self.charged_in(key);
            if self.append(Command::Resolve(resolve)).is_some() {
                self.coverage.reach(Reached::DoubtLeaked);
                self.oracle.resolved_as_spent(key, self.charged_in(key) - before);
            }
        }
    }

    /// Returns the amount that the ledger counts as used in a holding's window.
    pub(crate) fn charged_in(&self, (budget, window, _): HoldingKey) -> u64 {
        let account = self.log.ledger.budget(budget).and_then(|found| found.account(window));
        account.map_or(0, |account| account.used().get())
    }

    pub(crate) fn replicate(&mut self, node: usize, upto: usize) {
        let boot = self.nodes[node].boot;
        if !self.nodes[node].drops_inbound && self.nodes[node].is_up {
            let delay = self.message_delay();
            self.after(delay, Event::Applies { node, boot, upto });
        }
    }

    pub(crate) fn set_limit(&mut self, index: usize, limit: u64) {
        let making = self.plan.budgets[index].making;
        let name = create_end_user_budget_on_first_use::subject(making, index);
        let subject = name.parse().expect("letters and a number name a subject");
        // Requests spend from the budget that is created from a template, never from the template itself.
        let id = budget_id(if making == BudgetOrigin::Template { index + 1 } else { index });
        let before = self.log.ledger.budget(id).cloned();
        let outcome = self.append(self.put_command(index, subject, limit));
        if let (Some(before), Some(_)) = (before, outcome) {
            self.note_new_limit(id, &before, limit);
        }
    }

    /// Returns the command that writes the budget at `index` in the plan.
    pub(crate) fn put_command(&self, index: usize, subject: Subject, limit: u64) -> Command {
        let budget = &self.plan.budgets[index];
        let spec = BudgetSpec {
            subject,
            unit: budget.unit,
            kind: match budget.kind {
                KindPlan::Lifetime => Kind::Lifetime,
                KindPlan::Minutes => Kind::Fixed(quorate_domain::Period::Minute),
                KindPlan::Bucket(refill) => Kind::Bucket(refill),
            },
            limit: Amount::new(limit),
            auto_resolve: quorate_ledger::AutoResolve::Never,
            reserve: budget.reserve,
        };
        Command::PutBudget(PutBudget { spec, expected: Expected::Any })
    }

    /// Tells the oracle what a budget may spend after the entry that has changed its limit.
    pub(crate) fn note_new_limit(&mut self, id: BudgetId, before: &Budget, limit: u64) {
        let open = before.current();
        let granted = open.used().get() + open.outstanding().get();
        if granted > limit && before.spec().kind.refill().is_none() {
            self.coverage.reach(Reached::CutBelowGranted);
        }
        for account in before.accounts() {
            self.oracle.pin_limit(id, account.window().id, before);
        }
        self.oracle.allow(
            id,
            open.window().id,
            limit.max(granted).max(self.granted_before_change(id, before)),
        );
        if let Some(next) = before.next() {
            let granted = next.used().get() + next.outstanding().get();
            self.oracle.allow(id, next.window().id, limit.max(granted));
        }
    }

    /// Returns the amount that a rate limit may have granted under its old limit, including the refill up to
    /// the change.
    fn granted_before_change(&self, id: BudgetId, before: &Budget) -> u64 {
        let Some(after) = self.log.ledger.budget(id).map(Budget::current) else { return 0 };
        let granted = after.used().get() + after.outstanding().get();
        granted.min(before.limit_at(self.log.ledger.time()).get())
    }

    pub(crate) fn on_proposal(&mut self, node: usize, boot: u64, call: u64, command: Command) {
        self.inspect_message(node, &command);
        let Some(outcome) = self.append(command) else { return };
        if self.nodes[node].drops_inbound || self.is_lost() {
            return;
        }
        let delay = self.message_delay();
        self.after(delay, Event::Responded { node, boot, call, outcome });
    }
}
