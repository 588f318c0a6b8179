//! A history as checks look at it: operations with what came of them, each request with its bills, each fault from its beginning to its end.

use super::client_request::Sent;
use super::fault_intervals::{Struck, faults};
use super::limit_changes::Limits;
use super::{Expectations, MILLISECOND};
use crate::history::History;
use crate::history::event_values::{
    Answer, Billed, Books, Budget, Element, Elements, Ended, Fault, Limit, Plan, Register, Request,
    Revocation, Skipped, Sought, Span, Swap, Unit,
};
use crate::history::operations::{Operation, notes, operations, pairs};
use anyhow::{Result, ensure};
use serde::Deserialize;
use std::collections::BTreeMap;

/// Nodes report four times a second; whoever asks sooner after the last request does not see everything.
pub(super) const QUIET: u64 = 2_000 * MILLISECOND;
/// No books have more of anything: it is what readers of JSON can count to.
const AMOUNT_MAX: u64 = 1 << 53;

/// Everything that is known of a run.
#[derive(Debug)]
pub(crate) struct Case<'a> {
    pub(crate) expectations: &'a Expectations,
    pub(crate) plan: Plan,
    /// In the order in which they began.
    pub(crate) requests: Vec<Sent>,
    pub(crate) budgets: BTreeMap<String, Limited>,
    pub(crate) revocations: Vec<Operation<Revocation, Revocation>>,
    pub(crate) reads: Vec<Touch>,
    pub(crate) writes: Vec<Touch>,
    pub(crate) swaps: Vec<Swapping>,
    pub(crate) adds: Vec<Operation<Element, serde::de::IgnoredAny>>,
    pub(crate) finds: Vec<Operation<Element, Sought>>,
    pub(crate) lists: Vec<Operation<serde::de::IgnoredAny, Elements>>,
    pub(crate) faults: Vec<Struck>,
    pub(crate) skipped: Vec<Skipped>,
    /// What was not done, though this machine lacks nothing: where that was said, and why.
    pub(crate) failures: Vec<(usize, Skipped)>,
    /// What could not be mended: where that was said, and why.
    pub(crate) unmended: Vec<(usize, Fault)>,
    /// Processes that ended by themselves.
    pub(crate) ended: Vec<(usize, Ended)>,
    /// What processes say of their own mistakes.
    pub(crate) mistakes: Vec<(usize, Ended)>,
    /// Processes that were sent a snapshot, each time.
    pub(crate) snapshots: Vec<(usize, Ended)>,
    pub(crate) unsent: Vec<Unsent>,
}

/// A read or a write of a register.
pub(crate) type Touch = Operation<Register, Register>;
/// A compare-and-set.
pub(crate) type Swapping = Operation<Swap, Swap>;

/// A request on a bill that nobody sent: where that was said, and its id.
pub(crate) type Unsent = (usize, String);

/// A budget, with its limits and what the ledger said of it.
#[derive(Debug)]
pub(crate) struct Limited {
    pub(crate) spec: Budget,
    pub(crate) limits: Limits,
    /// In the order of time.
    pub(crate) books: Vec<Operation<Named, Books>>,
    /// Answers about it that no books can be: where they were asked for.
    pub(crate) nonsense: Vec<usize>,
    /// When the last of its requests had ended, by what clients heard and providers billed.
    pub(crate) idle_since: u64,
}

/// What the ledger says of a budget.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
enum Told {
    Books(Books),
    Nonsense(serde::de::IgnoredAny),
}

impl Told {
    /// A counter that went below zero is a number, too, and none that could be added to others.
    fn books(self) -> Option<Books> {
        let Self::Books(books) = self else { return None };
        let Books { limit, used, granted, free, in_doubt, crash_charged, overrun, overspend, excess, .. } =
            books;
        let amounts = [limit, used, granted, free, in_doubt, crash_charged, overrun, overspend, excess];
        amounts.iter().all(|amount| *amount <= AMOUNT_MAX).then_some(books)
    }
}

/// A value of which only the budget matters.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Named {
    pub(crate) budget: String,
}

