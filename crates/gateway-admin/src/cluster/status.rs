//! `GET /cluster`: the cluster's status as this node sees it.

use crate::auth::extractors::LocalAdmin;
use crate::error::AdminError;
use crate::health::checks::Quorum;
use crate::json_response;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_gateway_replica::ClusterStatus;
use serde_json::{Value, json};
use std::sync::Arc;

/// Reports the status. Works without a leader, which is when operators need it most.
pub(crate) async fn show(State(admin): State<Arc<Admin>>, _: LocalAdmin) -> Result<Json<Value>, AdminError> {
    let replica = admin.replica()?;
    let status = replica.status();
    let mut body = json_response::to_json(&status);
    if let Value::Object(fields) = &mut body {
        let left = replica.lease().left(admin.clock.mono());
        let has_working_log = replica.lease().has_working_log(admin.clock.mono());
        let quorum = Quorum::new(&status, status.strength(&replica.membership().read()), has_working_log);
        fields.insert("verdict".to_owned(), json!(quorum.verdict));
        fields.insert("removed_sessions".to_owned(), super::removed_sessions::to_json(&**replica));
        fields.insert("tolerance".to_owned(), json!(quorum.tolerance));
        fields.insert("sentence".to_owned(), json!(summary(&status, &quorum)));
        fields.insert("lease_left_ms".to_owned(), json!(u64::try_from(left.as_millis()).unwrap_or(u64::MAX)));
        fields.insert("revocation_bound_ms".to_owned(), json!(replica.revocation_bound()));
        fields.insert(
            "requests_under_way".to_owned(),
            json!(admin.request_path.get().map(|request_path| request_path.in_flight())),
        );
    }
    Ok(Json(body))
}

/// Describes the verdict in words.
fn summary(status: &ClusterStatus, quorum: &Quorum) -> String {
    let Quorum { voters, voters_heard, tolerance, .. } = quorum;
    let reachable = format!("{voters_heard} of {voters} voters reachable");
    match status.leader {
        _ if !status.differs_from.is_empty() => {
            let others = status.differs_from.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            format!(
                "replicas have diverged: the state of node {others} differs from that of node {}",
                status.node
            )
        }
        Some(leader) => {
            format!("{reachable}, node {leader} is the leader; {} more may fail", tolerance.max(&0))
        }
        None => format!(
            "{reachable}, and node {} has no leader. It serves requests from its grants until its \
             lease expires; admin changes are refused",
            status.node
        ),
    }
}
