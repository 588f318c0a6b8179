//! Selects the headers that are forwarded from clients to providers, and from providers to clients.

use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use jiff::fmt::rfc2822;
use quorate_domain::LogTime;
use std::time::Duration;

/// The most fields that [`X_IGNORED`] lists. A client can invent any number of them.
const IGNORED_MAX: usize = 32;
/// Room for the headers that the gateway adds to a typical response.
const ADDED_HEADERS: usize = 12;

/// The headers that are also forwarded to providers with another API than the client's. The rest concern an
/// API that those providers do not have.
const FOR_ANY_API: [&str; 6] =
    ["anthropic-beta", "content-type", "openai-beta", "traceparent", "tracestate", "x-request-id"];

/// Request headers that are meant for the gateway or another intermediary. They describe the body, the
/// acceptable responses, or the client and its machine.
const GATEWAY_HEADERS: [&str; 21] = [
    "baggage",
    "cache-control",
    "client-ip",
    "date",
    "dnt",
    "expect",
    "forwarded",
    "from",
    "host",
    "idempotency-key",
    "max-forwards",
    "origin",
    "pragma",
    "priority",
    "range",
    "referer",
    "true-client-ip",
    "upgrade-insecure-requests",
    "user-agent",
    "via",
    "x-request-id",
];

/// Prefixes of further such headers. They include those that clouds and other gateways read, for example to
/// choose the billed account, and those that they add at their edge.
const GATEWAY_PREFIXES: [&str; 22] = [
    "accept",
    "access-control-",
    "cf-",
    "content-",
    "fly-",
    "helicone-",
    "if-",
    "keep-alive",
    "proxy-",
    "sec-",
    "x-amz",
    "x-arr-",
    "x-azure-",
    "x-client-",
    "x-envoy-",
    "x-forwarded-",
    "x-goog-",
    "x-ms-",
    "x-original-",
    "x-portkey-",
    "x-quorate-",
    "x-real-",
];

/// Words that mark a header as sensitive. Such a header may identify or authenticate the client. It may
/// choose an account, which at a provider must be the gateway's. It may also redirect the request together
/// with the gateway's credential.
const SENSITIVE_WORDS: [&str; 20] = [
    "account",
    "auth",
    "bill",
    "cert",
    "consumer",
    "cookie",
    "credential",
    "host",
    "jwt",
    "key",
    "organization",
    "password",
    "project",
    "secret",
    "signature",
    "tenant",
    "token",
    "url",
    "user",
    "workspace",
];

/// Headers of one connection (RFC 9110 §7.6.1), and those the gateway writes itself.
const HOP_BY_HOP: [HeaderName; 11] = [
    header::CONNECTION,
    header::CONTENT_LENGTH,
    header::DATE,
    header::PROXY_AUTHENTICATE,
    header::PROXY_AUTHORIZATION,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    header::RETRY_AFTER,
    header::WWW_AUTHENTICATE,
];

/// Response headers that would reveal the gateway's account or session, or that concern the provider's own
/// site.
const ACCOUNT_HEADERS: [&str; 9] = [
    "keep-alive",
    "set-cookie",
    "server",
    "alt-svc",
    "strict-transport-security",
    "anthropic-organization-id",
    "openai-organization",
    "openai-project",
    "retry-after-ms",
];

/// Prefixes of the headers that report the rate limits of the gateway's account.
const RATE_LIMIT_PREFIXES: [&str; 2] = ["x-ratelimit-", "anthropic-ratelimit-"];

/// Prefixes of the headers that report the limits of a Claude or ChatGPT plan.
const PLAN_PREFIXES: [&str; 2] = ["anthropic-ratelimit-unified-", "x-codex-"];
/// Codex sends this back to reach the same server. It says nothing about the account.
const CODEX_TURN_STATE: &str = "x-codex-turn-state";

/// The header that lists the request fields that the provider's format cannot express.
const X_IGNORED: HeaderName = HeaderName::from_static("x-quorate-ignored");

/// Lists the ignored request fields in a response header.
pub(crate) fn insert_ignored_fields(response: &mut HeaderMap, fields: &[String]) {
    let is_name =
        |field: &&String| field.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
    let named: Vec<_> = fields.iter().filter(is_name).take(IGNORED_MAX).map(String::as_str).collect();
    if let Ok(value) = HeaderValue::from_bytes(named.join(", ").as_bytes())
        && !value.is_empty()
    {
        response.insert(X_IGNORED, value);
    }
}

