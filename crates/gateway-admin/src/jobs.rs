//! `/jobs`: lists, cancels and resolves the batches and background responses that hold budget.

use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::auth::extractors::Listing;
use crate::budgets::enum_names;
use crate::budgets::parse_definition::AmountInput;
use crate::error::AdminError;
use crate::json_response;
use crate::open_jobs::OpenJobs;
use crate::records::restrict_queries_to_tenant;
use crate::request::body::JsonBody;
use crate::request::page::Order;
use crate::request::path_params::PathNames;
use crate::responses::{self, JobHold, List};
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use axum::Json;
use axum::extract::State;
use futures_util::{StreamExt as _, stream};
use http::StatusCode;
use quorate_domain::{Name, NanoUsd, Subject, Unit};
use quorate_gateway_replica::Replica;
use quorate_jobs::internal::LineParts;
use quorate_jobs::{JobDetails, JobSettlement, JobUsage};
use quorate_ledger::{Command, Hold, Job, JobId, Ledger, Rejection};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

const PROVIDER_ID_BYTES_MAX: usize = 256;
const CANCELLATIONS_AT_ONCE: usize = 8;

/// The request body: what the job cost, or else where its results are.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ResolveJobRequest {
    spent: Option<AmountInput>,
    provider_id: Option<String>,
}

/// Lists the open jobs of the caller's tenants, newest first.
pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { caller, page, .. }: Listing,
) -> Result<Json<List<responses::Job>>, AdminError> {
    let replica = admin.replica()?;
    let tenants: Vec<_> =
        restrict_queries_to_tenant::tenants(&replica.catalog().read(), caller.rights.scope.tenants())
            .collect();
    let visible = OpenJobs::read(&**replica).0.into_iter().rev().filter_map(|(id, job, details)| {
        let is_own = tenants.iter().all(|tenant| tenant.owns_record(&details.record));
        is_own.then_some((id, (id, job, details)))
    });
    let text = |(id, job, details): &(JobId, Arc<Job>, JobDetails)| {
        let (record, id) = (&details.record, id.to_string());
        let names = [&record.organisation, &record.team, &record.user].map(Option::as_deref);
        let own = [
            Some(&*id),
            job.provider_id.as_deref(),
            Some(details.provider.as_str()),
            Some(&*record.request_id),
        ];
        names.into_iter().chain(own).flatten().flat_map(|word| [word, " "]).collect()
    };
    let selection = page.select(Order::Descending, visible, text)?;
    Ok(Json(selection.map(|(id, job, details)| {
        let holds: Vec<_> = {
            let ledger = replica.ledger().read();
            job.holds.iter().filter_map(|hold| render_hold(&ledger, hold)).collect()
        };
        // A job also holds the budgets of its provider, and of tenants above the caller.
        let visible = holds.into_iter().filter(|(subject, _)| caller.check_scope(&admin, subject).is_ok());
        render((id, &job), &details, visible.map(|(_, hold)| hold).collect())
    })))
}

fn render_hold(ledger: &Ledger, hold: &Hold) -> Option<(Subject, JobHold)> {
    let spec = ledger.budget(hold.budget)?.spec();
    let shown = JobHold {
        budget: hold.budget.get(),
        subject: spec.subject.to_string(),
        unit: enum_names::unit_name(spec.unit).to_owned(),
        amount: json_response::amount(spec.unit, hold.amount),
    };
    Some((spec.subject.clone(), shown))
}

fn render((id, job): (JobId, &Job), details: &JobDetails, holds: Vec<JobHold>) -> responses::Job {
    let record = &details.record;
    responses::Job {
        id: id.to_string(),
        kind: json!(details.api).as_str().unwrap_or_default().to_owned(),
        provider: details.provider.to_string(),
        provider_id: job.provider_id.clone(),
        request_id: record.request_id.to_string(),
        key: record.key,
        user: record.user.as_deref().map(str::to_owned),
        team: record.team.as_deref().map(str::to_owned),
        organisation: record.organisation.as_deref().map(str::to_owned),
        routes: details.routes.iter().map(Name::to_string).collect(),
        requests: details.groups.iter().map(|group| group.count).sum(),
        held_usd: details.bound().to_string(),
        holds,
        opened_at: json_response::time(job.opened_at),
        deadline: json_response::time(job.ends_at),
    }
}

