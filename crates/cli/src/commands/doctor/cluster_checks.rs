//! The checks of a cluster. Each node is queried directly, so the checks work without a leader and show which
//! nodes reach each other.

use super::file_checks;
use super::findings::{Findings, Severity, severity_of};
use super::{model_checks, price_checks};
use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::support::affected_keys;
use quorate_gateway_admin::internal::{EncryptionSummary, Machine, Machines, Upgrade};
use quorate_membership::{AUTHORITY_LEFT_MIN, Presence, UNREACHABLE_AFTER, VoterCount};
use std::collections::{BTreeMap, BTreeSet};

const SKEW_WARN_MS: u64 = 250;
const SKEW_FAIL_MS: u64 = 2_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Two snapshots' worth of entries.
const UNCOVERED_MAX: u64 = 100_000;
/// The share of the longest suitable round trip from which the doctor warns.
const ROUND_TRIP_WARN_PERCENT: u64 = 80;

/// The responses by node id, without the nodes that did not respond.
type Responses = BTreeMap<u64, Machines>;

/// Queries all nodes, and checks their responses.
pub(super) async fn examine(client: &Client, findings: &mut Findings) {
    let first = match client.get("/machines").await.and_then(|it| decode::<Machines>(&it)) {
        Ok(first) => first,
        Err(error) => {
            let next = if matches!(error, CliError::Refused { .. }) {
                "set QUORATE_TOKEN or QUORATE_TOKEN_FILE to an admin key"
            } else {
                "check that a node is running there, or choose another with --server"
            };
            findings.add("cluster", (Severity::Fail, error.to_string()), next);
            return;
        }
    };
    let own = first.view.node;
    let others =
        first.members.iter().map(|it| (it.member.node, it.admin_address.clone().unwrap_or_default()));
    let (mut responses, mut silent) = (Responses::new(), Vec::new());
    for (node, response) in
        client.try_get_from_each(others.filter(|(node, _)| *node != own), "/machines").await
    {
        match response.and_then(|it| decode::<Machines>(&it).map_err(|error| error.to_string())) {
            Ok(response) => drop(responses.insert(node, response)),
            Err(cause) => silent.push(format!("node {node}: {cause}")),
        }
    }
    responses.insert(own, first.clone());
    check_responses(&first, &responses, &silent, findings);
    keys(client, findings).await;
    model_checks::examine(client, findings).await;
    file_checks::examine(client, findings).await;
    price_checks::examine(client, findings).await;
}

/// Names the keys whose own rules refuse some of their calls.
async fn keys(client: &Client, findings: &mut Findings) {
    let upgrade = match client.get("/upgrade?consistency=local").await.and_then(|it| decode::<Upgrade>(&it)) {
        Ok(upgrade) => upgrade,
        Err(error) => {
            return findings.add(
                "keys",
                (Severity::Warn, format!("not checked: {error}")),
                "run the command again",
            );
        }
    };
    for (message, next) in ["refused", "pending"].iter().flat_map(|it| affected_keys::describe(&upgrade, it))
    {
        findings.add("keys", (Severity::Warn, message), &next);
    }
    for (message, next) in affected_keys::describe(&upgrade, "note") {
        findings.ok("keys", format!("{message}; {next}"));
    }
}

fn check_responses(first: &Machines, responses: &Responses, silent: &[String], findings: &mut Findings) {
    let asked = format!("{} of {} nodes respond", responses.len(), responses.len() + silent.len());
    let message = if silent.is_empty() { asked } else { format!("{asked}; {}", silent.join("; ")) };
    findings.add(
        "nodes",
        (worse_if(!silent.is_empty(), Severity::Fail), message),
        "start them, or correct node.admin_address",
    );
    quorum(first, responses, findings);
    connectivity(responses, findings);
    latency(responses, findings);
    zones(first, findings);
    releases(first, findings);
    replicas(responses, findings);
    ledger(responses, findings);
    machines(responses, findings);
    authority(first, findings);
    certificates(first, findings);
    doubts(first, findings);
    snapshots(responses, findings);
    // An older release does not report it.
    if let Some(summary) = &first.encryption {
        encryption(summary, findings);
    }
    for (node, response) in responses {
        for problem in &response.provider_problems {
            findings.add(
                "providers",
                (Severity::Warn, format!("node {node}: {problem}")),
                "give the node that variable or file",
            );
        }
    }
}

fn encryption(summary: &EncryptionSummary, findings: &mut Findings) {
    let found = match (&summary.key, summary.stored_credentials) {
        (Some(key), _) => (Severity::Ok, format!("stored credentials are encrypted with key {key}")),
        (None, 0) => (Severity::Ok, "encryption at rest is off, and no credential is stored".to_owned()),
        (None, count) => {
            (Severity::Warn, format!("encryption at rest is off; credentials stored in plain text: {count}"))
        }
    };
    findings.add("secrets", found, "set secrets.keys on every node, then run `quorate secrets encrypt`");
}

