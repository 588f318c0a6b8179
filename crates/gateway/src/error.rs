//! Why a request was not answered, and the one table from failure to HTTP.
//!
//! Bodies, types and codes are OpenAI's where OpenAI has one; its SDKs retry on the status alone unless
//! `x-should-retry` says otherwise, so every error of ours says it. Each code has a page in `docs/errors`.

mod code;
mod not_executed;

pub use code::ErrorCode;
pub use not_executed::NotExecuted;

use axum::response::{IntoResponse, Response};
use http::{HeaderName, HeaderValue, StatusCode, header};
use quorate_dialect::openai::{InvalidRequest, Unbounded};
use quorate_dialect::{ErrorBody, ErrorKind, Untranslatable};
use quorate_domain::{Name, Span, Subject, Unit};
use quorate_gateway_funds::Cause;
use std::time::Duration;

/// Who has to do something about it. Told in `x-quorate-error-source`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The one who sent the request.
    Caller,
    /// This cluster.
    Gateway,
    /// The provider.
    Provider,
}

/// What sending the same request again would do. Told in `x-should-retry` and `retry-after`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// Nothing: it fails again.
    Useless,
    /// It may succeed, and nothing was charged for this one.
    Safe,
    /// It may succeed, but the provider may bill both.
    MayChargeTwice,
}

