//! A request that has passed authorization, with the state that its attempts change.

use super::compaction_and_gemini_embeddings::NativeCall;
use super::concurrency_permits::Permits;
use super::decoded_inference::Inference;
use super::fetched_media::FetchedMedia;
use super::guardrail_prompt_cache_outcomes::Directives;
use super::header_options::RequestOptions;
use super::id_and_log_label::{Label, X_REQUEST_ID};
use super::idempotency_key::IdempotencyKey;
use super::payer::Payer;
use super::routing_attributes::Attributes;
use super::routing_preferences::{EncryptedInput, Preferences};
use crate::error::BoundPart;
use crate::node_context::NodeContext;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue};
use quorate_catalog::{Ability, EndUser, ModelRequirements, Route};
use quorate_dialect::chat::ChatRequest;
use quorate_dialect::internal::{Interaction, OpenWork, has_side_effects, named_models};
use quorate_dialect::wire::{InvalidRequest, JsonBody};
use quorate_dialect::{ClientApi, NativeRequest, Operation, PreparedRequest, TargetModel, UrlParams};
use quorate_domain::Name;
use quorate_routing::{Affinity, ProviderPreferences};
use quorate_rules::internal::{Call, Caller, Content, Destination, Purpose, Rule};
use serde_json::Value;
use std::sync::Arc;

const ANTHROPIC_BETA: &str = "anthropic-beta";

/// A request that may be served if its budgets allow.
#[derive(Clone)]
pub(crate) struct Admitted {
    pub(crate) payer: Payer,
    /// The version of the route that the request started with.
    pub(crate) route: Arc<Route>,
    /// The format of `body`.
    pub(crate) api: ClientApi,
    /// The body in the client's format, from which the next three fields are decoded.
    pub(crate) body: Bytes,
    pub(crate) inference: Inference,
    /// The client's original request, if that is not in OpenAI's chat format.
    pub(crate) native: Option<Box<NativeRequest>>,
    /// The body to send instead, if the endpoint has a wire format of its own.
    pub(crate) native_call: Option<Box<NativeCall>>,
    pub(crate) media: FetchedMedia,
    pub(crate) options: RequestOptions,
    pub(crate) directives: Option<Box<Directives>>,
    pub(crate) preferences: Option<Box<Preferences>>,
    pub(crate) idempotency_key: Option<IdempotencyKey>,
    /// The client's headers that providers may see.
    pub(crate) forwarded_headers: HeaderMap,
    /// Replaces the model name in the body: that name without its suffix, or the next entry of `models`.
    pub(crate) model_override: Option<Name>,
    /// Whether the request may still fall back to cheaper models when a budget does not cover it.
    pub(crate) may_use_cheaper: bool,
    /// Whether an attempt was sent or the route has changed. The next attempt must then repeat admission.
    pub(crate) was_sent: bool,
    /// Whether a provider has rejected a signature in the conversation, so that attempts leave them all out.
    pub(crate) drops_signatures: bool,
    pub(crate) refused_limits: RefusedLimits,
    /// Set once the decoded request has a target's `parameters`, and `body` has not. Lists those that were left out.
    pub(crate) ignored_parameters: Option<Vec<String>>,
    /// Whether the request has moved on to one of its fallback routes.
    pub(crate) has_left_route: bool,
    /// The target that a learned route has chosen. Without one, such a route uses its best target.
    pub(crate) learned_choice: Option<Name>,
    /// The largest part of the bound that a budget has just refused, in that budget's unit.
    pub(crate) refused_part: Option<(BoundPart, u64)>,
}

/// The limits that the current target has refused, after the gateway had added them.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RefusedLimits {
    pub(crate) output: bool,
    /// The limit on the calls of hosted tools.
    pub(crate) calls: bool,
}

impl Admitted {
    /// Copies the request for a hedge or a shadow. The copy holds no permits and stays on the current route.
    pub(crate) fn child(&self) -> Self {
        let mut child = self.clone();
        child.payer.permits = Permits::default();
        child.idempotency_key = None;
        child.preferences.iter_mut().for_each(|preferences| preferences.fallback_routes.clear());
        child
    }

    /// Turns a copy into the gateway's own request to another route. `body` is in OpenAI's format, without the
    /// model. Admission goes by the client's model, so its key need not be allowed that route.
    pub(crate) fn asking(mut self, route: Arc<Route>, operation: Operation, mut body: Value) -> Option<Self> {
        body["model"] = route.spec.name.as_str().into();
        let body = Bytes::from(body.to_string());
        let input = (&HeaderMap::new(), &JsonBody::new(body.clone()), &UrlParams::default());
        (self.payer.is_gateways_own, self.payer.attribution.route) = (true, route.spec.name.clone());
        Some(Self {
            model_override: Some(Name::parse_route(self.model()).ok()?),
            inference: Inference::decode(ClientApi::OpenAi, operation, input).ok()?.0,
            route,
            api: ClientApi::OpenAi,
            body,
            native: None,
            native_call: None,
            forwarded_headers: HeaderMap::new(),
            was_sent: true,
            ..self
        })
    }

