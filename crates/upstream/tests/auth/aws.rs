//! Each source of AWS keys, and the assumption of roles.

use super::fixture::{Asked, Machine};
use quorate_upstream::{Auth, AwsRole};
use serde_json::json;

const TOKENS: &str = "POST /";

fn auth(role: Option<AwsRole>) -> Auth {
    Auth::Aws { region: "eu-west-1".to_owned(), service: "bedrock".to_owned(), role }
}

fn of_session(id: &str) -> String {
    json!({ "AccessKeyId": id, "SecretAccessKey": "s", "Token": "t", "Expiration": "2027-01-01T13:00:00Z" })
        .to_string()
}

fn of_role(id: &str) -> String {
    format!(
        "<R><Credentials><AccessKeyId>{id}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>\
        <SessionToken>t</SessionToken><Expiration>2027-01-01T13:00:00Z</Expiration></Credentials></R>"
    )
}

/// Returns the key id and scope of a request's signature, and its session token.
fn signed(asked: &Asked) -> (&str, &str) {
    let authorization = asked.headers["authorization"].strip_prefix("AWS4-HMAC-SHA256 Credential=").unwrap();
    let session = asked.headers.get("x-amz-security-token").map_or("", String::as_str);
    (authorization.split(',').next().unwrap(), session)
}

#[tokio::test]
async fn the_keys_of_the_credential_win() {
    let machine = Machine::new(auth(None)).await.with_credential("${env:KEYS}");
    let machine = machine.with_variable("KEYS", "OWN:secret").with_variable("AWS_ACCESS_KEY_ID", "OTHER");
    let machine = machine.with_variable("AWS_SECRET_ACCESS_KEY", "secret");
    let arrived = machine.send().await.unwrap();
    assert_eq!(signed(&arrived), ("OWN/20270101/eu-west-1/bedrock/aws4_request", ""));
    assert_eq!(arrived.headers["x-amz-date"], "20270101T120000Z");
    assert!(arrived.headers["authorization"].contains("SignedHeaders=content-type;host;x-amz-date,"));
}

#[tokio::test]
async fn the_environment_has_keys() {
    let machine = Machine::new(auth(None)).await.with_variable("AWS_ACCESS_KEY_ID", "ENV");
    let machine =
        machine.with_variable("AWS_SECRET_ACCESS_KEY", "secret").with_variable("AWS_SESSION_TOKEN", "of-env");
    assert_eq!(
        signed(&machine.send().await.unwrap()),
        ("ENV/20270101/eu-west-1/bedrock/aws4_request", "of-env")
    );
}

#[tokio::test]
async fn a_web_identity_opens_a_role() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "a.b+c\n").unwrap();
    let machine = Machine::new(auth(None))
        .await
        .with_variable("AWS_ENDPOINT_URL_STS", "ADDRESS")
        .with_variable("AWS_WEB_IDENTITY_TOKEN_FILE", &file.path().display().to_string())
        .with_variable("AWS_ROLE_ARN", "arn:aws:iam::1:role/pod");
    machine.answers(TOKENS, of_role("WEB"));
    assert_eq!(signed(&machine.send().await.unwrap()), ("WEB/20270101/eu-west-1/bedrock/aws4_request", "t"));
    assert_eq!(
        machine.asked(TOKENS)[0].body,
        "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fpod\
        &RoleSessionName=quorate-acme-eu&WebIdentityToken=a.b%2Bc"
    );
}

#[tokio::test]
async fn a_container_is_told_its_keys() {
    let machine = Machine::new(auth(None))
        .await
        .with_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI", "ADDRESS/keys")
        .with_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN", "may-ask");
    machine.answers("GET /keys", of_session("BOX"));
    assert_eq!(signed(&machine.send().await.unwrap()), ("BOX/20270101/eu-west-1/bedrock/aws4_request", "t"));
    assert_eq!(machine.asked("GET /keys")[0].headers["authorization"], "may-ask");
}

#[tokio::test]
async fn a_machine_is_told_its_keys_once_it_has_a_session() {
    let machine =
        Machine::new(auth(None)).await.with_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT", "ADDRESS");
    let roles = "GET /latest/meta-data/iam/security-credentials/";
    machine.answers("PUT /latest/api/token", "of-a-session");
    machine.answers(roles, "gateway\n");
    machine.answers(&format!("{roles}gateway"), of_session("VM"));
    assert_eq!(signed(&machine.send().await.unwrap()), ("VM/20270101/eu-west-1/bedrock/aws4_request", "t"));
    for line in [roles.to_owned(), format!("{roles}gateway")] {
        assert_eq!(machine.asked(&line)[0].headers["x-aws-ec2-metadata-token"], "of-a-session");
    }
}

