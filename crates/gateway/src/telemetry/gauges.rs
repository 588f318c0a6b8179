//! How budgets, grants and sessions stand, read from the local replica and wallet at the moment of a scrape.
//! Names, units, help and labels on one screen, as in `metrics`.

use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use quorate_domain::{Amount, MonoTime, Name};
use quorate_gateway_funds::Funds;
use quorate_gateway_replica::Replica;
use quorate_ledger::{Budget, Ledger, Reserve, SessionState};
use std::sync::atomic::AtomicU64;
use std::time::Duration;

/// What a budget counts, as a label.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelValue)]
enum UnitLabel {
    Tokens,
    NanoUsd,
    Requests,
    Permits,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByUnit {
    unit: UnitLabel,
}

/// A credential of a provider, as `2 of 3`. As many as there are in the catalogue.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByCredential {
    provider: String,
    credential: String,
}

/// A provider of the catalogue.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByProvider {
    provider: String,
}

/// Gauges that are set anew at each scrape.
#[derive(Debug, Default)]
pub(crate) struct Gauges {
    budgets: Gauge,
    budgets_central: Gauge,
    sessions_live: Gauge,
    sessions_in_doubt: Gauge,
    used: Family<ByUnit, Gauge>,
    outstanding: Family<ByUnit, Gauge>,
    crash_charged: Family<ByUnit, Gauge>,
    overrun: Family<ByUnit, Gauge>,
    overspend: Family<ByUnit, Gauge>,
    debt: Family<ByUnit, Gauge>,
    accounts: Gauge,
    line: Gauge,
    is_open: Gauge,
    tolerance: Gauge,
    lease_left: Gauge<f64, AtomicU64>,
    revocation_bound: Gauge<f64, AtomicU64>,
    authority_until: Gauge,
    idempotent_records: Gauge,
    idempotent_answers: Gauge,
    credentials_aside: Family<ByCredential, Gauge>,
    provider_up: Family<ByProvider, Gauge>,
}

