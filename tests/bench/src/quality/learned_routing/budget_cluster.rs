//! The real ledger and the real wallets of three nodes, with one monthly budget. Nothing fails, and messages and
//! journal writes take no time.

use anyhow::{Context, Result, bail};
use quorate_domain::{Amount, BootId, BudgetId, LogTime, MonoTime, NodeId, Period, SessionId, Subject, Unit};
use quorate_ledger::{
    AutoResolve, BudgetSpec, Command, Evidence, Expected, Kind, Ledger, OpenSession, Outcome, PutBudget,
    Reserve,
};
use quorate_routing::learned::pressure;
use quorate_wallet::{Charge, Cost, Reservation, Wallet};

pub(super) const NODES: u64 = 3;
const CHARGE: Charge = Charge { budget: BudgetId::new(1), unit: Unit::NanoUsd, reserve: Reserve::Bound };
/// Enough to ask for a grant, to recall those of the other nodes, and to ask again.
const SYNCS_MAX: usize = 4;

pub(super) struct BudgetCluster {
    ledger: Ledger,
    wallets: Vec<Wallet>,
}

impl BudgetCluster {
    pub(super) fn new(limit: Amount, now_ms: u64) -> Result<Self> {
        let (mut ledger, mut wallets, now) = (Ledger::default(), Vec::new(), LogTime::from_millis(now_ms));
        let (subject, kind) = (Subject::Team("search".parse()?), Kind::Fixed(Period::Month));
        let Charge { unit, reserve, .. } = CHARGE;
        let spec = BudgetSpec { subject, unit, kind, limit, auto_resolve: AutoResolve::Never, reserve };
        ledger.apply(now, Command::PutBudget(PutBudget { spec, expected: Expected::Any }));
        for number in 1..=NODES {
            let evidence = Evidence::Intact { generation: 1, marks: Vec::new() };
            let (node, boot, previous) = (NodeId::new(number), BootId::new(number), SessionId::default());
            let outcome =
                ledger.apply(now, Command::OpenSession(OpenSession { node, boot, previous, evidence }));
            let Outcome::SessionOpened { session } = outcome else { bail!("no session: {outcome:?}") };
            wallets.push(Wallet::new(session));
        }
        Ok(Self { ledger, wallets })
    }

    /// Returns the pressure as a node sees it, without the spend that is not yet reported.
    pub(super) fn pressure(&self) -> Result<f64> {
        let budget = self.ledger.budget(CHARGE.budget).context("the budget is missing")?;
        Ok(pressure(
            budget.current().used(),
            budget.spec().limit,
            budget.current().window(),
            self.ledger.time(),
        ))
    }

    /// Returns `None` if the budget cannot cover the bound.
    pub(super) fn reserve(&mut self, node: usize, bound: Cost, now_ms: u64) -> Result<Option<Reservation>> {
        let now = MonoTime::from_micros(now_ms * 1_000);
        self.sync(now_ms)?;
        if let Ok(reservation) = self.wallets[node].reserve(&[CHARGE], bound, now) {
            return Ok(Some(reservation));
        }
        let place = self.wallets[node].queue([CHARGE].into(), bound, now, MonoTime::NEVER);
        for _ in 0..SYNCS_MAX {
            self.sync(now_ms)?;
            if let Some((_, reservation)) = self.wallets[node].serve(now).pop() {
                return Ok(Some(reservation));
            }
        }
        self.wallets[node].leave(place);
        Ok(None)
    }

    /// Runs each node's ledger sync and journal writer once.
    fn sync(&mut self, now_ms: u64) -> Result<()> {
        let now = MonoTime::from_micros(now_ms * 1_000);
        for wallet in &self.wallets {
            wallet.follow(&self.ledger, now);
            if let Some(message) = wallet.next_sync(&self.ledger, true, now) {
                let outcome =
                    self.ledger.apply(LogTime::from_millis(now_ms), Command::Sync(message.sync.clone()));
                let Outcome::Synced { answers } = outcome else { bail!("a sync failed: {outcome:?}") };
                wallet.apply_response(&self.ledger, &message, &answers, (now, now));
            }
            wallet.journalled(&wallet.marks(now), now);
        }
        Ok(())
    }
}
