//! The commands of alerts, soft budgets and temporary increases, and their state as snapshots store it.

use super::audit_samples::note;
use super::compare_with_frozen_bytes::Samples;
use crate::codec::Kind;
use crate::command::Command;
use quorate_alerts::{Alerts, Command as Alerting, Finding, SoftBudget};
use quorate_domain::{Amount, BudgetId, LogTime, Period, Unit};
use quorate_ledger::{BudgetSpec, Expected, Increase, Ledger, PutBudget};

const NOW: LogTime = LogTime::from_millis(1_800_000_000_000);
const LATER: LogTime = LogTime::from_millis(1_800_000_060_000);
const INCREASE: quorate_ledger::Command = quorate_ledger::Command::Increase(Increase {
    budget: BudgetId::new(1),
    amount: Amount::new(200),
    until: LATER,
});

fn alerting() -> [(&'static str, Alerting); 4] {
    let [key, kind, subject, message] = ["test/1", "test", "cluster", "a test"].map(str::to_owned);
    let details = [("spent".to_owned(), "4".to_owned())].into();
    let finding = Finding { key, quiet_until: LATER, kind, subject, message, details };
    let subject = "team:search".parse().unwrap();
    let budget = SoftBudget { subject, unit: Unit::NanoUsd, period: Period::Month, limit: Amount::new(400) };
    [
        ("alerts_fire", Alerting::Fire(vec![finding])),
        ("alerts_delivered", Alerting::Delivered { receiver: "slack".to_owned(), number: 1 }),
        ("alerts_put_soft_budget", Alerting::PutSoftBudget(budget)),
        ("alerts_remove_soft_budget", Alerting::RemoveSoftBudget(7)),
    ]
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let alerting = alerting().map(|(name, command)| (name, Command::Alerts(command, note())));
    alerting.into_iter().chain([("ledger_increase", Command::Ledger(INCREASE))]).collect()
}

pub(super) fn check(samples: &mut Samples) {
    let mut alerts = Alerts::default();
    alerting().into_iter().for_each(|(_, command)| alerts.apply(NOW, command));
    samples.check("v1_alerts", Kind::State, &alerts);
    let spec = BudgetSpec {
        subject: "team:search".parse().unwrap(),
        unit: Unit::Tokens,
        kind: quorate_ledger::Kind::Lifetime,
        limit: Amount::new(100),
        auto_resolve: quorate_ledger::AutoResolve::Never,
        reserve: quorate_ledger::Reserve::Bound,
    };
    let mut ledger = Ledger::default();
    ledger.apply(NOW, quorate_ledger::Command::PutBudget(PutBudget { spec, expected: Expected::Absent }));
    ledger.apply(NOW, INCREASE);
    samples.check("v1_increases", Kind::State, ledger.increases());
}