#[tokio::test]
async fn a_role_is_assumed_with_keys_of_ones_own() {
    let role = AwsRole { arn: "arn:aws:iam::2:role/models".to_owned(), external_id: Some("7".to_owned()) };
    let machine = Machine::new(auth(Some(role))).await.with_credential("OWN:secret:of-own");
    let machine = machine.with_variable("AWS_ENDPOINT_URL_STS", "ADDRESS");
    machine.answers(TOKENS, of_role("ROLE"));
    assert_eq!(signed(&machine.send().await.unwrap()), ("ROLE/20270101/eu-west-1/bedrock/aws4_request", "t"));
    let asked = machine.asked(TOKENS).remove(0);
    assert_eq!(signed(&asked), ("OWN/20270101/eu-west-1/sts/aws4_request", "of-own"));
    assert!(
        asked.body.ends_with("role%2Fmodels&RoleSessionName=quorate-acme-eu&ExternalId=7"),
        "{}",
        asked.body
    );
}

#[tokio::test]
async fn what_fails_is_named_and_nothing_else_is_tried() {
    let role = AwsRole { arn: "arn:aws:iam::2:role/models".to_owned(), external_id: None };
    let machine = Machine::new(auth(Some(role))).await.with_credential("OWN:hunter2");
    let machine = machine.with_variable("AWS_ENDPOINT_URL_STS", "ADDRESS");
    let refusal = "<Error><Code>AccessDenied</Code><Message>Not you.</Message></Error>";
    machine.refuses(TOKENS, 403, refusal);
    let error = machine.send().await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "cannot authenticate to provider acme/eu: AssumeRole: refused with status 403: AccessDenied: Not you."
    );
    assert!(!error.may_have_been_charged() && error.is_worth_another_target());

    let machine = Machine::new(auth(None)).await.with_credential("hunter2");
    let error = format!("{:?}", machine.send().await.unwrap_err());
    assert!(error.contains("ID:SECRET") && !error.contains("hunter2"), "{error}");

    let machine = Machine::new(auth(None)).await.with_variable("AWS_EC2_METADATA_DISABLED", "true");
    let error = machine.send().await.unwrap_err().to_string();
    assert!(error.contains("this node has no cloud identity"), "{error}");
}

#[tokio::test]
async fn a_profile_has_keys_a_role_or_a_process() {
    let home = tempfile::tempdir().unwrap();
    let config = format!(
        "[profile role]\nrole_arn = arn:aws:iam::1:role/a\nsource_profile = default\n\
         [profile tool]\ncredential_process = echo '{}'\n[profile loop]\nrole_arn = a\nsource_profile = loop\n",
        of_session("TOOL").replace("Token", "SessionToken")
    );
    let keys = "\u{feff}[default]\r\naws_access_key_id = FILE ; ours\r\naws_secret_access_key=s\r\n";
    std::fs::create_dir(home.path().join(".aws")).unwrap();
    std::fs::write(home.path().join(".aws/config"), config).unwrap();
    std::fs::write(home.path().join(".aws/credentials"), keys).unwrap();
    let machine = async || {
        let machine = Machine::new(auth(None)).await.with_variable("HOME", home.path().to_str().unwrap());
        machine.answers(TOKENS, of_role("ROLE"));
        machine
            .with_variable("AWS_ENDPOINT_URL_STS", "ADDRESS")
            .with_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT", "ADDRESS")
    };
    for (machine, expected) in [
        (machine().await, Some("FILE")),
        (machine().await.with_variable("AWS_PROFILE", "role"), Some("ROLEt")),
        (machine().await.with_variable("AWS_PROFILE", "role").with_credential("profile:tool"), Some("TOOLt")),
        (machine().await.with_variable("AWS_PROFILE", "missing"), None),
        (machine().await.with_credential("profile:loop"), None),
    ] {
        let arrived = machine.send().await.ok();
        let found = arrived.as_ref().map(signed).map(|(id, session)| [&id[..4], session].concat());
        assert_eq!(found.as_deref(), expected);
        assert!(machine.asked(TOKENS).iter().all(|it| signed(it).0.starts_with("FILE/")));
    }
}