fn quorum(first: &Machines, responses: &Responses, findings: &mut Findings) {
    let leaders: BTreeSet<Option<u64>> = responses.values().map(|response| response.view.leader).collect();
    let presence = |machine: &Machine| match machine.standing.as_deref() {
        _ if !responses.contains_key(&machine.member.node) => Presence::Missing,
        Some("serving") => Presence::Staying,
        Some(_) | None => Presence::Leaving,
    };
    let strength: VoterCount = first.members.iter().filter(|it| it.member.is_voter).map(presence).collect();
    let leads = match leaders.iter().next() {
        // A follower keeps naming a leader that has died.
        _ if responses.values().all(|response| response.lease_left_ms == Some(0)) => {
            (Severity::Fail, "there is no quorum: no node that responds has a lease".to_owned())
        }
        Some(Some(leader)) if leaders.len() == 1 => {
            (Severity::Ok, format!("all nodes agree that node {leader} is the leader"))
        }
        _ => (Severity::Fail, "there is no leader, or the nodes disagree about it".to_owned()),
    };
    findings.add(
        "leader",
        leads,
        "check `quorate cluster status`: nodes are down or cannot reach each other",
    );
    if first.members.len() == 1 && strength.tolerance() == 0 {
        return findings.ok("tolerance", "a single node; three would survive the loss of one");
    }
    findings.add(
        "tolerance",
        (worse_if(strength.tolerance() < 1, Severity::Warn), strength.describe("respond")),
        "bring back the voters that are missing or drained, or add nodes",
    );
}

/// Checks that each node has recently heard from every other node.
fn connectivity(responses: &Responses, findings: &mut Findings) {
    let mut unreachable = Vec::new();
    for (node, response) in responses {
        for other in response.members.iter().map(|it| &it.member).filter(|other| other.node != *node) {
            if other.silent_ms.is_none_or(|silent| silent >= UNREACHABLE_AFTER.millis()) {
                unreachable.push(format!("node {node} has no contact from node {}", other.node));
            }
        }
    }
    let message = if unreachable.is_empty() {
        "all nodes can reach each other".to_owned()
    } else {
        unreachable.join(", ")
    };
    findings.add(
        "peers",
        (worse_if(!unreachable.is_empty(), Severity::Fail), message),
        "check the network between their peer addresses",
    );
}

/// Checks the round trip that is nearest to its node's limit. An older release reports none.
fn latency(responses: &Responses, findings: &mut Findings) {
    let measured = responses.iter().flat_map(|(node, response)| {
        response.members.iter().filter_map(move |peer| {
            let (ms, limit) = (peer.round_trip_ms.flatten()?, response.round_trip_limit_ms?);
            Some((ms.saturating_mul(100).checked_div(limit)?, ms, limit, node, peer.member.node))
        })
    });
    let Some((percent, ms, limit, node, peer)) = measured.max() else { return };
    let mut message = format!(
        "a round trip from node {node} to node {peer} takes {ms} ms; the timeouts suit up to {limit} ms"
    );
    let mut severity = severity_of(percent, ROUND_TRIP_WARN_PERCENT, 100);
    if responses.values().filter_map(|it| it.round_trip_limit_ms).any(|other| other != limit) {
        message.push_str(", but differ between the nodes");
        severity = severity.max(Severity::Warn);
    }
    findings.add(
        "latency",
        (severity, message),
        "raise cluster.election_ms on all nodes (docs/cluster.md#run-in-three-regions)",
    );
}

/// Checks that a cluster in several zones survives the loss of any one.
fn zones(first: &Machines, findings: &mut Findings) {
    let zones: BTreeSet<&str> = first.members.iter().filter_map(zone_of).collect();
    let voters: Vec<_> = first.members.iter().filter(|it| it.member.is_voter).collect();
    let sizes =
        zones.iter().map(|zone| (voters.iter().filter(|it| zone_of(it) == Some(*zone)).count(), zone));
    let Some((most, zone)) = sizes.max().filter(|_| zones.len() > 1) else { return };
    let message =
        format!("losing zone {zone} would leave {} of {} voters", voters.len() - most, voters.len());
    findings.add(
        "zones",
        (worse_if(2 * most >= voters.len(), Severity::Warn), message),
        "add nodes in other zones: only three or more zones survive the loss of any one",
    );
}

