//! The error codes. Clients match on them, so they never change.

/// The stable code of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorCode {
    /// The request has no API key.
    MissingApiKey,
    /// The API key is not valid.
    InvalidApiKey,
    /// The key does not work from the client's address.
    AddressNotAllowed,
    /// The key may not use the model.
    ModelNotAllowed,
    /// No route has the requested name.
    ModelNotFound,
    /// No endpoint has this path.
    UnknownUrl,
    /// The endpoint does not support the HTTP method.
    MethodNotSupported,
    /// The body is larger than allowed.
    RequestTooLarge,
    /// The body could not be read completely.
    UnreadableBody,
    /// The body is not valid for the endpoint. The response carries a more specific code.
    InvalidBody,
    /// A header that the gateway reads has an invalid value.
    InvalidHeader,
    /// The request sets a tag that its key does not allow.
    TagNotAllowed,
    /// The key requires an end user, and the request names none.
    EndUserRequired,
    /// The end user id is invalid.
    InvalidEndUser,
    /// The organisation has reached its limit of end users.
    TooManyEndUsers,
    /// The cost of the request has no upper bound, and a budget is hard.
    UnboundedCost,
    /// The requested service tier has no configured prices.
    UnsupportedServiceTier,
    /// The provider's dialect cannot express a field of the request.
    UnsupportedParameter,
    /// The id names no stored object of this client.
    UnknownId,
    /// The key may not send passthrough requests to the provider.
    PassthroughNotAllowed,
    /// The request is larger than the whole budget.
    RequestExceedsBudget,
    /// The budget of a key or a user is spent.
    BudgetExhausted,
    /// The budget of a team is spent.
    TeamBudgetExhausted,
    /// The budget of an organisation is spent.
    OrganisationBudgetExhausted,
    /// A rate limit is exhausted until it refills.
    RateLimitExceeded,
    /// Requests in flight have reserved the rest of the budget.
    BudgetHeld,
    /// A dead node holds the rest of the budget.
    BudgetInDoubt,
    /// The ledger is unreachable.
    QuotaUnavailable,
    /// The request's preferences and attributes exclude every target of the route.
    NoMatchingProvider,
    /// No model of the route has every capability that the request needs.
    MissingCapability,
    /// No target of the route is usable from this node.
    NoUsableProvider,
    /// The connection to the provider failed or broke.
    ProviderUnreachable,
    /// The provider did not respond in time.
    ProviderTimeout,
    /// The timeout of the whole request expired.
    DeadlineExceeded,
    /// Every provider rejects the gateway's credentials.
    UpstreamCredentialsExhausted,
    /// Every target is cooling down.
    ProvidersCoolingDown,
    /// The provider's response does not match its API.
    ProviderBadAnswer,
    /// The node is starting or stopping.
    NotReady,
    /// The node's shutdown deadline passed before the request finished.
    CutOff,
    /// The node does not know whether the key was revoked.
    NotFresh,
    /// The `Idempotency-Key` header is invalid.
    InvalidIdempotencyKey,
    /// The `Idempotency-Key` was used for a different request.
    IdempotencyKeyReused,
    /// The original request is still in flight.
    IdempotencyInFlight,
    /// The outcome of the original request is unknown.
    IdempotencyUnknown,
    /// The response to the original request was not stored.
    IdempotencyResponseNotKept,
    /// The limit of idempotency records is reached.
    IdempotencyFull,
    /// The idempotency record cannot be written without a quorum.
    IdempotencyUnavailable,
    /// The body has a `Content-Encoding` that the gateway cannot decode.
    UnsupportedContentEncoding,
    /// A guardrail blocked the request or its response.
    GuardrailBlocked,
    /// A guardrail that fails closed could not screen the content.
    GuardrailUnavailable,
    /// The request names a guardrail that does not exist.
    GuardrailNotFound,
    /// A guardrail applies to content that cannot be screened.
    GuardrailUnsupported,
    /// The prompt, or its version or label, does not exist.
    PromptNotFound,
    /// A prompt's variable is missing or is not text.
    InvalidPromptVariable,
    /// The client accepts only a cached response, and there is none.
    NotCached,
    /// The key's requests hold its share of the node's memory.
    Overloaded,
    /// The MCP message breaks the protocol.
    McpInvalidMessage,
    /// The key or the origin may not use the MCP server or tool.
    McpNotAllowed,
    /// The tool's definition awaits approval.
    McpToolNotApproved,
    /// The MCP session is unknown or has expired.
    McpSessionNotFound,
    /// The MCP server needs the caller's own identity.
    McpLoginRequired,
    /// The MCP server gave no usable response.
    McpServerFailed,
    /// The MCP server reported an error. Only records have this code.
    McpToolError,
    /// The media that the request names by URL cannot be fetched.
    MediaNotFetched,
}

