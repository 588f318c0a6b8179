//! `GET /nodes` and `GET /nodes/NODE`, where NODE is a name, an id or `self`.
//!
//! Both work without a leader. The fields that only a leader knows are then null.

use crate::auth::extractors::{LocalAdmin, LocalListing};
use crate::error::AdminError;
use crate::json_response;
use crate::request::page::Order;
use crate::request::path_params::PathNames;
use crate::responses::{InFlight, List, Node, Standing};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_domain::{Name, NodeId};
use quorate_gateway_replica::{ClusterStatus, Replica, for_each_unpacked_budget};
use quorate_ledger::SessionState;
use quorate_membership::{Drain, Eligibility, NodeRecord, NodeState, NodeView, Progress};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The timeout for fetching the leader's view. Without a leader, a request waits this long.
const LEADER_VIEW_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    LocalListing(page): LocalListing,
) -> Result<Json<List<Node>>, AdminError> {
    let replica = admin.replica()?;
    let nodes = all_nodes(&**replica).await;
    page.of(Order::Ascending, |node: &Node| node.id, nodes).map(Json)
}

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: LocalAdmin,
    PathNames(name): PathNames<String>,
) -> Result<Json<Node>, AdminError> {
    let replica = admin.replica()?;
    let id = find(&**replica, &name)?.get();
    let node = all_nodes(&**replica).await.into_iter().find(|node| node.id == id);
    node.map(Json).ok_or_else(|| AdminError::Missing(format!("node {name}")))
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
async fn all_nodes(replica: &dyn Replica) -> Vec<Node> {
    let leader_view = replica.sight(LEADER_VIEW_TIMEOUT).await.ok();
    let status = replica.status();
    let held = budgets_held(replica);
    let members = replica.membership().read();
    let render = |(id, record): (NodeId, &NodeRecord)| {
        let (profile, observed) =
            (&record.profile, leader_view.as_ref().and_then(|view| view.nodes.get(&id)));
        Node {
            id: id.get(),
            name: record.name.to_string(),
            zone: profile.zone.as_ref().map(Name::to_string),
            peer_address: profile.peer_address.clone(),
            admin_address: profile.admin_address.clone(),
            release: profile.release.clone(),
            since: json_response::time(record.since),
            starts: record.starts,
            role: role(&status, id).to_owned(),
            has_seat: members.voters().contains(&id),
            may_vote: record.ballot == Eligibility::Free,
            standing: standing(&record.standing),
            is_to_be_replaced: record.replaced.is_some(),
            replaces: record.replaces.map(NodeId::get),
            certificate_until: record.certificate.map(|certificate| json_response::time(certificate.until)),
            budgets_held: held.get(&id).copied().unwrap_or(0),
            is_reachable: observed.map(NodeView::is_reachable),
            lag: observed.and_then(|observed| observed.lag),
            silent_ms: observed.map(|observed| observed.silent.millis()),
            caught_up_ms: observed.and_then(|observed| Some(observed.caught_up?.millis())),
        }
    };
    members.iter().map(render).collect()
}

fn role(status: &ClusterStatus, id: NodeId) -> &'static str {
    let is_voter = status.members.iter().any(|member| member.node == id && member.is_voter);
    match (status.leader == Some(id), is_voter) {
        (true, _) => "leader",
        (false, true) => "voter",
        (false, false) => "learner",
    }
}

fn standing(state: &NodeState) -> Standing {
    let plain = Standing { state: state.as_str().to_owned(), ..Standing::default() };
    match state {
        NodeState::Serving => plain,
        NodeState::Draining(Drain { since, deadline, by, progress }) => {
            let (phase, requests) = phase(*progress);
            Standing {
                since: Some(json_response::time(*since)),
                deadline: Some(deadline.map(json_response::time)),
                by: Some(by.actor.clone()),
                reason: Some(by.reason.clone()),
                progress: Some(phase.to_owned()),
                sentence: Some(progress.to_string()),
                requests: Some(requests),
                ..plain
            }
        }
        NodeState::Drained { since, by, cut } => Standing {
            since: Some(json_response::time(*since)),
            by: Some(by.actor.clone()),
            reason: Some(by.reason.clone()),
            cut_off: Some(*cut),
            ..plain
        },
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
pub(super) fn in_flight(replica: &dyn Replica, node: NodeId) -> InFlight {
    let members = replica.status().members;
    let requests = members.iter().find(|member| member.node == node).and_then(|member| member.requests);
    let budgets = budgets_held(replica).get(&node).copied().unwrap_or(0);
    InFlight { requests, budgets }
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
