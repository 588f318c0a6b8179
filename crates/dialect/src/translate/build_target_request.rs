//! Builds the request that a target receives: the client's own, or a translation, fitted to the model.

use super::native_or_translated::NativeRequest;
use super::restore_tools_and_reasoning::Translation;
use super::target_model::TargetModel;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::api_and_operation_enums::operation::Operation;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::request::ChatRequest;
use crate::chat::request::Destination;
use crate::chat::request::from_other_api::SplitRequest;
use crate::chat::request::full_decode::{ParsedRequest, Turn};
use crate::chat::request::splice_model_and_limit::Rewrite;
use crate::chat::sealed_reasoning_state::ReasoningKey;
use crate::clients::completions;
use crate::fit_request_to_model::target_and_dropped_fields::Fit;
use crate::fit_request_to_model::tool_names::RenamedTools;
use crate::fit_request_to_model::translated::Search;
use crate::providers::{anthropic, bedrock, cohere, gemini, openai, responses};
use crate::wire::JsonBody;
use crate::wire::request_error::Untranslatable;
use crate::wire::translated_request::TranslatedRequest;
use crate::wire::upstream_body::UpstreamBody;
use quorate_domain::ReasoningHistory;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Debug builds translate a shorter request in both ways, and compare the results.
const CHECKED_BYTES_MAX: usize = 100_000;

/// The messages that a request in the internal format lacks, and the size of the whole request.
type Turns<'a> = (Vec<Turn<'a>>, usize);

/// A request for one target.
#[derive(Clone, Debug)]
pub struct PreparedRequest {
    /// The body to send.
    pub body: UpstreamBody,
    /// The means to decode the response, if the request was translated.
    pub translation: Option<Arc<Translation>>,
}

impl From<UpstreamBody> for PreparedRequest {
    fn from(body: UpstreamBody) -> Self {
        Self { body, translation: None }
    }
}

impl ChatRequest {
    /// Builds the request for `target`, which must be the one of the last [`ChatRequest::set_target`].
    ///
    /// `key` supplies the target's key for reasoning tokens. Only a translation needs it.
    ///
    /// # Errors
    /// The model cannot serve the request with the same meaning. The error names the client's field.
    pub fn prepare(
        &self,
        target: &TargetModel<'_>,
        native: Option<&NativeRequest>,
        changes: &Rewrite<'_>,
        key: impl FnOnce() -> ReasoningKey,
    ) -> Result<PreparedRequest, Untranslatable> {
        let client = native.map_or(self.operation().client_api(), |native| native.api);
        let Destination { api, is_native, .. } = self.destination();
        if is_native {
            let mut fit = target.fit(client, api);
            let (json, own_path) = match native.and_then(|it| it.native_body(target.dialect, self, changes)) {
                Some((json, path)) => (json, Some(path)),
                None => (fit.stand_ins(self.rewritten(changes), self.destination())?, None),
            };
            let is_chat = self.operation() == Operation::Chat;
            let body = if is_chat { fit.native(&json, target.limit_field)? } else { json.bytes().clone() };
            let translation = (fit.answer_tool.is_some() || fit.returns_function_call).then(|| {
                let translation = translation(&mut fit, target, RenamedTools::new(), ReasoningKey::default());
                Arc::new(Translation { is_native: true, ..translation })
            });
            let ignored = clients_names(client, fit.ignored);
            let body = UpstreamBody { own_path, ignored, ..UpstreamBody::internal(body) };
            return Ok(PreparedRequest { body, translation });
        }
        native.map(NativeRequest::check_translatable).transpose()?;
        let key = key();
        let prepared = self.translated((target, client), native, changes, (&key, true));
        if cfg!(debug_assertions) && native.is_some() && self.client_len() < CHECKED_BYTES_MAX {
            let written = self.translated((target, client), native, changes, (&key, false));
            assert_eq!(format!("{prepared:?}"), format!("{written:?}"));
        }
        prepared
    }

