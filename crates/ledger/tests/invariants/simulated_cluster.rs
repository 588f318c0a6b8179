//! A model cluster: a ledger, its nodes, the messages in transit, and the true bills that the invariants are
//! checked against.

use super::simulated_node::{BUDGET, LocalAccount, Node, Request};
use quorate_domain::{Amount, BootId, LogTime, NodeId, PlaceId, SessionId, Subject, Unit, WindowId};
use quorate_ledger::*;
use std::collections::BTreeMap;

const QUEUE_MAX: usize = 6;

/// The way in which a message is delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    Answered,
    /// The message is applied, and its response is lost. A copy may arrive later.
    AnswerLost,
    /// The message is applied, and its response is delayed, so that others may overtake it.
    AnswerLate,
    /// The message is not applied now, but may arrive later.
    Late,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// A request arrives and queues.
    Arrive { node: usize, need: u64 },
    /// A node requests a grant for its queue, plus `extra`.
    RequestGrant { node: usize, extra: u64, delivery: Delivery },
    /// A node starts or stops reporting rounds as overdue.
    ToggleOverdue { node: usize },
    /// The wait timeout expires for a node's first request that is not yet a last call.
    LastCall { node: usize },
    /// A node's first request gives up.
    Leave { node: usize },
    /// A node reads its replica.
    ReadReplica { node: usize },
    /// A node serves one queued request.
    Serve { node: usize },
    /// A node reserves from its grant, after raising its watermark by `headroom` beyond.
    Reserve { node: usize, size: u64, headroom: u64 },
    /// A request ends, and its provider bills `spent` of the reservation.
    Settle { node: usize, spent: u64 },
    /// A provider bills more than was reserved. The overrun is journalled before the response ends.
    Overrun { node: usize, size: u64 },
    /// A node without a quorum journals an amount and spends it without a grant.
    Overspend { node: usize, size: u64 },
    /// A node reports, and acknowledges any recall round.
    Report { node: usize, delivery: Delivery },
    /// An old message arrives again.
    Redeliver { which: usize },
    /// A delayed response arrives.
    DeliverResponse { which: usize },
    /// An `OpenSession` command arrives again, perhaps from an earlier process.
    Reopen { which: usize },
    /// A node returns its unused grants.
    Return { node: usize },
    /// A node crashes and restarts with its journal. Providers bill all requests in flight.
    Restart { node: usize },
    /// A node dies and its journal is gone.
    LoseDisk { node: usize },
    /// A running node is declared dead.
    Expire { node: usize },
    /// Log time passes.
    Pass { millis: u64 },
    /// The limit is raised.
    Raise { by: u64 },
}

/// A delayed response, with its grant requests.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Late {
    session: SessionId,
    asks: Vec<GrantRequest>,
    answers: Vec<GrantResponse>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cluster {
    pub(crate) ledger: Ledger,
    at: u64,
    kind: Kind,
    limit: u64,
    pub(crate) nodes: Vec<Node>,
    copies: Vec<Sync>,
    late: Vec<Late>,
    openings: Vec<OpenSession>,
    /// The true bill of each window.
    billed: BTreeMap<WindowId, u64>,
    /// The part of the bill above reservations.
    overran: BTreeMap<WindowId, u64>,
    /// The part of the bill for requests that a crash cut off.
    cut_off: BTreeMap<WindowId, u64>,
    /// Whether a disk was lost or a session expired. Either may lose the only record of an overrun.
    lost_evidence: bool,
    /// The first violation found.
    broken: Option<String>,
}

/// The result of a check. An error starts with the id of the broken invariant.
pub(crate) type Verdict = Result<(), String>;

fn ensure(holds: bool, text: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(text()) }
}

