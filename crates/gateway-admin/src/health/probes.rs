//! The health probes, which need no key: `/livez`, `/startupz`, `/readyz` and `/clusterz`.

use crate::health::checks::{self, CheckState, NodeHealth, Quorum, Report, Session};
use crate::node_traits::proxy_state::RequestPath;
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::StatusCode;
use quorate_domain::{Clock, MonoTime};
use quorate_gateway_replica::Replica;
use serde::Deserialize;
use serde_json::json;
use std::sync::{Arc, OnceLock};

/// The health probes of a node.
pub struct Probes {
    clock: Arc<dyn Clock>,
    replica: OnceLock<Arc<dyn Replica>>,
    request_path: OnceLock<Arc<dyn RequestPath>>,
}

/// The query parameters of a probe.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ProbeQuery {
    verbose: Option<Flag>,
    format: Option<Format>,
}

/// A flag parameter, written as `?name` or `?name=true`.
#[derive(Deserialize)]
enum Flag {
    #[serde(rename = "")]
    Bare,
    #[serde(rename = "true")]
    True,
}

#[derive(Clone, Copy, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "snake_case")]
enum Format {
    Text,
    Json,
}

type Parameters = Result<Query<ProbeQuery>, QueryRejection>;

impl Probes {
    /// Creates the probes of a node that does not serve yet.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, replica: OnceLock::new(), request_path: OnceLock::new() }
    }

    /// Attaches the replica once the node is in a cluster. Later calls have no effect.
    pub fn attach_replica(&self, replica: Arc<dyn Replica>) {
        self.replica.get_or_init(|| replica);
    }

    /// Attaches the request path, which readiness depends on. Later calls have no effect.
    pub fn attach(&self, request_path: Arc<impl RequestPath>) {
        self.request_path.get_or_init(|| request_path);
    }

    /// Returns the routes of the probes.
    pub fn router(self: &Arc<Self>) -> Router {
        Router::new()
            .route("/livez", get(live))
            .route("/startupz", get(startup))
            .route("/readyz", get(ready))
            .route("/readyz/admin", get(ready_for_admin))
            .route("/clusterz", get(cluster))
            .with_state(Arc::clone(self))
    }

    /// Collects the node's current state. Returns `None` until the node is in a cluster.
    fn node_health(&self) -> Option<NodeHealth> {
        let replica = self.replica.get()?;
        let (now, lease, request_path) = (self.clock.mono(), replica.lease(), self.request_path.get());
        let has_expired = lease.end() > MonoTime::default() && !lease.is_fresh(now);
        let status = replica.status();
        // The lock is released here, because `readiness` takes it again and would deadlock behind a writer.
        let strength = status.strength(&replica.membership().read());
        Some(NodeHealth {
            strength,
            status,
            lease_left: lease.left(now),
            lease_expired_for: has_expired.then(|| now.since(lease.end())),
            has_working_log: lease.has_working_log(now),
            readiness: replica.readiness(now),
            session: Session::of(&**replica, request_path.is_some_and(|request_path| request_path.is_open())),
            is_draining: request_path.is_some_and(|request_path| request_path.is_draining()),
        })
    }

    fn report(&self, run_checks: impl FnOnce(&NodeHealth) -> Report) -> Report {
        self.node_health().as_ref().map_or_else(checks::not_a_member, run_checks)
    }
}

impl Session {
    pub(crate) fn of(replica: &dyn Replica, is_open: bool) -> Self {
        let recorded = replica.membership().read().get(replica.node()).map(|own| own.boot);
        match recorded {
            _ if !is_open => Self::Missing,
            Some(boot) if boot != replica.boot() => Self::StartNotRecorded,
            Some(_) | None => Self::Open,
        }
    }
}

/// Reports liveness, for the supervisor that restarts the process.
async fn live(query: Parameters) -> Response {
    respond(query, &checks::live(), None)
}

/// Reports whether the node has caught up since it started.
async fn startup(State(probes): State<Arc<Probes>>, query: Parameters) -> Response {
    respond(query, &probes.report(NodeHealth::startup), None)
}

/// Reports whether a load balancer should send requests here.
async fn ready(State(probes): State<Arc<Probes>>, query: Parameters) -> Response {
    respond(query, &probes.report(NodeHealth::ready), None)
}

/// Reports whether admin changes would be accepted.
async fn ready_for_admin(State(probes): State<Arc<Probes>>, query: Parameters) -> Response {
    respond(query, &probes.report(NodeHealth::admin), None)
}

/// Reports whether the cluster would survive one more failure, as this node sees it.
async fn cluster(State(probes): State<Arc<Probes>>, query: Parameters) -> Response {
    match probes.node_health() {
        Some(node_health) => {
            let (quorum, report) = node_health.cluster();
            respond(query, &report, Some(&quorum))
        }
        None => respond(query, &checks::not_a_member(), None),
    }
}

fn respond(query: Parameters, report: &Report, quorum: Option<&Quorum>) -> Response {
    let ProbeQuery { verbose, format } = match query {
        Ok(Query(query)) => query,
        Err(rejection) => {
            let message = format!("{}\n", rejection.body_text());
            return (StatusCode::BAD_REQUEST, message).into_response();
        }
    };
    let state = report.state();
    let status = match state {
        CheckState::Ok | CheckState::Degraded => StatusCode::OK,
        CheckState::Failed => StatusCode::SERVICE_UNAVAILABLE,
    };
    if format == Some(Format::Json) {
        let body = match quorum {
            Some(quorum) => json!({ "status": state, "checks": report.checks(), "cluster": quorum }),
            None => json!({ "status": state, "checks": report.checks() }),
        };
        return (status, axum::Json(body)).into_response();
    }
    let mut body = quorum.map(Quorum::line).unwrap_or_default();
    body.push_str(&report.lines(verbose.is_some()));
    if quorum.is_none() && status == StatusCode::OK {
        body.push_str("ok\n");
    }
    (status, body).into_response()
}

impl Quorum {
    fn line(&self) -> String {
        let leader = self.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
        let Self { verdict, voters, voters_heard, tolerance, .. } = self;
        format!("{verdict} voters={voters} heard={voters_heard} tolerance={tolerance} leader={leader}\n")
    }
}
