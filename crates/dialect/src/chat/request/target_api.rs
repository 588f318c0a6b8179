//! The API in which a request is sent, and what follows from it for hosted tools and the output limit.

use super::billable_features::hosted_tool_types::{HostedTool, HostedUse};
use super::{ChatRequest, Destination};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::wire::json_scan::borrowed_value::Node;
use quorate_domain::Tokens;
use std::borrow::Cow;

/// The smallest `max_output_tokens` that the Responses API accepts.
pub(super) const RESPONSES_OUTPUT_MIN: u64 = 16;

impl ChatRequest {
    pub(crate) const fn set_destination(&mut self, destination: Destination) {
        self.destination = destination;
    }

    pub(crate) const fn destination(&self) -> Destination {
        self.destination
    }

    pub(crate) const fn n_tools(&self) -> u32 {
        self.n_tools
    }

    /// Checks whether a tool may be in the form of another API.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_named_tools(&self) -> bool {
        self.media.has_named_tools
    }

    /// Checks whether the request has functions or calls in the legacy form.
    pub(crate) const fn uses_functions(&self) -> bool {
        self.has_functions || self.media.function_calls > 0
    }

    /// Checks whether the client asks for citations of its documents.
    pub(crate) fn wants_citations(&self) -> bool {
        self.features().has_citations
    }

    pub(crate) fn output_schema(&self) -> Option<Node<'_>> {
        self.has_schema()
            .then(|| self.body.root().get("response_format")?.get("json_schema")?.get("schema"))?
    }

    pub(crate) fn reasoning_effort(&self) -> Option<Cow<'_, str>> {
        self.body.root().text_at("reasoning_effort")
    }

    /// Checks whether the request is sent to the Responses API, whose reasoning only one account can decrypt.
    #[must_use]
    pub fn uses_responses_api(&self) -> bool {
        self.destination.api == ProviderApi::Responses
    }

    /// Fits the client's output limit to the target. `output_max` is the model's maximum, or zero if unknown.
    #[must_use]
    pub fn fitted_limit(&self, limit: Tokens, output_max: Tokens) -> Tokens {
        let Destination { is_native, clamps_limit, .. } = self.destination;
        let limit = if clamps_limit && output_max != Tokens::ZERO { limit.min(output_max) } else { limit };
        if self.uses_responses_api() && !is_native {
            limit.max(Tokens::new(RESPONSES_OUTPUT_MIN))
        } else {
            limit
        }
    }

    /// Checks whether the scan for billable features saw a web search, or found that there is no bound. A
    /// search that it missed must not be sent, because nothing was reserved for it.
    pub(crate) fn accounts_for_search(&self) -> bool {
        let features = self.features();
        features.unbounded.is_some()
            || features.hosted.iter().any(|hosted| hosted.tool == HostedTool::WebSearch)
    }

    /// Returns the hosted tools that the provider receives.
    pub(super) fn hosted_tools(&self) -> impl Iterator<Item = &HostedUse> {
        let Destination { is_native, maps_search, .. } = self.destination;
        self.features()
            .hosted
            .iter()
            .filter(move |it| is_native || (maps_search && it.tool == HostedTool::WebSearch))
    }

    /// Returns the API by whose rules the provider runs and bills them.
    pub(super) fn hosted_api(&self) -> ClientApi {
        match self.destination.api {
            _ if self.destination.is_native => self.native().0,
            ProviderApi::Responses => ClientApi::Responses,
            ProviderApi::Anthropic => ClientApi::Anthropic,
            ProviderApi::Gemini => ClientApi::Gemini,
            ProviderApi::Chat | ProviderApi::Bedrock | ProviderApi::Cohere => ClientApi::OpenAi,
        }
    }

    /// Returns the limit on a hosted tool's calls. Gemini takes none.
    pub(super) fn calls_of(&self, hosted: &HostedUse) -> Option<u32> {
        self.bound_options.calls_of(hosted.calls).filter(|_| self.hosted_api() != ClientApi::Gemini)
    }

    /// Returns the call limit to send with a mapped web search.
    pub(crate) fn search_calls(&self) -> Option<u32> {
        self.hosted_tools().filter_map(|hosted| self.calls_of(hosted)).min()
    }
}