/// Why a request was not answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// No key in the request.
    #[error("no API key: send it as \"Authorization: Bearer qk_...\"")]
    MissingKey,
    /// A key that opens nothing. Why not is not told.
    #[error("incorrect API key: it is malformed, unknown, expired or revoked")]
    InvalidKey,
    /// The key may not use the model.
    #[error("this API key may not use the model {0:?}")]
    ModelNotAllowed(String),
    /// There is no route of that name.
    #[error("the model {0:?} does not exist; GET /v1/models lists those that do")]
    ModelNotFound(String),
    /// A wildcard route was asked for a model whose price or context window is not known.
    #[error(
        "the model {0:?} has no known price or context window; check its name, or ask an operator to add it as a model or to run `quorate prices update --file`"
    )]
    ModelNotPriced(String),
    /// Not one of our paths.
    #[error(
        "unknown URL; docs/providers.md of this gateway lists those that there are, as /v1/chat/completions"
    )]
    UnknownUrl,
    /// The path does not take the method.
    #[error("this URL does not take the method")]
    MethodNotSupported,
    /// The body is larger than allowed.
    #[error("the request body is larger than {0} bytes")]
    TooLarge(usize),
    /// The body could not be read to its end.
    #[error("the request body could not be read to its end")]
    UnreadableBody,
    /// The body's `Content-Encoding` is unknown.
    #[error("the Content-Encoding {0:?} is not supported: send the body uncompressed, or as gzip or zstd")]
    UnsupportedEncoding(String),
    /// The body is not valid in the encoding that it declares.
    #[error("the request body is not valid {0}, which its Content-Encoding header declares")]
    CorruptBody(&'static str),
    /// The body is not what the path takes.
    #[error(transparent)]
    Invalid(#[from] InvalidRequest),
    /// A header for the gateway itself that says nothing.
    #[error("the header {name} takes {takes}")]
    InvalidHeader {
        /// The header.
        name: HeaderName,
        /// What it should say.
        takes: &'static str,
    },
    /// The request gives itself a tag that it may not have.
    #[error("requests with this API key may not give themselves the tag {0}")]
    TagNotAllowed(Name),
    /// The key's requests must say whom they are for.
    #[error(
        "requests with this API key must name their end user: in the header x-quorate-end-user, or as safety_identifier or user"
    )]
    EndUserRequired,
    /// What the request says of its end user cannot be used to know him.
    #[error(
        "an end user is 1 to 128 printable ASCII characters without spaces, does not end with *, and stands in one header at most"
    )]
    InvalidEndUser,
    /// Another end user would be one too many.
    #[error("this organisation has had as many end users as it may; those that are known are served")]
    TooManyEndUsers,
    /// There is no upper bound for its cost.
    #[error("a hard budget needs an upper bound of the cost: {0}")]
    Unbounded(#[from] Unbounded),
    /// A field of the request asks for something without a bound, and its key has no allowance.
    #[error(
        "a hard budget needs an upper bound of the cost, and '{field}' has none: {reason}; {}, or have an operator set bounds.allowance on the key, in each unit of its budgets",
        remedy(*.reason, .field)
    )]
    UnboundedField {
        /// Why there is no bound.
        reason: Unbounded,
        /// The field, as the client wrote it.
        field: String,
    },
    /// A tier with prices that are not known.
    #[error(
        "service_tier {0:?} has prices that are not configured; leave it out, or have an operator set the model's price.service_tiers or the key's bounds.allowance"
    )]
    ServiceTier(String),
    /// The provider has no word for something that is asked.
    #[error("provider {provider} cannot be asked that: {source}")]
    UnsupportedParameter {
        /// The provider.
        provider: String,
        /// What it is.
        source: Untranslatable,
    },
    /// It names something that no provider keeps for this client.
    #[error(
        "no response, file or batch of yours has the id {0:?}: ids are those that this gateway gave, and open with keys of the same owner"
    )]
    UnknownId(String),
    /// The key may not ask the provider whatever it likes.
    #[error(
        "this API key has no provider {0:?} in its 'passthrough', or is bound to a region or to zero retention, for which nobody could vouch there"
    )]
    PassthroughNotAllowed(String),
    /// The budget does not allow it.
    #[error("{}", denial_text(.0))]
    Denied(Denial),
    /// The ledger is out of reach.
    #[error(
        "the budget could not be reserved: this node cannot reach a quorum of its cluster; nothing was charged"
    )]
    QuotaUnavailable,
    /// By what the request says of providers and of itself, none of the route is left.
    #[error(
        "no provider of this model is left by the request's field 'provider', its tags, headers and fields, and what it names that one of them keeps"
    )]
    NoMatchingProvider,
    /// No model of the route has all that the request needs; this is what the one lacks that comes closest.
    #[error("no provider of this model can serve this request; what is missing: {0}")]
    MissingCapability(String),
    /// No target of the route can be used from this node.
    #[error("no provider of this model can be used at the moment")]
    NoUsableProvider,
    /// No connection, or a broken one.
    #[error("provider {provider} could not be reached or broke off its answer")]
    ProviderUnreachable {
        /// The provider.
        provider: String,
        /// Whether it may bill the attempt.
        may_have_been_charged: bool,
    },
    /// No answer in time.
    #[error("provider {provider} did not answer in time")]
    ProviderTimeout {
        /// The provider.
        provider: String,
        /// Whether it may bill the attempt.
        may_have_been_charged: bool,
    },
    /// Its own time was over, whoever was asked.
    #[error(
        "the time for the whole request is over: what x-quorate-timeout-ms says, or the limit of this gateway"
    )]
    DeadlineExceeded,
    /// Our credentials were refused by all: an affair of the operators.
    #[error("every provider of this model refuses this gateway's credentials; tell its operators")]
    CredentialsExhausted,
    /// All have failed lately, or asked for a pause. The first of them may be asked again after so long.
    #[error("every provider of this model has failed lately or asked for a pause")]
    CoolingDown(Duration),
    /// The provider answered with something else than its API says.
    #[error("provider {0} gave an answer that is not understood")]
    ProviderBadAnswer(String),
    /// The node is starting or stopping.
    #[error("this node is starting, stopping or too busy; another one will answer")]
    NotReady,
    /// The node was to stop, and its deadline came first.
    #[error("this node is stopping, and the request had not ended in time; another one will answer")]
    CutOff,
    /// The node's lease has ended.
    #[error(
        "this node has not heard from a majority of its cluster for too long to know whether the API key is still valid"
    )]
    NotFresh,
    /// Its `Idempotency-Key` does not let it be executed.
    #[error(transparent)]
    NotExecuted(#[from] NotExecuted),
}

