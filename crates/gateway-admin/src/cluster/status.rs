//! The cluster: how it is, and how a fresh node founds or joins one.

use super::caller::Attendant;
use super::input::Body;
use super::query::NoQuery;
use super::{Admin, AdminError, SetupError, view};
use crate::health::Quorum;
use axum::Json;
use axum::extract::State;
use axum::response::IntoResponse;
use http::StatusCode;
use quorate_domain::Secret;
use quorate_gateway_replica::ClusterStatus;
use quorate_membership::JoinToken;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Join {
    /// A join token of the cluster.
    token: Secret<String>,
}

/// Answers without a leader too: that is when one looks.
pub(super) async fn status(State(admin): State<Arc<Admin>>, _: Attendant) -> Result<Json<Value>, AdminError> {
    let replica = admin.replica()?;
    let status = replica.status();
    let mut shown = view::plain(&status);
    if let Value::Object(fields) = &mut shown {
        let left = replica.lease().left(admin.clock.mono());
        let quorum = Quorum::of(&status, status.strength(&replica.membership().read()), left);
        fields.insert("verdict".to_owned(), json!(quorum.verdict));
        fields.insert("tolerance".to_owned(), json!(quorum.tolerance));
        fields.insert("sentence".to_owned(), json!(sentence(&status, &quorum)));
        fields.insert("lease_left_ms".to_owned(), json!(u64::try_from(left.as_millis()).unwrap_or(u64::MAX)));
        fields.insert("revocation_bound_ms".to_owned(), json!(replica.revocation_bound()));
        fields.insert("requests_under_way".to_owned(), json!(admin.work.get().map(|work| work.in_flight())));
    }
    Ok(Json(shown))
}

/// Needs no key: there is none before it. The node refuses once it belongs to a cluster.
pub(super) async fn init(
    State(admin): State<Arc<Admin>>,
    _: NoQuery,
) -> Result<impl IntoResponse, AdminError> {
    refuse_member(&admin)?;
    let done = admin.setup.init().await?;
    let answer =
        json!({ "cluster": done.cluster, "node": done.node, "admin_token": done.admin_token.expose() });
    Ok((StatusCode::CREATED, Json(answer)))
}

/// Needs no key, for the same reason. The cluster decides by the token whether the node is let in.
pub(super) async fn join(
    State(admin): State<Arc<Admin>>,
    _: NoQuery,
    body: Body,
) -> Result<impl IntoResponse, AdminError> {
    refuse_member(&admin)?;
    let Join { token } = body.read()?;
    let token =
        JoinToken::parse(token.expose()).map_err(|error| AdminError::Body(format!("token: {error}")))?;
    let node = admin.setup.join(token).await?;
    Ok((StatusCode::CREATED, Json(json!({ "node": node }))))
}

fn refuse_member(admin: &Admin) -> Result<(), AdminError> {
    match admin.replica.get() {
        Some(_) => Err(AdminError::Setup(SetupError::AlreadyMember)),
        None => Ok(()),
    }
}

/// The verdict, for people.
fn sentence(status: &ClusterStatus, quorum: &Quorum) -> String {
    let Quorum { voters, voters_heard, tolerance, .. } = quorum;
    let heard = format!("{voters_heard} of {voters} voters heard");
    match status.leader {
        _ if !status.differs_from.is_empty() => {
            let others = status.differs_from.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            format!(
                "the same log had other outcomes on node {others} than on node {}: one of them is broken",
                status.node
            )
        }
        Some(leader) => format!("{heard}, node {leader} leads; {} more may fail", tolerance.max(&0)),
        None => format!(
            "{heard}, and node {} knows no leader. Requests that held grants cover go on until its lease ends, changes wait",
            status.node
        ),
    }
}
