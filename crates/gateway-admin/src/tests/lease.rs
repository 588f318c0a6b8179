//! Tests that a node without a lease catches up before it accepts or rejects an admin key.

use super::*;
use quorate_domain::Span;

#[tokio::test]
async fn a_node_without_a_lease_catches_up_before_accepting_an_admin_key() {
    let id = admin_key().id();
    let apply_change =
        |change| Command::Apply(Apply { actor: Actor::Key(id), reason: None, changes: vec![change] });
    let other =
        NewKey { id: KeyId::new(7), role: Role::Admin, spec: KeySpec::default(), digest: unused_digest() };
    let replica = FakeReplica { lease: Lease::default(), ..founded(true) };
    replica.catalog.write().apply(NOW, apply_change(Change::CreateKey(other)));
    *replica.unapplied.lock() = Some(apply_change(Change::RevokeKey { id, expected: Expected::Any }));
    let client = Client::new(Some(replica));
    assert_eq!(client.get("/teams?consistency=local").await, json!({ "items": [] }));
    let team = json!({ "name": "a" });
    assert_eq!(client.error_of("POST", "/teams", team).await, api_error(401, "unauthenticated"));
}

/// Returns a client of a node that has no lease and has not applied the creation of this admin key.
fn lagging_client(text: &ApiKeyText, outage: Option<Unavailable>) -> Client {
    let digest = Pepper::new(Secret::new([5; 32])).digest(text.expose());
    let key = NewKey { id: text.id(), role: Role::Admin, spec: KeySpec::default(), digest };
    let changes = vec![Change::CreateKey(key)];
    let create = Command::Apply(Apply { actor: Actor::Key(admin_key().id()), reason: None, changes });
    let replica = FakeReplica { lease: Lease::default(), outage, ..founded(true) };
    *replica.unapplied.lock() = Some(create);
    Client { token: text.expose().to_owned(), ..Client::new(Some(replica)) }
}

#[tokio::test]
async fn a_node_without_a_lease_catches_up_before_rejecting_an_admin_key() {
    let new_key = ApiKeyText::mint(KeyId::new(7), &[7; 32]);
    let team = json!({ "name": "a" });
    for (method, path, body) in [
        ("POST", "/teams", team.clone()),
        ("GET", "/teams", Value::Null),
        ("GET", "/budgets", Value::Null),
        ("GET", "/teams?consistency=local", Value::Null),
        ("GET", "/cluster", Value::Null),
    ] {
        let (status, response) = lagging_client(&new_key, None).call(method, path, body.clone()).await;
        assert!(status.is_success(), "{method} {path}: {status} {response}");
        let partitioned = lagging_client(&new_key, Some(Unavailable::NoQuorum));
        assert_eq!(
            partitioned.error_of(method, path, body).await,
            api_error(503, "unavailable"),
            "{method} {path}"
        );
    }
    let malformed =
        Client { token: "sk-test".to_owned(), ..lagging_client(&new_key, Some(Unavailable::NoQuorum)) };
    assert_eq!(malformed.error_of("POST", "/teams", team).await, api_error(401, "unauthenticated"));
}

fn unused_digest() -> Digest {
    Pepper::new(Secret::new([5; 32])).digest("unused secret")
}

#[tokio::test]
async fn an_admin_key_expires_by_log_time_and_not_by_the_nodes_clock() {
    let expiring_key = ApiKeyText::mint(KeyId::new(7), &[7; 32]);
    let digest = Pepper::new(Secret::new([5; 32])).digest(expiring_key.expose());
    let spec = KeySpec { expires_at: Some(NOW.plus(Span::from_millis(1_000))), ..KeySpec::default() };
    let changes = vec![Change::CreateKey(NewKey { id: expiring_key.id(), role: Role::Admin, spec, digest })];
    let create = Command::Apply(Apply { actor: Actor::Key(admin_key().id()), reason: None, changes });
    for (passed_ms, status) in [(999, StatusCode::OK), (1_000, StatusCode::UNAUTHORIZED)] {
        let replica = founded(true);
        replica.catalog.write().apply(NOW, create.clone());
        replica.ledger.write().apply(NOW.plus(Span::from_millis(passed_ms)), quorate_ledger::Command::Tick);
        let client = Client { token: expiring_key.expose().to_owned(), ..Client::new(Some(replica)) };
        assert_eq!(client.call("GET", "/teams", Value::Null).await.0, status, "after {passed_ms} ms");
    }
}
