//! The checks of a cluster. Each node is queried directly, so the checks work without a leader and show which
//! nodes reach each other.

use super::findings::{Findings, State, up_to};
use crate::admin_client::Client;
use crate::error::CliError;
use quorate_membership::{AUTHORITY_LEFT_MIN, Presence, SILENT, Strength};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const SKEW_WARN_MS: u64 = 250;
const SKEW_FAIL_MS: u64 = 2_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Two snapshots' worth of entries.
const UNCOVERED_MAX: u64 = 100_000;

/// The responses by node id, without the nodes that did not respond.
type Answers = BTreeMap<u64, Value>;

/// Queries all nodes, and checks their responses.
pub(super) async fn examine(client: &Client, findings: &mut Findings) {
    let first = match client.get("/machines").await {
        Ok(first) => first,
        Err(error) => {
            let next = if matches!(error, CliError::Refused { .. }) {
                "set QUORATE_TOKEN or QUORATE_TOKEN_FILE to an admin key"
            } else {
                "check that a node is running there, or choose another with --server"
            };
            findings.add("cluster", (State::Fail, error.to_string()), next);
            return;
        }
    };
    let own = number(&first["node"]);
    let address = |member: &Value| member["admin_address"].as_str().unwrap_or_default().to_owned();
    let others = members(&first).map(|member| (number(&member["node"]), address(member)));
    let (mut answers, mut silent) = (Answers::new(), Vec::new());
    for (node, answer) in client.hear_each(others.filter(|(node, _)| *node != own), "/machines").await {
        match answer {
            Ok(answer) => drop(answers.insert(node, answer)),
            Err(cause) => silent.push(format!("node {node}: {cause}")),
        }
    }
    answers.insert(own, first.clone());
    judge(&first, &answers, &silent, findings);
}

fn judge(first: &Value, answers: &Answers, silent: &[String], findings: &mut Findings) {
    let asked = format!("{} of {} nodes respond", answers.len(), answers.len() + silent.len());
    let said = if silent.is_empty() { asked } else { format!("{asked}; {}", silent.join("; ")) };
    findings.add(
        "nodes",
        (worse_if(!silent.is_empty(), State::Fail), said),
        "start them, or correct node.admin_address",
    );
    quorum(first, answers, findings);
    matrix(answers, findings);
    releases(first, findings);
    replicas(answers, findings);
    machines(answers, findings);
    authority(first, findings);
    certificates(first, findings);
    doubts(first, findings);
    snapshots(answers, findings);
    encryption(&first["encryption"], findings);
    for (node, answer) in answers {
        for problem in answer["provider_problems"].as_array().into_iter().flatten().filter_map(Value::as_str)
        {
            findings.add(
                "providers",
                (State::Warn, format!("node {node}: {problem}")),
                "give the node that variable or file",
            );
        }
    }
}

fn encryption(summary: &Value, findings: &mut Findings) {
    let found = match (summary["key"].as_str(), summary["stored_credentials"].as_u64()) {
        // An older release does not report it.
        (_, None) => return,
        (Some(key), _) => (State::Ok, format!("stored credentials are encrypted with key {key}")),
        (None, Some(0)) => (State::Ok, "encryption at rest is off, and no credential is stored".to_owned()),
        (None, Some(count)) => {
            (State::Warn, format!("encryption at rest is off; credentials stored in plain text: {count}"))
        }
    };
    findings.add("secrets", found, "set secrets.keys on every node, then run `quorate secrets encrypt`");
}

fn quorum(first: &Value, answers: &Answers, findings: &mut Findings) {
    let leaders: BTreeSet<Option<u64>> = answers.values().map(|answer| answer["leader"].as_u64()).collect();
    let presence = |member: &Value| match member["standing"].as_str() {
        _ if !answers.contains_key(&number(&member["node"])) => Presence::Missing,
        Some("serving") => Presence::Staying,
        Some(_) | None => Presence::Leaving,
    };
    let strength: Strength =
        members(first).filter(|member| member["is_voter"] == true).map(presence).collect();
    let leads = match leaders.iter().next() {
        Some(Some(leader)) if leaders.len() == 1 => {
            (State::Ok, format!("all nodes agree that node {leader} is the leader"))
        }
        _ => (State::Fail, "there is no leader, or the nodes disagree about it".to_owned()),
    };
    findings.add(
        "leader",
        leads,
        "check `quorate cluster status`: nodes are down or cannot reach each other",
    );
    findings.add(
        "tolerance",
        (worse_if(strength.tolerance() < 1, State::Warn), strength.sentence("respond")),
        "bring back the voters that are missing or drained, or add nodes",
    );
}

