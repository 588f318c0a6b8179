//! Tests of node listings and membership plans, including unsafe and outdated plans.

use super::{Client, FakeReplica, NOW, api_error, founded};
use http::{Request, StatusCode};
use quorate_domain::{BootId, ClusterId, LogTime, NodeId, Secret};
use quorate_membership::{
    Admission, Change, Command, ConditionalChange, Founding, Levels, NewToken, Outcome, Profile, Requester,
    Root, StorageId, TokenId,
};
use serde_json::{Value, json};

fn profile(number: u64) -> Profile {
    Profile {
        name: Some(format!("gw-{number}").parse().unwrap()),
        zone: Some("eu-1a".parse().unwrap()),
        peer_address: format!("10.0.0.{number}:7000"),
        admin_address: format!("10.0.0.{number}:8081"),
        release: "1.0.0".to_owned(),
        levels: Levels::OURS,
    }
}

/// Returns a cluster of one voter and one learner.
fn two_nodes(quorum: bool) -> FakeReplica {
    let replica = founded(quorum);
    let apply = |command| replica.members.write().apply(NOW, command);
    let root = Root { certificate: vec![1], key: Secret::new(vec![1; 32]), since: NOW, until: NOW };
    let (cluster, storage, boot, trusted) = (ClusterId::new(9), StorageId::new(1), BootId::new(1), root.id());
    let founding = Founding { cluster, storage, profile: profile(1), root, starts: 1, boot };
    apply(Command::Found(founding));
    let (token, until, actor) = (TokenId::new(1), LogTime::from_millis(u64::MAX), "a".to_owned());
    apply(Command::CreateToken(NewToken { token, digest: [0; 32], until, uses: 9, actor, root: trusted }));
    let admission = Admission { token, storage: StorageId::new(2), profile: profile(2), key: [0; 32] };
    assert!(matches!(apply(Command::Admit(admission)), Outcome::Admitted(_)));
    replica
}

#[tokio::test]
async fn nodes_are_listed_with_their_role_and_the_leaders_view() {
    let client = Client::new(Some(two_nodes(true)));
    let nodes = client.get("/nodes").await;
    let second = &nodes["items"][1];
    assert_eq!(
        (&second["name"], &second["role"], &second["has_seat"]),
        (&json!("gw-2"), &json!("learner"), &json!(false))
    );
    assert_eq!((&second["is_reachable"], &second["lag"]), (&json!(true), &json!(0)));
    assert_eq!(client.get("/nodes/gw-2").await, *second);
    assert_eq!(client.get("/nodes/2").await, *second);
    assert_eq!(client.get("/nodes/self").await["id"], 1);
    assert_eq!(client.error_of("GET", "/nodes/gw-9", Value::Null).await, api_error(404, "not_found"));
    let leaderless = Client::new(Some(two_nodes(false)));
    assert_eq!(leaderless.get("/nodes/gw-2").await["is_reachable"], Value::Null, "there is no leader");
}

#[tokio::test]
async fn a_dry_run_changes_nothing_and_only_the_reviewed_plan_is_applied() {
    let client = Client::new(Some(two_nodes(true)));
    let planned = client.post("/nodes/gw-2/drain?dry_run=true", json!({ "deadline_ms": 600_000 })).await;
    assert_eq!((&planned["result"], &planned["plan"]["is_refused"]), (&json!("planned"), &json!(false)));
    assert_eq!(planned["plan"]["in_flight"], json!({ "requests": null, "budgets": 0 }));
    assert_eq!(client.get("/nodes/gw-2").await["standing"]["state"], "serving");
    let revision = planned["plan"]["revision"].as_u64().unwrap();
    let drain = format!("/nodes/gw-2/drain?expected_revision={revision}");
    assert_eq!(client.post(&drain, Value::Null).await["result"], "applied");
    assert_eq!(client.get("/nodes/gw-2").await["standing"]["state"], "draining");
    assert_eq!(client.error_of("POST", &drain, Value::Null).await, api_error(412, "revision_conflict"));
    let voters = |ids: &str| format!("/nodes/gw-2/undrain?expected_voters={ids}");
    let other = client.error_of("POST", &voters("1,2"), Value::Null).await;
    assert_eq!(
        other,
        api_error(412, "revision_conflict"),
        "the planned voters differ, although the revision is the same"
    );
    assert_eq!(client.error_of("POST", &voters("a"), Value::Null).await, api_error(400, "invalid_request"));
    assert_eq!(
        client.post("/nodes/gw-2/drain", Value::Null).await["result"],
        "unchanged",
        "the node is already draining"
    );
    assert_eq!(client.post(&voters("1"), Value::Null).await["result"], "applied");
    let events = client.get("/cluster/events").await;
    assert_eq!(
        (&events["items"][0]["kind"], &events["items"][0]["by"]),
        (&json!("undrained"), &json!("key 1"))
    );
}

