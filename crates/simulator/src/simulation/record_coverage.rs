//! Records the coverage states that a run reaches. Nothing here affects the simulated system.

use crate::node_and_request_state::node_state::Node;
use crate::plans::plan_format::{boot_id, budget_index, node_id};
use crate::simulation::world_state::World;
use crate::states_a_campaign_must_reach::Reached;
use quorate_domain::{Amount, BudgetId, Round, SessionId};
use quorate_ledger::{
    Budget, BudgetReport, Command, Evidence, GrantResponse, HolderState, HoldingReport, Outcome, QueueEntry,
    Reserve, Session, SpendingReport, Watermark,
};
use std::cmp::Ordering;
use std::collections::BTreeSet;

impl World {
    /// Records changes of central mode and the results of rounds, after a log entry.
    pub(crate) fn cover_central_mode(&mut self, before: &BTreeSet<BudgetId>, command: &Command) {
        let after = self.log.ledger.central().clone();
        let mut reached = Vec::new();
        reached.extend(after.difference(before).map(|_| Reached::CentralMode));
        reached.extend(before.difference(&after).map(|_| Reached::BackToSlices));
        for account in after.iter().filter_map(|id| Some(self.log.ledger.budget(*id)?.current())) {
            let tally =
                account.evidence_from(Round::default()).next().filter(|_| !account.is_round_under_way());
            reached.extend(tally.map(|tally| {
                if tally.doubtful().next().is_none() { Reached::LaterRound } else { Reached::FirstRound }
            }));
        }
        if let Command::Sync(sync) = command {
            let is_still_asked = |report: &&SpendingReport| {
                let account = self.log.ledger.budget(report.budget).and_then(|it| it.account(report.window));
                report.heard.is_some() && account.is_some_and(|it| it.awaits_ack(sync.session))
            };
            reached.extend(sync.reports.iter().filter(is_still_asked).map(|_| Reached::AnswerDidNotCount));
        }
        let rolled = sync_rolls(command) && self.nodes.iter().any(Node::has_queue);
        reached.extend(rolled.then_some(Reached::RolledWithLine));
        reached.into_iter().for_each(|state| self.coverage.reach(state));
    }

    /// Records whether a lost command was a response to a round.
    pub(crate) fn cover_lost_message(&mut self, command: &Command) {
        let Command::Sync(sync) = command else { return };
        self.coverage.reach_if(sync.reports.iter().any(|report| report.heard.is_some()), Reached::AnswerLost);
    }

    /// Records whether the leader is lost during a round, which the next leader must continue.
    pub(crate) fn cover_leader_loss(&mut self) {
        let ledger = &self.log.ledger;
        let mut central = ledger.central().iter().filter_map(|id| ledger.budget(*id));
        if central.any(|budget| budget.current().is_round_under_way()) {
            self.coverage.reach(Reached::LeaderChangedInRound);
        }
    }

    pub(crate) fn cover_grants(&mut self, outcome: &Outcome) {
        let Outcome::Synced { answers } = outcome else { return };
        let is_ahead = |answer: &GrantResponse| match answer {
            GrantResponse::Holds { view, .. } => view.window.id.start() > self.log.ledger.time(),
            GrantResponse::WindowOver { .. } | GrantResponse::UnknownBudget { .. } => false,
        };
        self.coverage.reach_if(answers.iter().any(is_ahead), Reached::GrantedAhead);
    }

    /// Returns whether too little was unreserved for a queued request at some instant since it arrived, apart
    /// from the grants of dead and silent sessions. Also returns `true` if the request has left its node's
    /// queue.
    ///
    /// `written_off` has the silent sessions' grants that the latest entry removed. The request has observed
    /// its budget only before that entry.
    pub(crate) fn is_unsatisfiable(
        &self,
        budget: BudgetId,
        session: SessionId,
        queued: &QueueEntry,
        written_off: &[(SessionId, BudgetId, Amount)],
    ) -> bool {
        let node = self.nodes.iter().find(|node| node.session() == Some(session));
        let Some(number) = node.and_then(|node| node.queued.get(&queued.id)) else { return true };
        let index = budget_index(budget);
        let is_unknown = |holding: &&HoldingReport| holding.state != HolderState::Live;
        let report = self.log.ledger.report(budget);
        let held = |report: BudgetReport| -> u64 {
            report.holdings.iter().filter(is_unknown).map(|holding| holding.outstanding.get()).sum()
        };
        let removed = written_off.iter().filter(|(_, id, _)| *id == budget).map(|(.., amount)| amount.get());
        let in_doubt = report.map_or(0, held) + removed.sum::<u64>();
        let least = self.requests[*number].least(index);
        least.is_some_and(|least| least < i128::from(queued.need.get()) + i128::from(in_doubt))
    }