/// A budget that does not allow a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Denial {
    /// Whose budget.
    pub subject: Subject,
    /// Counted in what.
    pub unit: Unit,
    /// What it means.
    pub cause: Cause,
    /// What the request would have needed.
    pub need: u64,
    /// The limit.
    pub limit: u64,
    /// What nodes hold that gave no answer.
    pub in_doubt: u64,
    /// Whether it is a bucket, which fills again little by little.
    pub is_bucket: bool,
    /// When the budget starts anew, or enough of it has leaked, from now; `None` if it never does.
    pub resets_in: Option<Span>,
}

/// How an answer is given: status, type, code, who, and whether to try again.
type Row = (StatusCode, ErrorKind, ErrorCode, Source, Retry);

impl RequestError {
    /// The one table from failure to HTTP. No wildcard arm: a new failure must choose its row.
    #[must_use]
    pub fn answer(&self) -> Row {
        use ErrorCode as Code;
        use ErrorKind::{InsufficientQuota, InvalidRequestError, ServerError, TimeoutError};
        use Retry::{Safe, Useless};
        use Source::{Caller, Gateway, Provider};
        let caller = |status, code| (status, InvalidRequestError, code, Caller, Useless);
        let bad_request = |code| caller(StatusCode::BAD_REQUEST, code);
        match self {
            Self::MissingKey => caller(StatusCode::UNAUTHORIZED, Code::MissingApiKey),
            Self::InvalidKey => caller(StatusCode::UNAUTHORIZED, Code::InvalidApiKey),
            Self::ModelNotAllowed(_) => caller(StatusCode::FORBIDDEN, Code::ModelNotAllowed),
            Self::ModelNotFound(_) | Self::ModelNotPriced(_) => {
                caller(StatusCode::NOT_FOUND, Code::ModelNotFound)
            }
            Self::UnknownUrl => caller(StatusCode::NOT_FOUND, Code::UnknownUrl),
            Self::MethodNotSupported => caller(StatusCode::METHOD_NOT_ALLOWED, Code::MethodNotSupported),
            Self::TooLarge(_) => caller(StatusCode::PAYLOAD_TOO_LARGE, Code::RequestTooLarge),
            Self::UnreadableBody | Self::CorruptBody(_) => bad_request(Code::UnreadableBody),
            Self::UnsupportedEncoding(_) => {
                caller(StatusCode::UNSUPPORTED_MEDIA_TYPE, Code::UnsupportedContentEncoding)
            }
            Self::Invalid(_) => bad_request(Code::InvalidBody),
            Self::InvalidHeader { .. } => bad_request(Code::InvalidHeader),
            Self::TagNotAllowed(_) => caller(StatusCode::FORBIDDEN, Code::TagNotAllowed),
            Self::EndUserRequired => bad_request(Code::EndUserRequired),
            Self::InvalidEndUser => bad_request(Code::InvalidEndUser),
            Self::TooManyEndUsers => {
                (StatusCode::TOO_MANY_REQUESTS, InsufficientQuota, Code::TooManyEndUsers, Caller, Useless)
            }
            Self::Unbounded(_) | Self::UnboundedField { .. } => bad_request(Code::UnboundedCost),
            Self::ServiceTier(_) => bad_request(Code::UnsupportedServiceTier),
            Self::UnsupportedParameter { .. } => bad_request(Code::UnsupportedParameter),
            Self::UnknownId(_) => caller(StatusCode::NOT_FOUND, Code::UnknownId),
            Self::PassthroughNotAllowed(_) => caller(StatusCode::FORBIDDEN, Code::PassthroughNotAllowed),
            Self::Denied(denial) => denial.row(),
            Self::QuotaUnavailable => {
                (StatusCode::SERVICE_UNAVAILABLE, ServerError, Code::QuotaUnavailable, Gateway, Safe)
            }
            Self::NoMatchingProvider => caller(StatusCode::NOT_FOUND, Code::NoMatchingProvider),
            Self::MissingCapability(_) => bad_request(Code::MissingCapability),
            Self::NoUsableProvider => {
                (StatusCode::BAD_GATEWAY, ServerError, Code::NoUsableProvider, Gateway, Safe)
            }
            Self::ProviderUnreachable { may_have_been_charged, .. } => {
                let retry = retry_after_provider(*may_have_been_charged);
                (StatusCode::BAD_GATEWAY, ServerError, Code::ProviderUnreachable, Provider, retry)
            }
            Self::ProviderTimeout { may_have_been_charged, .. } => {
                let retry = retry_after_provider(*may_have_been_charged);
                (StatusCode::GATEWAY_TIMEOUT, TimeoutError, Code::ProviderTimeout, Provider, retry)
            }
            Self::DeadlineExceeded => {
                (StatusCode::GATEWAY_TIMEOUT, TimeoutError, Code::DeadlineExceeded, Caller, Safe)
            }
            Self::CredentialsExhausted => {
                (StatusCode::BAD_GATEWAY, ServerError, Code::UpstreamCredentialsExhausted, Gateway, Useless)
            }
            Self::CoolingDown(_) => {
                (StatusCode::SERVICE_UNAVAILABLE, ServerError, Code::ProvidersCoolingDown, Provider, Safe)
            }
            Self::ProviderBadAnswer(_) => {
                let retry = Retry::MayChargeTwice;
                (StatusCode::BAD_GATEWAY, ServerError, Code::ProviderBadAnswer, Provider, retry)
            }
            Self::NotReady => (StatusCode::SERVICE_UNAVAILABLE, ServerError, Code::NotReady, Gateway, Safe),
            Self::CutOff => (StatusCode::SERVICE_UNAVAILABLE, ServerError, Code::CutOff, Gateway, Safe),
            Self::NotFresh => (StatusCode::SERVICE_UNAVAILABLE, ServerError, Code::NotFresh, Gateway, Safe),
            Self::NotExecuted(why) => why.row(),
        }
    }

