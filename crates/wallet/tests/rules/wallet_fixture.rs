//! The fixture of the rule tests: a wallet, its ledger, and another session that competes for the budgets.

use quorate_domain::{
    Amount, BootId, BudgetId, LogTime, MonoTime, NanoUsd, NodeId, PlaceId, SessionId, Subject, Tokens, Unit,
};
use quorate_ledger::*;
use quorate_wallet::{Charge, Cost, Reservation, ReserveError, SyncMessage, Wallet};
use std::sync::Arc;

pub(crate) const TEAM: Charge =
    Charge { budget: BudgetId::new(1), unit: Unit::Tokens, reserve: Reserve::Bound };
pub(crate) const KEY: Charge =
    Charge { budget: BudgetId::new(2), unit: Unit::NanoUsd, reserve: Reserve::Bound };
/// A deadline that never comes.
pub(crate) const LATER: MonoTime = MonoTime::NEVER;

pub(crate) fn new_wallet(session: SessionId) -> Wallet {
    let wallet = Wallet::new(session);
    if super::HAS_DIRECT_GRANTS {
        wallet.enable_direct_grants();
    }
    wallet
}

pub(crate) fn cost(tokens: u64) -> Cost {
    Cost { tokens: Tokens::new(tokens), money: NanoUsd::new(tokens * 10) }
}

pub(crate) fn at(millis: u64) -> MonoTime {
    MonoTime::from_micros(millis * 1_000)
}

/// Acts as the journal writer. Returns the number of watermarks written.
pub(crate) fn flush(wallet: &Wallet, now: MonoTime) -> usize {
    let marks = wallet.marks(now);
    wallet.journalled(&marks, now);
    marks.lines.len()
}

/// Writes the journal and serves the queue. Returns the served requests in order, with their reservations.
pub(crate) fn serve(wallet: &Wallet, now: MonoTime) -> Vec<(PlaceId, Reservation)> {
    flush(wallet, now);
    wallet.serve(now)
}

pub(crate) fn listed(sent: &Sync) -> Vec<u64> {
    sent.asks.iter().flat_map(|ask| &ask.places).map(|place| place.id.get()).collect()
}

#[track_caller]
pub(crate) fn assert_short(wallet: &Wallet, tokens: u64, now: MonoTime) {
    assert_eq!(wallet.reserve(&[TEAM], cost(tokens), now).unwrap_err(), ReserveError::Short(TEAM.budget));
}

pub(crate) fn ids(served: &[(PlaceId, Reservation)]) -> Vec<PlaceId> {
    served.iter().map(|(id, _)| *id).collect()
}

pub(crate) struct Cluster {
    pub(crate) ledger: Ledger,
    pub(crate) wallet: Wallet,
    pub(crate) other: SessionId,
    other_sequence: u64,
    log_time: u64,
    kind: Kind,
}

impl Cluster {
    /// Creates a team budget in tokens and a key budget in money, with these limits.
    pub(crate) fn new(team: u64, key: u64, kind: Kind) -> Self {
        let (ledger, wallet) = (Ledger::default(), new_wallet(SessionId::new(2)));
        let mut cluster =
            Self { ledger, wallet, other: SessionId::new(1), other_sequence: 0, log_time: 1, kind };
        cluster.limit(TEAM, team);
        cluster.limit(KEY, key);
        for node in [1, 2] {
            let evidence = Evidence::Intact { generation: 1, marks: vec![] };
            let (node, boot, previous) = (NodeId::new(node), BootId::new(node), SessionId::default());
            let open = OpenSession { node, boot, previous, evidence };
            cluster.apply(Command::OpenSession(open));
        }
        cluster
    }

    pub(crate) fn apply(&mut self, command: Command) -> Outcome {
        let outcome = self.ledger.apply(LogTime::from_millis(self.log_time), command);
        self.ledger.validate().unwrap();
        outcome
    }

    pub(crate) fn pass(&mut self, millis: u64) {
        self.log_time += millis;
    }

