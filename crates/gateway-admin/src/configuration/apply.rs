//! `POST /apply`: plans a whole document, and then writes it.

use super::document::Entries;
use super::file_planner::Writer;
use super::merge::Strategy;
use super::responses::{Applied, Drift};
use super::write::{self, Planner};
use crate::auth::caller::Administrator;
use crate::blocking::blocking;
use crate::budgets::crud;
use crate::catalog::revocation_barrier::await_all_nodes;
use crate::catalog::validate_receiver::validate_receiver;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::request::query;
use crate::responses::AppliedChange;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use http::request::Parts;
use quorate_catalog::ObjectId;
use quorate_catalog::internal::LEVEL_OPTIONS;
use quorate_ledger::Expected;
use serde::Deserialize;
use std::sync::Arc;

/// The file's name is a header, because an older node rejects an unknown query parameter.
const SOURCE_HEADER: &str = "x-quorate-source";
const SOURCE_BYTES_MAX: usize = 255;

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "they are query parameters")]
pub(crate) struct ApplyQuery {
    pub(crate) dry_run: bool,
    pub(crate) prune: bool,
    /// Without it, pruning revokes no key, because that cannot be undone.
    pub(crate) revoke_keys: bool,
    pub(crate) keep_existing: bool,
    pub(crate) replace: bool,
}

pub(crate) async fn apply(
    State(admin): State<Arc<Admin>>,
    parts: Parts,
    body: JsonBody,
) -> Result<Json<Applied>, AdminError> {
    let query = query::read(&parts)?;
    let caller = admin.authenticate_fresh(&parts).await?;
    apply_document(&admin, &caller, source(&parts)?, query, body).await.map(Json)
}

/// Applies the document of the file `source`, which is empty if the document has no name.
pub(crate) async fn apply_document(
    admin: &Admin,
    caller: &Administrator,
    source: String,
    query: ApplyQuery,
    body: JsonBody,
) -> Result<Applied, AdminError> {
    let entries = blocking(|| Entries::read(body)).await?;
    admin.catch_up().await?;
    for (at, receiver) in entries.receivers.iter().enumerate() {
        validate_receiver(admin, receiver, &format!("receivers[{at}].")).await?;
    }
    let planner = planner(source, query, entries);
    let mut plan = write::valid(write::plan(admin, &planner).await?)?;
    let mut withdrawn = None;
    if !query.dry_run {
        write::write(admin, caller, &planner, &mut plan).await?;
        if !plan.stopped.is_empty() || !plan.budgets.writes.is_empty() {
            let unbounded = plan.stopped.iter().filter(|key| key.may_serve_without_quorum());
            withdrawn = Some(await_all_nodes(admin, unbounded.map(|key| key.created_at).min()).await?);
        }
        for (budget, _) in &plan.budgets.removals {
            crud::delete(admin, caller, *budget, Expected::Any).await?;
        }
        plan.warnings.extend(plan.drift.iter().filter_map(Drift::warning));
        plan.warnings.extend(plan.named.iter().filter_map(|object| {
            let ObjectId::Provider(name) = object else { return None };
            admin.request_path.get()?.provider_problem(name)
        }));
    }
    let revision = admin.replica()?.catalog().read().revision().get();
    let changes = plan.changes().map(AppliedChange::from).collect();
    Ok(Applied { revision, changes, warnings: plan.warnings, drift: plan.drift, withdrawn })
}

/// Makes the cluster remember the fields of a file that was applied without its name, and changes no object.
pub(crate) async fn declare_document(
    admin: &Admin,
    caller: &Administrator,
    source: String,
    body: JsonBody,
) -> Result<(), AdminError> {
    let entries = blocking(|| Entries::read(body)).await?;
    let plan = write::plan(admin, &planner(source, ApplyQuery::default(), entries)).await?;
    write::commit_declarations(admin, caller, &plan).await
}

fn planner(source: String, query: ApplyQuery, entries: Entries) -> Planner {
    Arc::new(move |plan, replica| {
        let source = if plan.level < LEVEL_OPTIONS { String::new() } else { source.clone() };
        let strategy = match query.replace {
            true => Strategy::Replace,
            false if source.is_empty() => Strategy::Released,
            false => Strategy::Merge,
        };
        plan.keeps_existing = query.keep_existing;
        let (prunes, revokes_keys) = (query.prune, query.prune && query.revoke_keys);
        Writer { source, strategy, prunes, revokes_keys, ..Writer::default() }.plan(plan, replica, &entries);
    })
}

fn source(parts: &Parts) -> Result<String, AdminError> {
    let encoded = parts.headers.get(SOURCE_HEADER).map_or(&[][..], |value| value.as_bytes());
    let name = form_urlencoded::parse(&[b"name=", encoded].concat())
        .map(|(_, it)| it.into_owned())
        .collect::<Vec<_>>();
    match <[_; 1]>::try_from(name) {
        Ok([name]) if name.len() <= SOURCE_BYTES_MAX && !name.contains(char::is_control) => Ok(name),
        Ok(_) | Err(_) => Err(AdminError::Request(format!(
            "{SOURCE_HEADER} must be a URL-encoded name of at most {SOURCE_BYTES_MAX} bytes, on one line"
        ))),
    }
}
