//! `quorate cluster status`: prints a verdict, a table of the nodes and the next step.
//!
//! All known nodes are queried concurrently, so the result is useful even without a leader.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use quorate_gateway_admin::internal::{Cluster, List, Node, NodeView};
use quorate_membership::{Presence, Unfit, VoterCount};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

const COLUMNS: &[Column] = &[
    ("NODE", "/name"),
    ("ID", "/id"),
    ("ROLE", "/role"),
    ("STATE", "/state"),
    ("ZONE", "/zone"),
    ("LAG", "/lag"),
    ("SEEN", "/seen"),
    ("APPLIED", "/applied"),
    ("DISK", "/disk_used"),
    ("BUDGETS", "/budgets_held"),
    ("REQUESTS", "/requests"),
    ("CERT", "/certificate_until"),
    ("RELEASE", "/release"),
];
/// A node counts as up if the leader heard from it this recently, which is a few heartbeats. The leader
/// itself takes longer to consider a node down.
const RECENT_CONTACT_MS: u64 = 1_500;
/// The refresh interval of `--watch`.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

const NO_TOLERANCE: &str = "no failure tolerance: it takes three nodes to survive the loss of one";

/// The overall health of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// All nodes are up, and none reports a problem.
    Healthy,
    /// A node is down or reports a problem, but the cluster is not [`Verdict::Unsafe`].
    Degraded,
    /// The cluster has three or more nodes, but one more voter failure would stop changes and grants.
    Unsafe,
    /// Nothing can be committed.
    NoQuorum,
}

/// The cluster's state, combined from the responses of its nodes.
pub(crate) struct ClusterView {
    pub(crate) verdict: Verdict,
    sentence: String,
    notes: Vec<String>,
    next: String,
    nodes: Vec<Node>,
    /// The JSON of each node, with the fields that [`complete`] adds.
    rows: Vec<Value>,
    leader: Option<u64>,
}

/// A problem that a running node reports about itself.
struct NodeProblem {
    note: String,
    next: &'static str,
}

impl Verdict {
    const fn labels(self) -> (&'static str, &'static str) {
        match self {
            Self::Healthy => ("HEALTHY", "healthy"),
            Self::Degraded => ("DEGRADED", "degraded"),
            Self::Unsafe => ("UNSAFE", "unsafe"),
            Self::NoQuorum => ("NO QUORUM", "no_quorum"),
        }
    }

    const fn exit(self) -> u8 {
        match self {
            Self::Healthy => 0,
            Self::Degraded => 10,
            Self::NoQuorum => 11,
            Self::Unsafe => 12,
        }
    }
}

/// Prints the status once, or repeatedly with `--watch`.
pub(crate) async fn show(client: &Client, output: &Output, watch: bool) -> Result<(), CliError> {
    loop {
        let cluster = match fetch_view(client).await {
            Ok(cluster) => cluster,
            // With `--watch`, keep trying, because the user is waiting for the nodes to return.
            Err(error @ CliError::NoNode { .. }) if watch => {
                tell(&error.to_text());
                tokio::time::sleep(REFRESH_INTERVAL).await;
                continue;
            }
            Err(error) => return Err(error),
        };
        cluster.show(output);
        // Otherwise the error that carries the exit code prints the next step.
        if (watch || cluster.verdict == Verdict::Healthy) && !cluster.next.is_empty() {
            tell(&format!("Next: {}", cluster.next));
        }
        if !watch {
            let sentence = cluster.sentence;
            return match cluster.verdict.exit() {
                0 => Ok(()),
                exit => Err(CliError::Unhealthy {
                    word: cluster.verdict.labels().1,
                    sentence,
                    next: cluster.next,
                    exit,
                }),
            };
        }
        tokio::time::sleep(REFRESH_INTERVAL).await;
        tell("");
    }
}

/// Fetches the node table from one node, and then each node's own status.
pub(crate) async fn fetch_view(client: &Client) -> Result<ClusterView, CliError> {
    let (first, table) = (client.get("/cluster").await?, client.get("/nodes").await?);
    let addresses = decode::<List<Node>>(&table)?.items.into_iter().map(|node| (node.id, node.admin_address));
    let mut responses = client.get_from_each(addresses, "/cluster").await;
    let own = decode::<NodeView>(&first)?.node;
    responses.entry(own).or_insert(first);
    ClusterView::of(decode::<List<Value>>(&table)?.items, &responses)
}

