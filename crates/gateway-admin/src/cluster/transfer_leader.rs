//! `POST /cluster/transfer-leader`: moves Raft leadership to another voter.

use crate::auth::extractors::PlanRequest;
use crate::cluster::list_nodes;
use crate::cluster::membership_plan::plan_and_apply;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::responses::PlanResult;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_membership::ChangeRequest;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TransferRequest {
    /// The next leader's name or id. Defaults to the best voter.
    to: Option<String>,
    /// The expected leader. The transfer is rejected if another node leads.
    from: Option<String>,
}

pub(crate) async fn transfer(
    State(admin): State<Arc<Admin>>,
    request: PlanRequest,
    body: JsonBody,
) -> Result<Json<PlanResult>, AdminError> {
    let TransferRequest { to, from } = body.read()?;
    let replica = admin.replica()?;
    let find = |name: Option<String>| name.map(|name| list_nodes::find(&**replica, &name)).transpose();
    let change = ChangeRequest::Lead { from: find(from)?, to: find(to)? };
    plan_and_apply(&admin, &request, &change, "transfer leadership").await.map(Json)
}