    /// Returns the body as the client sent it.
    pub(crate) fn client_body(&self) -> &Bytes {
        self.native.as_ref().map_or_else(|| self.inference.body(), |native| native.body())
    }

    /// Returns one of its bodies with an index, which is that of its decoding if that was made of the same bytes.
    pub(crate) fn indexed(&self, body: &Bytes) -> JsonBody {
        let decoded = self.inference.as_chat().map(|chat| chat.client_json());
        let same = decoded.filter(|json| std::ptr::eq(&**json.bytes(), &**body));
        same.cloned().unwrap_or_else(|| JsonBody::new(body.clone()))
    }

    /// Returns the client's interaction, if it uses Google's Interactions API.
    pub(crate) fn interaction(&self) -> Option<&Arc<Interaction>> {
        self.native.as_ref()?.interaction()
    }

    /// Returns the body in the usual format of `api`. For an interaction, that is its view.
    pub(crate) fn standard_body(&self) -> &Bytes {
        self.interaction().map_or(&self.body, |interaction| interaction.view())
    }

    /// Returns the model name that the client asks for.
    pub(crate) fn model(&self) -> &str {
        self.model_override.as_ref().map_or_else(|| self.inference.model(), Name::as_str)
    }

    /// Returns the payer together with [`Self::model`], as admission needs them.
    pub(crate) fn payer_and_model(&mut self) -> (&mut Payer, &str) {
        (&mut self.payer, self.model_override.as_ref().map_or_else(|| self.inference.model(), Name::as_str))
    }

    /// Returns the name that a wildcard model stands for: the client's, without the route's prefix.
    pub(crate) fn wildcard_name(&self) -> &str {
        // The gateway's own requests are admitted under the client's model, but ask for another.
        let model = if self.payer.is_gateways_own { self.inference.model() } else { self.model() };
        self.route.spec.without_prefix(model).unwrap_or_default()
    }

    /// Continues on another route. The next attempt repeats admission, and pays from that route's budgets.
    pub(crate) fn switch_route(&mut self, model: Name, route: Arc<Route>) {
        self.payer.attribution.route = route.spec.name.clone();
        (self.route, self.has_left_route, self.learned_choice) = (route, true, None);
        (self.model_override, self.was_sent) = (Some(model), true);
    }

    /// Returns whether the route has cheaper models that the request may still fall back to.
    pub(crate) fn has_cheaper_models(&self) -> bool {
        self.may_use_cheaper && !self.route.spec.fallbacks.budget.is_empty()
    }

    /// Returns the provider preferences from the request's body.
    pub(crate) fn provider_preferences(&self) -> Option<&ProviderPreferences> {
        self.preferences.as_ref().map(|preferences| &preferences.providers)
    }

    pub(crate) fn encrypted_input(&self) -> Option<&EncryptedInput> {
        self.preferences.as_ref()?.encrypted_input.as_ref()
    }

    /// Returns whether the request names a stored object, has its response stored or gets encrypted reasoning.
    /// Each ties it to one account.
    pub(crate) fn uses_stored_objects(&self) -> bool {
        self.provider_preferences().is_some_and(ProviderPreferences::is_pinned)
            || self.native.as_deref().is_some_and(NativeRequest::is_stored_by_provider)
            || self.inference.as_chat().is_some_and(ChatRequest::uses_responses_api)
            || self.creates_stored_objects()
    }

    pub(crate) fn creates_stored_objects(&self) -> bool {
        self.inference.as_chat().is_some_and(ChatRequest::creates_stored_objects)
    }

    /// Returns the provider's id of the OpenAI conversation that the request extends.
    #[inline]
    pub(crate) fn conversation_id(&self) -> Result<Option<String>, InvalidRequest> {
        let names_object = self.provider_preferences().is_some_and(ProviderPreferences::is_pinned);
        self.inference.as_chat().filter(|_| names_object).map_or(Ok(None), ChatRequest::conversation_id)
    }

    pub(crate) fn has_thread(&self) -> bool {
        self.inference.as_chat().is_some_and(ChatRequest::has_thread)
    }

    pub(crate) fn is_background(&self) -> bool {
        self.native_call.is_none() && self.native.as_deref().is_some_and(NativeRequest::is_background)
    }

    pub(crate) fn is_compaction(&self) -> bool {
        matches!(self.native_call.as_deref(), Some(NativeCall::Compaction(_)))
    }