impl ClusterView {
    /// Combines the node table, as one node sees it, with each node's own status in `responses`.
    fn of(mut rows: Vec<Value>, responses: &BTreeMap<u64, Value>) -> Result<Self, CliError> {
        let views = responses.iter().map(|(id, response)| decode::<Cluster>(response).map(|it| (*id, it)));
        let views = views.collect::<Result<BTreeMap<_, _>, _>>()?;
        let leader = views.values().filter(|it| it.lease_left_ms != Some(0)).find_map(|it| it.view.leader);
        let nodes = rows.iter_mut().map(|row| complete(row, responses, leader));
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        let voters = nodes.iter().filter(|node| node.has_seat);
        let voters: Vec<_> = voters.map(|node| (presence(node), node.name.clone())).collect();
        let strength: VoterCount = voters.iter().map(|(presence, _)| *presence).collect();
        let absent = nodes.iter().filter(|node| state(node) == "down").count();
        let problems = node_problems(&nodes, &views);
        let verdict = if leader.is_none() || !strength.has_quorum() {
            Verdict::NoQuorum
        } else if strength.tolerance() < 1 && nodes.len() > 2 {
            Verdict::Unsafe
        } else if absent > 0 || !problems.is_empty() {
            Verdict::Degraded
        } else {
            Verdict::Healthy
        };
        let leader_name = nodes.iter().find(|node| Some(node.id) == leader).map(|node| node.name.as_str());
        let sentence = sentence(verdict, strength, &voters, leader_name);
        let mut notes = notes(&nodes, strength);
        notes.extend(problems.iter().map(|problem| problem.note.clone()));
        let waiting: Vec<_> = views.iter().filter(|(_, it)| it.takes_part == Some(false)).collect();
        notes.extend(waiting.iter().map(|(id, _)| {
            format!(
                "node {id} cannot vote yet: its data directory was copied or moved, and no majority has confirmed it"
            )
        }));
        let latest = views.values().map(|it| &it.view).max_by_key(|view| view.applied);
        notes.extend(latest.into_iter().flat_map(removed_sessions));
        if nodes.len() <= 2 && verdict == Verdict::Healthy {
            notes.push(NO_TOLERANCE.to_owned());
        }
        let next = match (verdict, problems.first()) {
            (Verdict::NoQuorum, _) if !waiting.is_empty() => MOVED_NODES_ADVICE.to_owned(),
            (Verdict::Degraded | Verdict::Unsafe, Some(problem)) if absent == 0 => problem.next.to_owned(),
            _ => next(verdict, &nodes, strength, &voters),
        };
        Ok(Self { verdict, sentence, notes, next, nodes, rows, leader })
    }

    fn show(&self, output: &Output) {
        let (word, code) = self.verdict.labels();
        let whole = json!({
            "verdict": code, "sentence": self.sentence, "leader": self.leader, "nodes": self.rows,
            "notes": self.notes, "next": self.next,
        });
        let is_single =
            self.verdict == Verdict::Healthy && matches!(&self.nodes[..], [it] if state(it) == "serving");
        output.sentence(&format!("{word}  {}", self.sentence), &whole);
        output.rows(&whole["nodes"], COLUMNS);
        let notes = self.notes.iter().filter(|note| !(is_single && *note == NO_TOLERANCE));
        notes.for_each(|note| tell(&format!("NOTE {note}")));
    }

    /// Returns the reason that no node can safely be stopped now, if there is one.
    pub(crate) fn restart_blocker(&self) -> Option<String> {
        let unfit = self.nodes.iter().find(|node| state(node) != "serving");
        match (self.verdict, unfit) {
            (Verdict::Healthy, None) => None,
            (Verdict::Healthy, Some(node)) => Some(format!("{} is {}", node.name, state(node))),
            (verdict, _) => {
                let notes: String = self.notes.iter().flat_map(|note| ["; ", note]).collect();
                Some(format!("{}: {}{notes}", verdict.labels().0, self.sentence))
            }
        }
    }

    /// Returns the nodes' names, in the order of their ids.
    pub(crate) fn names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.name.clone()).collect()
    }
}

