//! The options that a client sets in `x-quorate-*` headers, which no provider sees.

use crate::error::RequestError;
use crate::request_caps_and_timeouts::Limits;
use http::{HeaderMap, HeaderName};
use quorate_domain::Tokens;
use quorate_routing::Affinity;
use std::time::Duration;

const X_MIN_TOKENS: HeaderName = HeaderName::from_static("x-quorate-min-tokens");
const X_MAX_WAIT_MS: HeaderName = HeaderName::from_static("x-quorate-max-wait-ms");
const X_TIMEOUT_MS: HeaderName = HeaderName::from_static("x-quorate-timeout-ms");
pub(crate) const X_SESSION: HeaderName = HeaderName::from_static("x-quorate-session");

/// A request's timeouts and routing options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestOptions {
    /// The lowest output limit that is worth sending. The gateway never lowers a limit below it.
    pub(crate) output_tokens_min: Tokens,
    /// Whether the client has set that itself, and so prefers such a limit to a refusal.
    pub(crate) has_own_output_min: bool,
    /// The timeout of the whole request. `None` leaves only the timeouts of its attempts.
    pub(crate) timeout: Option<Duration>,
    /// How long the request queues for budget.
    pub(crate) budget_wait: Duration,
    /// How long the request waits for an earlier one with the same `Idempotency-Key`.
    pub(crate) duplicate_wait: Duration,
    /// The session, whose requests should all go to the same target.
    pub(crate) session: Option<Affinity>,
}

impl RequestOptions {
    /// Reads the headers. The operator's limits are the defaults, and cap every timeout.
    ///
    /// # Errors
    /// A header is not a whole number.
    pub(crate) fn read(headers: &HeaderMap, limits: &Limits) -> Result<Self, RequestError> {
        let min_tokens = number(headers, &X_MIN_TOKENS)?;
        let max_wait = number(headers, &X_MAX_WAIT_MS)?.map(Duration::from_millis);
        let timeout = number(headers, &X_TIMEOUT_MS)?.map(Duration::from_millis);
        let timeout = timeout.into_iter().chain(limits.request_time).min();
        let capped = |limit: Duration| max_wait.into_iter().chain(timeout).fold(limit, Duration::min);
        Ok(Self {
            output_tokens_min: min_tokens.map_or(limits.output_tokens_min, Tokens::new),
            has_own_output_min: min_tokens.is_some(),
            timeout,
            budget_wait: capped(limits.budget_wait),
            duplicate_wait: capped(limits.idempotency.wait),
            session: headers.get(X_SESSION).map(|name| Affinity::of(name.as_bytes())),
        })
    }

    /// Returns `wait`, or the shorter one that these headers ask for.
    pub(crate) fn shorten_wait(headers: &HeaderMap, wait: Duration) -> Duration {
        // A request with a malformed header will be rejected, so it has nothing to wait for.
        number(headers, &X_MAX_WAIT_MS)
            .unwrap_or(Some(0))
            .map_or(wait, |ms| wait.min(Duration::from_millis(ms)))
    }

    /// Returns the timeout that these headers set.
    pub(crate) fn client_timeout(headers: &HeaderMap) -> Option<Duration> {
        number(headers, &X_TIMEOUT_MS).ok().flatten().map(Duration::from_millis)
    }
}

fn number(headers: &HeaderMap, name: &HeaderName) -> Result<Option<u64>, RequestError> {
    let Some(value) = headers.get(name) else { return Ok(None) };
    let number = value.to_str().ok().and_then(|text| text.trim().parse().ok());
    number
        .map(Some)
        .ok_or_else(|| RequestError::InvalidHeader { name: name.clone(), takes: "a whole number" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request_caps_and_timeouts::{IdempotencyLimits, RealtimeLimits};
    use http::HeaderValue;
    use quorate_domain::Span;

    const LIMITS: Limits = Limits {
        body_bytes_max: 1,
        budget_wait: Duration::from_secs(2),
        output_tokens_min: Tokens::new(256),
        keep_alive: None,
        request_time: Some(Duration::from_secs(60)),
        attempts_max: 1,
        retry_within: None,
        realtime: RealtimeLimits { idle: Duration::MAX, total: Duration::MAX },
        idempotency: IdempotencyLimits {
            kept: Span::from_millis(1),
            wait: Duration::from_secs(60),
            response_bytes_max: 1,
            bytes_max: 1,
            records_max: 1,
        },
    };

    fn read(name: &HeaderName, value: &'static str) -> Result<RequestOptions, RequestError> {
        let headers = HeaderMap::from_iter([(name.clone(), HeaderValue::from_static(value))]);
        RequestOptions::read(&headers, &LIMITS)
    }

    #[test]
    fn a_client_may_wait_less_than_the_operator_allows_and_never_longer() {
        for (value, waits_ms) in [("0", 0), ("150", 150), ("60000", 2_000)] {
            let options = read(&X_MAX_WAIT_MS, value).unwrap();
            assert_eq!(options.budget_wait, Duration::from_millis(waits_ms));
            assert_eq!(options.duplicate_wait, Duration::from_millis(value.parse().unwrap()));
            assert_eq!(options.output_tokens_min, LIMITS.output_tokens_min);
        }
    }

    #[test]
    fn a_client_may_give_a_request_less_time_than_the_operator_does() {
        for (value, time_ms, waits_ms) in [("500", 500, 500), ("90000", 60_000, 2_000)] {
            let options = read(&X_TIMEOUT_MS, value).unwrap();
            assert_eq!(options.timeout, Some(Duration::from_millis(time_ms)));
            assert_eq!(options.budget_wait, Duration::from_millis(waits_ms), "no wait outlasts the timeout");
        }
    }

    #[test]
    fn a_client_sets_its_lowest_output_limit() {
        for (value, tokens) in [("1", 1), (" 4096 ", 4_096)] {
            assert_eq!(read(&X_MIN_TOKENS, value).unwrap().output_tokens_min, Tokens::new(tokens));
        }
    }

    #[test]
    fn an_invalid_number_is_rejected_with_the_name_of_the_header() {
        for value in ["", "-1", "1.5", "many"] {
            let error = RequestError::InvalidHeader { name: X_MAX_WAIT_MS, takes: "a whole number" };
            assert_eq!(read(&X_MAX_WAIT_MS, value), Err(error));
        }
    }
}