#[tokio::test]
async fn an_unsafe_change_is_planned_but_not_applied() {
    let client = Client::new(Some(two_nodes(true)));
    let planned = client.post("/nodes/gw-2/remove?dry_run=true", Value::Null).await;
    assert_eq!(planned["plan"]["is_refused"], true);
    assert_eq!(
        client.error_of("POST", "/nodes/gw-2/remove", Value::Null).await,
        api_error(409, "unsafe_change")
    );
    let inapplicable = client.error_of("POST", "/nodes/gw-2/remove", json!({ "deadline_ms": 1 })).await;
    assert_eq!(inapplicable, api_error(400, "invalid_body"));
    assert_eq!(
        client.error_of("POST", "/nodes/gw-2/explode", Value::Null).await,
        api_error(400, "invalid_request")
    );
    let learner = client.error_of("POST", "/cluster/transfer-leader", json!({ "to": "gw-2" })).await;
    assert_eq!(learner, api_error(409, "unsafe_change"), "a learner cannot lead");
}

#[tokio::test]
async fn a_leadership_transfer_checks_the_leader_and_is_recorded_before_it_is_tried() {
    let replica = two_nodes(true);
    {
        let mut members = replica.members.write();
        let by = Requester { actor: "ann".to_owned(), reason: None };
        let change = Change::Seat { voters: [1, 2].map(NodeId::new).into() };
        let order = ConditionalChange { expected: members.revision(), by, change };
        assert_eq!(members.apply(NOW, Command::Change(order)), Outcome::Done);
    }
    let client = Client::new(Some(replica));
    let path = "/cluster/transfer-leader";
    let planned = client.post(&format!("{path}?dry_run=true"), json!({})).await;
    assert_eq!(planned["plan"]["hand_over"], json!({ "from": 1, "to": 2 }));
    assert_eq!(planned["plan"]["sentence"], "leader 1 → 2");
    let late = client.error_of("POST", path, json!({ "from": "gw-2", "to": "gw-1" })).await;
    assert_eq!(late, api_error(412, "revision_conflict"), "`from` is not the leader");
    assert_eq!(client.post(path, json!({ "to": "gw-1" })).await["result"], "unchanged");
    let failed = client.error_of("POST", path, json!({ "from": "gw-1", "to": "gw-2" })).await;
    assert_eq!(failed, api_error(409, "not_handed_over"));
    let events = client.get("/cluster/events").await;
    assert_eq!(
        (&events["items"][0]["kind"], &events["items"][0]["by"]),
        (&json!("handed_over"), &json!("key 1"))
    );
}

#[tokio::test]
async fn a_replacement_can_be_cancelled() {
    let client = Client::new(Some(two_nodes(true)));
    assert_eq!(client.post("/nodes/gw-2/replace", json!({ "by_anyone": true })).await["result"], "applied");
    assert_eq!(client.get("/nodes/gw-2").await["is_to_be_replaced"], true);
    assert_eq!(client.post("/nodes/gw-2/replace", json!({ "undo": true })).await["result"], "applied");
    assert_eq!(client.get("/nodes/gw-2").await["is_to_be_replaced"], false);
    assert_eq!(client.get("/cluster/events").await["items"][0]["kind"], "stays");
    let both =
        client.error_of("POST", "/nodes/gw-2/replace", json!({ "undo": true, "by_anyone": true })).await;
    assert_eq!(both, api_error(400, "invalid_body"));
}

#[tokio::test]
async fn an_autopilot_update_keeps_omitted_settings() {
    let client = Client::new(Some(two_nodes(true)));
    assert_eq!(client.get("/autopilot").await["target"], 5);
    let (status, set) = client.call("PUT", "/autopilot", json!({ "paused": true, "target": 3 })).await;
    assert!(status.is_success());
    assert_eq!((&set["autopilot"]["paused"], &set["autopilot"]["target"]), (&json!(true), &json!(3)));
    assert_eq!(set["autopilot"]["stable_ms"], 10_000);
    let even = client.error_of("PUT", "/autopilot", json!({ "target": 4 })).await;
    assert_eq!(even, api_error(400, "invalid_body"));
}

#[tokio::test]
async fn finalizing_at_the_newest_level_blames_no_node() {
    let client = Client::new(Some(two_nodes(true)));
    let level = Levels::OURS.max;
    let request = Request::builder()
        .method("POST")
        .uri("/admin/v1/upgrade/finalize")
        .header("x-quorate-reason", "done");
    let (status, response) = client.send(request, json!({ "from": level }).to_string()).await;
    assert_eq!((status, &response["error"]["code"]), (StatusCode::CONFLICT, &json!("level_unknown")));
    assert_eq!(
        response["error"]["message"],
        format!("the cluster is already at level {level}, the newest format level that its nodes support")
    );
}