/// Adds a node's own status and the derived columns to its row.
///
/// Returns the node, whose `is_reachable` says whether it responds or the leader has just heard from it.
/// Without a leader, only a response counts.
fn complete(
    row: &mut Value,
    responses: &BTreeMap<u64, Value>,
    leader: Option<u64>,
) -> Result<Node, CliError> {
    if leader.is_none() {
        // These values come from a former leader, and are stale.
        (row["silent_ms"], row["is_reachable"], row["lag"]) = (Value::Null, Value::Null, Value::Null);
    }
    let mut node: Node = decode(row)?;
    let response = responses.get(&node.id);
    let has_recent_contact = node.silent_ms.is_some_and(|silent| silent < RECENT_CONTACT_MS);
    node.is_reachable = Some(node.is_reachable != Some(false) && (response.is_some() || has_recent_contact));
    if node.role == "leader" && Some(node.id) != leader {
        node.role = "voter".to_owned();
    }
    for (column, field) in [("applied", "applied"), ("requests", "requests_under_way"), ("disk", "disk")] {
        row[column] = response.map_or(Value::Null, |response| response[field].clone());
    }
    let disk = response.map(decode::<NodeView>).transpose()?.and_then(|view| view.disk);
    row["disk_used"] = json!(disk.map(|disk| format!("{} %", disk.used_permille / 10)));
    row["answers"] = json!(response.is_some());
    row["seen"] = json!(node.silent_ms.map(ago));
    row["state"] = json!(state(&node));
    row["role"] = json!(node.role);
    Ok(node)
}

/// Describes the grants that removed nodes still hold.
pub(crate) fn removed_sessions(view: &NodeView) -> impl Iterator<Item = String> {
    view.removed_sessions.iter().map(|held| {
        format!(
            "removed node {} still holds part of {} budgets: run `{}`",
            held.node, held.budgets, held.next
        )
    })
}

/// Returns `down`, or else the standing of a node from [`complete`].
fn state(node: &Node) -> &str {
    if node.is_reachable == Some(false) { "down" } else { node.standing.state.as_str() }
}

fn ago(millis: u64) -> String {
    match millis {
        0..1_000 => format!("{millis} ms"),
        1_000..120_000 => format!("{} s", millis / 1_000),
        _ => format!("{} min", millis / 60_000),
    }
}

fn sentence(
    verdict: Verdict,
    strength: VoterCount,
    voters: &[(Presence, String)],
    leader: Option<&str>,
) -> String {
    let mut text = format!("{}/{} voters", strength.reachable, strength.voters);
    match verdict {
        Verdict::NoQuorum => text.push_str(&format!(" reachable (need {})", strength.quorum())),
        Verdict::Healthy | Verdict::Degraded | Verdict::Unsafe => match strength.tolerance() {
            ..1 => text.push_str(", no more may fail"),
            spare => text.push_str(&format!(", {spare} more may fail")),
        },
    }
    for (word, presence) in [("missing", Presence::Missing), ("leaving", Presence::Leaving)] {
        let names = named(voters, presence);
        if !names.is_empty() {
            text.push_str(&format!(" · {word} {}", names.join(", ")));
        }
    }
    match leader {
        Some(leader) => text.push_str(&format!(" · leader {leader}")),
        None => text.push_str(
            " · no leader: by default, requests wait up to 10 s and then fail with 503; admin changes are rejected",
        ),
    }
    text
}

fn named(voters: &[(Presence, String)], wanted: Presence) -> Vec<&str> {
    voters.iter().filter(|(presence, _)| *presence == wanted).map(|(_, name)| name.as_str()).collect()
}

fn notes(nodes: &[Node], strength: VoterCount) -> Vec<String> {
    let mut notes = Vec::new();
    for node in nodes {
        let (name, standing) = (&node.name, &node.standing);
        let reason =
            standing.reason.clone().flatten().map_or_else(String::new, |reason| format!(" \"{reason}\""));
        let by = standing.by.as_deref().unwrap_or_default();
        match standing.state.as_str() {
            "draining" => {
                let sentence = standing.sentence.as_deref().unwrap_or_default();
                notes.push(format!("{name} draining by {by}{reason}: {sentence}"));
            }
            "drained" => {
                let is_needed = node.has_seat && strength.tolerance() < 0;
                let what = if is_needed { "stopping it would lose the quorum" } else { "it can be stopped" };
                notes.push(format!("{name} drained by {by}{reason}: {what}"));
            }
            _ => {}
        }
        if node.is_to_be_replaced {
            notes.push(match nodes.iter().find(|other| other.replaces == Some(node.id)) {
                Some(newcomer) => format!("{} will replace {name} once it has caught up", newcomer.name),
                None => format!("{name} is waiting for its replacement to join"),
            });
        }
    }
    notes
}

