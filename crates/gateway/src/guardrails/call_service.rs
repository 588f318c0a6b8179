//! Sends the texts of a request or a response to external guardrails, and applies their decisions.

use crate::error::{ContentError, RequestError};
use crate::node_context::NodeContext;
use crate::request::Exchange;
use crate::targets::Providers;
use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode};
use quorate_catalog::{ApiKey, EndUser, Guardrail, GuardrailAction, GuardrailKind, GuardrailSpec};
use quorate_dialect::content::{
    Filter, NotJson, StreamRewriter, WholeTexts, rewrite_request, rewrite_response, rewrite_value,
};
use quorate_dialect::{ClientApi, Operation, UpstreamBody};
use quorate_guardrails::service::{self, Caller, Decision, Direction, Verdict};
use quorate_guardrails::{Effect, Finding, Screen};
use quorate_upstream::{Attempt, AttemptError, ProviderUnusable, Unconditional};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// A webhook may send all texts back.
const RESPONSE_BYTES_MAX: usize = 64 << 20;
const NAME_BYTES_MAX: usize = 64;
const REASON_CHARACTERS_MAX: usize = 500;

/// The kind of a complete body.
#[derive(Clone, Copy)]
pub(crate) enum Document {
    Request,
    Response,
    Stream(ClientApi),
    /// Any JSON, all of which is content.
    Value,
}

/// The external guardrails of one direction of one request.
pub(crate) struct External {
    guardrails: Vec<Arc<Guardrail>>,
    direction: Direction,
    caller: Caller,
}

