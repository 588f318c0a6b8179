//! A history indexed for the checkers: operations by type, requests with their bills, and faults as
//! intervals.

use super::fault_intervals::{FaultInterval, faults};
use super::possible_limits_over_time::Limits;
use super::request_joined_with_bill::ClientRequest;
use super::{Expectations, MILLISECOND};
use crate::history::History;
use crate::history::event_payload_types::{
    Balance, BillEntry, Budget, Element, Elements, Fault, FindResult, JobBooks, Limit, Plan, ProcessEvent,
    Register, Request, Response, Revocation, Skipped, Span, Swap, Unit,
};
use crate::history::pair_invocations_with_completions::{Operation, operations, pairs, standalone_events};
use anyhow::{Result, ensure};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The idle time after which a balance includes every charge. Nodes report four times a second.
pub(super) const QUIET: u64 = 2_000 * MILLISECOND;
/// The largest plausible amount in a balance. JSON readers cannot count beyond it exactly.
const AMOUNT_MAX: u64 = 1 << 53;

/// The parsed events of one run. Each `usize` in a pair is the event's index in the history.
#[derive(Debug)]
pub(crate) struct IndexedHistory<'a> {
    pub(crate) expectations: &'a Expectations,
    pub(crate) plan: Plan,
    /// The chat requests, in order of invocation.
    pub(crate) requests: Vec<ClientRequest>,
    pub(crate) budgets: BTreeMap<String, BudgetHistory>,
    pub(crate) revocations: Vec<Operation<Revocation, Revocation>>,
    pub(crate) reads: Vec<RegisterOp>,
    pub(crate) writes: Vec<RegisterOp>,
    pub(crate) swaps: Vec<CasOp>,
    pub(crate) adds: Vec<Operation<Element, serde::de::IgnoredAny>>,
    pub(crate) finds: Vec<Operation<Element, FindResult>>,
    pub(crate) lists: Vec<Operation<serde::de::IgnoredAny, Elements>>,
    /// The calls that created batches, each with its HTTP status.
    pub(crate) batches: Vec<Operation<serde::de::IgnoredAny, Option<u16>>>,
    pub(crate) job_books: Vec<(usize, JobBooks)>,
    pub(crate) faults: Vec<FaultInterval>,
    pub(crate) skipped: Vec<Skipped>,
    /// Steps that failed although this machine supports them.
    pub(crate) failures: Vec<(usize, Skipped)>,
    /// Faults that could not be healed. Their `detail` holds the error.
    pub(crate) unhealed: Vec<(usize, Fault)>,
    /// Process exits that no nemesis forced with SIGKILL.
    pub(crate) ended: Vec<(usize, ProcessEvent)>,
    /// Log lines that report a panic or a diverged replica.
    pub(crate) fatal_logs: Vec<(usize, ProcessEvent)>,
    /// Log lines that report an installed snapshot.
    pub(crate) snapshots: Vec<(usize, ProcessEvent)>,
    pub(crate) unsent: Vec<UnmatchedBill>,
}

/// A read or write of a register.
pub(crate) type RegisterOp = Operation<Register, Register>;
/// A compare-and-set of a register.
pub(crate) type CasOp = Operation<Swap, Swap>;

/// A bill entry that matches no request: its index in the history and its request id.
pub(crate) type UnmatchedBill = (usize, String);

/// A budget with its limit changes and the reads of its balance.
#[derive(Debug)]
pub(crate) struct BudgetHistory {
    pub(crate) spec: Budget,
    pub(crate) limits: Limits,
    /// The `explain` operations, in order of invocation.
    pub(crate) reads: Vec<Operation<BudgetName, Balance>>,
    /// The history indices of the reads that returned a malformed balance.
    pub(crate) malformed: Vec<usize>,
    /// The time at which its last request ended, for both the client and the provider.
    pub(crate) idle_since: u64,
    /// The position of each of its requests in [`IndexedHistory::requests`], and the amount that it reserves.
    needs: Vec<(usize, u64)>,
}

/// The ledger's response to an `explain` operation.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
enum ExplainResponse {
    Balance(Balance),
    Malformed(serde::de::IgnoredAny),
}

impl ExplainResponse {
    /// Returns the balance if it is plausible. A counter that wrapped below zero parses as a number, but
    /// would overflow the checkers' sums.
    fn into_balance(self) -> Option<Balance> {
        let Self::Balance(balance) = self else { return None };
        let Balance {
            limit, used, granted, free, in_doubt, crash_charged, overrun, overspend, excess, ..
        } = balance;
        let amounts = [limit, used, granted, free, in_doubt, crash_charged, overrun, overspend, excess];
        amounts.iter().all(|amount| *amount <= AMOUNT_MAX).then_some(balance)
    }
}

/// The input of an `explain` operation.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct BudgetName {
    pub(crate) budget: String,
}

