//! `POST /budgets/ID/resolve`: an operator states how much dead sessions spent.

use crate::auth::caller::Administrator;
use crate::budgets::enum_names;
use crate::budgets::explain_balance;
use crate::budgets::parse_definition::AmountInput;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::request::path_params::PathId;
use crate::state::Admin;
use axum::extract::State;
use axum::response::Response;
use quorate_domain::{Amount, BudgetId, SessionId, Unit, WindowId};
use quorate_ledger::{BudgetSpec, Command, Doubt, Rejection, Resolve};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The request body: one session and its spending, or one rule for all sessions in doubt.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResolveRequest {
    session: Option<u64>,
    spent: Option<AmountInput>,
    all: Option<ResolveAll>,
}

/// The rule for resolving all sessions in doubt.
#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum ResolveAll {
    AsSpent,
    AsReported,
}

/// A budget, a session, the window in which it holds a grant, and the amount that it spent.
type SessionSpending = (BudgetId, BudgetSpec, SessionId, WindowId, Amount);

/// Resolves the sessions and responds with the budget's explanation. A repeated request changes nothing.
pub(crate) async fn resolve(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathId(id): PathId,
    body: JsonBody,
) -> Result<Response, AdminError> {
    let input: ResolveRequest = body.read()?;
    let reason = caller.required_reason()?.to_owned();
    admin.catch_up().await?;
    let budget = BudgetId::new(id);
    for (budget, spec, session, window, spent) in requested_spending(&admin, budget, &input)? {
        let description = describe(&spec, budget, session, spent);
        let details =
            serde_json::json!({ "session": session, "spent": enum_names::describe_amount(spec.unit, spent) });
        let change = crate::audit_entries::action("resolve", super::report_json::audit_name(&spec), &details);
        let (actor, reason) = (caller.principal.to_string(), reason.clone());
        let added = admin.replica()?.ledger().read().spent_by_bill(session, budget, window, Amount::ZERO);
        let command = Command::Resolve(Resolve { session, budget, window, spent, actor, reason });
        admin
            .commit_ledger(&caller, (description, Some(change)), command)
            .await
            .map_err(|error| with_display_unit(error, spec.unit, added))?;
    }
    explain_balance::respond(&admin, &caller, budget)
}

fn describe(spec: &BudgetSpec, budget: BudgetId, session: SessionId, spent: Amount) -> String {
    let (spent, unit) = (enum_names::format_amount(spec.unit, spent), enum_names::unit_name(spec.unit));
    format!("resolve budget {budget} of {}: session {session} spent {spent} {unit}", spec.subject.for_logs())
}

/// Returns the spending to record for each session. A rule for a template covers its copies, which no list shows.
fn requested_spending(
    admin: &Admin,
    id: BudgetId,
    input: &ResolveRequest,
) -> Result<Vec<SessionSpending>, AdminError> {
    let ledger = admin.replica()?.ledger().read();
    let report = ledger.report(id).ok_or_else(|| AdminError::Missing(format!("budget {id}")))?;
    let spendings = match input {
        ResolveRequest { session: Some(session), spent: Some(spent), all: None } => {
            let bill = spent.amount(report.spec.unit, "spent").map_err(AdminError::Body)?;
            let (session, window) = (SessionId::new(*session), report.window.id);
            vec![(id, report.spec, session, window, ledger.spent_by_bill(session, id, window, bill))]
        }
        ResolveRequest { session: None, spent: None, all: Some(all) } => {
            let spending = |doubt: Doubt| {
                let budget = ledger.budget(doubt.budget)?;
                let is_meant = doubt.budget == id || budget.origin().is_some_and(|it| it.template == id);
                is_meant.then(|| {
                    (doubt.budget, budget.spec().clone(), doubt.session, doubt.window, all.spent(&doubt))
                })
            };
            ledger.doubts().filter_map(spending).collect()
        }
        ResolveRequest { .. } => {
            let message = "give session and spent, or all (\"as_spent\" or \"as_reported\")";
            return Err(AdminError::Body(message.to_owned()));
        }
    };
    Ok(spendings)
}

impl ResolveAll {
    const fn spent(self, doubt: &Doubt) -> Amount {
        match self {
            Self::AsSpent => doubt.most,
            Self::AsReported => doubt.least,
        }
    }
}

/// Restates an out-of-range rejection in the budget's display unit. The ledger counts nanodollars.
///
/// `added` is the amount that this node adds to a bill for the session's jobs.
fn with_display_unit(error: AdminError, unit: Unit, added: Amount) -> AdminError {
    let AdminError::Ledger(Rejection::SpentOutOfRange { session, least, most }) = error else { return error };
    let [least, most] =
        [least.saturating_sub(added), most].map(|amount| enum_names::format_amount(unit, amount));
    AdminError::ImpossibleSpending { session, least, most, unit: enum_names::unit_name(unit) }
}