    /// The body, as OpenAI's SDKs take it apart.
    #[must_use]
    pub fn body(&self) -> ErrorBody {
        let (_, kind, code, ..) = self.answer();
        match self {
            Self::Invalid(invalid) => invalid.body(),
            Self::ModelNotFound(_) | Self::ModelNotPriced(_) | Self::ModelNotAllowed(_) => {
                ErrorBody::new(kind, self.to_string()).about("model").coded(code.as_str())
            }
            Self::UnsupportedParameter { source, .. } => {
                ErrorBody::new(kind, self.to_string()).coded(code.as_str()).about(source.field())
            }
            Self::UnboundedField { field, .. } => {
                ErrorBody::new(kind, self.to_string()).about(field.clone()).coded(code.as_str())
            }
            Self::ServiceTier(_) => {
                ErrorBody::new(kind, self.to_string()).about("service_tier").coded(code.as_str())
            }
            Self::NoMatchingProvider => {
                ErrorBody::new(kind, self.to_string()).about("provider").coded(code.as_str())
            }
            Self::MissingKey
            | Self::InvalidKey
            | Self::UnknownUrl
            | Self::MethodNotSupported
            | Self::TooLarge(_)
            | Self::UnreadableBody
            | Self::UnsupportedEncoding(_)
            | Self::CorruptBody(_)
            | Self::InvalidHeader { .. }
            | Self::TagNotAllowed(_)
            | Self::EndUserRequired
            | Self::InvalidEndUser
            | Self::TooManyEndUsers
            | Self::Unbounded(_)
            | Self::UnknownId(_)
            | Self::PassthroughNotAllowed(_)
            | Self::Denied(_)
            | Self::QuotaUnavailable
            | Self::MissingCapability(_)
            | Self::NoUsableProvider
            | Self::ProviderUnreachable { .. }
            | Self::ProviderTimeout { .. }
            | Self::DeadlineExceeded
            | Self::CredentialsExhausted
            | Self::CoolingDown(_)
            | Self::ProviderBadAnswer(_)
            | Self::NotReady
            | Self::CutOff
            | Self::NotFresh
            | Self::NotExecuted(_) => ErrorBody::new(kind, self.to_string()).coded(code.as_str()),
        }
    }