impl Cluster {
    pub(crate) fn new(kind: Kind, limit: u64, n_nodes: usize) -> Self {
        let mut cluster = Self {
            ledger: Ledger::default(),
            at: 1,
            kind,
            limit,
            nodes: (0..n_nodes).map(|_| Node::default()).collect(),
            copies: vec![],
            late: vec![],
            openings: vec![],
            billed: BTreeMap::new(),
            overran: BTreeMap::new(),
            cut_off: BTreeMap::new(),
            lost_evidence: false,
            broken: None,
        };
        cluster.raise(0);
        (0..n_nodes).for_each(|node| cluster.open(node, Evidence::Intact { generation: 1, marks: vec![] }));
        cluster
    }

    pub(crate) fn take(&mut self, step: &Step) {
        match *step {
            Step::Arrive { node, need } => self.arrive(node, need),
            Step::RequestGrant { node, extra, delivery } => self.ask(node, extra, delivery),
            Step::ToggleOverdue { node } => self.nodes[node].flags_overdue ^= true,
            Step::LastCall { node } => {
                let mut waiting = self.nodes[node].queue.iter_mut();
                waiting
                    .find(|request| !request.is_last_call)
                    .into_iter()
                    .for_each(|it| it.is_last_call = true);
            }
            Step::Leave { node } => self.nodes[node].leave(),
            Step::ReadReplica { node } => self.nodes[node].read_replica(&self.ledger),
            Step::Serve { node } => self.nodes[node].serve(),
            Step::Reserve { node, size, headroom } => self.nodes[node].reserve(size, headroom),
            Step::Settle { node, spent } => self.settle(node, spent),
            Step::Overrun { node, size } => self.overrun(node, size),
            Step::Overspend { node, size } => self.nodes[node].overspent += size,
            Step::Report { node, delivery } => self.report(node, delivery),
            Step::Redeliver { which } => self.redeliver(which),
            Step::DeliverResponse { which } => self.deliver_response(which),
            Step::Reopen { which } => self.reopen(which),
            Step::Return { node } => self.nodes[node].accounts.values_mut().for_each(LocalAccount::give_back),
            Step::Restart { node } => self.restart(node),
            Step::LoseDisk { node } => self.lose_disk(node),
            Step::Expire { node } => self.expire(node),
            Step::Pass { millis } => self.at += millis,
            Step::Raise { by } => self.raise(by),
        }
    }

    fn apply(&mut self, command: Command) -> Outcome {
        let before = self.ledger.clone();
        let outcome = self.ledger.apply(LogTime::from_millis(self.at), command);
        let is_balanced = self.ledger.validate().map_err(|violation| format!("I1: {violation}"));
        let holds = is_balanced.and_then(|()| check_that_nothing_decreases(&before, &self.ledger));
        self.broken = self.broken.take().or(holds.err());
        outcome
    }

    fn raise(&mut self, by: u64) {
        self.limit += by;
        let subject = Subject::User("ann".parse().unwrap());
        let (unit, kind, limit) = (Unit::Tokens, self.kind.clone(), Amount::new(self.limit));
        let (auto_resolve, reserve) = (AutoResolve::Never, Reserve::Bound);
        let spec = BudgetSpec { subject, unit, kind, limit, auto_resolve, reserve };
        self.apply(Command::PutBudget(PutBudget { spec, expected: Expected::Any }));
    }

    fn open(&mut self, node: usize, evidence: Evidence) {
        self.nodes[node].boot += 1;
        let boot = BootId::new(self.nodes[node].boot);
        let id = NodeId::new(node as u64);
        let open = OpenSession { node: id, boot, previous: self.ledger.latest_session(id), evidence };
        self.openings.push(open.clone());
        let Outcome::SessionOpened { session } = self.apply(Command::OpenSession(open)) else { panic!() };
        self.nodes[node] = self.nodes[node].restarted(session);
    }

    fn arrive(&mut self, node: usize, need: u64) {
        let unreserved = self.unreserved();
        if self.nodes[node].queue.len() < QUEUE_MAX {
            self.nodes[node].arrive(need, unreserved);
        }
    }

    fn ask(&mut self, node: usize, extra: u64, delivery: Delivery) {
        let ask = self.nodes[node].ask(extra);
        let sync = self.nodes[node].sync(vec![ask.clone()]);
        let Some(answers) = self.send(node, sync, delivery) else { return };
        self.nodes[node].apply_response(&ask, &answers[0]);
    }

