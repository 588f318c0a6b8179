//! A temporary credential is fetched once, renewed before it expires, and used while it is valid.

use super::fixture::Machine;
use quorate_upstream::{Auth, Sent};
use serde_json::json;

const TOKENS: &str = "POST /acme/oauth2/v2.0/token";

async fn machine() -> Machine {
    let tenant = Some("acme".to_owned());
    let auth = Auth::Entra { tenant, client_id: Some("gateway".to_owned()), scope: None };
    Machine::new(auth).await.with_credential("secret").with_variable("AZURE_AUTHORITY_HOST", "ADDRESS")
}

fn granted(token: &str, seconds: u64) -> String {
    json!({ "access_token": token, "expires_in": seconds }).to_string()
}

#[tokio::test]
async fn however_many_requests_wait_one_asks() {
    let machine = machine().await;
    machine.answers(TOKENS, granted("one", 3_600));
    let requests = futures_util::future::join_all((0..20).map(|_| machine.send())).await;
    assert!(requests.iter().all(Result::is_ok), "{requests:?}");
    assert_eq!(machine.asked(TOKENS).len(), 1);
}

#[tokio::test]
async fn a_proof_is_renewed_ahead_of_its_end_and_used_while_that_fails() {
    let machine = machine().await;
    machine.answers(TOKENS, granted("first", 1));
    assert_eq!(machine.send().await.unwrap().headers["authorization"], "Bearer first");
    machine.refuses(TOKENS, 500, "");
    machine.was_asked(TOKENS, 2).await;
    // By the node's clock, the first token has not expired.
    assert_eq!(machine.send().await.unwrap().headers["authorization"], "Bearer first");
    machine.answers(TOKENS, granted("second", 3_600));
    machine.was_asked(TOKENS, 3).await;
    let renewed =
        async { while machine.send().await.unwrap().headers["authorization"] != "Bearer second" {} };
    tokio::time::timeout(std::time::Duration::from_secs(20), renewed).await.unwrap();
}

#[tokio::test]
async fn a_proof_that_has_ended_is_not_used() {
    let machine = machine().await;
    machine.answers(TOKENS, granted("first", 1));
    machine.send().await.unwrap();
    machine.refuses(TOKENS, 500, r#"{"error":"server_error"}"#);
    machine.clock.move_on(2);
    let error = machine.send().await.unwrap_err();
    assert_eq!(error.sent(), Sent::Nothing);
    assert!(error.to_string().ends_with("refused with status 500: server_error"), "{error}");
    // The refresher tries again although no request is waiting.
    machine.answers(TOKENS, granted("second", 3_600));
    machine.was_asked(TOKENS, 3).await;
    let renewed = async { while machine.send().await.is_err() {} };
    tokio::time::timeout(std::time::Duration::from_secs(20), renewed).await.unwrap();
}

#[tokio::test]
async fn a_proof_that_has_ended_when_it_arrives_is_a_failure() {
    let machine = machine().await;
    machine.answers(TOKENS, granted("stale", 0));
    let error = machine.send().await.unwrap_err();
    assert_eq!(error.sent(), Sent::Nothing);
    assert!(error.to_string().ends_with("it has already expired"), "{error}");
}

#[tokio::test]
async fn a_refused_proof_is_replaced_once_it_is_thirty_seconds_old() {
    let machine = machine().await;
    machine.answers(TOKENS, granted("first", 3_600));
    machine.send().await.unwrap();
    machine.answers(TOKENS, granted("second", 3_600));
    machine.note_refusal();
    for (seconds, sent) in [(29, "Bearer first"), (1, "Bearer second"), (60, "Bearer second")] {
        machine.clock.move_on(seconds);
        assert_eq!(machine.send().await.unwrap().headers["authorization"], sent);
    }
    assert_eq!(machine.asked(TOKENS).len(), 2);
}