/// Returns the client's headers to forward to a provider with the same API.
///
/// Unknown headers are forwarded too. Only those about the connection, the gateway or the client's identity
/// are dropped.
#[must_use]
pub fn forwardable(client: &HeaderMap) -> HeaderMap {
    let is_hop_by_hop = hop_by_hop(client);
    let is_forwarded = |name: &HeaderName| {
        let text = name.as_str();
        // Every request has these. The lists below reject them too, but only after many comparisons.
        ![header::AUTHORIZATION, header::CONTENT_TYPE, header::HOST].contains(name)
            && !is_hop_by_hop(name)
            && !GATEWAY_HEADERS.contains(&text)
            && !GATEWAY_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
            && !SENSITIVE_WORDS.iter().any(|word| text.contains(word))
    };
    filtered(client, is_forwarded)
}

/// Narrows the result of [`forwardable`] for a provider with another API than the client's.
#[must_use]
pub fn forwardable_to_others(forwardable: &HeaderMap) -> HeaderMap {
    filtered(forwardable, |name| FOR_ANY_API.contains(&name.as_str()))
}

fn filtered(headers: &HeaderMap, is_kept: impl Fn(&HeaderName) -> bool) -> HeaderMap {
    let mut forwarded = HeaderMap::new();
    for (name, value) in headers.iter().filter(|(name, _)| is_kept(name)) {
        forwarded.append(name.clone(), value.clone());
    }
    forwarded
}

/// Returns a predicate for hop-by-hop headers, including those that the message's `connection` header names.
fn hop_by_hop(headers: &HeaderMap) -> impl Fn(&HeaderName) -> bool + use<> {
    let named: Vec<_> = headers.get_all(header::CONNECTION).iter().cloned().collect();
    move |name| {
        let mut named =
            named.iter().filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(','));
        HOP_BY_HOP.contains(name) || named.any(|listed| listed.trim().eq_ignore_ascii_case(name.as_str()))
    }
}

/// Returns the provider's response headers that the client may see.
pub(crate) fn for_client(response: HeaderMap) -> HeaderMap {
    let is_hop_by_hop = hop_by_hop(&response);
    let is_passed = |name: &HeaderName| {
        !is_hop_by_hop(name)
            && !ACCOUNT_HEADERS.contains(&name.as_str())
            // If the provider is a Quorate gateway too, its headers would be mistaken for this one's.
            && !name.as_str().starts_with("x-quorate-")
            && !RATE_LIMIT_PREFIXES.iter().any(|prefix| name.as_str().starts_with(prefix))
            && !is_plan_limit(name)
    };
    let mut passed = HeaderMap::with_capacity(response.keys_len() + ADDED_HEADERS);
    let mut current = None;
    // The iterator yields a header's name only with its first value.
    for (name, value) in response {
        if let Some(name) = name {
            current = is_passed(&name).then_some(name);
        }
        if let Some(name) = &current {
            passed.append(name.clone(), value);
        }
    }
    passed
}

/// Returns the response headers with the limits of a plan. Only the caller who owns the account may see them.
pub(crate) fn plan_limits(response: &HeaderMap) -> HeaderMap {
    filtered(response, is_plan_limit)
}

fn is_plan_limit(name: &HeaderName) -> bool {
    PLAN_PREFIXES.iter().any(|prefix| name.as_str().starts_with(prefix)) && name != CODEX_TURN_STATE
}