    fn report(&mut self, node: usize, delivery: Delivery) {
        let sync = self.nodes[node].sync(vec![]);
        self.send(node, sync, delivery);
    }

    fn send(&mut self, node: usize, sync: Sync, delivery: Delivery) -> Option<Vec<GrantResponse>> {
        self.copies.push(sync.clone());
        if delivery == Delivery::Late {
            return None;
        }
        let (session, asks) = (sync.session, sync.asks.clone());
        match self.apply(Command::Sync(sync)) {
            Outcome::Synced { answers } => match delivery {
                Delivery::Answered => return Some(answers),
                Delivery::AnswerLate => self.late.push(Late { session, asks, answers }),
                Delivery::AnswerLost | Delivery::Late => {}
            },
            Outcome::Fenced if self.was_expired(session) => {
                if delivery == Delivery::Answered {
                    self.restart(node);
                }
            }
            reported @ (Outcome::Done
            | Outcome::BudgetStored { .. }
            | Outcome::SyncedDirectly { .. }
            | Outcome::SessionOpened { .. }
            | Outcome::Fenced
            | Outcome::Rejected(_)) => {
                self.record_violation(format!("I4: an honest node got {reported:?}"));
            }
        }
        None
    }

    /// Returns the numbers of messages and of responses that may still arrive.
    pub(crate) fn in_transit(&self) -> (usize, usize) {
        (self.copies.len(), self.late.len())
    }

    fn record_violation(&mut self, text: String) {
        self.broken.get_or_insert(text);
    }

    fn deliver_response(&mut self, which: usize) {
        if self.late.is_empty() {
            return;
        }
        let Late { session, asks, answers } = self.late.remove(which % self.late.len());
        let Some(node) = self.nodes.iter_mut().find(|node| node.session == session) else { return };
        for (ask, answer) in asks.iter().zip(&answers) {
            node.apply_response(ask, answer);
        }
    }

    /// Expires a node's session, which puts its grants in doubt. The node keeps running until it learns of
    /// this.
    fn expire(&mut self, node: usize) {
        self.lost_evidence = true;
        let session = self.nodes[node].session;
        if self.is_live(session) {
            self.apply(Command::ExpireSession { session });
        }
    }

    pub(crate) fn is_live(&self, session: SessionId) -> bool {
        self.ledger.session(session).is_some_and(|info| info.state == SessionState::Live)
    }

    fn was_expired(&self, session: SessionId) -> bool {
        self.lost_evidence && !self.is_live(session)
    }

    fn redeliver(&mut self, which: usize) {
        if let Some(sync) = self.copies.get(which % self.copies.len().max(1)).cloned() {
            self.apply(Command::Sync(sync));
        }
    }

    /// Repeats an `OpenSession` command, and checks that it does not end a later session.
    fn reopen(&mut self, which: usize) {
        let open = self.openings[which % self.openings.len()].clone();
        let latest = self.ledger.latest_session(open.node);
        let is_of_boot = self.ledger.session(latest).is_some_and(|info| info.boot == open.boot);
        let is_retry = is_of_boot && self.is_live(latest);
        let expected = if is_retry {
            Outcome::SessionOpened { session: latest }
        } else {
            Outcome::Rejected(Rejection::LaterSession { node: open.node, latest })
        };
        let mut unchanged = self.ledger.clone();
        let answer = self.apply(Command::OpenSession(open));
        unchanged.apply(LogTime::from_millis(self.at), Command::Tick);
        if answer != expected || unchanged != self.ledger {
            self.record_violation("G1: a stale OpenSession must change nothing".to_owned());
        }
    }

    fn settle(&mut self, node: usize, spent: u64) {
        if let Some((window, billed)) = self.nodes[node].settle(spent) {
            *self.billed.entry(window).or_default() += billed;
        }
    }

