//! Plans and applies membership changes.
//!
//! Every change returns its plan, and `?dry_run=true` stops there. A compare-and-set ensures that the applied
//! change is the planned one.

use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::auth::extractors::PlanRequest;
use crate::error::AdminError;
use crate::responses::{self, PlanCheck, PlanResult};
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use quorate_membership::{
    ChangeRequest, Check, Command, HandOver, Outcome, Plan, Rejection, Requester, Tolerance, Verdict,
};
use serde_json::json;

/// The number of times that a change is planned while concurrent changes conflict with it. A client that
/// sends `expected_revision` gets no retry.
const ATTEMPTS: usize = 5;

/// Plans a change and applies it, unless this is a dry run or a safety check fails.
pub(super) async fn plan_and_apply(
    admin: &Admin,
    request: &PlanRequest,
    change: &ChangeRequest,
    description: &str,
) -> Result<PlanResult, AdminError> {
    for _ in 0..ATTEMPTS {
        let plan = make_plan(admin, change).await?;
        if let Some(expected) = request.expected_revision.filter(|expected| *expected != plan.revision) {
            return Err(AdminError::Membership(Rejection::Conflict { expected, revision: plan.revision }));
        }
        // The revision does not cover reachability or lag, so compare the voters too.
        if request.expected_voters.as_ref().is_some_and(|expected| *expected != plan.voters_after) {
            return Err(AdminError::OtherPlan(plan.to_string()));
        }
        if request.is_dry_run {
            return Ok(plan_result(&plan, "planned"));
        }
        let failed_checks: Vec<&str> = plan.refusals().collect();
        if !failed_checks.is_empty() {
            return Err(AdminError::Unsafe(failed_checks.join("; ")));
        }
        match apply(admin, &request.caller, &plan, description).await {
            Err(AdminError::Membership(Rejection::Conflict { .. }))
                if request.expected_revision.is_none() => {}
            result => return result.map(|result| plan_result(&plan, result)),
        }
    }
    Err(AdminError::Replica(quorate_gateway_replica::Unavailable::NoQuorum))
}

async fn make_plan(admin: &Admin, change: &ChangeRequest) -> Result<Plan, AdminError> {
    let replica = admin.replica()?;
    let leader_view = replica.sight(CONSENSUS_TIMEOUT).await?;
    replica.read_barrier(CONSENSUS_TIMEOUT).await?;
    let plan = Plan::of(&replica.membership().read(), &leader_view, change);
    plan.map_err(AdminError::Membership)
}

async fn apply(
    admin: &Admin,
    caller: &Administrator,
    plan: &Plan,
    description: &str,
) -> Result<&'static str, AdminError> {
    let author = Requester { actor: caller.name(), reason: caller.reason.clone() };
    let Some(order) = plan.to_change(author) else { return Ok("unchanged") };
    match admin.replica()?.propose_membership(Command::Change(order), CONSENSUS_TIMEOUT).await? {
        Outcome::Rejected(rejection) => Err(AdminError::Membership(rejection)),
        Outcome::Founded(_) | Outcome::Admitted(_) | Outcome::Done => {
            let change = action(description, "cluster", &json!({ "plan": plan.to_string() }));
            admin.report_change(caller, description, change).await;
            admin.wait_until_applied().await?;
            if let Some(HandOver { to, .. }) = plan.hand_over {
                admin.replica()?.transfer_leadership(Some(to)).await?;
            }
            Ok("applied")
        }
    }
}

fn plan_result(plan: &Plan, result: &str) -> PlanResult {
    let Tolerance { before, during, after } = plan.tolerance;
    let plan = responses::Plan {
        revision: plan.revision,
        voters_before: plan.voters_before.iter().map(|node| node.get()).collect(),
        voters_after: plan.voters_after.iter().map(|node| node.get()).collect(),
        quorum_before: plan.quorum_before as u64,
        quorum_after: plan.quorum_after as u64,
        tolerance: responses::Tolerance { before, during, after },
        hand_over: plan.hand_over.map(|it| responses::HandOver { from: it.from.get(), to: it.to.get() }),
        checks: plan.checks.iter().map(plan_check).collect(),
        sentence: plan.to_string(),
        changes_anything: Some(plan.change.is_some()),
        is_refused: plan.refusals().next().is_some(),
        in_flight: None,
    };
    PlanResult { result: result.to_owned(), plan, autopilot: None }
}

fn plan_check(check: &Check) -> PlanCheck {
    let verdict = match check.verdict {
        Verdict::Fine => "fine",
        Verdict::Warned => "warned",
        Verdict::Refused => "refused",
    };
    PlanCheck { verdict: verdict.to_owned(), text: check.text.clone() }
}
