//! Sends the texts of a request or a response to external guardrails, and applies their decisions.

use super::document::Document;
use super::new_messages::{EarlierTurns, NewMessages};
use super::send_calls::send_all;
use crate::admission::ServicePermit;
use crate::error::{ContentError, RequestError};
use crate::node_context::NodeContext;
use crate::request::Exchange;
use crate::targets::Providers;
use bytes::Bytes;
use quorate_catalog::{ApiKey, EndUser, Guardrail, GuardrailAction, GuardrailSpec};
use quorate_dialect::ClientApi;
use quorate_guardrails::service::{Caller, Content, Decision, Direction, Inquiry, StreamWindows};
use quorate_guardrails::{Effect, Finding, Screen};
use quorate_rules::internal as rules;
use std::collections::HashMap;
use std::sync::Arc;

const REASON_CHARACTERS_MAX: usize = 500;

/// The external guardrails of one direction of one request.
pub(crate) struct External {
    guardrails: Vec<Arc<Guardrail>>,
    direction: Direction,
    caller: Caller,
    permit: ServicePermit,
    earlier_turns: Option<EarlierTurns>,
}

/// How content has passed a service.
pub(super) struct Passed {
    /// The replacement of each text. It is empty if nothing changes.
    pub(super) new_texts: Vec<String>,
    /// See [`Inquiry::holdback`].
    pub(super) holdback: usize,
    /// Whether the service has judged all texts, and has found nothing in those that stay as they are.
    is_rest_clean: bool,
}

impl External {
    pub(super) const TOO_LARGE: &str = "the content is too large";

    /// Picks the external guardrails among these. Returns `None` if there are none.
    ///
    /// # Errors
    /// A service does not declare the region or the retention that the caller requires.
    pub(crate) fn among<'a>(
        guardrails: impl Iterator<Item = &'a Arc<Guardrail>>,
        direction: Direction,
        (node, exchange): (&NodeContext, &Exchange),
        (caller, route): (rules::Caller<'_>, &str),
    ) -> Result<Option<Self>, RequestError> {
        let mut guardrails: Vec<_> = guardrails.filter(|it| it.spec.kind.is_external()).cloned().collect();
        // Those that replace text come first, so that the other services do not get it.
        guardrails
            .sort_by_key(|it| matches!(it.spec.action, GuardrailAction::Observe | GuardrailAction::Block));
        if guardrails.is_empty() {
            return Ok(None);
        }
        let permit = ServicePermit::for_services(node, caller, guardrails.iter().map(|it| &it.spec))?;
        let caller = service_caller(node, exchange, caller.key, (route, &caller.attribution.end_user));
        Ok(Some(Self { guardrails, direction, caller, permit, earlier_turns: None }))
    }

    /// Lets those with `only_new_messages` skip what they have passed in earlier turns of a request.
    pub(crate) fn after(self, earlier_turns: Option<EarlierTurns>) -> Self {
        Self { earlier_turns, ..self }
    }

    /// Returns whether any of them does more than observe.
    pub(super) fn can_intervene(&self) -> bool {
        self.guardrails.iter().any(|guardrail| guardrail.spec.action != GuardrailAction::Observe)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.guardrails.is_empty()
    }

    /// Removes those that do more than observe, and returns their windows. If one of them needs the whole stream,
    /// windows would gain nothing, so all stay.
    pub(super) fn take_windowed(&mut self, api: ClientApi) -> Vec<StreamWindows> {
        let intervening = self.guardrails.iter().filter(|it| it.spec.action != GuardrailAction::Observe);
        let Some(windows) = intervening.map(|it| StreamWindows::new(&it.spec, api)).collect() else {
            return Vec::new();
        };
        self.guardrails.retain(|it| it.spec.action == GuardrailAction::Observe);
        windows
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
        for guardrail in &self.guardrails {
            let (spec, earlier) = (&guardrail.spec, self.earlier_turns.as_ref());
            let new = earlier.and_then(|it| it.new_in(via.0, (guardrail, &self.caller), &body));
            let shown = new.as_ref().map_or_else(|| body.clone(), NewMessages::body);
            let (mut changes, mut is_rest_clean) =
                self.changes_by(via, spec, (document, &shown), screen).await?;
            let mut screened = self.apply(spec, (document, &body), &changes)?;
            if is_rest_clean && shown != body && new.as_ref().is_some_and(|new| new.note_varying(&screened)) {
                let in_context;
                (in_context, is_rest_clean) = self.changes_by(via, spec, (document, &body), screen).await?;
                // If the second call fails open, it may have judged only a part of a text, so the first prevails.
                changes =
                    if is_rest_clean { in_context } else { in_context.into_iter().chain(changes).collect() };
                screened = self.apply(spec, (document, &body), &changes)?;
            }
            new.filter(|_| is_rest_clean).inspect(|new| new.remember(&screened));
            body = screened;
        }
        Ok(body)
    }

