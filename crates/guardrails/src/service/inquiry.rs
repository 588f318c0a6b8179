//! The calls that ask one service about some content, and the verdict of their responses together.

use super::split_texts::{Limits, NAME_BYTES_MAX, Piece};
use super::verdict::{Call, Caller, Direction, Found, InvalidResponse, Verdict};
use super::{bedrock, litellm_generic_api, moderation, presidio};
use quorate_catalog::{GuardrailKind, GuardrailSpec};
use quorate_dialect::content::ChatView;
use std::collections::{HashMap, HashSet};

/// What a service is asked about.
#[derive(Debug, Default)]
pub struct Content {
    /// The texts, in the order of the body.
    pub texts: Vec<String>,
    /// The structure around the texts, which only a webhook gets.
    pub view: ChatView,
}

/// One question to a service, which takes several calls if the content is long.
pub struct Inquiry<'a> {
    spec: &'a GuardrailSpec,
    content: &'a Content,
    calls: Vec<Vec<Piece>>,
    found: Found,
    holdback: usize,
}

impl Content {
    /// Returns whether a service gets a JSON text value by value. Presidio finds single values, which escapes
    /// would hide. The other services judge a text as a whole.
    #[must_use]
    pub fn decodes_json(spec: &GuardrailSpec) -> bool {
        spec.kind == GuardrailKind::Presidio
    }

    /// Keeps each text that is not blank, once. A field name of decoded JSON is repeated, as the context of each value.
    #[must_use]
    pub fn new<'t>(
        spec: &GuardrailSpec,
        texts: impl IntoIterator<Item = &'t str>,
        view: impl FnOnce() -> ChatView,
    ) -> Self {
        let mut seen = HashSet::new();
        let may_be_name = |text: &str| Self::decodes_json(spec) && text.len() <= NAME_BYTES_MAX;
        let texts =
            texts.into_iter().filter(|it| !it.trim().is_empty() && (may_be_name(it) || seen.insert(*it)));
        let view = if spec.kind == GuardrailKind::Webhook { view() } else { ChatView::default() };
        Self { texts: texts.map(str::to_owned).collect(), view }
    }

    /// Returns whether there is nothing to ask about.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.texts.is_empty() && self.view.tools.is_empty() && self.view.tool_calls.is_empty()
    }

    /// Maps each text to the new one at its index, if that differs.
    #[must_use]
    pub fn changes<'a>(&'a self, new: &'a [String]) -> HashMap<&'a str, &'a str> {
        let pairs = self.texts.iter().zip(new).filter(|(old, new)| old != new);
        pairs.map(|(old, new)| (old.as_str(), new.as_str())).collect()
    }
}

impl<'a> Inquiry<'a> {
    /// Divides the content by the limits of the guardrail's service.
    #[must_use]
    pub fn new(spec: &'a GuardrailSpec, content: &'a Content) -> Self {
        let limits = match spec.kind {
            GuardrailKind::Bedrock => bedrock::LIMITS,
            GuardrailKind::OpenAiModeration => moderation::LIMITS,
            GuardrailKind::Presidio => presidio::LIMITS,
            GuardrailKind::Webhook
            | GuardrailKind::Pii
            | GuardrailKind::Secrets
            | GuardrailKind::Words
            | GuardrailKind::Patterns => Limits::NONE,
        };
        let calls = if content.is_empty() { Vec::new() } else { limits.split(&content.texts) };
        Self { spec, content, calls, found: Found::Nothing, holdback: 0 }
    }

    /// Builds the call with this number. Returns `None` after the last one, and once the content is rejected.
    #[must_use]
    pub fn call(&self, number: usize, direction: Direction, caller: &Caller) -> Option<Call> {
        let pieces = self.calls.get(number).filter(|_| !matches!(self.found, Found::Flagged { .. }))?;
        if self.spec.kind == GuardrailKind::Webhook {
            let Content { texts, view } = self.content;
            return Some(litellm_generic_api::request(direction, texts, view, caller));
        }
        request(self.spec, direction, &self.texts_of(pieces), caller)
    }

    /// Reads the body of the successful response to a call.
    ///
    /// # Errors
    /// See [`InvalidResponse`]. The findings of the other calls still count.
    pub fn read(&mut self, number: usize, body: &[u8]) -> Result<(), InvalidResponse> {
        let Content { texts, view } = self.content;
        if self.spec.kind == GuardrailKind::Webhook {
            (self.found, self.holdback) =
                litellm_generic_api::read(texts, view, body).ok_or(InvalidResponse)?;
            return Ok(());
        }
        let pieces = self.calls.get(number).ok_or(InvalidResponse)?;
        let Verdict(found) = verdict(self.spec, &self.texts_of(pieces), body)?;
        if self.found == Found::Nothing {
            self.found = Found::Spans(vec![Vec::new(); texts.len()]);
        }
        match (&mut self.found, found) {
            (Found::Spans(all), Found::Spans(spans)) => {
                for (Piece { index, range }, spans) in pieces.iter().zip(spans) {
                    let moved = spans
                        .into_iter()
                        .map(|(at, label)| (range.start + at.start..range.start + at.end, label));
                    all[*index].extend(moved);
                }
            }
            (Found::Flagged { labels, .. }, Found::Flagged { labels: more, .. }) => labels.extend(more),
            (Found::Flagged { .. }, _) | (_, Found::Nothing) => {}
            (all, found) => *all = found,
        }
        Ok(())
    }

    /// Returns how many characters at the end of a streamed text the service wants to see again.
    #[must_use]
    pub const fn holdback(&self) -> usize {
        self.holdback
    }

    /// Returns what the responses have found in the content's texts.
    #[must_use]
    pub fn into_verdict(self) -> Verdict {
        Verdict(self.found)
    }

    fn texts_of(&self, pieces: &[Piece]) -> Vec<String> {
        pieces.iter().map(|piece| self.content.texts[piece.index][piece.range.clone()].to_owned()).collect()
    }
}

/// Builds the request that screens these texts in one call. Returns `None` for a built-in guardrail.
#[must_use]
pub fn request(
    spec: &GuardrailSpec,
    direction: Direction,
    texts: &[String],
    caller: &Caller,
) -> Option<Call> {
    match spec.kind {
        GuardrailKind::Webhook => {
            Some(litellm_generic_api::request(direction, texts, &ChatView::default(), caller))
        }
        GuardrailKind::Presidio => Some(presidio::request(spec, texts)),
        GuardrailKind::OpenAiModeration => Some(moderation::request(spec, texts)),
        GuardrailKind::Bedrock => bedrock::request(spec, direction, texts),
        GuardrailKind::Pii | GuardrailKind::Secrets | GuardrailKind::Words | GuardrailKind::Patterns => None,
    }
}

/// Reads the body of a successful response to [`request`].
///
/// # Errors
/// See [`InvalidResponse`].
pub fn verdict(spec: &GuardrailSpec, texts: &[String], body: &[u8]) -> Result<Verdict, InvalidResponse> {
    match spec.kind {
        GuardrailKind::Webhook => {
            litellm_generic_api::read(texts, &ChatView::default(), body).map(|(found, _)| Verdict(found))
        }
        GuardrailKind::Presidio => presidio::verdict(texts, body),
        GuardrailKind::OpenAiModeration => moderation::verdict(spec, texts, body),
        GuardrailKind::Bedrock => bedrock::verdict(texts, body),
        GuardrailKind::Pii | GuardrailKind::Secrets | GuardrailKind::Words | GuardrailKind::Patterns => None,
    }
    .ok_or(InvalidResponse)
}