/// Why a service gave no verdict. It never holds content.
#[derive(Debug, thiserror::Error)]
enum ServiceError {
    #[error("its provider was deleted")]
    NoProvider,
    #[error(transparent)]
    Unusable(#[from] ProviderUnusable),
    #[error(transparent)]
    NoResponse(#[from] AttemptError),
    #[error("the service returned {0}")]
    Status(StatusCode),
    #[error("the service's response does not follow its API")]
    Invalid,
}

impl Document {
    /// Applies a filter to every text.
    pub(crate) fn rewrite<F: Filter>(self, body: &Bytes, filter: &mut F) -> Result<Bytes, NotJson> {
        match self {
            Self::Request => Ok(rewrite_request(body, filter)),
            Self::Response => rewrite_response(body, filter),
            Self::Value => rewrite_value(body, filter),
            Self::Stream(api) => {
                let mut rewriter = StreamRewriter::new(api);
                Ok([rewriter.feed(filter, body), rewriter.close(filter)].concat().into())
            }
        }
    }

    /// Returns each text that is not blank, once. A field name of decoded JSON is repeated, as the context of each value.
    fn texts(self, body: &Bytes, decodes_json: bool) -> Result<Vec<String>, NotJson> {
        let (mut texts, mut seen) = (Vec::new(), HashSet::new());
        let collect = WholeTexts::new(|text: &str, out: &mut String| {
            let may_be_name = decodes_json && text.len() <= NAME_BYTES_MAX;
            if !text.trim().is_empty() && (may_be_name || seen.insert(text.to_owned())) {
                texts.push(text.to_owned());
            }
            out.push_str(text);
        });
        self.rewrite(body, &mut collect.decoding_json(decodes_json))?;
        Ok(texts)
    }

    /// Replaces each text that [`Self::texts`] has returned by the new one at its index.
    fn replace(self, body: &Bytes, decodes_json: bool, old: &[String], new: &[String]) -> Bytes {
        let changes: HashMap<_, _> =
            old.iter().map(String::as_str).zip(new).filter(|(old, new)| old != new).collect();
        let replace = WholeTexts::new(|text: &str, out: &mut String| {
            out.push_str(changes.get(text).map_or(text, |new| new.as_str()));
        });
        self.rewrite(body, &mut replace.decoding_json(decodes_json)).expect("its texts were read")
    }
}

impl External {
    /// Picks the external guardrails among these. Returns `None` if there are none.
    pub(crate) fn among<'a>(
        guardrails: impl Iterator<Item = &'a Arc<Guardrail>>,
        direction: Direction,
        caller: impl FnOnce() -> Caller,
    ) -> Option<Self> {
        let mut guardrails: Vec<_> = guardrails.filter(|it| it.spec.kind.is_external()).cloned().collect();
        // Those that replace text come first, so that the other services do not get it.
        guardrails
            .sort_by_key(|it| matches!(it.spec.action, GuardrailAction::Observe | GuardrailAction::Block));
        (!guardrails.is_empty()).then(|| Self { guardrails, direction, caller: caller() })
    }

    /// Returns whether any of them does more than observe.
    pub(crate) fn can_intervene(&self) -> bool {
        self.guardrails.iter().any(|guardrail| guardrail.spec.action != GuardrailAction::Observe)
    }

    /// Screens a complete body, and notes the findings in `screen`.
    ///
    /// # Errors
    /// A guardrail blocks the body, or fails and is not allowed to.
    pub(crate) async fn screen(
        &self,
        via: (&NodeContext, &Providers),
        (document, mut body): (Document, Bytes),
        screen: &mut Screen,
    ) -> Result<Bytes, RequestError> {
        for spec in self.guardrails.iter().map(|guardrail| &guardrail.spec) {
            // Presidio finds single values, which escapes would hide. The other services judge a text as a whole.
            let decodes_json = spec.kind == GuardrailKind::Presidio;
            let texts = match document.texts(&body, decodes_json) {
                Ok(texts) if texts.is_empty() => continue,
                Ok(texts) => texts,
                Err(NotJson) => {
                    self.fail(spec, &"the response to screen is not JSON", screen)?;
                    continue;
                }
            };
            match self.ask(via, spec, &texts).await.map(|verdict| verdict.decide(spec, &texts, screen)) {
                Ok(Decision::Pass) => {}
                Ok(Decision::Replace(new)) => body = document.replace(&body, decodes_json, &texts, &new),
                Ok(Decision::Block(reason)) => {
                    let finding = screen.findings.block().expect("a block is noted");
                    return Err(blocked(finding, self.direction, reason.as_deref()));
                }
                Err(error) => self.fail(spec, &error, screen)?,
            }
        }
        Ok(body)
    }

    /// Treats content that is too large to hold as a failure of every guardrail.
    pub(crate) fn fail_all(&self, screen: &mut Screen) -> Result<(), RequestError> {
        self.guardrails.iter().try_for_each(|it| self.fail(&it.spec, &"the content is too large", screen))
    }

    fn fail(
        &self,
        spec: &GuardrailSpec,
        error: &dyn std::fmt::Display,
        screen: &mut Screen,
    ) -> Result<(), RequestError> {
        let is_open = spec.fail_open || spec.action == GuardrailAction::Observe;
        let (request, stage) = (self.caller.request_id.as_str(), self.direction.name());
        tracing::warn!(request, guardrail = %spec.name, stage, %error, fail_open = is_open, "a guardrail failed");
        screen.findings.note(&spec.name, Effect::Failed, None);
        let is_output = self.direction == Direction::Output;
        if is_open {
            Ok(())
        } else {
            Err(ContentError::Unavailable { guardrail: spec.name.clone(), is_output }.into())
        }
    }

    async fn ask(
        &self,
        (node, providers): (&NodeContext, &Providers),
        spec: &GuardrailSpec,
        texts: &[String],
    ) -> Result<Verdict, ServiceError> {
        let config = spec.provider.as_ref().and_then(|name| node.catalog().provider(name.as_str()));
        let call = service::request(spec, self.direction, texts, &self.caller);
        let (config, call) = config.zip(call).ok_or(ServiceError::NoProvider)?;
        let attempt = Attempt {
            method: Method::POST,
            operation: Operation::Chat,
            credential: 0,
            headers: HeaderMap::new(),
            wording: UpstreamBody::native(call.body.to_string().into(), call.path.into()).opaque(),
            deadline: node.now().plus(spec.timeout.unwrap_or(GuardrailSpec::DEFAULT_TIMEOUT)),
            permit: Arc::new(Unconditional),
            seal: None,
        };
        let response = providers.prepare(&config)?.send(attempt).await?;
        if !response.status.is_success() {
            return Err(ServiceError::Status(response.status));
        }
        let body = response.body.read_to_end(RESPONSE_BYTES_MAX).await?;
        service::verdict(spec, texts, &body).map_err(|_| ServiceError::Invalid)
    }
}

/// Returns the error for a block. It gives the service's reason, or else the labels of what was found.
pub(crate) fn blocked(finding: &Finding, direction: Direction, reason: Option<&str>) -> RequestError {
    let labels: Vec<_> = finding.labels.iter().map(String::as_str).collect();
    let reason = match reason {
        Some(reason) => format!(": {reason:.REASON_CHARACTERS_MAX$}"),
        None if labels.is_empty() => String::new(),
        None => format!(": found {}", labels.join(", ")),
    };
    ContentError::Blocked {
        guardrail: finding.guardrail.clone(),
        is_output: direction == Direction::Output,
        reason,
    }
    .into()
}

/// Describes a request to guardrail services.
pub(crate) fn service_caller(
    node: &NodeContext,
    exchange: &Exchange,
    key: &ApiKey,
    (route, end_user): (&str, &EndUser),
) -> Caller {
    let catalog = node.catalog();
    let (team, organisation) = catalog.team_and_organisation(key);
    Caller {
        request_id: exchange.label.request().to_owned(),
        route: route.to_owned(),
        key: key.id.get(),
        key_label: key.spec.label.as_ref().map(ToString::to_string),
        user: key.spec.owner.user.as_ref().map(ToString::to_string),
        team: team.map(ToString::to_string),
        organisation: organisation.map(ToString::to_string),
        end_user: if let EndUser::Is(id) = end_user { Some(id.as_str().to_owned()) } else { None },
    }
}
