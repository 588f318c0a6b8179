//! `POST /cluster/init` and `POST /cluster/join`: a new node founds or joins a cluster.

use crate::error::{AccessError, AdminError};
use crate::node_traits::cluster_setup::SetupError;
use crate::request::body::JsonBody;
use crate::request::headers;
use crate::request::query::NoQuery;
use crate::responses::{Founded, Joined};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use http::StatusCode;
use http::request::Parts;
use quorate_domain::Secret;
use quorate_membership::JoinToken;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;
use subtle::ConstantTimeEq;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JoinRequest {
    /// A join token of the cluster.
    #[schemars(with = "String")]
    token: Secret<String>,
}

/// Founds a cluster. Needs no key, because none exists yet. Fails if the node is already in a cluster.
pub(crate) async fn init(
    State(admin): State<Arc<Admin>>,
    _: NoQuery,
    parts: Parts,
) -> Result<(StatusCode, Json<Founded>), AdminError> {
    ensure_not_a_member(&admin)?;
    check_bootstrap_secret(&admin, &parts).await?;
    let initialised = admin.setup.init().await?;
    let founded = Founded {
        cluster: initialised.cluster.get(),
        cluster_id: format!("{:016x}", initialised.cluster.get()),
        node: initialised.node.get(),
        admin_token: Some(initialised.admin_token),
    };
    Ok((StatusCode::CREATED, Json(founded)))
}

/// Joins a cluster. Needs no key, because the cluster admits the node by its join token.
pub(crate) async fn join(
    State(admin): State<Arc<Admin>>,
    _: NoQuery,
    parts: Parts,
    body: JsonBody,
) -> Result<(StatusCode, Json<Joined>), AdminError> {
    ensure_not_a_member(&admin)?;
    check_bootstrap_secret(&admin, &parts).await?;
    let JoinRequest { token } = body.read()?;
    let token =
        JoinToken::parse(token.expose()).map_err(|error| AdminError::Body(format!("token: {error}")))?;
    let node = admin.setup.join(token).await?;
    Ok((StatusCode::CREATED, Json(Joined { node: node.get() })))
}

fn ensure_not_a_member(admin: &Admin) -> Result<(), AdminError> {
    match admin.replica.get() {
        Some(_) => Err(AdminError::Setup(SetupError::AlreadyMember)),
        None => Ok(()),
    }
}

async fn check_bootstrap_secret(admin: &Admin, parts: &Parts) -> Result<(), AdminError> {
    let Some(secret) = admin.setup.bootstrap_secret()? else { return Ok(()) };
    let given = headers::text(parts, "x-quorate-bootstrap-secret").unwrap_or_default();
    let is_right = given.as_bytes().ct_eq(secret.expose().as_bytes()).into();
    admin
        .rate_limited(parts, async {
            if is_right { Ok(()) } else { Err(AccessError::BootstrapSecret.into()) }
        })
        .await
}