    /// Returns each rate limit that has queued requests, with its limit including refills.
    pub(crate) fn queued_rate_limits(&self) -> Vec<(BudgetId, Amount)> {
        let is_bucket = |budget: &&Budget| budget.spec().kind.refill().is_some();
        let budgets =
            self.log.ledger.central().iter().filter_map(|id| Some((*id, self.log.ledger.budget(*id)?)));
        let waited = budgets.filter(|(_, it)| is_bucket(it) && it.current().queue_len() > 0);
        waited.map(|(id, budget)| (id, budget.limit())).collect()
    }

    /// Records refills and debt of the rate limits in `before`, after a log entry.
    pub(crate) fn cover_rate_limits(&mut self, before: &[(BudgetId, Amount)]) {
        let limit = |id: BudgetId| self.log.ledger.budget(id).map(Budget::limit);
        if before.iter().any(|(id, before)| limit(*id).is_some_and(|now| now > *before)) {
            self.coverage.reach(Reached::LeakedWithLine);
        }
        let is_in_debt = |id: &BudgetId| {
            let bucket = self.log.ledger.budget(*id).filter(|it| it.spec().reserve == Reserve::Estimate);
            bucket.is_some_and(|it| {
                let spent = it.current().used().saturating_add(it.current().overrun());
                spent > it.limit()
            })
        };
        self.coverage.reach_if(before.iter().any(|(id, _)| is_in_debt(id)), Reached::WaitedForDebt);
    }

    /// Records whether a command is late or ends earlier sessions, before it is applied. Also checks the
    /// watermarks with which a session is opened (I6).
    pub(crate) fn inspect_message(&mut self, index: usize, command: &Command) {
        match command {
            Command::Sync(sync) => {
                let known = self.log.ledger.session(sync.session).map(|record| record.sequence);
                match known.map(|known| sync.sequence.cmp(&known)) {
                    Some(Ordering::Less) => self.coverage.reach(Reached::OldMessage),
                    Some(Ordering::Equal) => self.coverage.reach(Reached::SameMessage),
                    Some(Ordering::Greater) | None => {}
                }
            }
            Command::OpenSession(open) => {
                let ledger = &self.log.ledger;
                if open.previous != ledger.latest_session(open.node)
                    && open.boot != boot_id(index, self.nodes[index].boot)
                {
                    self.coverage.reach(Reached::StaleOpening);
                }
                let is_own = |record: &Session| record.node == node_id(index);
                let held = ledger.sessions().filter(|(_, record)| is_own(record)).any(|(session, record)| {
                    record.holds.iter().any(|(budget, window)| {
                        let account = ledger.budget(*budget).and_then(|it| it.account(*window));
                        account
                            .and_then(|it| it.holding(session))
                            .is_some_and(|it| !it.outstanding().is_zero())
                    })
                });
                if !held {
                    return;
                }
                let Evidence::Intact { marks, .. } = &open.evidence else {
                    return self.coverage.reach(Reached::CrashWithoutJournal);
                };
                let is_clamped = |mark: &Watermark| {
                    let account = self.log.ledger.budget(mark.budget).and_then(|it| it.account(mark.window));
                    let holding = account.and_then(|it| it.holding(mark.session));
                    holding.is_some_and(|it| mark.spent_bound > it.granted.saturating_sub(it.returned))
                };
                let begins_late = |mark: &Watermark| {
                    self.oracle.begins_after_crash(mark) && mark.window.start() <= self.log.ledger.time()
                };
                if self.nodes[index].disk.written().any(begins_late) {
                    self.coverage.reach(Reached::DiedBeforeItBegan);
                }
                if let Err(broken) = self.oracle.check_marks(marks) {
                    self.violation.get_or_insert(broken);
                }
                self.coverage.reach_if(marks.iter().any(is_clamped), Reached::Clamped);
                self.coverage.reach(Reached::CrashWithJournal);
            }
            Command::Tick
            | Command::PutBudget(_)
            | Command::RemoveBudget { .. }
            | Command::CloseSession { .. }
            | Command::ExpireSession { .. }
            | Command::Resolve(_)
            | Command::PutTimeZone(_)
            | Command::PutTemplate(_)
            | Command::Increase(_)
            | Command::PutBudgets(_)
            | Command::OpenJob(_)
            | Command::AttachJob { .. }
            | Command::SettleJob(_)
            | Command::SyncDirectly(_)
            | Command::GoOn { .. } => {}
            Command::TellMarks(_) => self.coverage.reach(Reached::ToldInParts),
            Command::MeetEndUser(meet) | Command::MeetEndUserOf(meet, _) => self.cover_provisioning(meet),
        }
    }
}

/// Returns whether a command asks for a grant for queued requests of a node that has no account yet.
fn sync_rolls(command: &Command) -> bool {
    let Command::Sync(sync) = command else { return false };
    sync.asks.iter().any(|ask| ask.window.is_none() && !ask.places.is_empty())
}
