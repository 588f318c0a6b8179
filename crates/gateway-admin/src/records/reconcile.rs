//! `GET /budgets/ID/reconcile`: a budget's records and adjustments, which add up to what the ledger counts.

use super::parameters::Parameters;
use crate::budgets::report_json::balance_of;
use crate::error::AdminError;
use crate::json_response;
use crate::request::path_params::PathId;
use crate::responses::{Balance, Completeness, ReconciledWindow, Reconciliation};
use crate::state::CONSENSUS_TIMEOUT;
use axum::Json;
use quorate_domain::{Amount, BudgetId, Unit};
use quorate_ledger::BudgetReport;
use quorate_records::ChargeRow;

pub(crate) async fn reconcile(
    parameters: Parameters,
    PathId(id): PathId,
) -> Result<Json<Reconciliation>, AdminError> {
    parameters.finish()?;
    let replica = parameters.admin.replica()?;
    if !parameters.is_local {
        replica.read_barrier(CONSENSUS_TIMEOUT).await?;
    }
    let (current, earlier) = {
        let (ledger, budget) = (replica.ledger().read(), BudgetId::new(id));
        (ledger.report(budget), ledger.earlier_reports(budget))
    };
    let current = current.ok_or_else(|| AdminError::Missing(format!("budget {id}")))?;
    parameters.caller.check_scope(&parameters.admin, &current.spec.subject)?;
    if current.spec.unit == Unit::Permits || current.spec.kind.refill().is_some() {
        let reason = format!("budget {id} is a rate or concurrency limit, which keeps no total to reconcile");
        return Err(AdminError::Request(reason));
    }
    let from = earlier.first().unwrap_or(&current).window.id.start();
    let charges = parameters.records.charges(id, from, parameters.timeout).await;
    Ok(Json(Reconciliation {
        current: reconcile_window(&current, &charges.value),
        earlier_windows: earlier.iter().rev().map(|it| reconcile_window(it, &charges.value)).collect(),
        completeness: Completeness::without(charges.missing),
    }))
}

fn reconcile_window(report: &BudgetReport, charges: &[ChargeRow]) -> ReconciledWindow {
    let row = charges.iter().find(|row| row.window_start_ms == report.window.id.start().millis());
    let (recorded, assumed) =
        row.map(|row| (Amount::new(row.reported), Amount::new(row.assumed))).unwrap_or_default();
    let in_records = recorded.saturating_add(assumed);
    // What the nodes told the ledger that their requests had cost.
    let settled = report
        .used
        .saturating_add(report.overrun)
        .saturating_sub(report.crash_charged)
        .saturating_sub(report.held);
    let total = [report.overrun, report.overspend, report.in_doubt]
        .into_iter()
        .fold(report.used, Amount::saturating_add);
    let Balance { subject, unit, window_start, overspend, .. } = balance_of(report);
    let amount = |amount| json_response::amount(report.spec.unit, amount);
    ReconciledWindow {
        id: report.budget.get(),
        subject,
        unit,
        window_start,
        window_end: report.window.end.map(json_response::time),
        recorded: amount(recorded),
        assumed: amount(assumed),
        held: amount(report.held),
        crash_charged: amount(report.crash_charged),
        in_doubt: amount(report.in_doubt),
        overspend,
        unrecorded: amount(settled.saturating_sub(in_records)),
        unreported: amount(in_records.saturating_sub(settled)),
        ledger: amount(total),
    }
}