    /// Returns the attributes that conditional targets match on.
    pub(crate) fn attributes(&self) -> Attributes<'_> {
        // Conditions name fields of the client's format, not all of which are translated.
        Attributes::new(
            &self.payer.key,
            Some(&self.payer.attribution.tags),
            self.payer.headers.expose(),
            self.client_body(),
        )
    }

    /// Returns what the request's content, key and preferences require of a model.
    pub(crate) fn needs(&self) -> ModelRequirements<'_> {
        let abilities = Ability::ALL.map(|ability| self.inference.needs(ability).then_some(ability));
        ModelRequirements { abilities, ..self.caller().needs() }
    }

    /// Returns the client, with what the request's preferences require.
    pub(crate) fn caller(&self) -> Caller<'_> {
        let preferences = self.provider_preferences();
        Caller {
            region: preferences.and_then(ProviderPreferences::region),
            zero_retention: preferences.is_some_and(ProviderPreferences::zero_retention),
            ..self.payer.caller()
        }
    }

    /// Describes the body to the rules. It is scanned only for what a rule of this purpose may ask.
    pub(crate) fn content(&self, node: &NodeContext, purpose: Purpose) -> Content {
        Content::Decoded {
            models: match &self.inference {
                Inference::Chat(chat) if OpenWork(chat).exists() => named_models(&self.body),
                Inference::Turn(turn) => turn.named_models.clone(),
                Inference::Chat(_) | Inference::NonChat(_) | Inference::Form(_) => Vec::new(),
            },
            has_side_effects: purpose.is_refused_by(Rule::SideEffects) && self.has_side_effects(node),
        }
    }

    /// Returns whether the rules allow a copy of the request for this purpose.
    pub(crate) fn may_copy(&self, node: &NodeContext, purpose: Purpose) -> bool {
        let (to, content) = (Destination::Route(self.model()), &self.content(node, purpose));
        node.decide(&Call { purpose, caller: self.caller(), to, content }).is_ok()
    }

    pub(crate) fn has_side_effects(&self, node: &NodeContext) -> bool {
        // The view of an interaction lacks `background`.
        self.is_background()
            || (self.inference.as_chat().is_some()
                && self.any_part(node, |part| has_side_effects(self.api, part)))
    }

    /// Tests the body, and each object of parameters that the route or one of its models adds to it.
    pub(crate) fn any_part(&self, node: &NodeContext, test: impl Fn(&[u8]) -> bool) -> bool {
        test(self.standard_body()) || {
            let (catalog, route) = (node.catalog(), &self.route.spec);
            let of_models =
                route.models().filter_map(|name| catalog.models().get(name)?.spec.parameters.as_ref());
            let mut added = of_models.chain(&route.parameters).flat_map(|it| [&it.default, &it.forced]);
            added.any(|fields| serde_json::to_vec(fields).ok().is_none_or(|it| test(&it)))
        }
    }

    /// Returns the key for sticky routing: the request's session, or else its end user.
    pub(crate) fn affinity(&self) -> Option<Affinity> {
        let of_end_user = || match &self.payer.attribution.end_user {
            EndUser::Is(id) => Some(Affinity::of(id.as_str().as_bytes())),
            EndUser::Unsaid | EndUser::Unusable => None,
        };
        self.options.session.or_else(of_end_user)
    }

    /// Returns the headers for a provider that uses the client's API.
    pub(crate) fn upstream_headers(&self, label: &Label) -> HeaderMap {
        let mut headers = self.forwarded_headers.clone();
        headers.insert(X_REQUEST_ID, label.id.header());
        headers
    }

    /// Returns the headers to send with `prepared`. A translated request drops those that are specific to the
    /// client's API. Betas that the model rejects are dropped, and named in `prepared`.
    pub(crate) fn upstream_headers_for(
        &self,
        label: &Label,
        prepared: &mut PreparedRequest,
        target: &TargetModel<'_>,
    ) -> HeaderMap {
        let headers = self.upstream_headers(label);
        let is_native =
            prepared.body.own_path.is_some() || self.native.is_none() && target.dialect.is_openai();
        let is_same_api = is_native && prepared.translation.is_none();
        let mut headers =
            if is_same_api { headers } else { quorate_upstream::forwardable_to_others(&headers) };
        let betas: Vec<_> =
            headers.get_all(ANTHROPIC_BETA).iter().filter_map(|value| value.to_str().ok()).collect();
        if !betas.is_empty()
            && let Some(taken) = target.without_rejected_betas(&betas.join(","))
        {
            prepared.body.ignored.push(ANTHROPIC_BETA.to_owned());
            match HeaderValue::from_bytes(taken.as_bytes()).ok().filter(|taken| !taken.is_empty()) {
                Some(taken) => headers.insert(ANTHROPIC_BETA, taken),
                None => headers.remove(ANTHROPIC_BETA),
            };
        }
        headers
    }
}