    fn overrun(&mut self, node: usize, size: u64) {
        let info = &mut self.nodes[node];
        let (Some(window), Some(local)) = (info.window, info.local()) else { return };
        if local.granted == 0 {
            // Without a grant, no request reached a provider.
            return;
        }
        local.overrun += size;
        *self.billed.entry(window).or_default() += size;
        *self.overran.entry(window).or_default() += size;
    }

    fn restart(&mut self, node: usize) {
        self.die(node);
        let mut marks = self.nodes[node].marks();
        let generation = self.nodes[node].boot + 1;
        // Every second journal is uploaded in two parts, and the first part is sent twice.
        let rest = if generation.is_multiple_of(2) {
            marks.split_off(marks.len().div_ceil(2))
        } else {
            std::mem::take(&mut marks)
        };
        let (id, boot) = (NodeId::new(node as u64), BootId::new(generation));
        for _ in 0..2 {
            self.apply(Command::TellMarks(UploadWatermarks { node: id, boot, marks: marks.clone() }));
        }
        self.open(node, Evidence::Intact { generation, marks: rest });
    }

    fn lose_disk(&mut self, node: usize) {
        self.die(node);
        self.lost_evidence = true;
        // Unreported overspend is lost with the disk, so the node continues from the ledger's total.
        self.nodes[node].overspent = self.reported_overspend(node);
        self.open(node, Evidence::Old(vec![]));
    }

    fn die(&mut self, node: usize) {
        for (window, local) in &self.nodes[node].accounts {
            *self.billed.entry(*window).or_default() += local.in_flight();
            *self.cut_off.entry(*window).or_default() += local.in_flight();
        }
    }

    // The true state, and the checks against it.

    pub(crate) fn is_all_billed(&self) -> bool {
        self.billed.values().sum::<u64>() == self.limit
    }

    pub(crate) fn in_doubt(&self) -> Amount {
        self.ledger.report(BUDGET).unwrap().in_doubt
    }

    pub(crate) fn crash_charged(&self) -> Amount {
        self.ledger.report(BUDGET).unwrap().crash_charged
    }

    /// Returns the pool plus the live sessions' grants that are not spent, reserved or designated. Any excess
    /// over the limit is deducted, because it must be covered first.
    fn unreserved(&self) -> u64 {
        let report = self.ledger.report(BUDGET).unwrap();
        let account = self.ledger.budget(BUDGET).unwrap().account(report.window.id);
        let at = |node| account.map_or(0, |account| self.unreserved_at(node, account));
        let there = report.free.get() + self.nodes.iter().map(at).sum::<u64>();
        there.saturating_sub(report.excess.get())
    }

    fn unreserved_at(&self, node: &Node, account: &Account) -> u64 {
        let Some(holding) = account.holding(node.session).filter(|_| self.is_live(node.session)) else {
            return 0;
        };
        let gone = node.accounts.get(&account.window().id).map_or(0, LocalAccount::gone);
        let named =
            node.queue.iter().filter(|request| self.is_named(node, request)).map(|request| request.need);
        (holding.granted.get() - holding.returned.get()).saturating_sub(gone + named.sum::<u64>())
    }

    /// Returns the part of `unreserved` that the requests ahead leave. Each takes its whole need or nothing.
    fn left_for(&self, session: SessionId, id: PlaceId, unreserved: u64) -> u64 {
        let account = self.ledger.budget(BUDGET).unwrap().current();
        let is_silent = |session| account.central().is_some_and(|central| central.is_silent(session));
        let calls: Vec<_> =
            account.queue().filter(|(session, it)| it.is_last_call && !is_silent(*session)).collect();
        let itself = calls.iter().position(|(it, entry)| (*it, entry.id) == (session, id));
        let local = |(it, entry): &(SessionId, QueueEntry)| *it == session && entry.id < id;
        // An unlisted request is behind the earlier listed requests of its node.
        let behind = || Some(calls.iter().rposition(local)? + 1);
        let count = itself.or_else(behind).unwrap_or(0);
        let take = |left: u64, (_, entry): &(SessionId, QueueEntry)| {
            left.checked_sub(entry.need.get()).unwrap_or(left)
        };
        calls[..count].iter().fold(unreserved, take)
    }

