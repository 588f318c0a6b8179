//! The model that is to serve a request, and the choice of the API through which it is called.

use super::native_or_translated::NativeRequest;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::dialect::Dialect;
use crate::api_and_operation_enums::operation::Operation;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::request::splice_model_and_limit::OutputLimitField;
use crate::chat::request::{ChatRequest, Destination};
use crate::clients::gemini::embeddings::EmbedContent;
use crate::fit_request_to_model::target_and_dropped_fields::Fit;
use crate::operations::{NonChatRequest, SplitEmbeddings};
use crate::vendors::Vendor;
use crate::vendors::dialect_differences::{FieldDifference, PathStyle};
use crate::vendors::model_rules::{Fact, ModelRules};
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use quorate_domain::{OpenAiApi, ReasoningHistory, RequestRules};
use std::collections::BTreeSet;

/// A model at one provider, as far as it decides the form of a request.
#[derive(Clone, Copy, Debug, Default)]
pub struct TargetModel<'a> {
    /// The provider's dialect.
    pub dialect: Dialect,
    /// The provider's vendor, if the operator named one.
    pub vendor: Option<&'a Vendor>,
    /// The name from which the model's rules follow. For a deployment with a local name it is the vendor's, and
    /// [`Rewrite::model`](crate::chat::Rewrite::model) has the name to send.
    pub name: &'a str,
    /// The operator's rules, which take precedence over the built-in ones.
    pub overrides: Option<&'a RequestRules>,
    /// The field in which chat completions take the output limit.
    pub limit_field: OutputLimitField,
    /// Whether to add cache marks to a request that has none.
    pub adds_cache_marks: bool,
    /// Whether to drop all signed reasoning, because the provider has rejected a signature.
    pub drops_signatures: bool,
}

impl<'a> TargetModel<'a> {
    pub(super) fn rules(&self) -> ModelRules<'a> {
        ModelRules::of(self.dialect, self.vendor.map(|vendor| vendor.name), self.name, self.overrides)
    }

    /// Checks whether chat completions take legacy functions here. Most of OpenAI's imitators ignore them. Nothing
    /// is known of a provider without a vendor, so it gets what the client sent.
    fn takes_functions(&self) -> bool {
        self.vendor.is_none_or(|vendor| {
            matches!(vendor.name, "openai" | "azure" | "azure-deployments" | "older-openai")
        })
    }

    pub(super) fn is_vertex(&self) -> bool {
        self.vendor.is_some_and(|vendor| vendor.paths == PathStyle::Predict)
    }

    /// Starts to fit a request of `client` that is sent in `api`.
    pub(super) fn fit(&self, client: ClientApi, api: ProviderApi) -> Fit<'a> {
        let mut rules = self.rules();
        let has_signatures =
            rules.get(|rules| rules.reasoning_history) == Some(ReasoningHistory::ClaudeSignatures);
        let is_claude = match api {
            ProviderApi::Anthropic => has_signatures,
            ProviderApi::Bedrock => has_signatures || self.name.contains("anthropic."),
            ProviderApi::Chat | ProviderApi::Responses | ProviderApi::Gemini | ProviderApi::Cohere => false,
        };
        if is_claude && api == ProviderApi::Bedrock {
            rules.fall_back_on(ModelRules::of(Dialect::Anthropic, None, "", None));
        }
        Fit {
            client,
            api,
            rules,
            is_claude,
            adds_cache_marks: self.adds_cache_marks,
            drops_signatures: self.drops_signatures,
            answer_tool: None,
            returns_function_call: false,
            cites_documents: false,
            ignored: BTreeSet::new(),
        }
    }

    /// Returns the value of `anthropic-beta` without the betas that the model rejects, if it has any.
    #[must_use]
    pub fn without_rejected_betas(&self, header: &str) -> Option<String> {
        let prefixes = self.rules().get(|rules| rules.betas.as_deref())?;
        let is_taken = |beta: &&str| prefixes.iter().any(|prefix| beta.starts_with(prefix));
        let (taken, rejected): (Vec<_>, Vec<_>) = header.split(',').map(str::trim).partition(is_taken);
        (!rejected.is_empty()).then(|| taken.join(","))
    }

    /// Splits an embeddings request that has more inputs than the model takes at once.
    #[must_use]
    pub fn split_embeddings(&self, request: &NonChatRequest) -> Option<SplitEmbeddings> {
        (request.operation() == Operation::Embeddings).then(|| self.split_list(request.body(), "input"))?
    }

    /// The same for a Gemini client's request. The Gemini API itself gets it whole, as it would without the
    /// gateway.
    #[must_use]
    pub fn split_embed_content(&self, request: &EmbedContent) -> Option<SplitEmbeddings> {
        if self.dialect == Dialect::Gemini && !self.is_vertex() {
            return None;
        }
        // An entry that cannot be translated skips the target before any part is paid for.
        let split = self.split_list(request.batch()?, "requests")?;
        request.upstream_body(self.name, self.dialect).is_ok().then_some(split)
    }

    fn split_list(&self, body: &Bytes, field: &str) -> Option<SplitEmbeddings> {
        let inputs_max = self.rules().get(|rules| rules.embedding_inputs_max)?;
        SplitEmbeddings::of_list(body, field, inputs_max.try_into().ok()?)
    }

    /// # Errors
    /// An embeddings request that was not split has more inputs than the model takes at once.
    pub fn check_input_count(&self, request: &NonChatRequest) -> Result<(), Untranslatable> {
        let most = || self.rules().get(|rules| rules.embedding_inputs_max);
        if request.operation() == Operation::Embeddings
            && most().is_some_and(|most| request.n_inputs() > most)
        {
            return Err(Untranslatable::Unsupported { field: "input" });
        }
        Ok(())
    }
}

