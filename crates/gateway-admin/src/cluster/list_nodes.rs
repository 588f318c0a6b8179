//! `GET /nodes` and `GET /nodes/NODE`, where NODE is a name, an id or `self`.
//!
//! Both work without a leader. The fields that only a leader knows are then null.

use crate::auth::extractors::{LocalAdmin, LocalListing};
use crate::error::AdminError;
use crate::json_response;
use crate::request::page::Order;
use crate::request::path_params::PathNames;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_domain::NodeId;
use quorate_gateway_replica::{ClusterStatus, Replica, for_each_unpacked_budget};
use quorate_ledger::SessionState;
use quorate_membership::{Drain, Eligibility, LeaderView, Membership, NodeRecord, NodeState, Progress};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The timeout for fetching the leader's view. Without a leader, a request waits this long.
const LEADER_VIEW_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    LocalListing(page): LocalListing,
) -> Result<Json<Value>, AdminError> {
    let replica = admin.replica()?;
    page.of_json::<u64>(Order::Ascending, "id", all_nodes_json(&**replica).await)
}

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: LocalAdmin,
    PathNames(name): PathNames<String>,
) -> Result<Json<Value>, AdminError> {
    let replica = admin.replica()?;
    let node = find(&**replica, &name)?;
    let object = all_nodes_json(&**replica).await.into_iter().find(|object| object["id"] == json!(node));
    object.map(Json).ok_or_else(|| AdminError::Missing(format!("node {name}")))
}

/// Finds a node by name, id or `self`. A name takes precedence over an id.
pub(super) fn find(replica: &dyn Replica, text: &str) -> Result<NodeId, AdminError> {
    if text == "self" {
        return Ok(replica.node());
    }
    let members = replica.membership().read();
    let by_id = || text.parse().ok().map(NodeId::new).filter(|id| members.get(*id).is_some());
    members.by_name(text).or_else(by_id).ok_or_else(|| AdminError::Missing(format!("node {text}")))
}

/// Renders all nodes as this node sees them.
async fn all_nodes_json(replica: &dyn Replica) -> Vec<Value> {
    let leader_view = replica.sight(LEADER_VIEW_TIMEOUT).await.ok();
    let status = replica.status();
    let held = budgets_held(replica);
    let members = replica.membership().read();
    let render = |(id, record): (NodeId, &NodeRecord)| {
        let mut object = record_json(&members, id, record);
        object["role"] = json!(role(&status, id));
        object["budgets_held"] = json!(held.get(&id).copied().unwrap_or(0));
        add_leader_view(&mut object, leader_view.as_ref(), id);
        object
    };
    members.iter().map(render).collect()
}

/// Renders a node's membership record.
fn record_json(members: &Membership, id: NodeId, record: &NodeRecord) -> Value {
    let profile = &record.profile;
    json!({
        "id": id,
        "name": record.name,
        "zone": profile.zone,
        "peer_address": profile.peer_address,
        "admin_address": profile.admin_address,
        "release": profile.release,
        "since": json_response::time(record.since),
        "starts": record.starts,
        "has_seat": members.voters().contains(&id),
        "may_vote": record.ballot == Eligibility::Free,
        "standing": node_state_json(&record.standing),
        "is_to_be_replaced": record.replaced.is_some(),
        "replaces": record.replaces,
        "certificate_until": record.certificate.map(|certificate| json_response::time(certificate.until)),
    })
}

/// Adds the leader's view of the node, or nulls if there is no leader.
fn add_leader_view(object: &mut Value, leader_view: Option<&LeaderView>, id: NodeId) {
    let observed = leader_view.and_then(|view| view.nodes.get(&id));
    object["is_reachable"] = json!(observed.map(quorate_membership::NodeView::is_reachable));
    object["lag"] = json!(observed.and_then(|observed| observed.lag));
    object["silent_ms"] = json!(observed.map(|observed| observed.silent));
    object["caught_up_ms"] = json!(observed.and_then(|observed| observed.caught_up));
}

fn role(status: &ClusterStatus, id: NodeId) -> &'static str {
    let is_voter = status.members.iter().any(|member| member.node == id && member.is_voter);
    match (status.leader == Some(id), is_voter) {
        (true, _) => "leader",
        (false, true) => "voter",
        (false, false) => "learner",
    }
}

fn node_state_json(standing: &NodeState) -> Value {
    let state = standing.as_str();
    match standing {
        NodeState::Serving => json!({ "state": state }),
        NodeState::Draining(Drain { since, deadline, by, progress }) => {
            let (phase, requests) = phase(*progress);
            json!({
                "state": state, "since": json_response::time(*since),
                "deadline": deadline.map(json_response::time),
                "by": by.actor, "reason": by.reason,
                "progress": phase, "requests": requests, "sentence": progress.to_string(),
            })
        }
        NodeState::Drained { since, by, cut } => json!({
            "state": state, "since": json_response::time(*since), "by": by.actor, "reason": by.reason,
            "cut_off": cut,
        }),
    }
}

const fn phase(progress: Progress) -> (&'static str, Option<u64>) {
    match progress {
        Progress::Asked => ("asked", None),
        Progress::Unready => ("unready", None),
        Progress::HandingOver => ("handing_over", None),
        Progress::Finishing { requests } => ("finishing", Some(requests)),
        Progress::Returning { .. } => ("returning", None),
    }
}

/// Renders the work that a node must finish before it stops: the requests that it last reported to its peers,
/// and the number of budgets in which it holds grants.
pub(super) fn in_flight(replica: &dyn Replica, node: NodeId) -> Value {
    let members = replica.status().members;
    let requests = members.iter().find(|member| member.node == node).and_then(|member| member.requests);
    let budgets = budgets_held(replica).get(&node).copied().unwrap_or(0);
    json!({ "requests": requests, "budgets": budgets })
}

/// Counts, for each node, the budgets in which it holds grants.
fn budgets_held(replica: &dyn Replica) -> BTreeMap<NodeId, u64> {
    let mut held = BTreeMap::new();
    for_each_unpacked_budget(replica.ledger(), |ledger, _, budget| {
        for (session, holding) in budget.current().holdings() {
            let live = ledger.session(session).filter(|session| session.state == SessionState::Live);
            let node = live.filter(|_| holding.outstanding().get() > 0).map(|session| session.node);
            if let Some(node) = node {
                *held.entry(node).or_default() += 1;
            }
        }
    });
    held
}