    fn retry_after_s(&self) -> Option<u64> {
        match self {
            Self::Denied(denial) => match denial.cause {
                Cause::TooBig => None,
                // Of what is held, nobody knows when it comes back.
                Cause::Held | Cause::Spent | Cause::InDoubt if denial.is_bucket => {
                    Some(denial.resets_in.map_or(1, |span| span.millis().div_ceil(1_000)).max(1))
                }
                Cause::Held => Some(1),
                Cause::Spent | Cause::InDoubt => denial.resets_in.map(|span| span.millis().div_ceil(1_000)),
            },
            Self::QuotaUnavailable | Self::NotReady | Self::CutOff | Self::NotFresh => Some(1),
            Self::CoolingDown(left) => Some(Span::of(*left).millis().div_ceil(1_000).max(1)),
            Self::NotExecuted(why) => why.retry_after_s(),
            Self::MissingKey
            | Self::InvalidKey
            | Self::ModelNotAllowed(_)
            | Self::ModelNotFound(_)
            | Self::ModelNotPriced(_)
            | Self::UnknownUrl
            | Self::MethodNotSupported
            | Self::TooLarge(_)
            | Self::UnreadableBody
            | Self::UnsupportedEncoding(_)
            | Self::CorruptBody(_)
            | Self::Invalid(_)
            | Self::InvalidHeader { .. }
            | Self::TagNotAllowed(_)
            | Self::EndUserRequired
            | Self::InvalidEndUser
            | Self::TooManyEndUsers
            | Self::Unbounded(_)
            | Self::UnboundedField { .. }
            | Self::ServiceTier(_)
            | Self::UnsupportedParameter { .. }
            | Self::UnknownId(_)
            | Self::PassthroughNotAllowed(_)
            | Self::NoMatchingProvider
            | Self::MissingCapability(_)
            | Self::NoUsableProvider
            | Self::ProviderUnreachable { .. }
            | Self::ProviderTimeout { .. }
            | Self::DeadlineExceeded
            | Self::CredentialsExhausted
            | Self::ProviderBadAnswer(_) => None,
        }
    }
}

const fn retry_after_provider(may_have_been_charged: bool) -> Retry {
    if may_have_been_charged { Retry::MayChargeTwice } else { Retry::Safe }
}

impl Denial {
    fn row(&self) -> Row {
        use ErrorKind::{InsufficientQuota, RateLimitExceeded};
        let spent = match self.subject {
            Subject::Organisation(_) => ErrorCode::OrganisationBudgetExhausted,
            Subject::Team(_) => ErrorCode::TeamBudgetExhausted,
            Subject::User(_)
            | Subject::Key(_)
            | Subject::KeyModel(..)
            | Subject::Tag(_)
            | Subject::EndUser(..)
            | Subject::EndUserDefault(_)
            // Who finds these spent goes elsewhere, and is not refused.
            | Subject::Provider(_)
            | Subject::Model(_) | Subject::Credential(..) => ErrorCode::BudgetExhausted,
        };
        let status = StatusCode::TOO_MANY_REQUESTS;
        match self.cause {
            Cause::Spent | Cause::Held if self.is_bucket => {
                (status, RateLimitExceeded, ErrorCode::RateLimitExceeded, Source::Caller, Retry::Safe)
            }
            Cause::InDoubt if self.is_bucket => {
                (status, RateLimitExceeded, ErrorCode::BudgetInDoubt, Source::Gateway, Retry::Safe)
            }
            Cause::Spent => (status, InsufficientQuota, spent, Source::Caller, Retry::Useless),
            Cause::TooBig => {
                (status, InsufficientQuota, ErrorCode::RequestExceedsBudget, Source::Caller, Retry::Useless)
            }
            Cause::Held => (status, RateLimitExceeded, ErrorCode::BudgetHeld, Source::Caller, Retry::Safe),
            Cause::InDoubt => {
                (status, InsufficientQuota, ErrorCode::BudgetInDoubt, Source::Gateway, Retry::Useless)
            }
        }
    }
}

