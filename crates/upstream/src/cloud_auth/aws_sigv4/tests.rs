//! Compares signatures with the test vectors that AWS publishes.

use super::*;

const AT: &str = "20150830T123600Z";

fn keys() -> AwsKeys {
    let secret = Secret::new("wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY".to_owned());
    AwsKeys { id: "AKIDEXAMPLE".to_owned(), secret, session: None }
}

fn scope() -> Scope {
    Scope { region: "us-east-1".to_owned(), service: "service".to_owned() }
}

/// Signs a request line with the headers in `more`, plus host and date, and compares the result with
/// `signature`.
fn check(line: &str, more: &[(&'static str, &str)], body: &str, signature: &str) {
    let (method, target) = line.split_once(' ').unwrap();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let mut headers = HeaderMap::new();
    for (name, value) in [("host", "example.amazonaws.com"), ("x-amz-date", AT)].iter().chain(more) {
        headers.append(HeaderName::from_static(name), HeaderValue::from_bytes(value.as_bytes()).unwrap());
    }
    let method = &method.parse().unwrap();
    let signed = Signed { method, path, query, headers, body: BodyDigest::of([body.as_bytes()]) };
    let authorization = keys().authorization(&scope(), AT, &signed);
    assert_eq!(authorization.rsplit('=').next(), Some(signature), "{line}\n{}", signed.canonical().1);
}

#[test]
fn paths_are_signed_as_aws_signs_them() {
    let cases = [
        ("GET /", "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31"),
        ("GET //", "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31"),
        ("GET //example//", "9a624bd73a37c9a373b5312afbebe7a714a789de108f0bdfe846570885f57e84"),
        ("GET /example space/", "652487583200325589f1fba4c7e578f72c47cb61beeca81406b39ddec1366741"),
        ("GET /\u{1234}", "8318018e0b0f223aa2bbf98705b62bb787dc9c0e678f255a891fd03141be5d85"),
        (
            "GET /-._~0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz",
            "07ef7494c76fa4850883e2b006601f940f8a34d404d0cfa977f52a65bbf5f24f",
        ),
        ("POST /", "5da7c1a2acd57cee7505fc6676e4e544621c30862966e37dddb68e92efbe5d6b"),
    ];
    for (line, signature) in cases {
        check(line, &[], "", signature);
    }
}

#[test]
fn queries_are_signed_as_aws_signs_them() {
    let cases = [
        ("GET /?Param1=value1", "a67d582fa61cc504c4bae71f336f98b97f1ea3c7a6bfe1b6e45aec72011b9aeb"),
        (
            "GET /?Param2=value2&Param1=value1",
            "b97d918cfa904a5beff61c982a1b6f458b799221646efd99d3219ec94cdf2500",
        ),
        (
            "GET /?Param-3=Value3&Param=Value2&%E1%88%B4=Value1",
            "371d3713e185cc334048618a97f809c9ffe339c62934c032af5a0e595648fcac",
        ),
        ("GET /?\u{1234}=bar", "2cdec8eed098649ff3a119c94853b13c643bcf08f8b0a1d91e12c9027818dd04"),
        ("POST /?Param1=value1", "28038455d6de14eafc1f9222cf5aa6f1a96197d7deb8263271d420d138af7f11"),
    ];
    for (line, signature) in cases {
        check(line, &[], "", signature);
    }
}

#[test]
fn headers_and_bodies_are_signed_as_aws_signs_them() {
    check(
        "GET /",
        &[("my-header1", "value2"), ("my-header1", "value2"), ("my-header1", "value1")],
        "",
        "c9d5ea9f3f72853aea855b47ea873832890dbdd183b4468f858259531a5138ea",
    );
    check(
        "GET /",
        &[("my-header1", " value1"), ("my-header2", " \"a   b   c\"")],
        "",
        "acc3ed3afb60bb290fc8d2dd0098b9911fcaa05412b367055dee359757a9c736",
    );
    check(
        "GET /",
        &[("x-amz-security-token", "6e86291e8372ff2a2260956d9b8aae1d763fbf315fa00fa31553b73ebf194267")],
        "",
        "07ec1639c89043aa0e3e2de82b96708f198cceab042d4a97044c66dd9f74e7f8",
    );
    let form = [
        ("content-type", "application/x-www-form-urlencoded"),
        ("content-length", "13"),
        ("x-amz-content-sha256", "9095672bbd1f56dfc5b65f3e153adc8731a4a654192329106275f4c7b24d0b6e"),
    ];
    check(
        "POST /",
        &form,
        "Param1=value1",
        "d3875051da38690788ef43de4db0d8f280229d82040bfac253562e56c3f20e0b",
    );
}

#[test]
fn a_signature_covers_host_content_type_and_amz_headers() {
    let url =
        Url::parse("https://bedrock-runtime.eu-west-1.amazonaws.com:8443/model/a%3Ab/converse").unwrap();
    let mut headers = HeaderMap::new();
    for (name, value) in [("content-type", "application/json"), ("traceparent", "00"), ("x-amz-meta", "1")] {
        headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
    }
    let keys = AwsKeys { session: Some(Secret::new("of-a-session".to_owned())), ..keys() };
    let at = LogTime::from_millis(1_440_938_160_000);
    keys.sign(&scope(), at, (&Method::POST, &url, BodyDigest::of([&b"{"[..], b"}"])), &mut headers);
    let authorization = headers[http::header::AUTHORIZATION].to_str().unwrap();
    let prefix = "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request, \
        SignedHeaders=content-type;host;x-amz-date;x-amz-meta;x-amz-security-token, Signature=";
    assert!(authorization.starts_with(prefix), "{authorization}");
    assert_eq!(headers["x-amz-date"], AT);
    assert!(!format!("{headers:?}").contains("of-a-session"), "{headers:?}");
    assert_eq!(canonical_path(url.path()), "/model/a%253Ab/converse");
}