impl<'a> Case<'a> {
    /// Reads a history.
    ///
    /// # Errors
    /// Says which event contradicts README.md, or others.
    pub(crate) fn read(history: &History, expectations: &'a Expectations) -> Result<Self> {
        let pairs = pairs(history)?;
        let plans: Vec<(usize, Plan)> = notes(history, "plan")?;
        let skipped: Vec<(usize, Skipped)> = notes(history, "skip")?;
        let heals = operations(history, &pairs, "heal")?;
        let (requests, unsent) = requests(operations(history, &pairs, "request")?, notes(history, "bill")?)?;
        let plan = plans.into_iter().map(|(_, plan)| plan).next().unwrap_or_default();
        let recovery = expectations.recovery_max_ms * MILLISECOND;
        let breaks = operations(history, &pairs, "break")?;
        let faults = faults(&breaks, &heals, (&requests, recovery), plan.nodes.len());
        let mut budgets = budgets(
            operations(history, &pairs, "budget")?,
            &operations(history, &pairs, "limit")?,
            operations(history, &pairs, "explain")?,
        )?;
        for sent in &requests {
            let last = sent.bills.iter().filter_map(|bill| bill.to).chain(sent.call.heard).max();
            for name in sent.call.asked.needs.keys() {
                if let Some(budget) = budgets.get_mut(name) {
                    budget.idle_since = budget.idle_since.max(last.unwrap_or_default());
                }
            }
        }
        Ok(Self {
            expectations,
            plan,
            requests,
            unsent,
            budgets,
            revocations: operations(history, &pairs, "revoke")?,
            reads: operations(history, &pairs, "read")?,
            writes: operations(history, &pairs, "write")?,
            swaps: operations(history, &pairs, "cas")?,
            adds: operations(history, &pairs, "add")?,
            finds: operations(history, &pairs, "find")?,
            lists: operations(history, &pairs, "list")?,
            faults,
            unmended: heals.iter().filter_map(|heal| Some((heal.place, heal.refused()?.clone()))).collect(),
            failures: notes(history, "failure")?,
            ended: notes(history, "ended")?,
            mistakes: notes(history, "mistake")?,
            snapshots: notes(history, "snapshot")?,
            skipped: skipped.into_iter().map(|(_, skipped)| skipped).collect(),
        })
    }

    /// Requests that a budget limits, with what each needs of it.
    pub(crate) fn limited_by<'c>(&'c self, budget: &str) -> impl Iterator<Item = (&'c Sent, u64)> {
        let need = move |sent: &'c Sent| Some((sent, *sent.call.asked.needs.get(budget)?));
        self.requests.iter().filter_map(need)
    }

    /// What the ledger says to be in doubt, if anything can be.
    pub(crate) fn in_doubt_by(&self, books: &Books) -> u64 {
        if self.faults.iter().any(Struck::leaves_doubt) { books.in_doubt } else { 0 }
    }

    /// Whether something befell its node or its provider while a request ran, until then: an attempt may have failed that is on no bill.
    pub(crate) fn is_troubled(&self, sent: &Sent, until: u64) -> bool {
        self.faults.iter().any(|fault| fault.troubles(sent) && fault.touches(sent.call.began, until))
    }
}

impl Limited {
    /// Whether it counts what is spent, for ever: then everything that was ever billed is in its books.
    pub(crate) fn counts_for_ever(&self) -> bool {
        self.spec.span == Span::Lifetime && self.spec.unit != Unit::Permits
    }

    /// The ledger's last word.
    pub(crate) fn last_books(&self) -> Option<(&Operation<Named, Books>, &Books)> {
        self.books.iter().rev().find_map(|read| Some((read, read.done()?)))
    }

    /// The same, if everything that was ever charged is in it: of a budget for ever, and when nobody used it any more.
    pub(crate) fn final_books(&self) -> Option<&Books> {
        let (read, books) = self.last_books().filter(|_| self.counts_for_ever())?;
        (self.idle_since.saturating_add(QUIET) <= read.began).then_some(books)
    }
}

/// Each with its bills, and whatever is on a bill and was sent by nobody.
fn requests(
    calls: Vec<Operation<Request, Answer>>,
    bills: Vec<(usize, Billed)>,
) -> Result<(Vec<Sent>, Vec<Unsent>)> {
    let mut sent: Vec<Sent> = calls.into_iter().map(|call| Sent { call, bills: Vec::new() }).collect();
    let mut places = BTreeMap::new();
    for (place, request) in sent.iter().enumerate() {
        let id = request.call.asked.id.clone();
        ensure!(places.insert(id, place).is_none(), "two requests are called {}", request.call.asked.id);
    }
    let mut unsent = Vec::new();
    for (place, bill) in bills {
        match places.get(&bill.id) {
            Some(request) => sent[*request].bills.push(bill),
            None => unsent.push((place, bill.id)),
        }
    }
    Ok((sent, unsent))
}

fn budgets(
    made: Vec<Operation<Budget, serde::de::IgnoredAny>>,
    changes: &[Operation<Limit, serde::de::IgnoredAny>],
    reads: Vec<Operation<Named, Told>>,
) -> Result<BTreeMap<String, Limited>> {
    let mut budgets = BTreeMap::new();
    for made in made.into_iter().filter(Operation::may_be_done) {
        let (name, limits) = (made.asked.budget.clone(), Limits::new(made.asked.limit));
        let budget =
            Limited { spec: made.asked, limits, books: Vec::new(), nonsense: Vec::new(), idle_since: 0 };
        ensure!(budgets.insert(name.clone(), budget).is_none(), "two budgets are called {name}");
    }
    for change in changes.iter().filter(|change| change.may_be_done()) {
        let Some(budget) = budgets.get_mut(&change.asked.budget) else {
            anyhow::bail!("event {}: nobody made budget {}", change.place, change.asked.budget)
        };
        budget.limits.change(change.asked.limit, change.began, change.ended());
    }
    for read in reads {
        let Some(budget) = budgets.get_mut(&read.asked.budget) else { continue };
        let is_answered = read.done().is_some();
        let read = read.told(Told::books);
        if is_answered && read.done().is_none() {
            budget.nonsense.push(read.place);
        }
        budget.books.push(read);
    }
    Ok(budgets)
}