    pub(crate) fn limit(&mut self, charge: Charge, limit: u64) {
        let subject = match charge.unit {
            Unit::Tokens => Subject::Team("search".parse().unwrap()),
            Unit::NanoUsd | Unit::Requests | Unit::Permits => Subject::User("ann".parse().unwrap()),
        };
        let (unit, kind, limit) = (charge.unit, self.kind.clone(), Amount::new(limit));
        let (auto_resolve, reserve) = (AutoResolve::Never, Reserve::Bound);
        let spec = BudgetSpec { subject, unit, kind, limit, auto_resolve, reserve };
        let put = PutBudget { spec, expected: Expected::Any };
        assert!(
            matches!(self.apply(Command::PutBudget(put)), Outcome::BudgetStored { budget, .. } if budget == charge.budget)
        );
    }

    // Actions of the wallet's node.

    pub(crate) fn queue(&self, budgets: &[Charge], tokens: u64, now: MonoTime) -> PlaceId {
        self.wallet.queue(budgets.into(), cost(tokens), now, LATER)
    }

    /// Sends the next sync message, if any, and applies the response. Returns the message.
    pub(crate) fn sync(&mut self, now: MonoTime) -> Option<Sync> {
        let message = self.wallet.next_sync(&self.ledger, true, now)?;
        let answers = self.deliver(&message);
        self.wallet.apply_response(&self.ledger, &message, &answers, (now, now));
        Some(message.sync)
    }

    pub(crate) fn deliver(&mut self, message: &SyncMessage) -> Vec<Answer> {
        match self.apply(Command::Sync(message.sync.clone())) {
            Outcome::Synced { answers } => answers,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn follow(&self, now: MonoTime) -> bool {
        self.wallet.follow(&self.ledger, now)
    }

    /// Queues a request, and syncs until it is served.
    pub(crate) fn run(&mut self, budgets: &[Charge], tokens: u64, now: MonoTime) -> Reservation {
        let id = self.queue(budgets, tokens, now);
        let mut served = vec![];
        while served.is_empty() {
            self.sync(now).expect("a request waits");
            served = serve(&self.wallet, now);
        }
        assert_eq!(ids(&served), [id]);
        served.remove(0).1
    }

    /// Queues, serves and cancels a request for the team budget, which raises the watermark.
    pub(crate) fn run_again(&mut self) {
        self.queue(&[TEAM], 10, at(1));
        serve(&self.wallet, at(1)).remove(0).1.cancel();
    }

    // Actions of the other session.

    fn other_syncs(&mut self, reports: Vec<SpendingReport>, asks: Vec<Ask>) {
        self.other_sequence += 1;
        let (session, sequence) = (self.other, self.other_sequence);
        let sync = Sync { session, sequence, generation: 0, reports, asks, overspent: vec![] };
        assert!(matches!(self.apply(Command::Sync(sync)), Outcome::Synced { .. }));
    }

    /// Lets the other session request a grant for a single queued request.
    pub(crate) fn other_asks(&mut self, charge: Charge, need: u64) {
        let id = PlaceId::new(self.other_sequence + 1);
        let places =
            vec![Place { id, need: Amount::new(need), most: Amount::new(need), is_last_call: false }];
        let (budget, want, urgency) = (charge.budget, Amount::ZERO, Urgency::CanWait);
        self.other_syncs(vec![], vec![Ask { budget, window: None, places, want, urgency }]);
    }

    /// Lets the other session report these totals, and acknowledge any recall round.
    pub(crate) fn other_reports(&mut self, charge: Charge, used: u64, returned: u64) {
        let account = self.ledger_account(charge);
        let granted = View::of(account, self.other).granted;
        let report = SpendingReport {
            budget: charge.budget,
            window: account.window().id,
            used: Amount::new(used),
            returned: Amount::new(returned),
            overrun: Amount::ZERO,
            heard: account.round().map(|round| Heard { round, granted }),
        };
        self.other_syncs(vec![report], vec![]);
    }

    // Queries.

    pub(crate) fn ledger_account(&self, charge: Charge) -> &Account {
        self.ledger.budget(charge.budget).unwrap().current()
    }

    pub(crate) fn account(&self, charge: Charge) -> Arc<quorate_wallet::Account> {
        self.wallet.account(charge.budget).unwrap()
    }

    pub(crate) fn free(&self, charge: Charge) -> u64 {
        self.account(charge).free().get()
    }

    pub(crate) fn returned(&self, charge: Charge) -> u64 {
        self.account(charge).statement().returned.get()
    }

    /// Returns a budget's pool.
    pub(crate) fn pool(&self, charge: Charge) -> u64 {
        self.ledger.report(charge.budget).unwrap().free.get()
    }
}
