//! Opens and settles jobs. A job's bound is an ordinary charge, part of which may be refunded once
//! (docs/adr/0059-jobs.md).

use super::{Ledger, Violation, is_live};
use crate::{Account, Budget, Hold, Job, JobId, Jobs, OpenJob, Outcome, Rejection, SettleJob, StoredJobs};
use quorate_domain::{Amount, BudgetId, WindowId};
use std::collections::BTreeMap;

impl Ledger {
    /// Returns the table of jobs.
    #[must_use]
    pub const fn jobs(&self) -> &Jobs {
        &self.jobs
    }

    /// Returns what a snapshot stores of jobs, or `None` if there never was one.
    #[must_use]
    pub fn stored_jobs(&self) -> Option<StoredJobs> {
        let refunds = self.accounts().filter_map(|(budget, account)| {
            let (window, amount) = (account.window().id, account.refunded());
            (!amount.is_zero()).then_some(Hold { budget, window, amount })
        });
        // The numbers of the latest session that opened a job stay, so a ledger with refunds has a table.
        (self.jobs != Jobs::default())
            .then(|| StoredJobs { jobs: self.jobs.clone(), refunds: refunds.collect() })
    }

    /// Completes a ledger that was read from a snapshot.
    #[must_use]
    pub fn with_jobs(mut self, StoredJobs { jobs, refunds }: StoredJobs) -> Self {
        for hold in jobs.open().flat_map(|(_, job)| &job.holds) {
            // A packed budget holds nothing, and must stay packed as on the other replicas (I9).
            if self.budgets.is_unpacked(&hold.budget) {
                self.account_of(hold).into_iter().for_each(|account| account.restore_held(hold.amount));
            }
        }
        for refund in &refunds {
            self.account_of(refund).into_iter().for_each(|account| account.restore_refunded(refund.amount));
        }
        Self { jobs, ..self }
    }

    /// Applies the report first, so that a hold is counted as spent before it can be refunded (I17).
    pub(super) fn open_job(&mut self, open: OpenJob) -> Result<Outcome, Rejection> {
        let OpenJob { number, report, mut holds, owner, details, lifetime } = open;
        if self.sync(&report)? == Outcome::Fenced {
            return Ok(Outcome::Fenced);
        }
        let (id, sessions) = (JobId { session: report.session, number }, &self.sessions);
        if !self.jobs.claim(id, |session| is_live(sessions, session)) {
            return Ok(Outcome::Done);
        }
        holds.retain_mut(|hold| {
            let is_refundable = self.budget(hold.budget).is_some_and(Budget::is_refundable);
            let account = self.account_of(hold).filter(|_| is_refundable);
            account.map(|account| hold.amount = account.hold(hold.amount)).is_some()
        });
        let (opened_at, ends_at) = (self.time, self.time.plus(lifetime));
        self.jobs.insert(id, Job { owner, details, holds, provider_id: None, opened_at, ends_at });
        Ok(Outcome::Done)
    }

    pub(super) fn attach_job(&mut self, id: JobId, provider_id: String) -> Result<Outcome, Rejection> {
        self.jobs.get_mut(id).ok_or(Rejection::UnknownJob(id))?.provider_id = Some(provider_id);
        Ok(Outcome::Done)
    }

    /// Removes the job, so that a second settlement finds nothing to refund (I17).
    ///
    /// A refund corrects the window of its hold, and never a later one. A window or a budget that is gone
    /// limits nothing, and is skipped.
    pub(super) fn settle_job(&mut self, settle: SettleJob) -> Result<Outcome, Rejection> {
        let mut job = self.jobs.remove(settle.job).ok_or(Rejection::UnknownJob(settle.job))?;
        let spent: BTreeMap<_, _> = settle.spent.into_iter().collect();
        for Hold { budget, window, amount } in std::mem::take(&mut job.holds) {
            let spent = spent.get(&budget).copied().unwrap_or_default();
            let settled =
                self.with_account(budget, window, |account, terms| account.settle_hold(amount, spent, terms));
            if let (Some(()), Some(tables)) = (settled, &mut self.session_tables) {
                tables.add_refund(settle.job.session, (budget, window), amount.saturating_sub(spent));
            }
        }
        if let Some(details) = settle.summary {
            self.jobs.remember(settle.job, Job { details, ends_at: self.time, ..job });
        }
        Ok(Outcome::Done)
    }

    /// Checks that each account holds exactly what the open jobs say (I17).
    pub(super) fn validate_holds(&self) -> Result<(), Violation> {
        let mut sums = BTreeMap::<(BudgetId, WindowId), Amount>::new();
        for hold in self.jobs.open().flat_map(|(_, job)| &job.holds) {
            let sum = sums.entry((hold.budget, hold.window)).or_default();
            *sum = sum.saturating_add(hold.amount);
        }
        for (budget, account) in self.accounts() {
            let window = account.window().id;
            if account.held() != sums.get(&(budget, window)).copied().unwrap_or_default() {
                return Err(Violation { id: "I17", what: format!("budget {budget}, window {window}") });
            }
        }
        Ok(())
    }

    pub(super) fn accounts(&self) -> impl Iterator<Item = (BudgetId, &Account)> {
        self.unpacked_budgets()
            .flat_map(|(id, budget)| budget.accounts().chain(budget.next()).map(move |account| (id, account)))
    }

    fn account_of(&mut self, hold: &Hold) -> Option<&mut Account> {
        self.budgets.get_mut(&hold.budget)?.account_mut(hold.window)
    }
}
