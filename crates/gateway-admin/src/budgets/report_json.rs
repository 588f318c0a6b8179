//! Renders a budget and its usage as JSON.

use crate::audit_entries::{Fields, fields};
use crate::budgets::enum_names;
use crate::budgets::window_settings;
use crate::json_response;
use crate::subject_labels::subject_label;
use quorate_access::{Permission, Rights};
use quorate_alerts::Forecast;
use quorate_catalog::Catalog;
use quorate_domain::{Amount, LogTime, Period, Unit};
use quorate_ledger::{BudgetReport, BudgetSpec, Increase, Kind};
use serde_json::{Value, json};

/// Renders a budget. Usage is as last reported by the nodes.
pub(crate) fn budget_json(report: &BudgetReport) -> Value {
    let unit = report.spec.unit;
    let amount = |value| json_response::amount(unit, value);
    json!({
        "id": report.budget,
        "subject": report.spec.subject.to_string(),
        "unit": enum_names::unit_name(unit),
        "window": enum_names::window_name(&report.spec.kind),
        "bucket": enum_names::bucket_name(&report.spec.kind),
        "time_zone": time_zone(report),
        "week_starts": week_starts(report),
        "limit": amount(report.spec.limit),
        "spent": amount(spent(report)),
        "remaining": remaining(report),
        "used": amount(report.used),
        "overspend": amount(report.overspend),
        "granted": amount(report.outstanding),
        "free": amount(report.free),
        "window_start": window_start(report),
        "window_end": report.window.end.map(json_response::time),
        "window_end_local": window_end(report),
        "auto_resolve": enum_names::AutoResolveRule::from(report.spec.auto_resolve),
        "reserve": enum_names::reserve_name(report.spec.reserve),
        "made_from": report.made_from,
        "end_users": report.end_users.map(|end_users| end_users.count),
        "end_users_max": report.end_users.map(|end_users| end_users.most),
        "revision": report.revision,
    })
}

/// Adds the subject's label, the forecast, and whether the caller may change it, to a rendered budget.
pub(super) fn for_caller(
    mut budget: Value,
    report: &BudgetReport,
    catalog: &Catalog,
    rights: &Rights,
    now: LogTime,
) -> Value {
    let BudgetSpec { subject, unit, limit, kind, .. } = &report.spec;
    budget["subject_label"] = json!(subject_label(catalog, subject));
    budget["editable"] =
        json!(rights.has(Permission::WriteTenants) && rights.check_below(catalog, subject).is_ok());
    // An end-user template spends nothing itself.
    let keeps_total = kind.refill().is_none() && report.end_users.is_none();
    let forecast = Forecast::of(report.window, spent(report), *limit, now).filter(|_| keeps_total);
    budget["forecast"] = forecast.map_or(Value::Null, |it| {
        json!({
            "spent_at_end": json_response::amount(*unit, it.spent_at_end),
            "exhausted_at": it.exhausted_at.map(json_response::time),
        })
    });
    budget
}

/// Adds the temporary increase, which is part of the limit, to a rendered budget.
pub(super) fn with_increase(mut budget: Value, report: &BudgetReport, increase: Option<Increase>) -> Value {
    let render = |Increase { amount, until, .. }| json!({ "amount": json_response::amount(report.spec.unit, amount), "until": json_response::time(until) });
    budget["increase"] = json!(increase.map(render));
    budget
}

/// Returns a budget's name in the audit log, such as `budget team:search usd (month)`.
pub(crate) fn audit_name(spec: &BudgetSpec) -> String {
    let (unit, kind) = (enum_names::unit_name(spec.unit), window_settings::describe(&spec.kind));
    format!("budget {} {unit} ({kind})", spec.subject.for_logs())
}

/// Renders what an admin can change of a budget, for the audit log.
pub(crate) fn settings_json(spec: &BudgetSpec, end_users_max: Option<u32>) -> Fields {
    fields(&json!({
        "limit": enum_names::describe_amount(spec.unit, spec.limit),
        "auto_resolve": enum_names::AutoResolveRule::from(spec.auto_resolve),
        "reserve": enum_names::reserve_name(spec.reserve),
        "end_users_max": end_users_max,
    }))
}

pub(super) fn usage_json(report: &BudgetReport) -> Value {
    let unit = report.spec.unit;
    json!({
        "subject": report.spec.subject.to_string(),
        "unit": enum_names::unit_name(unit),
        "window": enum_names::window_name(&report.spec.kind),
        "bucket": enum_names::bucket_name(&report.spec.kind),
        "time_zone": time_zone(report),
        "window_start": window_start(report),
        "used": json_response::amount(unit, report.used),
        "overspend": json_response::amount(unit, report.overspend),
        "limit": json_response::amount(unit, report.spec.limit),
        "budget": report.budget,
    })
}

/// Renders a limit for the holder of a key, to whom the nodes' grants are simply what is left.
pub(crate) fn holder_json(report: &BudgetReport) -> Value {
    let mut limit = usage_json(report);
    limit["remaining"] = remaining(report);
    limit["window_end"] = json!(report.window.end.map(json_response::time));
    limit
}

fn spent(report: &BudgetReport) -> Amount {
    report.used.saturating_add(report.overrun).saturating_add(report.overspend)
}

/// Renders what is left, including the grants of live nodes. Only the nodes know that of a concurrency limit.
fn remaining(report: &BudgetReport) -> Value {
    let left = match report.spec.kind.refill() {
        Some(_) => report.free.saturating_add(report.outstanding),
        None => report.spec.limit.saturating_sub(spent(report)),
    };
    let unit = report.spec.unit;
    json!((unit != Unit::Permits).then(|| json_response::amount(unit, left.saturating_sub(report.in_doubt))))
}

fn window_start(report: &BudgetReport) -> Value {
    match report.spec.kind {
        Kind::Lifetime | Kind::Bucket(_) => Value::Null,
        Kind::Fixed(_) | Kind::Local(_) => json_response::time(report.window.id.start()),
    }
}

/// Formats the end of the window in the budget's time zone.
pub(super) fn window_end(report: &BudgetReport) -> Option<String> {
    json_response::local_time(report.window.end?, report.offset_at_end)
}

fn time_zone(report: &BudgetReport) -> Option<String> {
    window_settings::calendar(&report.spec.kind).map(|calendar| calendar.zone().to_string())
}

fn week_starts(report: &BudgetReport) -> Option<&'static str> {
    let calendar =
        window_settings::calendar(&report.spec.kind).filter(|calendar| calendar.period() == Period::Week)?;
    Some(enum_names::weekday_name(calendar.week_starts()))
}
