//! Each way to obtain a Microsoft Entra access token.

use super::fixture::{Fixture, bearer, token_json};
use quorate_upstream::Auth;
use serde_json::json;

const TOKENS: &str = "POST /acme/oauth2/v2.0/token";

fn auth(tenant: Option<&str>) -> Auth {
    Auth::Entra { tenant: tenant.map(str::to_owned), client_id: Some("gateway".to_owned()), scope: None }
}

#[tokio::test]
async fn an_application_has_a_secret() {
    let fixture = Fixture::new(auth(Some("acme"))).await.with_credential("s3cret&");
    let fixture = fixture.with_variable("AZURE_AUTHORITY_HOST", "ADDRESS/");
    fixture.respond(TOKENS, token_json("of-the-application", 3_599));
    assert_eq!(bearer(&fixture.send().await.unwrap()), "of-the-application");
    assert_eq!(
        fixture.received(TOKENS)[0].body,
        "grant_type=client_credentials&client_id=gateway&\
        scope=https%3A%2F%2Fcognitiveservices.azure.com%2F.default&client_secret=s3cret%26"
    );
}

#[tokio::test]
async fn a_workload_identity_uses_its_federated_token_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "a-pod").unwrap();
    let fixture = Fixture::new(auth(None))
        .await
        .with_variable("AZURE_AUTHORITY_HOST", "ADDRESS/")
        .with_variable("AZURE_TENANT_ID", "acme")
        .with_variable("AZURE_FEDERATED_TOKEN_FILE", &file.path().display().to_string());
    fixture.respond(TOKENS, token_json("of-the-workload", 3_599));
    assert_eq!(bearer(&fixture.send().await.unwrap()), "of-the-workload");
    let body = fixture.received(TOKENS).remove(0).body;
    assert!(body.ends_with("client-assertion-type%3Ajwt-bearer&client_assertion=a-pod"), "{body}");
}

#[tokio::test]
async fn a_virtual_machine_uses_its_managed_identity() {
    let fixture = Fixture::new(auth(None)).await;
    let fixture = fixture.with_variable("AZURE_POD_IDENTITY_AUTHORITY_HOST", "ADDRESS");
    let line = "GET /metadata/identity/oauth2/token";
    fixture.respond(line, json!({ "access_token": "of-the-machine", "expires_in": "3599" }));
    assert_eq!(bearer(&fixture.send().await.unwrap()), "of-the-machine");
    let request = fixture.received(line).remove(0);
    assert_eq!(request.headers["metadata"], "true");
    let query = "resource=https%3A%2F%2Fcognitiveservices.azure.com&client_id=gateway&api-version=2018-02-01";
    assert_eq!(request.line, format!("{line}?{query}"));
}

#[tokio::test]
async fn app_service_uses_its_identity_endpoint() {
    let fixture = Fixture::new(auth(None)).await;
    let fixture = fixture
        .with_variable("IDENTITY_ENDPOINT", "ADDRESS/identity")
        .with_variable("IDENTITY_HEADER", "may-ask");
    // One o'clock, an hour from now.
    fixture.respond("GET /identity", json!({ "access_token": "of-the-service", "expires_on": "1798808400" }));
    assert_eq!(bearer(&fixture.send().await.unwrap()), "of-the-service");
    assert_eq!(fixture.received("GET /identity")[0].headers["x-identity-header"], "may-ask");
}

#[tokio::test]
async fn a_missing_tenant_is_reported_with_the_variable_to_set() {
    let error = Fixture::new(auth(None)).await.with_credential("hunter2").send().await.unwrap_err();
    assert!(error.to_string().contains("AZURE_TENANT_ID"), "{error}");
    assert!(!format!("{error:?}").contains("hunter2"), "{error:?}");
}

#[tokio::test]
async fn the_environment_has_the_secret() {
    let fixture = Fixture::new(auth(Some("acme")))
        .await
        .with_variable("AZURE_CLIENT_SECRET", "of-env")
        .with_variable("AZURE_AUTHORITY_HOST", "ADDRESS/")
        .with_variable("AZURE_POD_IDENTITY_AUTHORITY_HOST", "ADDRESS");
    fixture.respond(TOKENS, token_json("granted", 3_599));
    assert_eq!(bearer(&fixture.send().await.unwrap()), "granted");
    assert!(fixture.received(TOKENS)[0].body.ends_with("&client_secret=of-env"));
}
