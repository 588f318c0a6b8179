//! Every way in which a request can fail, with its message.

use super::denial::{Denial, denial_text};
use super::not_executed::NotExecuted;
use http::HeaderName;
use quorate_dialect::Untranslatable;
use quorate_dialect::openai::{InvalidRequest, Unbounded};
use quorate_domain::Name;
use std::time::Duration;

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

/// Returns the start of a client's text, for an error message to quote.
pub(crate) fn excerpt(text: &str) -> String {
    text.chars().take(128).collect()
}

/// Returns what a client can do about a field without a bound.
fn remedy(reason: Unbounded, field: &str) -> &'static str {
    match field {
        "model" => "use another model",
        _ if reason == Unbounded::NoOutputLimit => "set it",
        _ => "leave it out",
    }
}
