//! A temporary credential is fetched once, renewed before it expires, and used while it is valid.

use super::fixture::{Fixture, token_json};
use quorate_upstream::{Auth, Sent};

const TOKENS: &str = "POST /acme/oauth2/v2.0/token";

async fn fixture() -> Fixture {
    let tenant = Some("acme".to_owned());
    let auth = Auth::Entra { tenant, client_id: Some("gateway".to_owned()), scope: None };
    Fixture::new(auth).await.with_credential("secret").with_variable("AZURE_AUTHORITY_HOST", "ADDRESS")
}

#[tokio::test]
async fn concurrent_requests_share_one_token_request() {
    let fixture = fixture().await;
    fixture.respond(TOKENS, token_json("one", 3_600));
    let requests = futures_util::future::join_all((0..20).map(|_| fixture.send())).await;
    assert!(requests.iter().all(Result::is_ok), "{requests:?}");
    assert_eq!(fixture.received(TOKENS).len(), 1);
}

#[tokio::test]
async fn a_token_is_renewed_before_it_expires_and_used_while_renewal_fails() {
    let fixture = fixture().await;
    fixture.respond(TOKENS, token_json("first", 1));
    assert_eq!(fixture.send().await.unwrap().headers["authorization"], "Bearer first");
    fixture.fail_with(TOKENS, 500, "");
    fixture.wait_for_requests(TOKENS, 2).await;
    // By the node's clock, the first token has not expired.
    assert_eq!(fixture.send().await.unwrap().headers["authorization"], "Bearer first");
    fixture.respond(TOKENS, token_json("second", 3_600));
    fixture.wait_for_requests(TOKENS, 3).await;
    let renewed =
        async { while fixture.send().await.unwrap().headers["authorization"] != "Bearer second" {} };
    tokio::time::timeout(std::time::Duration::from_secs(20), renewed).await.unwrap();
}

#[tokio::test]
async fn an_expired_token_is_not_used() {
    let fixture = fixture().await;
    fixture.respond(TOKENS, token_json("first", 1));
    fixture.send().await.unwrap();
    fixture.fail_with(TOKENS, 500, r#"{"error":"server_error"}"#);
    fixture.clock.advance(2);
    let error = fixture.send().await.unwrap_err();
    assert_eq!(error.sent(), Sent::Nothing);
    assert!(error.to_string().ends_with("refused with status 500: server_error"), "{error}");
    // The refresher tries again although no request is waiting.
    fixture.respond(TOKENS, token_json("second", 3_600));
    fixture.wait_for_requests(TOKENS, 3).await;
    let renewed = async { while fixture.send().await.is_err() {} };
    tokio::time::timeout(std::time::Duration::from_secs(20), renewed).await.unwrap();
}

#[tokio::test]
async fn a_token_that_has_expired_on_arrival_is_a_failure() {
    let fixture = fixture().await;
    fixture.respond(TOKENS, token_json("stale", 0));
    let error = fixture.send().await.unwrap_err();
    assert_eq!(error.sent(), Sent::Nothing);
    assert!(error.to_string().ends_with("it has already expired"), "{error}");
}

#[tokio::test]
async fn a_rejected_token_is_replaced_once_it_is_thirty_seconds_old() {
    let fixture = fixture().await;
    fixture.respond(TOKENS, token_json("first", 3_600));
    fixture.send().await.unwrap();
    fixture.respond(TOKENS, token_json("second", 3_600));
    fixture.invalidate();
    for (seconds, sent) in [(29, "Bearer first"), (1, "Bearer second"), (60, "Bearer second")] {
        fixture.clock.advance(seconds);
        assert_eq!(fixture.send().await.unwrap().headers["authorization"], sent);
    }
    assert_eq!(fixture.received(TOKENS).len(), 2);
}