fn releases(first: &Machines, findings: &mut Findings) {
    let releases: BTreeSet<&str> = first.members.iter().filter_map(|it| it.release.as_deref()).collect();
    let message = releases.iter().copied().collect::<Vec<_>>().join(", ");
    findings.add(
        "releases",
        (worse_if(releases.len() > 1, Severity::Warn), message),
        "finish the upgrade: `quorate upgrade status`",
    );
}

fn replicas(responses: &Responses, findings: &mut Findings) {
    let count = responses.values().filter(|response| !response.view.differs_from.is_empty()).count();
    let message = if count == 0 {
        "no replica has diverged".to_owned()
    } else {
        format!("{count} replicas have diverged from others")
    };
    findings.add(
        "replicas",
        (worse_if(count > 0, Severity::Fail), message),
        "check `quorate cluster status`, and replace the node that differs from the majority",
    );
}

fn ledger(responses: &Responses, findings: &mut Findings) {
    let broken = responses.iter().find_map(|(node, it)| Some((node, it.view.broken_invariant.as_ref()?)));
    let finding = match broken {
        None => (Severity::Ok, "no node has found a broken invariant".to_owned()),
        Some((node, violation)) => (Severity::Fail, format!("node {node}: {violation}")),
    };
    findings.add("ledger", finding, "see docs/operations/corruption.md");
}

fn machines(responses: &Responses, findings: &mut Findings) {
    for (node, Machines { view, .. }) in responses {
        let skew = view.clock_skew_ms.map_or(0, i64::unsigned_abs);
        let state = severity_of(skew, SKEW_WARN_MS, SKEW_FAIL_MS);
        findings.add(
            "clock",
            (state, format!("node {node}: {skew} ms of skew from the majority")),
            "synchronise its clock, for example with NTP",
        );
        let fill = view.disk.as_ref().map_or("not checked yet", |disk| disk.fill.as_str());
        let used = view.disk.as_ref().map_or(0, |disk| disk.used_permille / 10);
        let state = match fill {
            "read_only" => Severity::Fail,
            "filling" | "scarce" => Severity::Warn,
            _ => Severity::Ok,
        };
        findings.add(
            "disk",
            (state, format!("node {node}: {used} % used, {fill}")),
            "free space on its disk",
        );
        if view.unfit.as_deref() == Some("stall") {
            findings.add(
                "writes",
                (Severity::Warn, format!("node {node}: a disk write stalled for seconds")),
                "check its disk",
            );
        }
    }
}

fn certificates(first: &Machines, findings: &mut Findings) {
    for machine in &first.members {
        let (node, certificate) = (machine.member.node, machine.certificate.clone().flatten());
        let (since, until) = certificate.as_ref().map_or((0, 0), |it| (it.since, it.until));
        let (left, lifetime) = (until.saturating_sub(first.time_ms), until.saturating_sub(since));
        let state = if certificate.is_none() || left > lifetime / 4 {
            Severity::Ok
        } else if left > 0 {
            Severity::Warn
        } else {
            Severity::Fail
        };
        let message = if certificate.is_none() {
            format!("node {node}: none is known yet")
        } else {
            format!("node {node}: valid for {} more days", left / DAY_MS)
        };
        findings.add(
            "certificate",
            (state, message),
            "check the node's log for why renewal failed; if it has expired, start the node with a join token",
        );
    }
}

/// Checks the authority's expiry. No certificate outlives it, and nodes cannot communicate without
/// certificates.
fn authority(first: &Machines, findings: &mut Findings) {
    let left = first.authority_until_ms.unwrap_or(0).saturating_sub(first.time_ms);
    let state = match left {
        0 => Severity::Fail,
        _ => worse_if(left < AUTHORITY_LEFT_MIN.millis(), Severity::Warn),
    };
    findings.add(
        "authority",
        (state, format!("valid for {} more days", left / DAY_MS)),
        "run `quorate authority rotate` before it expires, with --certificate and --key if you use your own (docs/operations/certificates.md)",
    );
}

fn doubts(first: &Machines, findings: &mut Findings) {
    let count = first.sessions_in_doubt;
    let message = format!("{count} dead sessions hold unresolved grants");
    findings.add(
        "doubts",
        (worse_if(count > 0, Severity::Warn), message),
        "`quorate budget explain`, then `quorate budget resolve`",
    );
    for held in crate::commands::cluster::status::removed_sessions(&first.view) {
        findings.add("removed", (Severity::Warn, held), "see docs/operations/lost-node.md");
    }
}