    /// Returns whether the ledger has designated a grant for a request, even if its node does not know yet.
    fn is_named(&self, node: &Node, request: &Request) -> bool {
        let account = self.ledger.budget(BUDGET).unwrap().current();
        let holding = account.holding(node.session).filter(|_| account.is_central());
        let is_current = node.window == Some(account.window().id);
        holding.is_some_and(|holding| holding.served.contains_key(&request.id))
            || is_current && node.is_designated(request.id)
    }

    pub(crate) fn check(&mut self) -> Verdict {
        self.broken.clone().map_or(Ok(()), Err)?;
        self.check_bill()?;
        let unreserved = self.unreserved();
        let mut nodes = std::mem::take(&mut self.nodes);
        for node in &mut nodes {
            for request in &mut node.queue {
                request.least = request.least.min(self.left_for(node.session, request.id, unreserved));
            }
        }
        self.nodes = nodes;
        self.check_denials()
    }

    /// Checks I3: apart from overrun, a window's bill exceeds neither the limit nor the amount used or
    /// outstanding. Also checks I1: grants do not exceed the limit.
    fn check_bill(&self) -> Verdict {
        let budget = self.ledger.budget(BUDGET).unwrap();
        for account in budget.accounts() {
            let excess = account.excess(Amount::new(self.limit));
            let beyond = account.overrun().saturating_add(account.overspend());
            ensure(excess <= beyond, || format!("I1: {excess} more granted than there is"))?;
        }
        for (window, billed) in &self.billed {
            let billed = billed - self.overran.get(window).copied().unwrap_or(0);
            ensure(billed <= self.limit, || format!("I3: {billed} billed of {}", self.limit))?;
            if let Some(account) = budget.account(*window) {
                let gone = account.used().saturating_add(account.outstanding()).get();
                ensure(billed <= gone, || format!("I3: {billed} billed, {gone} accounted for"))?;
            }
        }
        Ok(())
    }

    /// Checks G2: a request denied without doubt needed more than was available at some instant while it
    /// waited.
    fn check_denials(&self) -> Verdict {
        for (node, request) in self.waiting() {
            let (outcome, least, need) = (self.availability(node, request), request.least, request.need);
            ensure(!is_denial(outcome) || least < need, || {
                format!("G2: {outcome:?} of {need}, but always {least}")
            })?;
        }
        Ok(())
    }

    /// Returns the queued requests of live sessions that have no designated grant.
    fn waiting(&self) -> impl Iterator<Item = (&Node, &Request)> {
        let nodes = self.nodes.iter().filter(|node| self.is_live(node.session));
        let queue = nodes.flat_map(|node| node.queue.iter().map(move |request| (node, request)));
        queue.filter(|(node, request)| !self.is_named(node, request))
    }

    fn availability(&self, node: &Node, request: &Request) -> Availability {
        let (session, id, need) = (node.session, request.id, Amount::new(request.need));
        let position = |(window, proves_from)| QueuePosition { window, proves_from, session, id };
        let position = request.proves_from.map(position);
        self.ledger.availability(BUDGET, need, WaitLimit::default(), position).unwrap().0
    }

    /// Returns the denials that queued requests would get now.
    pub(crate) fn denials(&self) -> impl Iterator<Item = Availability> {
        let outcomes = self.waiting().map(|(node, request)| self.availability(node, request));
        outcomes.filter(|outcome| is_denial(*outcome))
    }

