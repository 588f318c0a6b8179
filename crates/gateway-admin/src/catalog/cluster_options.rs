//! `GET` and `PUT /cluster/settings`: the options that all tenants and keys inherit.

use crate::auth::caller::Administrator;
use crate::auth::extractors::ConsistentReader;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::internal::{ExtraChanges, Options};
use quorate_domain::Subject;
use std::sync::Arc;

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<Json<Options>, AdminError> {
    Ok(Json(admin.replica()?.catalog().read().options_of(&Subject::Cluster)))
}

pub(crate) async fn set(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<Json<Options>, AdminError> {
    let options: Options = body.read()?;
    // Against an older copy, the write could seem to change nothing.
    admin.catch_up().await?;
    admin
        .commit_extended(&caller, Vec::new(), &ExtraChanges::from([(Subject::Cluster, options.clone())]))
        .await?;
    Ok(Json(options))
}