fn denial_text(denial: &Denial) -> String {
    let Denial { subject, unit, need, limit, in_doubt, .. } = denial;
    let doubt = match in_doubt {
        0 => String::new(),
        doubtful => format!("; {doubtful} are with nodes that died or do not answer"),
    };
    let what = match denial.cause {
        Cause::Spent | Cause::Held if denial.is_bucket => {
            "is used up for the moment, and fills again by itself"
        }
        Cause::Spent => "is spent",
        Cause::TooBig => "is smaller than this request",
        Cause::InDoubt => "is spent, but for what a node held when it died",
        Cause::Held => "is held by requests in flight; some of it may come back when they end",
    };
    let takes = match unit {
        Unit::Tokens | Unit::NanoUsd | Unit::Requests => "may cost",
        Unit::Permits => "needs",
    };
    let is_bound = denial.cause == Cause::TooBig && matches!(unit, Unit::Tokens | Unit::NanoUsd);
    let hint = if is_bound { LARGE_BOUND_HINT } else { "" };
    format!("the budget of {subject} {what}: the request {takes} {need} of {limit} {unit}{doubt}{hint}")
}

const LARGE_BOUND_HINT: &str = "; media and hosted tools reserve the model's whole context window, unless an \
    operator sets the model's media_tokens_max or the key's bounds.hosted_tool_result_tokens";

/// Returns what a client can do about a field without a bound.
fn remedy(reason: Unbounded, field: &str) -> &'static str {
    match field {
        "model" => "use another model",
        _ if reason == Unbounded::NoOutputLimit => "set it",
        _ => "leave it out",
    }
}

const X_SHOULD_RETRY: HeaderName = HeaderName::from_static("x-should-retry");
const X_ERROR_SOURCE: HeaderName = HeaderName::from_static("x-quorate-error-source");