    /// Checks I5: after all nodes have reported and returned their grants, only bills and charges for dead
    /// sessions are missing from the pool.
    pub(crate) fn check_quiescence(&mut self) -> Verdict {
        let n_nodes = self.nodes.len();
        for node in 0..n_nodes {
            while !self.nodes[node].queue.is_empty() {
                self.nodes[node].leave();
            }
            while let Some((window, billed)) = self.nodes[node].settle(0) {
                *self.billed.entry(window).or_default() += billed;
            }
        }
        // The first pass empties the queues. The second returns the grants made during the first.
        for node in (0..n_nodes).chain(0..n_nodes) {
            self.ask(node, 0, Delivery::Answered);
            self.nodes[node].accounts.values_mut().for_each(LocalAccount::give_back);
            self.report(node, Delivery::Answered);
        }
        self.check()?;
        self.check_that_all_is_accounted_for()
    }

    fn check_that_all_is_accounted_for(&self) -> Verdict {
        let report = self.ledger.report(BUDGET).unwrap();
        let of = |sums: &BTreeMap<WindowId, u64>| sums.get(&report.window.id).copied().unwrap_or(0);
        let (overran, cut_off) = (of(&self.overran), of(&self.cut_off));
        let billed = of(&self.billed) - overran;
        let is_all_returned = report.outstanding == report.in_doubt;
        ensure(is_all_returned, || "I5: a live session still holds a grant".to_owned())?;
        let charged = report.used.get() + report.in_doubt.get();
        ensure(charged >= billed, || format!("I5: {charged} charged, {billed} billed"))?;
        if report.in_doubt.is_zero() {
            let is_counted = self.lost_evidence || report.overrun.get() == overran;
            ensure(is_counted, || "G1: overrun must survive a crash".to_owned())?;
            let is_explained = report.used.get() + cut_off == billed + report.crash_charged.get();
            ensure(is_explained, || "I6: more is charged than was billed or crashed".to_owned())?;
        }
        self.check_overspending(report.overspend)?;
        let free = self.limit.saturating_sub(charged + report.overrun.get() + report.overspend.get());
        ensure(report.free.get() == free, || format!("I1: {} are free, not {free}", report.free))
    }
}

impl Cluster {
    fn reported_overspend(&self, node: usize) -> u64 {
        self.ledger.overspent_by(NodeId::new(node as u64)).map(|reported| reported.total.get()).sum()
    }

    /// Checks G1 and I6: all overspend is counted exactly once.
    fn check_overspending(&self, in_the_open_window: Amount) -> Verdict {
        let reported: u64 = (0..self.nodes.len()).map(|node| self.reported_overspend(node)).sum();
        let overspent: u64 = self.nodes.iter().map(|node| node.overspent).sum();
        ensure(reported == overspent, || format!("G1: {overspent} overspent, {reported} reported"))?;
        let counted = in_the_open_window.get();
        let is_whole = self.kind == Kind::Lifetime;
        ensure(counted <= reported && (counted == reported || !is_whole), || {
            format!("I6: {reported} reported, {counted} counted")
        })
    }
}

fn is_denial(outcome: Availability) -> bool {
    match outcome {
        Availability::TooBig | Availability::Spent => true,
        Availability::InDoubt | Availability::Open => false,
        Availability::Held { doubtful, lost } => doubtful.saturating_add(lost).is_zero(),
    }
}

/// Checks I4.
fn check_that_nothing_decreases(before: &Ledger, after: &Ledger) -> Verdict {
    let is_less = |old: &Holding, new: &Holding| {
        new.granted < old.granted
            || new.used < old.used
            || new.returned < old.returned
            || new.heard < old.heard
    };
    for account in before.budgets().flat_map(|(_, budget)| budget.accounts()) {
        let now = after.budget(BUDGET).and_then(|budget| budget.account(account.window().id));
        for (session, old) in account.holdings() {
            let new = now.and_then(|now| now.holding(session));
            ensure(!new.is_some_and(|new| is_less(old, new)), || format!("I4: {session}"))?;
        }
    }
    let latest =
        |ledger: &Ledger| ledger.sessions().map(|(session, _)| session).max().unwrap_or(SessionId::new(0));
    let is_new = |session: &SessionId| before.session(*session).is_none();
    let mut opened = after.sessions().map(|(session, _)| session).filter(is_new);
    ensure(opened.all(|session| session > latest(before)), || "I4: session ids rise".to_owned())
}
