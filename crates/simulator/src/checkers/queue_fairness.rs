//! Checks that no request overtakes an earlier one in a budget's queue (L3).
//!
//! There are three exceptions. A last call, which is a request whose wait has timed out, goes first. Requests
//! of silent nodes are skipped. So are last calls that the budget cannot satisfy.

use crate::harness::seed_campaign::Violation;
use quorate_domain::{BudgetId, PlaceId, SessionId, WindowId};
use quorate_ledger::{Account, Command, Ledger, QueueEntry};
use std::collections::{BTreeMap, BTreeSet};

/// Each window's queue as it was after the latest log entry.
#[derive(Debug, Default)]
pub(crate) struct FairnessChecker(BTreeMap<(BudgetId, WindowId), ObservedQueue>);

#[derive(Debug, Default)]
struct ObservedQueue {
    /// The queued requests, in order of arrival.
    waiting: Vec<(SessionId, QueueEntry)>,
    served: BTreeSet<(SessionId, PlaceId)>,
    /// The sessions that failed to respond to a round.
    silent: BTreeSet<SessionId>,
    /// Whether the latest entry skipped a request that the budget cannot satisfy.
    skipped_unsatisfiable: bool,
}

/// A test of whether the budget really cannot satisfy a queued request.
pub(crate) type IsUnsatisfiable<'a> = dyn Fn(BudgetId, SessionId, &QueueEntry) -> bool + 'a;

/// The kind of request that an entry skipped legitimately.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Skipped {
    None,
    Unsatisfiable,
}

impl FairnessChecker {
    /// Compares the queues before a log entry with those after it.
    ///
    /// `is_unsatisfiable` returns whether too little was unreserved for a request at some instant since it
    /// arrived.
    pub(crate) fn check(
        &mut self,
        ledger: &Ledger,
        command: &Command,
        is_unsatisfiable: &IsUnsatisfiable<'_>,
    ) -> Result<Skipped, Violation> {
        let mut result = Skipped::None;
        for (id, budget) in ledger.budgets() {
            let account = budget.current();
            let observed = self.0.entry((id, account.window().id)).or_default();
            let passed = observed.find_overtaken(account, id, command, is_unsatisfiable);
            if observed.skipped_unsatisfiable {
                result = Skipped::Unsatisfiable;
            }
            observed.update(account);
            if let Some((session, queued)) = passed {
                let what = format!("budget {id}: {queued:?} of session {session} was overtaken");
                return Err(Violation { id: "L3".to_owned(), what });
            }
        }
        Ok(result)
    }
}

impl ObservedQueue {
    /// Returns a request that is still queued although this entry served a later one.
    fn find_overtaken(
        &mut self,
        account: &Account,
        id: BudgetId,
        command: &Command,
        is_unsatisfiable: &IsUnsatisfiable<'_>,
    ) -> Option<(SessionId, QueueEntry)> {
        self.skipped_unsatisfiable = false;
        if !account.is_central() {
            return None;
        }
        let waiting: BTreeMap<_, _> =
            account.queue().map(|(session, queued)| ((session, queued.id), queued)).collect();
        let new = |served: &(SessionId, PlaceId)| !self.served.contains(served);
        let mut skipped = false;
        let passed = served(account).into_iter().filter(new).find_map(|served| {
            let known = self.waiting.iter().position(|(session, queued)| (*session, queued.id) == served);
            let is_last_call =
                known.is_some_and(|at| self.waiting[at].1.is_last_call) || has_last_call(command, id, served);
            let earlier = &self.waiting[..known.unwrap_or(self.waiting.len())];
            // A request that became a last call in this entry may have done so after the other was served.
            let is_silent = |session| account.central().is_some_and(|central| central.is_silent(session));
            let mut overtaken = earlier.iter().filter(|(session, queued)| {
                let stays = waiting.contains_key(&(*session, queued.id));
                let is_before = queued.is_last_call || !is_last_call;
                let was_silent = self.silent.contains(session) || is_silent(*session);
                let is_skippable = queued.is_last_call && is_unsatisfiable(id, *session, queued);
                skipped |= stays && is_before && is_skippable;
                stays && is_before && !was_silent && !is_skippable
            });
            overtaken.next().copied()
        });
        self.skipped_unsatisfiable = skipped;
        passed
    }

    fn update(&mut self, account: &Account) {
        let now: BTreeMap<_, _> =
            account.queue().map(|(session, queued)| ((session, queued.id), queued)).collect();
        self.waiting.retain_mut(|(session, queued)| {
            now.get(&(*session, queued.id)).map(|known| *queued = *known).is_some()
        });
        let known: BTreeSet<_> = self.waiting.iter().map(|(session, queued)| (*session, queued.id)).collect();
        self.waiting
            .extend(account.queue().filter(|(session, queued)| !known.contains(&(*session, queued.id))));
        self.served = served(account);
        let sessions = self.waiting.iter().map(|(session, _)| *session);
        let is_silent =
            |session: &SessionId| account.central().is_some_and(|central| central.is_silent(*session));
        self.silent = sessions.filter(is_silent).collect();
    }
}

fn served(account: &Account) -> BTreeSet<(SessionId, PlaceId)> {
    account.holdings().flat_map(|(session, held)| held.served.keys().map(move |id| (session, *id))).collect()
}

/// Returns whether `command` marks this request as a last call.
fn has_last_call(command: &Command, budget: BudgetId, (session, id): (SessionId, PlaceId)) -> bool {
    let Command::Sync(sync) = command else {
        return false;
    };
    let asks = sync.asks.iter().filter(|ask| sync.session == session && ask.budget == budget);
    asks.flat_map(|ask| &ask.places).any(|queued| queued.id == id && queued.is_last_call)
}