impl<'a> IndexedHistory<'a> {
    /// Parses and indexes a history.
    ///
    /// # Errors
    /// Fails if an event does not have the format in jepsen/README.md, or contradicts another event.
    pub(crate) fn read(history: &History, expectations: &'a Expectations) -> Result<Self> {
        let pairs = pairs(history)?;
        let plans: Vec<(usize, Plan)> = standalone_events(history, "plan")?;
        let skipped: Vec<(usize, Skipped)> = standalone_events(history, "skip")?;
        let heals = operations(history, &pairs, "heal")?;
        let (requests, unsent) =
            requests(operations(history, &pairs, "request")?, standalone_events(history, "bill")?)?;
        let plan = plans.into_iter().map(|(_, plan)| plan).next().unwrap_or_default();
        let recovery = expectations.recovery_max_ms * MILLISECOND;
        let breaks = operations(history, &pairs, "break")?;
        let faults = faults(&breaks, &heals, (&requests, recovery), plan.nodes.len());
        let mut budgets = budgets(
            operations(history, &pairs, "budget")?,
            &operations(history, &pairs, "limit")?,
            operations(history, &pairs, "explain")?,
        )?;
        for (position, request) in requests.iter().enumerate() {
            let last = request.bills.iter().filter_map(|bill| bill.to).chain(request.op.completed).max();
            for (name, need) in &request.op.input.needs {
                if let Some(budget) = budgets.get_mut(name) {
                    budget.idle_since = budget.idle_since.max(last.unwrap_or_default());
                    budget.needs.push((position, *need));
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
            batches: operations(history, &pairs, "batch")?,
            job_books: standalone_events(history, "jobs")?,
            faults,
            unhealed: heals.iter().filter_map(|heal| Some((heal.index, heal.failure()?.clone()))).collect(),
            failures: standalone_events(history, "failure")?,
            ended: standalone_events(history, "ended")?,
            fatal_logs: standalone_events(history, "mistake")?,
            snapshots: standalone_events(history, "snapshot")?,
            skipped: skipped.into_iter().map(|(_, skipped)| skipped).collect(),
        })
    }

    /// Returns the requests that `budget` limits, each with the amount that it reserves.
    pub(crate) fn limited_by(&self, budget: &str) -> impl Iterator<Item = (&ClientRequest, u64)> {
        let needs = self.budgets.get(budget).into_iter().flat_map(|budget| &budget.needs);
        needs.map(|(position, need)| (&self.requests[*position], *need))
    }

    /// Returns a balance's amount in doubt, or 0 if no fault can have left anything in doubt.
    pub(crate) fn in_doubt_by(&self, balance: &Balance) -> u64 {
        if self.faults.iter().any(FaultInterval::leaves_doubt) { balance.in_doubt } else { 0 }
    }

    /// Returns whether a fault affected a request's node or provider between its invocation and `until`. If
    /// so, an attempt may have failed without being billed.
    pub(crate) fn met_fault(&self, request: &ClientRequest, until: u64) -> bool {
        self.faults.iter().any(|fault| fault.may_fail(request) && fault.overlaps(request.op.began, until))
    }
}

impl BudgetHistory {
    /// Returns whether the budget counts spend and never resets, so that its balance includes every bill.
    pub(crate) fn is_lifetime(&self) -> bool {
        self.spec.span == Span::Lifetime && self.spec.unit != Unit::Permits
    }

    /// Returns the last successful read and its balance.
    pub(crate) fn last_balance(&self) -> Option<(&Operation<BudgetName, Balance>, &Balance)> {
        self.reads.iter().rev().find_map(|read| Some((read, read.done()?)))
    }

    /// Returns the last balance if it includes every charge. That requires a lifetime budget that had been
    /// idle for [`QUIET`].
    pub(crate) fn final_balance(&self) -> Option<&Balance> {
        let (read, balance) = self.last_balance().filter(|_| self.is_lifetime())?;
        (self.idle_since.saturating_add(QUIET) <= read.began).then_some(balance)
    }
}

/// Joins requests with their bill entries, and also returns the entries that match no request.
fn requests(
    calls: Vec<Operation<Request, Response>>,
    bills: Vec<(usize, BillEntry)>,
) -> Result<(Vec<ClientRequest>, Vec<UnmatchedBill>)> {
    let mut joined: Vec<ClientRequest> =
        calls.into_iter().map(|op| ClientRequest { op, bills: Vec::new() }).collect();
    let mut indices = BTreeMap::new();
    for (index, request) in joined.iter().enumerate() {
        let id = request.op.input.id.clone();
        ensure!(indices.insert(id, index).is_none(), "two requests are called {}", request.op.input.id);
    }
    let mut unsent = Vec::new();
    for (index, bill) in bills {
        match indices.get(&bill.id) {
            Some(position) => joined[*position].bills.push(bill),
            None => unsent.push((index, bill.id)),
        }
    }
    Ok((joined, unsent))
}

fn budgets(
    created: Vec<Operation<Budget, serde::de::IgnoredAny>>,
    changes: &[Operation<Limit, serde::de::IgnoredAny>],
    reads: Vec<Operation<BudgetName, ExplainResponse>>,
) -> Result<BTreeMap<String, BudgetHistory>> {
    let mut budgets = BTreeMap::new();
    for created in created.into_iter().filter(Operation::may_be_done) {
        let (name, limits) = (created.input.budget.clone(), Limits::new(created.input.limit));
        let budget = BudgetHistory {
            spec: created.input,
            limits,
            reads: Vec::new(),
            malformed: Vec::new(),
            idle_since: 0,
            needs: Vec::new(),
        };
        ensure!(budgets.insert(name.clone(), budget).is_none(), "two budgets are called {name}");
    }
    for change in changes.iter().filter(|change| change.may_be_done()) {
        let Some(budget) = budgets.get_mut(&change.input.budget) else {
            anyhow::bail!("event {}: budget {} was never created", change.index, change.input.budget)
        };
        budget.limits.change(change.input.limit, change.began, change.ended());
    }
    for read in reads {
        let Some(budget) = budgets.get_mut(&read.input.budget) else { continue };
        let is_answered = read.done().is_some();
        let read = read.map_output(ExplainResponse::into_balance);
        if is_answered && read.done().is_none() {
            budget.malformed.push(read.index);
        }
        budget.reads.push(read);
    }
    Ok(budgets)
}