/// Settles a job at an amount that an operator states, or stores the provider's id so that it settles by itself.
pub(crate) async fn resolve(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathNames(id): PathNames<String>,
    body: JsonBody,
) -> Result<StatusCode, AdminError> {
    let input: ResolveJobRequest = body.read()?;
    caller.required_reason()?;
    let (id, job, details) = find(&admin, &id).await?;
    let (command, records, change) = match input {
        ResolveJobRequest { spent: Some(spent), provider_id: None } => {
            let spent = NanoUsd::new(spent.amount(Unit::NanoUsd, "spent").map_err(AdminError::Body)?.get());
            if spent > details.bound() {
                return Err(AdminError::Body(format!(
                    "spent: job {id} can have cost at most ${}",
                    details.bound()
                )));
            }
            let parts = LineParts::of(admin.replica()?.ledger().read().jobs(), id);
            let usage = JobUsage::assumed_with_lines(&details, &parts.join(), Some(spent));
            let (JobSettlement { command, .. }, records) =
                usage.settle_by_end_user((id, &job), (Some("job_resolved"), Vec::new()), admin.clock.wall());
            (Command::SettleJob(command), Some(records), json!({ "spent": spent.to_string() }))
        }
        ResolveJobRequest { spent: None, provider_id: Some(provider_id) } => {
            let provider_id = checked_id(&provider_id)?;
            let change = json!({ "provider_id": provider_id });
            (Command::AttachJob { job: id, provider_id }, None, change)
        }
        ResolveJobRequest { .. } => {
            return Err(AdminError::Body("give either spent or provider_id".to_owned()));
        }
    };
    let entry = action("resolve", format!("job {id}"), &change);
    admin.commit_ledger(&caller, (format!("resolve job {id}: {change}"), Some(entry)), command).await?;
    if let (Some(records), Ok(cluster)) = (records, admin.records()) {
        cluster.store().record_all(records).await;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Asks a job's provider to stop it. The job is then settled by its results.
pub(crate) async fn cancel(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathNames(id): PathNames<String>,
) -> Result<StatusCode, AdminError> {
    let (id, job, _) = find(&admin, &id).await?;
    if job.provider_id.is_none() {
        return Err(AdminError::Request(format!(
            "the provider's id for job {id} is unknown; give it with `quorate job resolve --provider-id`"
        )));
    }
    // The entry comes first, because the provider may act on a call that fails.
    admin.commit_note(caller.note([cancellation(id)]), CONSENSUS_TIMEOUT).await?;
    caller.log_change(&format!("cancel job {id}"));
    cancel_at_provider(&admin, id).await.map(|()| StatusCode::NO_CONTENT)
}

/// Cancels jobs that no key can reach. The poller of jobs repeats what fails or takes too long here.
pub(crate) async fn cancel_orphans(admin: &Admin, caller: &Administrator, ids: Vec<JobId>) {
    let cancelling = stream::iter(ids).for_each_concurrent(CANCELLATIONS_AT_ONCE, |id| async move {
        admin.report_change(caller, &format!("cancel job {id}"), cancellation(id)).await;
        if let Err(error) = cancel_at_provider(admin, id).await {
            tracing::warn!(%error, "a job will be cancelled later");
        }
    });
    drop(tokio::time::timeout(CONSENSUS_TIMEOUT, cancelling).await);
}

/// Records that this node cancels a job unasked, unless the audit log has that job's cancellation already.
/// Returns `false` without a quorum. The provider must not be called then.
pub async fn audit_cancellation(replica: &dyn Replica, id: JobId) -> bool {
    let change = cancellation(id);
    if replica.audit_log().is_some_and(|log| log.read().entries().rev().any(|it| it.change == change)) {
        return true;
    }
    tracing::info!(job = %id, "cancelling a job whose results no key can read");
    let (actor, reason) = (format!("node:{}", replica.node()), "no key can read its results".to_owned());
    let note = quorate_audit::Note { actor, reason, changes: vec![change] };
    replica.propose_audited_ledger(Command::Tick, note, CONSENSUS_TIMEOUT).await.is_ok()
}

fn cancellation(id: JobId) -> quorate_audit::Change {
    action("cancel", format!("job {id}"), &Value::Null)
}

async fn cancel_at_provider(admin: &Admin, id: JobId) -> Result<(), AdminError> {
    let cancelling = admin.request_path.get().and_then(|path| path.cancel_job(id));
    let cancelled = cancelling.ok_or(AdminError::NotInitialised)?.await;
    cancelled.map_err(|why| AdminError::Failed(format!("job {id} could not be cancelled: {why}")))
}

async fn find(admin: &Admin, id: &str) -> Result<(JobId, Arc<Job>, JobDetails), AdminError> {
    let id: JobId = id.parse().map_err(|problem: &str| AdminError::Request(problem.to_owned()))?;
    admin.catch_up().await?;
    let job = admin.replica()?.ledger().read().jobs().get(id).cloned();
    let found = job.and_then(|job| JobDetails::of(&job).map(|details| (id, job, details)));
    found.ok_or(AdminError::Ledger(Rejection::UnknownJob(id)))
}

/// Accepts an id as the provider's console shows it.
fn checked_id(text: &str) -> Result<String, AdminError> {
    let id = text.trim().trim_start_matches("batches/");
    let is_id = (1..=PROVIDER_ID_BYTES_MAX).contains(&id.len())
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    let invalid =
        || AdminError::Body("provider_id: must be the provider's own id, such as batch_abc123".to_owned());
    is_id.then(|| id.to_owned()).ok_or_else(invalid)
}
