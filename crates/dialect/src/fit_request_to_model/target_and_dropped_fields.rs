//! The target that a request is being fitted to, and the fields dropped so far.

use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::vendors::model_rules::ModelRules;
use std::collections::BTreeSet;

/// The state of fitting one request to one model.
#[derive(Debug)]
pub(crate) struct Fit<'a> {
    pub(crate) client: ClientApi,
    pub(crate) api: ProviderApi,
    pub(crate) rules: ModelRules<'a>,
    /// Whether the model takes Claude's thinking parameters and verifies its signatures.
    pub(crate) is_claude: bool,
    /// Whether to add cache marks to a request that has none.
    pub(crate) adds_cache_marks: bool,
    /// Whether to drop all signed reasoning.
    pub(crate) drops_signatures: bool,
    /// The tool that stands in for the response's schema, if one was added.
    pub(crate) answer_tool: Option<AnswerTool>,
    /// Whether the client expects a call in the legacy field `function_call`.
    pub(crate) returns_function_call: bool,
    /// Whether the provider is asked to cite the request's documents.
    pub(crate) cites_documents: bool,
    /// The dropped fields, by their internal names.
    pub(crate) ignored: BTreeSet<String>,
}

/// A tool whose arguments are the response's text.
#[derive(Debug)]
pub(crate) struct AnswerTool {
    pub(crate) name: String,
    /// Whether the text is the value of the only argument, because its schema is not an object's.
    pub(crate) is_wrapped: bool,
}

impl Fit<'_> {
    /// Records a field as dropped if it was present.
    pub(super) fn ignore_if(&mut self, was_present: bool, field: &str) {
        self.ignored.extend(was_present.then(|| field.to_owned()));
    }

    /// Checks whether the client uses chat completions or legacy completions.
    pub(super) const fn is_chat_client(&self) -> bool {
        ProviderApi::Chat.is_native_for(self.client)
    }
}