    /// Asks one service about a body. Returns the new texts by the old, and [`Passed::is_rest_clean`].
    async fn changes_by(
        &self,
        via: (&NodeContext, &Providers),
        spec: &GuardrailSpec,
        (document, body): (Document, &Bytes),
        screen: &mut Screen,
    ) -> Result<(HashMap<String, String>, bool), RequestError> {
        let Ok(content) = document.content(body, spec) else {
            return self
                .fail(spec, &"the response to screen is not JSON", screen)
                .map(|()| (HashMap::new(), false));
        };
        let Passed { new_texts, is_rest_clean, .. } = self.ask(via, spec, &content, screen).await?;
        let changes = content.changes(&new_texts).into_iter().map(|(old, new)| (old.into(), new.into()));
        Ok((changes.collect(), is_rest_clean))
    }

    fn apply(
        &self,
        spec: &GuardrailSpec,
        (document, body): (Document, &Bytes),
        changes: &HashMap<String, String>,
    ) -> Result<Bytes, RequestError> {
        if changes.is_empty() {
            return Ok(body.clone());
        }
        document.replace(body, spec, changes).map_err(|_| self.unavailable(spec))
    }

    /// Treats content that is too large to hold as a failure of every guardrail.
    pub(super) fn fail_all(&self, screen: &mut Screen) -> Result<(), RequestError> {
        self.guardrails.iter().try_for_each(|it| self.fail(&it.spec, &Self::TOO_LARGE, screen))
    }

    /// Notes a failure, which is an error unless the guardrail fails open.
    pub(super) fn fail(
        &self,
        spec: &GuardrailSpec,
        error: &dyn std::fmt::Display,
        screen: &mut Screen,
    ) -> Result<(), RequestError> {
        let is_open = spec.fail_open || spec.action == GuardrailAction::Observe;
        let (request, stage) = (self.caller.request_id.as_str(), self.direction.name());
        tracing::warn!(request, guardrail = %spec.name, stage, %error, fail_open = is_open, "a guardrail failed");
        screen.findings.note(&spec.name, Effect::Failed, None);
        if is_open { Ok(()) } else { Err(self.unavailable(spec)) }
    }

    /// Asks one service. What it finds in one part of the content counts even if it fails open on another.
    pub(super) async fn ask(
        &self,
        via: (&NodeContext, &Providers),
        spec: &GuardrailSpec,
        content: &Content,
        screen: &mut Screen,
    ) -> Result<Passed, RequestError> {
        let mut inquiry = Inquiry::new(spec, content);
        let sent = send_all(via, (spec, &self.permit), (self.direction, &self.caller), &mut inquiry).await;
        let holdback = inquiry.holdback();
        let new_texts = match inquiry.into_verdict().decide(spec, &content.texts, screen) {
            Decision::Pass => Vec::new(),
            Decision::Replace(new_texts) => new_texts,
            Decision::Block(reason) => {
                let finding = screen.findings.block().expect("a block is noted");
                return Err(blocked(finding, self.direction, reason.as_deref()));
            }
        };
        let has_observed =
            screen.findings.0.iter().any(|it| it.guardrail == spec.name && it.effect == Effect::Observed);
        let is_rest_clean = sent.is_ok() && !has_observed;
        sent.or_else(|error| self.fail(spec, &error, screen))?;
        Ok(Passed { new_texts, holdback, is_rest_clean })
    }

    fn unavailable(&self, spec: &GuardrailSpec) -> RequestError {
        let is_output = self.direction == Direction::Output;
        ContentError::Unavailable { guardrail: spec.name.clone(), is_output }.into()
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
fn service_caller(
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