    fn translated(
        &self,
        (target, client): (&TargetModel<'_>, ClientApi),
        native: Option<&NativeRequest>,
        changes: &Rewrite<'_>,
        (key, may_split): (&ReasoningKey, bool),
    ) -> Result<PreparedRequest, Untranslatable> {
        let destination @ Destination { api, maps_search, .. } = self.destination();
        let mut fit = target.fit(client, api);
        fit.cites_documents = api == ProviderApi::Bedrock && fit.is_claude && self.wants_citations();
        // Any edit copies the body. The model is replaced after decoding, and translated streams always report usage.
        let limit = Rewrite { output_limit: changes.output_limit, ..Rewrite::default() };
        let split = (may_split && !fit.needs_stand_ins(destination)).then(|| self.split(&limit)).flatten();
        let (mut internal, turns) = match split {
            Some(SplitRequest { rest, turns }) => (rest, Some((turns, self.client_len()))),
            None => (self.rewritten(&limit), None),
        };
        if self.operation() == Operation::Completions {
            internal = JsonBody::new(completions::request::decode(internal.bytes())?);
        }
        let with_own_name = |error| native.map_or(error, |native| native.with_own_schema_name(error));
        let internal = fit
            .stand_ins(internal, destination)
            .map_err(|error| with_own_name(in_clients_terms(client, error)))?;
        let cites_documents = fit.cites_documents;
        let search =
            if maps_search { Search::Mapped { calls: self.search_calls() } } else { Search::Unavailable };
        let (TranslatedRequest { path, body, mut ignored }, translation) =
            translate(fit, target, (&internal, turns, changes.model), key.clone(), search)
                .map_err(with_own_name)?;
        ignored.splice(..0, native.into_iter().flat_map(|native| native.losses.ignored.iter().cloned()));
        if cites_documents {
            ignored
                .retain(|name| !matches!(&**name, "messages.content.citations" | "messages.content.title"));
        }
        let body = UpstreamBody { ignored, ..UpstreamBody::native(body, path) };
        Ok(PreparedRequest { body, translation: Some(Arc::new(translation)) })
    }
}

/// Fits a request in the internal format and encodes it. Fields are reported by the client's names.
pub(super) fn translate(
    mut fit: Fit<'_>,
    target: &TargetModel<'_>,
    (internal, turns, model): (&JsonBody, Option<Turns<'_>>, Option<&str>),
    key: ReasoningKey,
    search: Search,
) -> Result<(TranslatedRequest, Translation), Untranslatable> {
    let client = fit.client;
    let fit_and_encode = || {
        let internal = fit.parameters(internal)?;
        let mut parsed = ParsedRequest::read(internal.root())?;
        if let Some(turns) = turns {
            (parsed.turns, parsed.n_bytes) = turns;
        }
        parsed.model = model.map_or(parsed.model, Into::into);
        let renamed = fit.conversation(&mut parsed, &key, search)?;
        Ok((encode(parsed, &fit, target)?, renamed))
    };
    let (request, renamed) = fit_and_encode().map_err(|error| in_clients_terms(client, error))?;
    let translation = translation(&mut fit, target, renamed, key);
    let ignored = clients_names(client, fit.ignored.into_iter().chain(request.ignored));
    Ok((TranslatedRequest { ignored, ..request }, translation))
}

fn in_clients_terms(client: ClientApi, error: Untranslatable) -> Untranslatable {
    error.naming(client.field_name(error.field()).filter(|name| !name.is_empty()).unwrap_or(error.field()))
}

fn translation(
    fit: &mut Fit<'_>,
    target: &TargetModel<'_>,
    renamed: RenamedTools,
    key: ReasoningKey,
) -> Translation {
    let history = fit.rules.get(|rules| rules.reasoning_history);
    Translation {
        client: fit.client,
        is_native: false,
        api: fit.api,
        dialect: target.dialect,
        model: target.name.to_owned(),
        is_claude: fit.is_claude,
        returns_text: matches!(
            history,
            Some(ReasoningHistory::ReasoningContent | ReasoningHistory::ReasoningContentRequired)
        ),
        renamed,
        answer_tool: fit.answer_tool.take(),
        returns_function_call: fit.returns_function_call,
        key,
    }
}

fn encode(
    mut parsed: ParsedRequest<'_>,
    fit: &Fit<'_>,
    target: &TargetModel<'_>,
) -> Result<TranslatedRequest, Untranslatable> {
    if !matches!(fit.api, ProviderApi::Chat | ProviderApi::Responses) {
        let has_detail = parsed.has_image_detail();
        parsed.ignore_if(has_detail, "messages.content.image_url.detail");
    }
    let request = match fit.api {
        ProviderApi::Chat => openai::request::encode(parsed, target.limit_field),
        ProviderApi::Responses => {
            let reasons =
                fit.rules.get(|rules| rules.thinking.as_deref()).is_none_or(|controls| !controls.is_empty());
            responses::request::encode(parsed, reasons, fit.rules.allows(|rules| rules.reasoning_summaries))
        }
        ProviderApi::Anthropic => anthropic::request::encode(parsed),
        ProviderApi::Gemini => gemini::request::encode(parsed, target.is_vertex()),
        ProviderApi::Bedrock => {
            bedrock::request::encode(parsed, target.name, fit.is_claude, fit.cites_documents)
        }
        ProviderApi::Cohere => cohere::request::encode(parsed),
    };
    let vendor = target.vendor.filter(|_| fit.api != ProviderApi::Responses);
    request?.with_vendor_fields(vendor.map_or(&[], |vendor| vendor.differences))
}

/// Converts internal field names to the client's, sorted and without repeats.
fn clients_names(client: ClientApi, internal: impl IntoIterator<Item = String>) -> Vec<String> {
    let names = internal.into_iter().map(|name| client.field_name(&name).map_or(name, str::to_owned));
    names.filter(|name| !name.is_empty()).collect::<BTreeSet<_>>().into_iter().collect()
}
