//! `GET /budgets/ID/explain`: how much of a budget is spent, granted to each node, in doubt and free.

use crate::auth::caller::Administrator;
use crate::auth::extractors::ConsistentReader;
use crate::budgets::enum_names;
use crate::budgets::report_json::{budget_of, for_caller, window_end};
use crate::budgets::window_settings;
use crate::error::AdminError;
use crate::json_response;
use crate::request::path_params::PathId;
use crate::responses::{self, Budget, Explanation, Holding};
use crate::state::Admin;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use quorate_domain::{Amount, BudgetId, LogTime, NodeId, SessionId, Unit, WindowId};
use quorate_gateway_funds::Funds;
use quorate_ledger::{
    AutoResolve, BudgetReport, EndUsers, HolderState, HoldingReport, Kind, Ledger, Resolution,
};
use quorate_wallet::Wallet;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A consistent view of one budget on this replica.
struct LedgerView {
    current: BudgetReport,
    earlier: Vec<BudgetReport>,
    resolutions: Vec<Resolution>,
    /// This node's session and its reservations by window.
    own_reservations: Option<(SessionId, BTreeMap<WindowId, Amount>)>,
    removed_nodes: Vec<NodeId>,
    /// The part of each holding's spending that jobs hold or were refunded.
    unbilled: BTreeMap<(WindowId, SessionId), Amount>,
}

pub(crate) async fn explain(
    State(admin): State<Arc<Admin>>,
    ConsistentReader(caller): ConsistentReader,
    PathId(id): PathId,
) -> Result<Response, AdminError> {
    caller.check_scope(&admin, &super::crud::report(&admin, BudgetId::new(id))?.spec.subject)?;
    respond(&admin, &caller, BudgetId::new(id))
}

/// Builds the response that explains a budget.
pub(super) fn respond(admin: &Admin, caller: &Administrator, id: BudgetId) -> Result<Response, AdminError> {
    let wallet = admin.funds.get().and_then(Funds::wallet);
    let view = LedgerView::new(&admin.replica()?.ledger().read(), wallet.as_deref(), id);
    let mut view = view.ok_or_else(|| AdminError::Missing(format!("budget {id}")))?;
    let members = admin.replica()?.membership().read();
    view.removed_nodes = members.issued_ids().filter(|node| members.is_gone(*node)).collect();
    drop(members);
    let budget =
        for_caller(&view.current, &admin.replica()?.catalog().read(), &caller.rights, admin.clock.wall());
    Ok(json_response::with_etag(StatusCode::OK, view.current.revision, view.explain(budget)))
}

impl LedgerView {
    fn new(ledger: &Ledger, wallet: Option<&Wallet>, id: BudgetId) -> Option<Self> {
        let (current, earlier) = (ledger.report(id)?, ledger.earlier_reports(id));
        let own_reservations = wallet.map(|wallet| {
            let windows = std::iter::once(&current).chain(&earlier).map(|report| report.window.id);
            (wallet.session(), windows.map(|window| (window, wallet.reserved(id, window))).collect())
        });
        let unbilled = std::iter::once(&current)
            .chain(&earlier)
            .flat_map(|report| report.holdings.iter().map(|holding| (report.window.id, holding.session)))
            .map(|(window, session)| ((window, session), ledger.unbilled(session, id, window)))
            .collect();
        Some(Self {
            current,
            earlier,
            resolutions: ledger.resolutions(id),
            own_reservations,
            removed_nodes: Vec::new(),
            unbilled,
        })
    }

    fn explain(&self, current: Budget) -> Explanation {
        let earlier = self.earlier.iter().rev().map(|report| self.window(report, budget_of(report)));
        let resolutions = self.resolutions.iter().map(|it| resolution_of(self.current.spec.unit, it));
        Explanation {
            explanation: summary(&self.current),
            earlier_windows: Some(earlier.collect()),
            resolutions: Some(resolutions.collect()),
            ..self.window(&self.current, current)
        }
    }

    /// Renders the breakdown of one window.
    fn window(&self, report: &BudgetReport, budget: Budget) -> Explanation {
        let amount = |value| json_response::amount(report.spec.unit, value);
        Explanation {
            budget,
            mode: if report.is_central { "central" } else { "grant" }.to_owned(),
            waiting: report.waiting as u64,
            held: amount(report.held),
            in_doubt: amount(report.in_doubt),
            crash_charged: amount(report.crash_charged),
            overrun: amount(report.overrun),
            excess: amount(report.excess),
            debt: amount(report.debt()),
            spent_at_most: amount(report.spent_at_most),
            holdings: report.holdings.iter().map(|holding| self.holding(report, holding)).collect(),
            ..Explanation::default()
        }
    }

