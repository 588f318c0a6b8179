//! How each rule treats each purpose. No match here has a wildcard, so a new rule or purpose does not compile
//! until all of its pairs are decided.

/// Declares an enum with the list of its variants. The manual shows their comments.
macro_rules! listed {
    (#[doc = $doc:literal] $name:ident { $($(#[doc = $line:literal])+ $variant:ident,)+ }) => {
        #[doc = $doc]
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name {
            $($(#[doc = $line])+ $variant,)+
        }

        impl $name {
            /// Every variant, in order.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            #[cfg(test)]
            pub(crate) const fn description(self) -> &'static str {
                match self {
                    $(Self::$variant => concat!($($line),+),)+
                }
            }
        }
    };
}

listed! {
    /// The reason why the gateway makes a call.
    Purpose {
        /// A client's request to a route, with its retries and fallbacks.
        Request,
        /// One request of a batch.
        BatchLine,
        /// A realtime session, and each response in it.
        Turn,
        /// A free count of a prompt's tokens.
        Count,
        /// The upload of a file that is not a batch, or a write to a conversation.
        /// Guardrails screen only the latter.
        Upload,
        /// A call that reads, lists, cancels or deletes what a provider stores.
        Lookup,
        /// A request below `/passthrough`.
        Passthrough,
        /// The use of an MCP server's tool, prompt or resource, or of a method that MCP does not define.
        Tool,
        /// Any other MCP message, such as a handshake or a list.
        Handshake,
        /// The second call of a slow request.
        Hedge,
        /// The copy of a request for its route's shadow model.
        Shadow,
        /// A learned route's copy of a request, and the call to its judge.
        Sample,
        /// The semantic cache's call to its embedder or its judge.
        Cache,
        /// A call to a guardrail's service.
        Screening,
    }
}

listed! {
    /// Something that an operator expects to hold for all traffic. They are checked in this order.
    Rule {
        /// The key is not revoked, expired or disabled, and nor are its tenants.
        Key,
        /// The key's `allowed_addresses`.
        Address,
        /// The `allowed_models` and `mcp` lists of the key and its tenants, and the key's `passthrough`.
        Access,
        /// The key's `request_tags`, and its required end user.
        Attribution,
        /// The `region` of the key or the request.
        Region,
        /// The `zero_retention` of the key or the request.
        Retention,
        /// The guardrails of the key, its tenants, the route or MCP server, and the request.
        Guardrails,
        /// Work with side effects is not repeated once a provider may have done it.
        SideEffects,
        /// The route's strategy, and its targets' weights, priorities and conditions.
        Routing,
        /// The `parameters` of the route and the model.
        Parameters,
        /// The prompt template that the request names.
        Templates,
        /// The key's `class`, at the limits of providers.
        Class,
        /// A blocked customer: an end user with a lifetime budget of zero requests.
        Block,
        /// Dollars, and tokens per day or longer, of a key, tenant, tag or end user.
        Budget,
        /// The same for the whole cluster.
        ClusterBudget,
        /// Requests per day or longer, of a key, tenant, tag, end user or the cluster.
        RequestQuota,
        /// Their requests or tokens per second, minute or hour.
        RateLimit,
        /// Their permits.
        Concurrency,
        /// Dollars, and windows of a day or longer, of a provider, model, credential or MCP server.
        ProviderBudget,
        /// Their other limits of requests or tokens, and their permits.
        ProviderLimit,
    }
}

/// What a rule does to the calls of one purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Treatment {
    /// The call obeys the rule.
    Enforce,
    /// The call cannot obey the rule, so it is not made where the rule applies.
    Refuse,
    /// The rule does not apply, for this reason.
    Exempt(&'static str),
}

use Purpose::{
    BatchLine, Cache, Count, Handshake, Hedge, Lookup, Passthrough, Request, Sample, Screening, Shadow, Tool,
    Turn, Upload,
};
use Treatment::{Enforce, Exempt, Refuse};

const PASSED: Treatment = Exempt("The rule applies to the client's request, which causes this call.");
const OWN_OBJECTS: Treatment =
    Exempt("It sends no content, and an owner can always read or remove its own objects.");
const PROTOCOL: Treatment = Exempt("MCP clients send it by themselves, and it runs nothing.");
const OPERATORS: Treatment =
    Exempt("The operator has chosen this call and its model, so the client does not pay.");
const NO_ROUTE: Treatment = Exempt("No route chooses its destination or edits its body.");
const NO_OUTPUT: Treatment = Exempt("No model answers it.");
const FREE: Treatment = Exempt("It has no price.");
const UNPRICED: Treatment =
    Exempt("A guardrail has no price in the gateway, so no budget covers what its service bills.");
const ALONGSIDE: Treatment = Exempt("Agents make it while their own response holds a permit.");
const SERVER_LIMITS: Treatment =
    Exempt("Requests and tokens count calls to models. `mcp:SERVER` limits tools.");
const BATCH_QUEUE: Treatment =
    Exempt("The provider runs a batch within a day, outside its limits for requests.");
const OTHER_LIMITS: Treatment = Exempt("It takes none of the capacity of the provider's models.");

/// Returns how a rule treats a purpose.
#[must_use]
#[inline]
#[rustfmt::skip]
#[expect(clippy::match_same_arms, reason = "each rule has its own rows")]
pub const fn treatment(rule: Rule, purpose: Purpose) -> Treatment {
    use Rule::{
        Access, Address, Attribution, Block, Budget, Class, ClusterBudget, Concurrency, Guardrails, Key, Parameters,
        ProviderBudget, ProviderLimit, RateLimit, Region, RequestQuota, Retention, Routing, SideEffects, Templates,
    };
    match (rule, purpose) {
        (
            Key | Address | Access | Attribution | Block,
            Request | BatchLine | Turn | Count | Upload | Passthrough | Tool | Hedge | Shadow | Sample | Cache,
        ) => Enforce,
        (Key | Address, Lookup | Handshake) | (Access, Handshake) => Enforce,
        (Key | Address | Access | Attribution | Block, Screening) => PASSED,
        (Access | Attribution | Block, Lookup) => OWN_OBJECTS,
        (Attribution | Block, Handshake) => PROTOCOL,

        (
            Region | Retention | Guardrails,
            Request | BatchLine | Turn | Count | Tool | Handshake | Hedge | Shadow | Sample | Cache,
        ) => Enforce,
        (Region | Retention, Upload | Screening) | (Guardrails, Lookup) => Enforce,
        (Region | Retention | Guardrails, Passthrough) | (Guardrails, Upload) => Refuse,
        (Region | Retention, Lookup) => OWN_OBJECTS,
        (Guardrails, Screening) => PASSED,

        (SideEffects, Request | BatchLine | Turn | Upload | Passthrough | Tool) => Enforce,
        (SideEffects, Hedge | Shadow | Sample | Cache) => Refuse,
        (SideEffects, Count | Lookup | Handshake | Screening) => NO_OUTPUT,

        (Routing | Parameters | Templates, Request | BatchLine | Turn | Hedge) => Enforce,
        (Routing, Count | Cache) | (Parameters, Shadow | Sample | Cache) | (Templates, Count | Shadow | Sample) => Enforce,
        (Routing, Shadow | Sample) => OPERATORS,
        (Parameters, Count) => NO_OUTPUT,
        (Templates, Cache | Screening) => PASSED,
        (Routing | Parameters | Templates, Upload | Lookup | Passthrough | Tool | Handshake) => NO_ROUTE,
        (Routing | Parameters, Screening) => NO_ROUTE,

        (Budget | ClusterBudget | ProviderBudget, Request | BatchLine | Turn | Passthrough | Tool | Hedge | Cache) => Enforce,
        (ClusterBudget | ProviderBudget, Shadow | Sample) => Enforce,
        (Budget, Shadow | Sample) => OPERATORS,
        (Budget | ClusterBudget | ProviderBudget, Count | Upload | Lookup | Handshake) => FREE,
        (Budget | ClusterBudget | ProviderBudget, Screening) => UNPRICED,

        (RequestQuota | RateLimit | Concurrency, Request | Turn | Passthrough | Hedge) => Enforce,
        (RequestQuota, BatchLine) | (RateLimit, Count | Upload | Cache) | (Concurrency, Upload | Cache) => Enforce,
        (RequestQuota | RateLimit | Concurrency, Shadow | Sample) => OPERATORS,
        (RequestQuota | RateLimit | Concurrency, Screening) | (RequestQuota, Cache) => PASSED,
        (RequestQuota | RateLimit | Concurrency, Lookup) => OWN_OBJECTS,
        (RequestQuota | RateLimit | Concurrency, Handshake) => PROTOCOL,
        (RequestQuota | RateLimit, Tool) => SERVER_LIMITS,
        (RequestQuota, Count | Upload) => FREE,
        (RateLimit | Concurrency, BatchLine) => BATCH_QUEUE,
        (Concurrency, Count | Tool) => ALONGSIDE,

        (ProviderLimit | Class, Request | Turn | Passthrough | Hedge | Shadow | Sample | Cache) => Enforce,
        (ProviderLimit, Tool) => Enforce,
        (ProviderLimit | Class, BatchLine) => BATCH_QUEUE,
        (ProviderLimit | Class, Count | Upload | Lookup | Screening) | (Class, Tool) => OTHER_LIMITS,
        (ProviderLimit | Class, Handshake) => PROTOCOL,
    }
}

impl Purpose {
    /// Returns whether its calls obey a rule.
    #[must_use]
    #[inline]
    pub const fn obeys(self, rule: Rule) -> bool {
        matches!(treatment(rule, self), Enforce)
    }

    /// Returns whether its calls are refused where a rule applies.
    #[must_use]
    #[inline]
    pub const fn is_refused_by(self, rule: Rule) -> bool {
        matches!(treatment(rule, self), Refuse)
    }
}