impl ChatRequest {
    /// Chooses the API in which `target` is called. Bounds and [`ChatRequest::prepare`] then apply to it.
    ///
    /// `native` is the client's original request, if it is not in the internal format.
    pub fn set_target(&mut self, target: &TargetModel<'_>, native: Option<&NativeRequest>) {
        let native_len = native.and_then(|native| native.native_len(target.dialect));
        self.set_target_dialect(target.dialect, native_len);
        let rules = target.rules();
        let can_search = rules.has(|rules| rules.web_search);
        let wants_search = native.is_some_and(|native| native.has_web_search);
        let needs_responses = || match (native.filter(|_| native_len.is_some()), rules.get(|rules| rules.api))
        {
            (Some(_), _) | (None, Some(OpenAiApi::Responses)) => true,
            _ if can_search && wants_search => true,
            (None, Some(api @ (OpenAiApi::ResponsesForTools | OpenAiApi::ResponsesForToolsWithEffort))) => {
                self.has_tools()
                    && self
                        .reasoning_effort()
                        .map_or(native.is_some() || api == OpenAiApi::ResponsesForTools, |effort| {
                            effort != "none"
                        })
            }
            (None, Some(OpenAiApi::Chat) | None) => false,
        };
        let usual = ProviderApi::of(target.dialect);
        let is_chat = usual == ProviderApi::Chat && self.operation() == Operation::Chat;
        let api = if is_chat && needs_responses() { ProviderApi::Responses } else { usual };
        let mut is_native = native.map_or(api == ProviderApi::Chat, |_| native_len.is_some());
        let has_functions = self.n_tools() > u32::from(wants_search);
        let mut adds_answer_tool = self.has_schema() && self.needs_answer_tool(target, api, has_functions);
        if let Some(native) = native.filter(|_| is_native && adds_answer_tool) {
            // The provider would reject the client's own request, so it gets a translation if that loses no feature.
            adds_answer_tool = rules.names_model()
                && api != ProviderApi::Responses
                && !wants_search
                && native.check_translatable().is_ok();
            is_native = !adds_answer_tool;
            self.set_target_dialect(target.dialect, native_len.filter(|_| is_native));
        }
        let maps_search = can_search
            && (wants_search || native.is_none())
            && self.accounts_for_search()
            && match api {
                ProviderApi::Anthropic | ProviderApi::Responses => true,
                ProviderApi::Gemini => !has_functions || rules.has_fact(Fact::SearchWithFunctions),
                ProviderApi::Chat | ProviderApi::Bedrock | ProviderApi::Cohere => false,
            };
        let clamps_limit = !is_native || rules.names_model();
        let is_search_optional = api == ProviderApi::Gemini
            && has_functions
            && native.is_some_and(|it| it.api == ClientApi::Responses);
        let converts_functions = self.uses_functions()
            && self.operation() == Operation::Chat
            && (!is_native || adds_answer_tool || !target.takes_functions());
        self.set_destination(Destination {
            api,
            is_native,
            maps_search,
            is_search_optional,
            converts_functions,
            adds_answer_tool,
            clamps_limit,
        });
    }

    fn needs_answer_tool(&self, target: &TargetModel<'_>, api: ProviderApi, has_functions: bool) -> bool {
        const NO_SCHEMA: FieldDifference = FieldDifference::LacksWord("response_format", "json_schema");
        let Some(schema) = self.output_schema().filter(|_| self.operation() == Operation::Chat) else {
            return false;
        };
        (api == ProviderApi::Chat
            && target.vendor.is_some_and(|vendor| vendor.differences.contains(&NO_SCHEMA)))
            || target.fit(ClientApi::OpenAi, api).needs_answer_tool(schema, has_functions)
    }
}
