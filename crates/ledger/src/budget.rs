//! Budgets: a limit for a subject, and one account for each window of it.

pub(crate) mod end_user_shares;
pub(crate) mod end_user_template;
pub(crate) mod lookup_table;
pub(crate) mod rate_limit_refill;
pub(crate) mod spec;
pub(crate) mod temporary_increase;
pub(crate) mod time_zones;

use crate::account::Terms;
use crate::budget::rate_limit_refill::{BucketLevel, RefillState};
use crate::budget::time_zones::TimeZones;
use crate::session::grants_in_doubt::RESOLUTIONS_KEPT;
use crate::vec_map::VecMap;
use crate::{Account, BudgetSpec, Origin, Resolution};
use quorate_domain::{Amount, LogTime, Revision, SessionId, Span, Window, WindowId};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::VecDeque;

/// A budget and its accounts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    spec: BudgetSpec,
    revision: Revision,
    /// The open window, and earlier ones that are not settled yet, oldest first; never empty.
    accounts: VecMap<WindowId, Account>,
    /// What has leaked, if it is a bucket.
    leak: Option<RefillState>,
    /// Doubt that was resolved, the latest last; so many as are kept.
    resolutions: VecDeque<Resolution>,
    /// The window after the open one, once somebody was granted of it ahead. Nothing of it is spent before it begins.
    next: Option<Box<Account>>,
    /// The template it was made from, if nobody wrote it.
    origin: Option<Origin>,
}

/// How long before a window begins its first grants may be asked for: so that nobody has to wait for one when it does.
pub const NEXT_WINDOW_LEAD: Span = Span::from_millis(30_000);

impl Budget {
    /// A new budget, of which nothing is spent.
    pub(crate) fn new(spec: BudgetSpec, revision: Revision, at: LogTime, zones: &TimeZones) -> Self {
        let window = zones.window(&spec.kind, at);
        let mut accounts = VecMap::new();
        accounts.insert(window.id, Account::new(window));
        let state = spec.kind.refill().map(|refill| RefillState::new(refill, at));
        Self { spec, revision, accounts, leak: state, resolutions: VecDeque::new(), next: None, origin: None }
    }

    /// What it limits.
    #[must_use]
    pub const fn spec(&self) -> &BudgetSpec {
        &self.spec
    }

    /// The number of the change that last wrote it.
    #[must_use]
    pub const fn revision(&self) -> Revision {
        self.revision
    }

    /// The account of the open window.
    #[must_use]
    pub fn current(&self) -> &Account {
        self.accounts().next_back().expect("a budget has an open window from its creation on")
    }

    /// The account of one window, if it is still kept, or granted of ahead.
    #[must_use]
    pub fn account(&self, window: WindowId) -> Option<&Account> {
        self.accounts.get(&window).or_else(|| self.next().filter(|next| next.window().id == window))
    }

    /// The account of the window that follows the open one, once somebody was granted of it ahead.
    #[must_use]
    pub fn next(&self) -> Option<&Account> {
        self.next.as_deref()
    }

    /// All accounts that are kept, oldest first. The last one is open.
    pub fn accounts(&self) -> impl DoubleEndedIterator<Item = &Account> {
        self.accounts.values()
    }

    /// What may still be granted in the open window (the pool, `Fr` in the protocol's formulas).
    #[must_use]
    pub fn free(&self) -> Amount {
        self.current().free(self.limit())
    }

    /// The same at a later time, if nothing happens until then.
    #[must_use]
    pub fn free_at(&self, at: LogTime) -> Amount {
        self.current().free(self.limit_at(at))
    }

    /// The most that may be spent in the open window in all: of a bucket, what it holds and what has leaked.
    #[must_use]
    pub fn limit(&self) -> Amount {
        self.spec.limit.saturating_add(self.refilled())
    }

    /// The same at a later time, if nothing happens until then.
    #[must_use]
    pub fn limit_at(&self, at: LogTime) -> Amount {
        self.spec.limit.saturating_add(self.refilled_at(at))
    }

    /// The most that it can be so long after `at`, whatever is spent until then: that leaks too.
    pub(crate) fn limit_at_most(&self, at: LogTime, within: Span) -> Amount {
        let level = self.level();
        let leaked = self.leak.map(|state| state.at(at, level).at_most(at.plus(within), level).refilled());
        self.spec.limit.saturating_add(leaked.unwrap_or_default())
    }

    /// How long it takes from `at` until so much more has leaked: nothing but a bucket leaks, and of what is not spent
    /// nothing does.
    #[must_use]
    pub fn refills_in(&self, more: Amount, at: LogTime) -> Option<Span> {
        let level = self.level();
        self.leak?.at(at, level).time_for(more, level)
    }

    /// How long it takes from `at` until all that is known as spent has leaked; `None` if it is no bucket.
    #[must_use]
    pub fn is_full_in(&self, at: LogTime) -> Option<Span> {
        self.refills_in(self.level().spent.saturating_sub(self.refilled_at(at)), at)
    }

    pub(crate) fn refilled(&self) -> Amount {
        self.leak.map_or(Amount::ZERO, |state| state.refilled())
    }

    pub(crate) fn refilled_at(&self, at: LogTime) -> Amount {
        self.leak.map_or(Amount::ZERO, |state| state.at(at, self.level()).refilled())
    }

    fn level(&self) -> BucketLevel {
        let account = self.current();
        let spent = account.used().saturating_add(account.beyond_grants());
        BucketLevel { capacity: self.spec.limit, spent }
    }