fn snapshots(responses: &Responses, findings: &mut Findings) {
    let uncovered = responses
        .values()
        .map(|it| it.view.applied.unwrap_or(0).saturating_sub(it.view.snapshot.unwrap_or(0)));
    let most = uncovered.max().unwrap_or(0);
    let message = format!("at most {most} log entries since the latest snapshot");
    findings.add(
        "snapshots",
        (worse_if(most >= UNCOVERED_MAX, Severity::Warn), message),
        "check the node's log for why it takes no snapshots",
    );
}

fn zone_of(machine: &Machine) -> Option<&str> {
    machine.zone.as_ref()?.as_deref()
}

const fn worse_if(condition: bool, state: Severity) -> Severity {
    if condition { state } else { Severity::Ok }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn response(node: u64, silent_of_others: u64) -> Value {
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

    fn found(responses: &[Value], silent: &[&str]) -> (Severity, String) {
        let mut findings = Findings::default();
        let responses: Vec<Machines> = responses.iter().map(|response| decode(response).unwrap()).collect();
        let by_node = responses.iter().map(|response| (response.view.node, response.clone())).collect();
        let silent: Vec<_> = silent.iter().map(|node| (*node).to_owned()).collect();
        check_responses(&responses[0], &by_node, &silent, &mut findings);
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
        assert_eq!(found(&[1, 2, 3].map(|node| response(node, 400)), &[]), (Severity::Ok, String::new()));
    }

    #[test]
    fn a_round_trip_is_a_warning_before_it_reaches_the_limit() {
        let worst = |ms: u64| {
            let mut responses = [1, 2, 3].map(|node| response(node, 400));
            responses[1]["round_trip_limit_ms"] = json!(200);
            responses[1]["members"][2]["round_trip_ms"] = json!(ms);
            found(&responses, &[]).0
        };
        assert_eq!([159, 160, 200].map(worst), [Severity::Ok, Severity::Warn, Severity::Fail]);
    }

    #[test]
    fn different_timeouts_are_a_warning() {
        let mut responses = [1, 2, 3].map(|node| response(node, 400));
        responses[0]["round_trip_limit_ms"] = json!(138);
        responses[1]["round_trip_limit_ms"] = json!(425);
        responses[1]["members"][2]["round_trip_ms"] = json!(1);
        assert_eq!(found(&responses, &[]).0, Severity::Warn);
    }

    #[test]
    fn a_leader_that_renews_no_lease_is_no_quorum() {
        let mut survivor = response(1, 9_000);
        survivor["lease_left_ms"] = json!(0);
        assert!(found(&[survivor], &[]).1.contains("there is no quorum"));
    }

    #[test]
    fn one_of_several_zones_with_most_voters_is_a_warning() {
        let worst = |zones: &str| {
            let mut responses = [1, 2, 3].map(|node| response(node, 400));
            for (index, zone) in zones.chars().enumerate() {
                responses[0]["members"][index]["zone"] = json!(zone);
            }
            found(&responses, &[]).0
        };
        assert_eq!(["aaa", "aab", "abc"].map(worst), [Severity::Ok, Severity::Warn, Severity::Ok]);
    }

    #[test]
    fn an_unreachable_node_is_a_failure() {
        let (worst, bad) = found(&[response(1, 400), response(2, 9_000)], &["node 3: connection refused"]);
        assert_eq!(worst, Severity::Fail);
        assert!(bad.contains("2 of 3 nodes respond; node 3: connection refused"), "{bad}");
        assert!(bad.contains("2 of 3 voters respond; 0 more may fail"), "{bad}");
        assert!(
            bad.contains("node 2 has no contact from node 1, node 2 has no contact from node 3"),
            "{bad}"
        );
    }

    #[test]
    fn a_broken_invariant_on_any_node_is_a_failure() {
        let mut responses = [1, 2, 3].map(|node| response(node, 400));
        responses[2]["broken_invariant"] = json!("invariant I1 is broken");
        let (worst, bad) = found(&responses, &[]);
        assert_eq!(worst, Severity::Fail);
        assert!(bad.contains("node 3: invariant I1 is broken"), "{bad}");
    }

    #[test]
    fn an_approaching_problem_is_a_warning() {
        let mut responses = [1, 2, 3].map(|node| response(node, 400));
        responses[0]["members"][2]["standing"] = json!("drained");
        responses[0]["time_ms"] = json!(80 * DAY_MS);
        responses[1]["disk"]["fill"] = json!("filling");
        responses[0]["sessions_in_doubt"] = json!(2);
        let (worst, bad) = found(&responses, &[]);
        assert_eq!(worst, Severity::Warn);
        assert!(
            bad.contains("3 of 3 voters respond, 1 of them about to be stopped; 0 more may fail")
                && bad.contains("node 1: valid for 10 more days")
                && bad.contains("filling")
                && bad.contains("2 dead"),
            "{bad}"
        );
    }
}