/// Checks that each node has recently heard from every other node.
fn matrix(answers: &Answers, findings: &mut Findings) {
    let mut deaf = Vec::new();
    for (node, answer) in answers {
        for other in members(answer).filter(|other| number(&other["node"]) != *node) {
            if other["silent_ms"].as_u64().is_none_or(|silent| silent >= SILENT.millis()) {
                deaf.push(format!("node {node} has no contact from node {}", number(&other["node"])));
            }
        }
    }
    let said = if deaf.is_empty() { "all nodes can reach each other".to_owned() } else { deaf.join(", ") };
    findings.add(
        "peers",
        (worse_if(!deaf.is_empty(), State::Fail), said),
        "check the network between their peer addresses",
    );
}

fn releases(first: &Value, findings: &mut Findings) {
    let releases: BTreeSet<&str> = members(first).filter_map(|member| member["release"].as_str()).collect();
    let said = releases.iter().copied().collect::<Vec<_>>().join(", ");
    findings.add(
        "releases",
        (worse_if(releases.len() > 1, State::Warn), said),
        "finish the upgrade: `quorate upgrade status`",
    );
}

fn replicas(answers: &Answers, findings: &mut Findings) {
    let differs =
        |answer: &&Value| answer["differs_from"].as_array().is_some_and(|others| !others.is_empty());
    let count = answers.values().filter(differs).count();
    let said = if count == 0 {
        "no replica has diverged".to_owned()
    } else {
        format!("{count} replicas have diverged from others")
    };
    findings.add(
        "replicas",
        (worse_if(count > 0, State::Fail), said),
        "check `quorate cluster status`, and replace the node that differs from the majority",
    );
}

fn machines(answers: &Answers, findings: &mut Findings) {
    for (node, answer) in answers {
        let skew = answer["clock_skew_ms"].as_i64().map_or(0, i64::unsigned_abs);
        let state = up_to(skew, SKEW_WARN_MS, SKEW_FAIL_MS);
        findings.add(
            "clock",
            (state, format!("node {node}: {skew} ms of skew from the majority")),
            "synchronise its clock, for example with NTP",
        );
        let fill = answer["disk"]["fill"].as_str().unwrap_or("not checked yet");
        let used = number(&answer["disk"]["used_permille"]) / 10;
        let state = match fill {
            "read_only" => State::Fail,
            "filling" | "scarce" => State::Warn,
            _ => State::Ok,
        };
        findings.add(
            "disk",
            (state, format!("node {node}: {used} % used, {fill}")),
            "free space on its disk",
        );
        if answer["unfit"] == "stall" {
            findings.add(
                "writes",
                (State::Warn, format!("node {node}: a disk write stalled for seconds")),
                "check its disk",
            );
        }
    }
}

fn certificates(first: &Value, findings: &mut Findings) {
    let now = number(&first["time_ms"]);
    for member in members(first) {
        let (node, certificate) = (number(&member["node"]), &member["certificate"]);
        let (since, until) = (number(&certificate["since"]), number(&certificate["until"]));
        let (left, life) = (until.saturating_sub(now), until.saturating_sub(since));
        let state = if certificate.is_null() || left > life / 4 {
            State::Ok
        } else if left > 0 {
            State::Warn
        } else {
            State::Fail
        };
        let said = if certificate.is_null() {
            format!("node {node}: none is known yet")
        } else {
            format!("node {node}: valid for {} more days", left / DAY_MS)
        };
        findings.add(
            "certificate",
            (state, said),
            "check the node's log for why renewal failed; if it has expired, start the node with a join token",
        );
    }
}

/// Checks the authority's expiry. No certificate outlives it, and nodes cannot communicate without
/// certificates.
fn authority(first: &Value, findings: &mut Findings) {
    let left = number(&first["authority_until_ms"]).saturating_sub(number(&first["time_ms"]));
    let state = match left {
        0 => State::Fail,
        _ => worse_if(left < AUTHORITY_LEFT_MIN.millis(), State::Warn),
    };
    findings.add(
        "authority",
        (state, format!("valid for {} more days", left / DAY_MS)),
        "run `quorate authority rotate` before it expires, with --certificate and --key if you use your own (docs/operations/certificates.md)",
    );
}