impl Gauges {
    #[rustfmt::skip]
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let gauges = Self::default();
        registry.register("budgets", "Budgets in the ledger", gauges.budgets.clone());
        registry.register("budgets_central", "Budgets so near exhaustion that they are handed out request by request", gauges.budgets_central.clone());
        registry.register("sessions_live", "Sessions that may spend", gauges.sessions_live.clone());
        registry.register("sessions_in_doubt", "Dead sessions whose grants stay counted as spent until they are resolved", gauges.sessions_in_doubt.clone());
        registry.register("budget_used", "Spent in the open windows of all budgets, by unit", gauges.used.clone());
        registry.register("budget_outstanding", "Granted to nodes and not yet reported as spent or returned, by unit", gauges.outstanding.clone());
        registry.register("budget_crash_charged", "Charged for nodes that died, without proof that it was spent, by unit", gauges.crash_charged.clone());
        registry.register("budget_overrun", "Billed by providers beyond the bounds that were reserved, by unit", gauges.overrun.clone());
        registry.register("budget_debt", "By how much more was used of buckets that go by estimates than they hold: nothing is granted of them before it has leaked, by unit", gauges.debt.clone());
        registry.register("budget_overspend", "Spent without a grant by nodes without a quorum, for keys that may, by unit", gauges.overspend.clone());
        registry.register("wallet_accounts", "Accounts of budgets on this node", gauges.accounts.clone());
        registry.register("wallet_line", "Requests on this node that wait for a grant", gauges.line.clone());
        registry.register("wallet_open", "1 while this node has a session to spend in", gauges.is_open.clone());
        registry.register("cluster_tolerance", "How many more voters may fail at the same time, as far as this node hears them; whoever drains counts as gone, and below zero there is no quorum then", gauges.tolerance.clone());
        registry.register_with_unit("lease_left", "How long this node may still admit requests by what it knows of keys, if it hears nothing more", Unit::Seconds, gauges.lease_left.clone());
        registry.register_with_unit("revocation_bound", "For how long a node that is cut off may admit a revoked key", Unit::Seconds, gauges.revocation_bound.clone());
        registry.register_with_unit("authority_until", "When the root runs out that signs the certificates of nodes, since 1970", Unit::Seconds, gauges.authority_until.clone());
        registry.register("idempotent_records", "Requests with an Idempotency-Key that are remembered", gauges.idempotent_records.clone());
        registry.register_with_unit("idempotent_answers", "What their answers take", Unit::Bytes, gauges.idempotent_answers.clone());
        registry.register("credentials_aside", "1 while a credential of a provider is put aside, because it was refused or is asked too often, and until it is known to work again", gauges.credentials_aside.clone());
        registry.register("provider_up", "0 while a provider fails the health checks of this node; only of providers that have one", gauges.provider_up.clone());
        gauges
    }

    /// Reads how things stand now.
    pub(crate) fn read(&self, replica: &dyn Replica, funds: &Funds, now: MonoTime) {
        self.tolerance.set(replica.status().strength(&replica.membership().read()).tolerance());
        self.lease_left.set(replica.lease().left(now).as_secs_f64());
        self.revocation_bound.set(Duration::from(replica.revocation_bound()).as_secs_f64());
        let until = replica.membership().read().authority().map(|authority| authority.signer().until);
        self.authority_until
            .set(until.map_or(0, |until| i64::try_from(until.millis() / 1_000).unwrap_or(i64::MAX)));
        self.read_ledger(&replica.ledger().read());
        let (records, bytes) = {
            let idempotency = replica.idempotency().read();
            (idempotency.len(), idempotency.bytes())
        };
        self.idempotent_records.set(i64::try_from(records).unwrap_or(i64::MAX));
        self.idempotent_answers.set(i64::try_from(bytes).unwrap_or(i64::MAX));
        let wallet = funds.wallet();
        let count = |n: Option<usize>| n.map_or(0, |n| i64::try_from(n).unwrap_or(i64::MAX));
        self.accounts.set(count(wallet.as_ref().map(|wallet| wallet.accounts().len())));
        self.line.set(count(wallet.as_ref().map(|wallet| wallet.line_length())));
        self.is_open.set(i64::from(funds.is_open()));
    }

    /// Shows which credentials are put aside.
    pub(crate) fn read_credentials(&self, credentials: Vec<(Name, String, bool)>) {
        self.credentials_aside.clear();
        for (provider, credential, is_aside) in credentials {
            let label = ByCredential { provider: provider.to_string(), credential };
            self.credentials_aside.get_or_create(&label).set(i64::from(is_aside));
        }
    }

    /// Shows which providers pass their health checks.
    pub(crate) fn read_providers(&self, providers: Vec<(Name, bool)>) {
        self.provider_up.clear();
        for (provider, is_up) in providers {
            self.provider_up
                .get_or_create(&ByProvider { provider: provider.to_string() })
                .set(i64::from(is_up));
        }
    }

    fn read_ledger(&self, ledger: &Ledger) {
        let sums =
            [&self.used, &self.outstanding, &self.crash_charged, &self.overrun, &self.overspend, &self.debt];
        sums.iter().for_each(|sum| sum.clear());
        let mut n_budgets = 0;
        for (_, budget) in ledger.budgets() {
            let label = ByUnit { unit: label(budget.spec().unit) };
            for (sum, part) in sums.iter().zip(parts(budget, ledger)) {
                sum.get_or_create(&label).inc_by(shown(part));
            }
            n_budgets += 1;
        }
        self.budgets.set(n_budgets);
        self.budgets_central.set(i64::try_from(ledger.central().len()).unwrap_or(i64::MAX));
        let live = ledger.sessions().filter(|(_, session)| session.state == SessionState::Live).count();
        self.sessions_live.set(i64::try_from(live).unwrap_or(i64::MAX));
        self.sessions_in_doubt.set(i64::try_from(ledger.sessions().count() - live).unwrap_or(i64::MAX));
    }
}

/// In the order of the gauges: used, outstanding, charged for crashes, overrun, overspend, debt.
fn parts(budget: &Budget, ledger: &Ledger) -> [Amount; 6] {
    let account = budget.current();
    let (used, overrun, overspend) = (account.used(), account.overrun(), account.overspend());
    let (outstanding, crash_charged) = (account.outstanding(), account.crash_charged());
    match budget.spec().reserve {
        Reserve::Bound => [used, outstanding, crash_charged, overrun, overspend, Amount::ZERO],
        // What goes beyond an estimate is use like any other.
        Reserve::Estimate => {
            let used = used.saturating_add(overrun);
            let debt = used.saturating_add(overspend).saturating_sub(budget.limit_at(ledger.time()));
            [used, outstanding, crash_charged, Amount::ZERO, overspend, debt]
        }
    }
}

const fn label(unit: quorate_domain::Unit) -> UnitLabel {
    match unit {
        quorate_domain::Unit::Tokens => UnitLabel::Tokens,
        quorate_domain::Unit::NanoUsd => UnitLabel::NanoUsd,
        quorate_domain::Unit::Requests => UnitLabel::Requests,
        quorate_domain::Unit::Permits => UnitLabel::Permits,
    }
}

fn shown(amount: Amount) -> i64 {
    i64::try_from(amount.get()).unwrap_or(i64::MAX)
}