impl IntoResponse for RequestError {
    fn into_response(self) -> Response {
        let (status, _, _, source, retry) = self.answer();
        let mut response = Response::new(self.body().to_bytes().into());
        *response.status_mut() = status;
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.insert(X_SHOULD_RETRY, HeaderValue::from_static(retry.as_header()));
        headers.insert(X_ERROR_SOURCE, HeaderValue::from_static(source.as_header()));
        if let Some(seconds) = self.retry_after_s() {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        if status == StatusCode::UNSUPPORTED_MEDIA_TYPE {
            headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static("gzip, zstd"));
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

/// Says of a provider's own refusal, which is passed on in its own words, whose it is and when to come back. Whether
/// to retry is left to its status and headers, unless something was charged: see [`discourage_retry`].
pub(crate) fn mark_as_providers(headers: &mut http::HeaderMap, retry_after: Option<Duration>) {
    headers.insert(X_ERROR_SOURCE, HeaderValue::from_static(Source::Provider.as_header()));
    if let Some(wait) = retry_after {
        headers.insert(
            header::RETRY_AFTER,
            HeaderValue::from(wait.as_secs() + u64::from(wait.subsec_nanos() > 0)),
        );
    }
}

/// Says of a failure that trying again may be billed again, whatever its status makes an SDK believe.
pub(crate) fn discourage_retry(headers: &mut http::HeaderMap) {
    headers.insert(X_SHOULD_RETRY, HeaderValue::from_static(Retry::MayChargeTwice.as_header()));
}

/// Whether a failure says that nobody should try again by himself.
pub(crate) fn discourages_retry(failure: &Response) -> bool {
    failure.headers().get(X_SHOULD_RETRY).is_some_and(|told| told == "false")
}

impl Retry {
    const fn as_header(self) -> &'static str {
        match self {
            Self::Safe => "true",
            // A second bill is not ours to decide on.
            Self::Useless | Self::MayChargeTwice => "false",
        }
    }
}

impl Source {
    const fn as_header(self) -> &'static str {
        match self {
            Self::Caller => "caller",
            Self::Gateway => "gateway",
            Self::Provider => "provider",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::{Expect, expect};

    fn denial(cause: Cause, resets_in: Option<u64>) -> RequestError {
        RequestError::Denied(Denial {
            subject: Subject::Team("search".parse().unwrap()),
            unit: Unit::Tokens,
            cause,
            need: 7,
            limit: 5,
            in_doubt: 0,
            is_bucket: false,
            resets_in: resets_in.map(Span::from_millis),
        })
    }

    #[test]
    fn a_bucket_that_is_empty_is_a_rate_limit_and_says_when_to_come_again() {
        let RequestError::Denied(denial) = denial(Cause::Spent, Some(2_100)) else { unreachable!() };
        check(
            RequestError::Denied(Denial { is_bucket: true, ..denial.clone() }),
            &expect!["429 rate_limit_exceeded retry=true after=3 source=caller"],
        );
        let of = |cause| {
            RequestError::Denied(Denial { is_bucket: true, cause, resets_in: None, ..denial.clone() })
        };
        check(of(Cause::Held), &expect!["429 rate_limit_exceeded retry=true after=1 source=caller"]);
        check(of(Cause::InDoubt), &expect!["429 budget_in_doubt retry=true after=1 source=gateway"]);
        check(of(Cause::TooBig), &expect!["429 request_exceeds_budget retry=false after=- source=caller"]);
    }

    fn check(error: RequestError, expected: &Expect) {
        let code = error.answer().2.as_str();
        let (head, _body) = error.into_response().into_parts();
        let told = |name: &str| {
            head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or("-").to_owned()
        };
        let (retry, after, source) =
            (told("x-should-retry"), told("retry-after"), told("x-quorate-error-source"));
        expected.assert_eq(&format!(
            "{} {code} retry={retry} after={after} source={source}",
            head.status.as_u16()
        ));
    }

    #[test]
    fn a_budget_that_is_spent_is_not_to_be_tried_again_and_one_that_is_held_is() {
        check(
            denial(Cause::Spent, None),
            &expect!["429 project_spend_limit_exceeded retry=false after=- source=caller"],
        );
        check(
            denial(Cause::Spent, Some(1_500)),
            &expect!["429 project_spend_limit_exceeded retry=false after=2 source=caller"],
        );
        check(denial(Cause::Held, None), &expect!["429 budget_held retry=true after=1 source=caller"]);
        check(
            denial(Cause::InDoubt, None),
            &expect!["429 budget_in_doubt retry=false after=- source=gateway"],
        );
        check(
            denial(Cause::TooBig, None),
            &expect!["429 request_exceeds_budget retry=false after=- source=caller"],
        );
    }

    #[test]
    fn a_ledger_out_of_reach_is_never_a_429() {
        check(
            RequestError::QuotaUnavailable,
            &expect!["503 quota_unavailable retry=true after=1 source=gateway"],
        );
        check(RequestError::NotReady, &expect!["503 not_ready retry=true after=1 source=gateway"]);
        check(RequestError::NotFresh, &expect!["503 not_fresh retry=true after=1 source=gateway"]);
    }

    #[test]
    fn what_a_provider_may_bill_twice_is_not_to_be_tried_again() {
        let timeout = |may_have_been_charged| RequestError::ProviderTimeout {
            provider: "fake".to_owned(),
            may_have_been_charged,
        };
        check(timeout(true), &expect!["504 provider_timeout retry=false after=- source=provider"]);
        check(timeout(false), &expect!["504 provider_timeout retry=true after=- source=provider"]);
        check(
            RequestError::NoUsableProvider,
            &expect!["502 no_usable_provider retry=true after=- source=gateway"],
        );
        check(
            RequestError::CredentialsExhausted,
            &expect!["502 upstream_credentials_exhausted retry=false after=- source=gateway"],
        );
        check(
            RequestError::CoolingDown(Duration::from_millis(1_001)),
            &expect!["503 providers_cooling_down retry=true after=2 source=provider"],
        );
    }
}