    /// Lets leak what has leaked by now. Before anything is changed: what an entry tells leaks only from then on.
    pub(crate) fn apply_refill(&mut self, at: LogTime, is_live: &dyn Fn(SessionId) -> bool) {
        let Some(state) = self.leak else { return };
        let before = self.limit();
        self.leak = Some(state.at(at, self.level()));
        let limit = self.limit();
        if limit > before
            && let Some(current) = self.accounts.values_mut().next_back()
        {
            current.limit_changed(before, &Terms { limit, is_live });
        }
    }

    /// The account of the window that contains `at`: empty if nobody has asked for any of it yet.
    pub(crate) fn account_at(&self, at: LogTime, zones: &TimeZones) -> Cow<'_, Account> {
        let kept = [Some(self.current()), self.next()].into_iter().flatten();
        let open = kept.into_iter().find(|account| !account.window().has_ended_at(at));
        open.map_or_else(|| Cow::Owned(Account::new(self.next_window(at, zones))), Cow::Borrowed)
    }

    /// Doubt that was resolved lately, the latest last.
    pub fn resolutions(&self) -> impl Iterator<Item = &Resolution> {
        self.resolutions.iter()
    }

    /// The template it was made from; `None` if somebody wrote it.
    #[must_use]
    pub const fn origin(&self) -> Option<Origin> {
        self.origin
    }

    pub(crate) const fn set_origin(&mut self, origin: Option<Origin>) {
        self.origin = origin;
    }

    /// Whether one that is made now would be the same: nothing counts in it any more, nobody waits for it, and nobody who
    /// lives holds anything of it.
    pub(crate) fn is_unused_at(&self, at: LogTime, is_live: &dyn Fn(SessionId) -> bool) -> bool {
        let is_quiet = |account: &Account| account.queue_len() == 0 && account.is_settled(is_live);
        let open = self.current();
        let counts = || !open.outstanding().is_zero() || self.level().spent > self.refilled_at(at);
        let is_over = |account: &Account| account.window().has_ended_at(at);
        self.accounts().chain(self.next()).all(is_quiet)
            && self.next().is_none_or(is_over)
            && (is_over(open) || !counts())
    }

    pub(crate) fn record_resolution(&mut self, resolution: Resolution) {
        if self.resolutions.len() == RESOLUTIONS_KEPT {
            self.resolutions.pop_front();
        }
        self.resolutions.push_back(resolution);
    }

    /// Sets what can change of it. If more is granted than it allows, holders must return what they have not spent.
    pub(crate) fn set(&mut self, spec: &BudgetSpec, revision: Revision, is_live: &dyn Fn(SessionId) -> bool) {
        let old = self.limit();
        self.spec.limit = spec.limit;
        self.spec.auto_resolve = spec.auto_resolve;
        self.spec.reserve = spec.reserve;
        let terms = Terms { limit: self.limit(), is_live };
        self.revision = revision;
        if let Some(current) = self.accounts.values_mut().next_back() {
            current.limit_changed(old, &terms);
        }
        if let Some(next) = &mut self.next {
            next.limit_changed(old, &terms);
        }
    }

    pub(crate) fn account_mut(&mut self, window: WindowId) -> Option<&mut Account> {
        let next = self.next.as_deref_mut().filter(|next| next.window().id == window);
        self.accounts.get_mut(&window).or(next)
    }

    /// Opens the window that contains `at` if the open one is over, with what was granted of it ahead.
    pub(crate) fn roll(&mut self, at: LogTime, zones: &TimeZones) {
        while self.current().window().has_ended_at(at) {
            let ahead = self.next.take().map(|next| *next);
            let account = ahead.unwrap_or_else(|| Account::new(self.next_window(at, zones)));
            if let Some(over) = self.accounts.values_mut().next_back() {
                over.end();
            }
            self.accounts.insert(account.window().id, account);
        }
    }

    /// The window that an ask is about: the open one, or the one after it if that begins soon. `None` if the window asked for
    /// is neither.
    pub(crate) fn requested_window(
        &mut self,
        wanted: Option<WindowId>,
        at: LogTime,
        zones: &TimeZones,
    ) -> Option<Window> {
        let open = self.current().window();
        let Some(wanted) = wanted.filter(|wanted| *wanted != open.id) else { return Some(open) };
        let next = self.upcoming(at, zones).filter(|next| next.id == wanted)?;
        Some(self.next.get_or_insert_with(|| Box::new(Account::new(next))).window())
    }

    /// The window after the open one, once it may be asked for.
    pub(crate) fn upcoming(&self, at: LogTime, zones: &TimeZones) -> Option<Window> {
        let open = self.current().window();
        let end = open.end.filter(|end| !open.has_ended_at(at) && end.since(at) <= NEXT_WINDOW_LEAD)?;
        Some(self.next().map_or_else(|| self.next_window(end, zones), Account::window))
    }

    /// The window that contains `at`, which is after the open one. If the rules of its zone were replaced meanwhile, it has
    /// what the open one leaves: windows never overlap, and their ids rise.
    fn next_window(&self, at: LogTime, zones: &TimeZones) -> Window {
        zones.window(&self.spec.kind, at).after(self.current().window())
    }

    /// Forgets finished windows of which nobody who lives holds anything, but for the latest, which people want to look
    /// at. With them goes what the dead held of them: it was counted as spent to the end.
    pub(crate) fn forget_settled_windows(&mut self, is_live: &dyn Fn(SessionId) -> bool) -> Vec<WindowId> {
        let finished = self.accounts.len().saturating_sub(WINDOWS_KEPT);
        let over = self.accounts.iter().take(finished);
        let settled: Vec<_> = over.filter(|(_, a)| a.is_settled(is_live)).map(|(id, _)| *id).collect();
        settled.iter().for_each(|window| drop(self.accounts.remove(window)));
        settled
    }
}

/// The open window and the one before it are kept even when nothing can change in them any more.
const WINDOWS_KEPT: usize = 2;