    fn holding(&self, report: &BudgetReport, holding: &HoldingReport) -> Holding {
        let amount = |value| json_response::amount(report.spec.unit, value);
        let unbilled = self.unbilled.get(&(report.window.id, holding.session)).copied();
        let state = match holding.state {
            // The ledger does not know of membership, and keeps the session until an operator expires it.
            HolderState::Live | HolderState::Silent if self.removed_nodes.contains(&holding.node) => {
                "node_removed"
            }
            HolderState::Live => "live",
            HolderState::Silent => "silent",
            HolderState::Frozen => "frozen",
            HolderState::InDoubt => "in_doubt",
        };
        Holding {
            node: holding.node.get(),
            session: holding.session.get(),
            state: state.to_owned(),
            since: json_response::time(holding.since),
            granted: amount(holding.granted),
            used: amount(holding.used),
            returned: amount(holding.returned),
            outstanding: amount(holding.outstanding),
            spent_at_least: amount(holding.used.saturating_sub(unbilled.unwrap_or_default())),
            spent_at_most: amount(holding.spent_at_most),
            reserved: self.reserved(report, holding).map(amount),
            doubt_ends: doubt_ends(report, holding),
        }
    }

    /// Returns the amount reserved by a session's requests in flight. Returns `None` for another node's
    /// session, because only that node knows it.
    fn reserved(&self, report: &BudgetReport, holding: &HoldingReport) -> Option<Amount> {
        let (session, reserved) = self.own_reservations.as_ref()?;
        (*session == holding.session).then(|| reserved.get(&report.window.id).copied().unwrap_or_default())
    }
}

fn resolution_of(unit: Unit, resolution: &Resolution) -> responses::Resolution {
    responses::Resolution {
        at: json_response::time(resolution.at),
        actor: resolution.actor.clone(),
        reason: resolution.reason.clone(),
        session: resolution.session.get(),
        node: resolution.node.get(),
        spent: json_response::amount(unit, resolution.spent),
        released: json_response::amount(unit, resolution.released),
    }
}

/// Returns when an amount in doubt is resolved automatically. Returns `None` if nothing is in doubt, or if an
/// operator must resolve it.
fn doubt_ends(report: &BudgetReport, holding: &HoldingReport) -> Option<String> {
    match holding.state {
        HolderState::Live | HolderState::Silent => None,
        HolderState::Frozen => report.window.end.map(json_response::time),
        HolderState::InDoubt => ends_at(report, holding.since).map(json_response::time),
    }
}

fn ends_at(report: &BudgetReport, since: LogTime) -> Option<LogTime> {
    let by_rule = match report.spec.rule() {
        AutoResolve::Never => None,
        AutoResolve::AsSpent { after } | AutoResolve::AsReportedMayOverspend { after } => {
            Some(since.plus(after))
        }
    };
    report.window.end.or(by_rule)
}

fn summary(report: &BudgetReport) -> String {
    if let Some(EndUsers { count, most }) = report.end_users {
        let unit = report.spec.unit;
        return format!(
            "each end user of the organisation gets a separate budget of {} {} ({}); {count} of \
             at most {most} end users have one",
            enum_names::format_amount(unit, report.spec.limit),
            enum_names::unit_name(unit),
            window_settings::describe(&report.spec.kind),
        );
    }
    let unit = report.spec.unit;
    let amount_text = |amount: Amount| enum_names::format_amount(unit, amount);
    let doubt = if report.in_doubt.is_zero() {
        String::new()
    } else {
        let ends = doubt_end_condition(report);
        format!(" ({} of it in doubt {ends})", amount_text(report.in_doubt))
    };
    let end = match window_end(report) {
        Some(end) => format!("; the window ends at {end}"),
        None if report.debt().is_zero() => String::new(),
        None => format!("; a debt of {} must refill before new grants", amount_text(report.debt())),
    };
    let overspent = if report.overspend.is_zero() {
        String::new()
    } else {
        format!(" ({} of it overspent without a quorum)", amount_text(report.overspend))
    };
    let held = if report.held.is_zero() {
        String::new()
    } else {
        format!(" ({} of it held by running jobs)", amount_text(report.held))
    };
    format!(
        "limit {} {} ({}): {} spent{overspent}{held}, {} granted to {} node sessions{doubt}, {} free{end}",
        amount_text(report.spec.limit),
        enum_names::unit_name(unit),
        window_settings::describe(&report.spec.kind),
        amount_text(report.used.saturating_add(report.overrun).saturating_add(report.overspend)),
        amount_text(report.outstanding),
        report.holdings.len(),
        amount_text(report.free),
    )
}

fn doubt_end_condition(report: &BudgetReport) -> &'static str {
    match (&report.spec.kind, report.spec.unit, report.spec.auto_resolve) {
        (Kind::Fixed(_) | Kind::Local(_), ..) => "until the window ends",
        (Kind::Bucket(_), ..) => "until it counts as spent, one refill period after its session ended",
        (Kind::Lifetime, Unit::Permits, _) => "until the dead nodes restart",
        (Kind::Lifetime, _, AutoResolve::Never) => "until it is resolved",
        (Kind::Lifetime, _, AutoResolve::AsSpent { .. } | AutoResolve::AsReportedMayOverspend { .. }) => {
            "until the auto_resolve rule resolves it"
        }
    }
}