impl ErrorCode {
    /// Returns the value of `error.code`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::MissingApiKey => "missing_api_key",
            Self::InvalidApiKey => "invalid_api_key",
            Self::AddressNotAllowed => "address_not_allowed",
            Self::ModelNotAllowed => "model_not_allowed",
            Self::ModelNotFound => "model_not_found",
            Self::UnknownUrl => "unknown_url",
            Self::MethodNotSupported => "method_not_supported",
            Self::RequestTooLarge => "request_too_large",
            Self::UnreadableBody => "unreadable_body",
            Self::InvalidBody => "invalid_body",
            Self::InvalidHeader => "invalid_header",
            Self::TagNotAllowed => "tag_not_allowed",
            Self::EndUserRequired => "end_user_required",
            Self::InvalidEndUser => "invalid_end_user",
            Self::TooManyEndUsers => "too_many_end_users",
            Self::UnboundedCost => "unbounded_cost",
            Self::UnsupportedServiceTier => "unsupported_service_tier",
            Self::UnsupportedParameter => "unsupported_parameter",
            Self::UnknownId => "unknown_id",
            Self::PassthroughNotAllowed => "passthrough_not_allowed",
            Self::RequestExceedsBudget => "request_exceeds_budget",
            Self::BudgetExhausted => "credit_balance_exhausted",
            Self::TeamBudgetExhausted => "project_spend_limit_exceeded",
            Self::OrganisationBudgetExhausted => "organization_spend_limit_exceeded",
            Self::RateLimitExceeded => "rate_limit_exceeded",
            Self::BudgetHeld => "budget_held",
            Self::BudgetInDoubt => "budget_in_doubt",
            Self::QuotaUnavailable => "quota_unavailable",
            Self::NoMatchingProvider => "no_matching_provider",
            Self::MissingCapability => "missing_capability",
            Self::NoUsableProvider => "no_usable_provider",
            Self::ProviderUnreachable => "provider_unreachable",
            Self::ProviderTimeout => "provider_timeout",
            Self::DeadlineExceeded => "deadline_exceeded",
            Self::UpstreamCredentialsExhausted => "upstream_credentials_exhausted",
            Self::ProvidersCoolingDown => "providers_cooling_down",
            Self::ProviderBadAnswer => "provider_bad_answer",
            Self::NotReady => "not_ready",
            Self::CutOff => "cut_off",
            Self::NotFresh => "not_fresh",
            Self::InvalidIdempotencyKey => "invalid_idempotency_key",
            Self::IdempotencyKeyReused => "idempotency_key_reused",
            Self::IdempotencyInFlight => "idempotency_in_flight",
            Self::IdempotencyUnknown => "idempotency_unknown",
            Self::IdempotencyResponseNotKept => "idempotency_response_not_kept",
            Self::IdempotencyFull => "idempotency_full",
            Self::IdempotencyUnavailable => "idempotency_unavailable",
            Self::UnsupportedContentEncoding => "unsupported_content_encoding",
            Self::GuardrailBlocked => "guardrail_blocked",
            Self::GuardrailUnavailable => "guardrail_unavailable",
            Self::GuardrailNotFound => "guardrail_not_found",
            Self::GuardrailUnsupported => "guardrail_unsupported",
            Self::PromptNotFound => "prompt_not_found",
            Self::InvalidPromptVariable => "invalid_prompt_variable",
            Self::NotCached => "not_cached",
            Self::MediaNotFetched => "media_not_fetched",
            Self::Overloaded => "overloaded",
            Self::McpInvalidMessage => "mcp_invalid_message",
            Self::McpNotAllowed => "mcp_not_allowed",
            Self::McpToolNotApproved => "mcp_tool_not_approved",
            Self::McpSessionNotFound => "mcp_session_not_found",
            Self::McpLoginRequired => "mcp_login_required",
            Self::McpServerFailed => "mcp_server_failed",
            Self::McpToolError => "mcp_tool_error",
        }
    }
}
