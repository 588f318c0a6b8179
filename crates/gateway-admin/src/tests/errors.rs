//! Tests of the status, code and hint of errors that a healthy cluster does not return.

use super::{Client, FakeReplica, api_error, founded, join_token};
use crate::error::AdminError;
use crate::node_traits::cluster_setup::{Initialised, Setup, SetupError};
use axum::response::IntoResponse;
use http::Request;
use http_body_util::BodyExt;
use quorate_domain::{NodeId, SessionId};
use quorate_gateway_replica::{BoxFuture, Unavailable};
use quorate_ledger::Rejection;
use quorate_membership::{JoinToken, Rejection as Members};
use serde_json::{Value, json};

struct FailingSetup;

impl Setup for FailingSetup {
    fn init(&self) -> BoxFuture<'_, Result<Initialised, SetupError>> {
        Box::pin(async { Err(SetupError::Failed("the disk is full".to_owned())) })
    }

    fn join(&self, _token: JoinToken) -> BoxFuture<'_, Result<NodeId, SetupError>> {
        Box::pin(async { Err(SetupError::Failed("the disk is full".to_owned())) })
    }
}

#[tokio::test]
async fn an_outage_error_says_whether_the_change_may_have_been_applied() {
    for (outage, expected) in [
        (Unavailable::NoQuorum, api_error(503, "unavailable")),
        (Unavailable::TimedOut, api_error(504, "timed_out")),
        (Unavailable::Stopped, api_error(503, "stopping")),
    ] {
        let client = Client::new(Some(FakeReplica { outage: Some(outage), ..founded(true) }));
        assert_eq!(client.error_of("POST", "/teams", json!({ "name": "a" })).await, expected);
    }
}

#[tokio::test]
async fn a_failed_bootstrap_is_reported() {
    let client = Client::with_setup(None, FailingSetup);
    assert_eq!(client.error_of("POST", "/cluster/init", Value::Null).await, api_error(500, "setup_failed"));
    let join = join_token();
    assert_eq!(client.error_of("POST", "/cluster/join", join).await, api_error(500, "setup_failed"));
}

#[tokio::test]
async fn revoking_the_last_admin_key_and_inconsistent_objects_are_rejected() {
    let client = Client::founded();
    let last = client.error_of("POST", "/keys/1/revoke", Value::Null).await;
    assert_eq!(last, api_error(409, "last_admin_key"));
    let no_targets = json!({ "name": "chat", "targets": [] });
    assert_eq!(client.error_of("POST", "/routes", no_targets).await, api_error(422, "invalid_object"));
}

#[tokio::test]
async fn invalid_unknown_and_failed_join_tokens_are_reported() {
    let client = Client::founded();
    for wrong in [json!({ "ttl_ms": 0 }), json!({ "ttl_ms": 2_592_000_001_u64 }), json!({ "uses": 0 })] {
        assert_eq!(client.error_of("POST", "/tokens", wrong).await, api_error(400, "invalid_body"));
    }
    assert_eq!(client.error_of("POST", "/tokens", json!({})).await, api_error(500, "failed"));
    assert_eq!(client.get("/tokens").await, json!({ "items": [] }));
    for unknown in ["0123456789abcdef", "nonsense"] {
        let path = format!("/tokens/{unknown}");
        assert_eq!(client.error_of("DELETE", &path, Value::Null).await, api_error(404, "not_found"));
    }
}

#[tokio::test]
async fn an_unsuitable_authority_is_rejected_without_echoing_its_key() {
    let client = Client::founded();
    let (certificate, key) = ("-----BEGIN CERTIFICATE-----", "-----BEGIN PRIVATE KEY-----");
    for (body, expected) in [
        (json!({ "certificate": certificate, "key": key }), api_error(422, "unsuitable_authority")),
        (json!({ "certificate": certificate }), api_error(400, "invalid_body")),
        (json!({ "key": key }), api_error(400, "invalid_body")),
        (json!(key), api_error(400, "invalid_body")),
        (json!({}), api_error(500, "failed")),
    ] {
        let request = Request::builder().method("POST").uri("/admin/v1/authority/rotate");
        let (status, response) =
            client.send(request.header("x-quorate-reason", "company"), body.to_string()).await;
        let code = response["error"]["code"].as_str().unwrap().to_owned();
        assert_eq!((status.as_u16(), code), expected);
        assert!(!response.to_string().contains("PRIVATE"), "{response}");
    }
}

/// Renders these errors directly, because no request to the fake replica can cause them.
#[tokio::test]
async fn rare_errors_have_a_status_a_code_and_a_hint() {
    for (error, expected) in [
        (AdminError::Ledger(Rejection::StillHolding(SessionId::new(1))), api_error(409, "refused")),
        (AdminError::Membership(Members::TooManyTokens(256)), api_error(409, "too_many_tokens")),
        (AdminError::Membership(Members::RotationUnderWay), api_error(409, "rotation_under_way")),
        (AdminError::Level { level: 1, needs: 2 }, api_error(409, "level_too_low")),
        (AdminError::Membership(Members::Cloned), api_error(409, "membership_refused")),
        (AdminError::LeftBehind(NodeId::new(2)), api_error(409, "left_behind")),
        (AdminError::AuthorityEnded, api_error(409, "authority_ended")),
        (AdminError::NoRandomness, api_error(500, "no_randomness")),
    ] {
        let response = error.into_response();
        let status = response.status().as_u16();
        let bytes = response.into_body().collect().await.unwrap().to_bytes();
        let response: Value = serde_json::from_slice(&bytes).unwrap();
        assert_eq!((status, response["error"]["code"].as_str().unwrap().to_owned()), expected);
        assert!(!response["error"]["next"].as_str().unwrap().is_empty(), "{response}");
    }
}

#[tokio::test]
async fn a_node_without_a_cluster_can_only_found_or_join_one() {
    let client = Client::new(None);
    assert_eq!(client.error_of("GET", "/keys", Value::Null).await, api_error(503, "not_initialised"));
    assert!(
        client.post("/cluster/init", Value::Null).await["admin_token"].as_str().unwrap().starts_with("qk_")
    );
    let join = join_token();
    assert_eq!(client.error_of("POST", "/cluster/join", join).await, api_error(502, "no_answer"));
    let member = Client::founded();
    assert_eq!(
        member.error_of("POST", "/cluster/init", Value::Null).await,
        api_error(409, "already_initialised")
    );
}

#[tokio::test]
async fn without_a_quorum_changes_fail_but_local_reads_and_the_status_work() {
    let client = Client::new(Some(founded(false)));
    let team = json!({ "name": "a" });
    assert_eq!(client.error_of("POST", "/teams", team).await, api_error(503, "unavailable"));
    assert_eq!(client.error_of("GET", "/teams", Value::Null).await, api_error(503, "unavailable"));
    assert_eq!(client.get("/teams?consistency=local").await, json!({ "items": [] }));
    assert_eq!(client.get("/cluster").await["verdict"], "no_quorum");
    assert_eq!(client.get("/cluster").await["lease_left_ms"], 0);
}