/// Returns the nodes' problems, the worst first: diverged replicas, then unfit machines.
fn node_problems(nodes: &[Node], views: &BTreeMap<u64, Cluster>) -> Vec<NodeProblem> {
    let reports = || nodes.iter().filter_map(|node| Some((&node.name, &views.get(&node.id)?.view)));
    let differing = reports().filter(|(_, view)| !view.differs_from.is_empty()).map(|(own, view)| {
        let others = nodes.iter().filter(|node| view.differs_from.contains(&node.id));
        let others: Vec<_> = others.map(|node| node.name.as_str()).collect();
        NodeProblem {
            note: format!("REPLICAS_DIFFER the state of {own} has diverged from {}", others.join(", ")),
            next: "stop the node that differs from most others, and keep its directory: docs/operations/corruption.md",
        }
    });
    let unfit = reports().filter_map(|(own, view)| {
        let unfit: Unfit = serde_json::from_value(json!(view.unfit)).ok()?;
        Some(NodeProblem { note: format!("{own}: {unfit}"), next: "quorate doctor" })
    });
    differing.chain(unfit).collect()
}

/// The advice for moved nodes that wait for a majority's confirmation while too few other nodes run.
const MOVED_NODES_ADVICE: &str = "start the missing nodes. If they cannot return, or all directories were moved: \
                         stop each node that cannot vote, check that its directory is the latest copy and \
                         that no other copy is in use, run quorate recover moved --data-dir DIR, and \
                         start the node again";

fn next(verdict: Verdict, nodes: &[Node], strength: VoterCount, voters: &[(Presence, String)]) -> String {
    let in_state =
        |wanted: &str| nodes.iter().find(|node| state(node) == wanted).map(|node| node.name.clone());
    let leaving = || match (in_state("draining"), in_state("drained")) {
        (Some(node), _) => Some(format!("quorate node watch {node}")),
        (None, Some(node)) if strength.tolerance() < 0 => Some(format!("quorate node undrain {node}")),
        (None, Some(node)) => {
            Some(format!("stop {node}, quorate node remove {node}, or quorate node undrain {node}"))
        }
        (None, None) => None,
    };
    let missing = || named(voters, Presence::Missing).first().map(|node| (*node).to_owned());
    let has_successor = |old: &str| {
        let old = nodes.iter().find(|node| node.name == old);
        old.is_some_and(|old| nodes.iter().any(|node| node.replaces == Some(old.id) && state(node) != "down"))
    };
    match verdict {
        Verdict::NoQuorum if strength.has_quorum() => {
            "enough nodes are running to elect a leader within seconds. If none appears, run quorate doctor \
             and check that the nodes can reach each other's peer addresses. If those have changed, add a \
             current one to cluster.seeds"
                .to_owned()
        }
        Verdict::NoQuorum => {
            "start the missing nodes, or repair the network between them; do not wipe any data directory"
                .to_owned()
        }
        Verdict::Unsafe | Verdict::Degraded => match missing().or_else(|| in_state("down")) {
            Some(node) if has_successor(&node) => {
                format!("wait until the replacement of {node} has caught up")
            }
            Some(node) => format!("start {node}; if it is gone for good: quorate node replace {node}"),
            None => leaving().unwrap_or_else(|| {
                "wait until learners are caught up, or add nodes: quorate token create".to_owned()
            }),
        },
        Verdict::Healthy => leaving().unwrap_or_default(),
    }
}