fn doubts(first: &Value, findings: &mut Findings) {
    let count = number(&first["sessions_in_doubt"]);
    let said = format!("{count} dead sessions hold unresolved grants");
    findings.add(
        "doubts",
        (worse_if(count > 0, State::Warn), said),
        "`quorate budget explain`, then `quorate budget resolve`",
    );
    for held in crate::commands::cluster::status::removed_sessions(first) {
        findings.add("removed", (State::Warn, held), "see docs/operations/lost-node.md");
    }
}

fn snapshots(answers: &Answers, findings: &mut Findings) {
    let uncovered =
        answers.values().map(|answer| number(&answer["applied"]).saturating_sub(number(&answer["snapshot"])));
    let most = uncovered.max().unwrap_or(0);
    let said = format!("at most {most} log entries since the latest snapshot");
    findings.add(
        "snapshots",
        (worse_if(most >= UNCOVERED_MAX, State::Warn), said),
        "check the node's log for why it takes no snapshots",
    );
}

fn members(answer: &Value) -> impl Iterator<Item = &Value> {
    answer["members"].as_array().into_iter().flatten()
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or(0)
}

const fn worse_if(is_so: bool, state: State) -> State {
    if is_so { state } else { State::Ok }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn answer(node: u64, silent_of_others: u64) -> Value {
        let member = |other: u64| {
            let silent = (other != node).then_some(silent_of_others);
            json!({
                "node": other, "is_voter": true, "standing": "serving", "silent_ms": silent, "release": "1.0.0",
                "certificate": { "since": 0, "until": 90 * DAY_MS },
            })
        };
        let disk = json!({ "used_permille": 220, "fill": "ample" });
        json!({
            "node": node, "leader": 1, "applied": 9, "snapshot": null, "differs_from": [], "unfit": null, "disk": disk,
            "clock_skew_ms": 3, "time_ms": DAY_MS, "authority_until_ms": 111 * DAY_MS, "sessions_in_doubt": 0, "members": [member(1), member(2), member(3)],
        })
    }

    fn found(answers: &[Value], silent: &[&str]) -> (State, String) {
        let mut findings = Findings::default();
        let by_node = answers.iter().map(|answer| (number(&answer["node"]), answer.clone())).collect();
        let silent: Vec<_> = silent.iter().map(|node| (*node).to_owned()).collect();
        judge(&answers[0], &by_node, &silent, &mut findings);
        let bad = findings
            .lines()
            .lines()
            .filter(|line| !line.starts_with("ok") && !line.contains('→'))
            .collect::<Vec<_>>()
            .join("\n");
        (findings.worst(), bad)
    }

    #[test]
    fn a_healthy_cluster_has_no_findings() {
        assert_eq!(found(&[1, 2, 3].map(|node| answer(node, 400)), &[]), (State::Ok, String::new()));
    }

    #[test]
    fn a_node_that_is_gone_is_found_by_its_silence() {
        let (worst, bad) = found(&[answer(1, 400), answer(2, 9_000)], &["node 3: connection refused"]);
        assert_eq!(worst, State::Fail);
        assert!(bad.contains("2 of 3 nodes respond; node 3: connection refused"), "{bad}");
        assert!(bad.contains("2 of 3 voters respond; 0 more may fail"), "{bad}");
        assert!(
            bad.contains("node 2 has no contact from node 1, node 2 has no contact from node 3"),
            "{bad}"
        );
    }

    #[test]
    fn what_will_be_wrong_soon_is_a_warning() {
        let mut answers = [1, 2, 3].map(|node| answer(node, 400));
        answers[0]["members"][2]["standing"] = json!("drained");
        answers[0]["time_ms"] = json!(80 * DAY_MS);
        answers[1]["disk"]["fill"] = json!("filling");
        answers[0]["sessions_in_doubt"] = json!(2);
        let (worst, bad) = found(&answers, &[]);
        assert_eq!(worst, State::Warn);
        assert!(
            bad.contains("3 of 3 voters respond, 1 of them about to be stopped; 0 more may fail")
                && bad.contains("node 1: valid for 10 more days")
                && bad.contains("filling")
                && bad.contains("2 dead"),
            "{bad}"
        );
    }
}
