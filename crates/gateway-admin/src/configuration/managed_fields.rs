//! `GET /managed-fields`: the files that set the fields of an object.

use super::entries::budget_name;
use super::fields::dotted;
use super::responses::{ManagedFields, ManagingFile};
use crate::error::AdminError;
use crate::request::query;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use http::request::Parts;
use quorate_access::Permission;
use quorate_catalog::Catalog;
use quorate_domain::{BudgetId, Subject};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ObjectQuery {
    object: String,
}

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    parts: Parts,
) -> Result<Json<ManagedFields>, AdminError> {
    let caller = admin.authenticate_fresh(&parts).await?;
    let (ObjectQuery { object }, replica) = (query::read(&parts)?, admin.replica()?);
    admin.catch_up().await?;
    let id = object.strip_prefix("budget ").and_then(|id| id.parse().ok());
    let budget = id.and_then(|id| replica.ledger().read().report(BudgetId::new(id)));
    let catalog = replica.catalog().read();
    let (subject, object) = match budget {
        Some(report) => (Some(report.spec.subject.clone()), budget_name(&report.spec)),
        None => (subject_of(&catalog, &object), object),
    };
    let is_own = subject.is_some_and(|it| caller.rights.scope.contains(&catalog, &it));
    caller.rights.check_inside(is_own || caller.rights.has(Permission::ReadCluster))?;
    let declarations = catalog.declarations().get(&object).into_iter().flatten();
    let files = declarations.filter(|it| it.is_listed && !it.source.is_empty()).map(|it| ManagingFile {
        source: it.source.clone(),
        fields: it.fields.keys().filter(|field| *field != "/name").map(|field| dotted(field)).collect(),
    });
    Ok(Json(ManagedFields { files: files.collect() }))
}

/// Returns the subject whose scope an object is in, unless only the whole cluster's contains it.
fn subject_of(catalog: &Catalog, object: &str) -> Option<Subject> {
    match object.split_once(' ')? {
        ("organisation", name) => name.parse().ok().map(Subject::Organisation),
        ("receiver", name) => catalog.receivers().get(name)?.spec.team.clone().map(Subject::Team),
        (kind @ ("key" | "team" | "user"), name) => format!("{kind}:{name}").parse().ok(),
        _ => None,
    }
}