/// Returns whether a voter counts towards the quorum. A node that was just assigned a vote counts only once
/// Raft's membership has followed.
fn presence(node: &Node) -> Presence {
    match state(node) {
        _ if node.role == "learner" => Presence::Missing,
        "down" => Presence::Missing,
        "draining" | "drained" => Presence::Leaving,
        _ => Presence::Staying,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: u64, has_seat: bool, is_reachable: &Value) -> Value {
        json!({
            "id": id, "name": format!("gw-{id}"), "has_seat": has_seat, "role": if has_seat { "voter" } else { "learner" },
            "is_reachable": is_reachable, "silent_ms": 3, "standing": { "state": "serving" },
            "is_to_be_replaced": false, "replaces": null,
        })
    }

    fn view(leader: &Value) -> Value {
        json!({ "leader": leader, "lease_left_ms": 900, "applied": 12, "requests_under_way": 4, "verdict": "healthy" })
    }

    fn cluster_view(nodes: Vec<Value>, leader: &Value) -> ClusterView {
        let there = nodes.iter().filter(|node| node["is_reachable"] != false);
        let views = there.map(|node| (node["id"].as_u64().unwrap(), view(leader))).collect();
        ClusterView::of(nodes, &views).unwrap()
    }

    fn of(voters: u64, down: u64) -> (u8, String) {
        let nodes = (1..=voters).map(|id| node(id, true, &json!(id <= voters - down))).collect();
        let cluster = cluster_view(nodes, &json!(1));
        (cluster.verdict.exit(), cluster.sentence)
    }

    #[test]
    fn an_assigned_voter_counts_only_once_raft_has_promoted_it() {
        let mut nodes: Vec<Value> = (1..=3).map(|id| node(id, true, &json!(true))).collect();
        nodes[2]["role"] = json!("learner");
        let cluster = cluster_view(nodes, &json!(1));
        let expected = "2/3 voters, no more may fail · missing gw-3 · leader gw-1".to_owned();
        assert_eq!((cluster.verdict.exit(), cluster.sentence), (12, expected));
    }

    #[test]
    fn the_verdict_says_how_many_more_may_fail() {
        assert_eq!(of(5, 0), (0, "5/5 voters, 2 more may fail · leader gw-1".to_owned()));
        assert_eq!(of(5, 1), (10, "4/5 voters, 1 more may fail · missing gw-5 · leader gw-1".to_owned()));
        assert_eq!(
            of(5, 2),
            (12, "3/5 voters, no more may fail · missing gw-4, gw-5 · leader gw-1".to_owned())
        );
        assert_eq!(of(3, 1).0, 12);
        assert_eq!(of(1, 0), (0, "1/1 voters, no more may fail · leader gw-1".to_owned()));
        let two = cluster_view(vec![node(1, true, &json!(true)), node(2, false, &json!(true))], &json!(1));
        assert_eq!((two.verdict, two.notes.len()), (Verdict::Healthy, 1));
        let lost = cluster_view(vec![node(1, true, &json!(true)), node(2, false, &json!(false))], &json!(1));
        assert_eq!(lost.verdict, Verdict::Degraded);
    }

    #[test]
    fn without_a_leader_only_nodes_that_respond_are_up() {
        let mut nodes: Vec<Value> = (1..=3).map(|id| node(id, true, &Value::Null)).collect();
        nodes[0]["role"] = json!("leader");
        let views = BTreeMap::from([(1, view(&Value::Null))]);
        let cluster = ClusterView::of(nodes, &views).unwrap();
        assert_eq!(cluster.verdict.exit(), 11);
        assert!(
            cluster.sentence.starts_with("1/3 voters reachable (need 2) · missing gw-2, gw-3"),
            "{}",
            cluster.sentence
        );
        assert_eq!(cluster.rows[0]["role"], "voter", "nobody leads");
        assert_eq!(cluster.rows[0]["applied"], 12);
    }

    #[test]
    fn a_node_that_is_to_be_replaced_waits_until_the_other_is_there() {
        let mut nodes: Vec<Value> = (1..=4).map(|id| node(id, id < 4, &json!(true))).collect();
        nodes[2]["is_to_be_replaced"] = json!(true);
        let noted = |nodes: &[Value]| cluster_view(nodes.to_vec(), &json!(1)).notes;
        assert_eq!(noted(&nodes), ["gw-3 is waiting for its replacement to join"]);
        nodes[3]["replaces"] = json!(3);
        assert_eq!(noted(&nodes), ["gw-4 will replace gw-3 once it has caught up"]);
        nodes[2]["is_reachable"] = json!(false);
        assert_eq!(cluster_view(nodes, &json!(1)).next, "wait until the replacement of gw-3 has caught up");
    }

    #[test]
    fn nodes_that_all_run_without_a_leader_do_not_hear_each_other() {
        let nodes = (1..=3).map(|id| node(id, true, &Value::Null)).collect();
        let cluster = cluster_view(nodes, &Value::Null);
        assert_eq!(cluster.verdict.exit(), 11);
        assert!(cluster.next.contains("cluster.seeds"), "{}", cluster.next);
    }

    #[test]
    fn nodes_that_were_all_moved_get_the_advice_to_confirm_the_move() {
        let mut waits = view(&Value::Null);
        waits["takes_part"] = json!(false);
        let nodes = (1..=3).map(|id| node(id, true, &Value::Null)).collect();
        let cluster = ClusterView::of(nodes, &(1..=3).map(|id| (id, waits.clone())).collect()).unwrap();
        assert_eq!((cluster.verdict.exit(), cluster.notes.len()), (11, 3));
        assert!(cluster.next.contains("quorate recover moved --data-dir DIR"), "{}", cluster.next);
    }

    #[test]
    fn a_node_that_drains_is_noted_and_the_next_command_follows_it() {
        let mut nodes: Vec<Value> = (1..=3).map(|id| node(id, true, &json!(true))).collect();
        nodes[2]["standing"] =
            json!({ "state": "draining", "by": "key 1", "reason": "kernel", "sentence": "4 requests left" });
        let cluster = cluster_view(nodes, &json!(1));
        assert_eq!(cluster.notes, ["gw-3 draining by key 1 \"kernel\": 4 requests left"]);
        assert_eq!((cluster.verdict.exit(), cluster.next.as_str()), (12, "quorate node watch gw-3"));
        assert_eq!(cluster.sentence, "3/3 voters, no more may fail · leaving gw-3 · leader gw-1");
        assert!(cluster.restart_blocker().is_some());
    }

    #[test]
    fn a_drained_node_is_not_to_be_stopped_once_another_one_is_gone() {
        let mut nodes: Vec<Value> = (1..=3).map(|id| node(id, true, &json!(id < 3))).collect();
        nodes[1]["standing"] = json!({ "state": "drained", "by": "key 1" });
        let cluster = cluster_view(nodes, &json!(1));
        assert_eq!(cluster.notes, ["gw-2 drained by key 1: stopping it would lose the quorum"]);
        assert_eq!(
            cluster.sentence,
            "2/3 voters, no more may fail · missing gw-3 · leaving gw-2 · leader gw-1"
        );
        assert!(cluster.next.starts_with("start gw-3"), "{}", cluster.next);
    }

    #[test]
    fn a_node_with_a_problem_is_named_with_advice() {
        let with = |field: &str, reports: Value| {
            let mut views: BTreeMap<_, _> = (1..=3).map(|id| (id, view(&json!(1)))).collect();
            views.get_mut(&3).unwrap()[field] = reports;
            ClusterView::of((1..=3).map(|id| node(id, true, &json!(true))).collect(), &views).unwrap()
        };
        let differs = with("differs_from", json!([1, 2]));
        assert_eq!(differs.notes, ["REPLICAS_DIFFER the state of gw-3 has diverged from gw-1, gw-2"]);
        assert_eq!((differs.verdict, differs.next.starts_with("stop the node")), (Verdict::Degraded, true));
        let full = with("unfit", json!("disk"));
        assert_eq!(full.notes, ["gw-3: its disk is almost full"]);
        assert_eq!((full.verdict, full.next.as_str()), (Verdict::Degraded, "quorate doctor"));
        assert!(full.restart_blocker().unwrap().ends_with("; gw-3: its disk is almost full"));
        assert_eq!(with("differs_from", json!([])).verdict, Verdict::Healthy);
    }

    #[test]
    fn each_node_says_how_full_its_disk_is() {
        let views =
            BTreeMap::from([(1, json!({ "leader": 1, "disk": { "used_permille": 223, "fill": "ample" } }))]);
        let cluster =
            ClusterView::of(vec![node(1, true, &json!(true)), node(2, false, &json!(true))], &views).unwrap();
        assert_eq!([0, 1].map(|at| cluster.rows[at]["disk_used"].clone()), [json!("22 %"), Value::Null]);
    }
}