/// Returns the retry delay that the provider requests.
///
/// A date is compared with the response's `date` header, because both come from the provider's clock. `now`
/// is used if that header is missing.
pub(crate) fn retry_after(response: &HeaderMap, now: LogTime) -> Option<Duration> {
    let text = |name: &str| response.get(name)?.to_str().ok().map(str::trim);
    let number = |name: &str| text(name)?.parse::<f64>().ok();
    let seconds = number("retry-after-ms").map(|millis| millis / 1_000.0).or_else(|| number("retry-after"));
    if let Some(seconds) = seconds {
        return Duration::try_from_secs_f64(seconds).ok();
    }
    let millis = |name: &str| Some(rfc2822::parse(text(name)?).ok()?.timestamp().as_millisecond());
    let until = u64::try_from(millis("retry-after")?).ok()?;
    let now = millis("date").and_then(|date| u64::try_from(date).ok()).unwrap_or(now.millis());
    Some(Duration::from_millis(until.saturating_sub(now)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(list: &[(&'static str, &'static str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in list {
            headers.append(HeaderName::from_static(name), value.parse().expect("test values are legal"));
        }
        headers
    }

    #[test]
    fn client_identity_and_gateway_headers_are_not_forwarded() {
        let client = headers(&[
            ("authorization", "Bearer sk-client"),
            ("x-api-key", "sk-client"),
            ("x-goog-api-key", "sk-client"),
            ("x-quorate-tags", "a"),
            ("x-auth-request-email", "ann@acme.example"),
            ("cookie", "a=b"),
            ("openai-organization", "org-client"),
            ("x-goog-user-project", "ours"),
            ("x-forwarded-for", "10.0.0.1"),
            ("idempotency-key", "1"),
            ("accept-encoding", "gzip"),
            ("content-length", "3"),
            ("connection", "keep-alive, X-Hop"),
            ("x-hop", "1"),
            ("host", "gateway"),
        ]);
        assert_eq!(forwardable(&client), HeaderMap::new());
    }

    #[test]
    fn unknown_headers_are_forwarded_only_to_the_same_api() {
        let client = headers(&[
            ("anthropic-beta", "a"),
            ("anthropic-beta", "b"),
            ("anthropic-new", "1"),
            ("x-claude-code-session-id", "1"),
            ("x-title", "t"),
            ("traceparent", "00-1-2-01"),
        ]);
        let forwarded = forwardable(&client);
        assert_eq!(forwarded, client);
        let to_others = [("anthropic-beta", "a"), ("anthropic-beta", "b"), ("traceparent", "00-1-2-01")];
        assert_eq!(forwardable_to_others(&forwarded), headers(&to_others));
    }

    #[test]
    fn account_and_hop_by_hop_headers_never_reach_the_client() {
        let response = headers(&[
            ("content-type", "text/event-stream"),
            ("connection", "close, X-Hop"),
            ("x-hop", "1"),
            ("transfer-encoding", "chunked"),
            ("openai-organization", "org-ours"),
            ("x-ratelimit-remaining-tokens", "9"),
            ("x-codex-primary-used-percent", "9"),
            ("set-cookie", "a=b"),
            ("set-cookie", "c=d"),
            ("x-twice", "1"),
            ("x-twice", "2"),
        ]);
        let kept = headers(&[("content-type", "text/event-stream"), ("x-twice", "1"), ("x-twice", "2")]);
        assert_eq!(for_client(response), kept);
    }

    #[test]
    fn a_retry_delay_is_read_in_seconds_or_milliseconds() {
        let now = LogTime::from_millis(946_684_790_000);
        let after = |list| retry_after(&headers(list), now);
        assert_eq!(after(&[("retry-after", "2")]), Some(Duration::from_secs(2)));
        assert_eq!(
            after(&[("retry-after", "9"), ("retry-after-ms", "150")]),
            Some(Duration::from_millis(150))
        );
        assert_eq!(after(&[("retry-after", "-1")]), None);
        assert_eq!(after(&[("retry-after", "1e400")]), None);
        assert_eq!(after(&[("retry-after", "soon")]), None);
    }

    #[test]
    fn a_retry_date_is_relative_to_the_date_header_if_there_is_one() {
        let now = LogTime::from_millis(946_684_790_000);
        let until = ("retry-after", "Fri, 31 Dec 1999 23:59:59 GMT");
        assert_eq!(retry_after(&headers(&[until]), now), Some(Duration::from_secs(9)));
        let date = ("date", "Fri, 31 Dec 1999 23:59:57 GMT");
        assert_eq!(retry_after(&headers(&[until, date]), now), Some(Duration::from_secs(2)));
        let deadline = ("date", "Sat, 01 Jan 2000 00:00:00 GMT");
        assert_eq!(retry_after(&headers(&[until, deadline]), now), Some(Duration::ZERO));
    }
}
