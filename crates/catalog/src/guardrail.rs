//! Guardrails: what they look for in requests and responses, and what they do about it.

use crate::{Fraction, Object, ObjectId, Text};
use quorate_domain::{Name, Span};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const WORDS_MAX: usize = 10_000;
const PATTERNS_MAX: usize = 64;
const ENTITIES_MAX: usize = 64;
/// The longest word or pattern.
const ITEM_BYTES_MAX: usize = 1_024;
/// The size of all words together, so that a log entry stays small.
const WORDS_BYTES_MAX: usize = 128 << 10;
const LABEL_BYTES_MAX: usize = 40;
const TIMEOUT_MAX: Span = Span::from_millis(60_000);

/// A guardrail as the catalogue keeps it.
pub type Guardrail = Object<GuardrailSpec>;

/// A guardrail as operators write it. The fields after `applies_to` each belong to some kinds only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GuardrailSpec {
    /// Its identity.
    pub name: Name,
    /// The detector or service.
    pub kind: GuardrailKind,
    /// What happens to a finding.
    pub action: GuardrailAction,
    /// Whether it screens requests, responses or both.
    #[serde(default)]
    pub applies_to: AppliesTo,
    /// The kinds of personal data, or the moderation categories. All of them if it is empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entities: Vec<Text>,
    /// Words and phrases.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub words: Vec<String>,
    /// Regular expressions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub patterns: Vec<String>,
    /// The name of a match of `words` or `patterns`, in masks and records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Text>,
    /// The provider that has the service's address and credential.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<Name>,
    /// The timeout of a call to the service.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "timeout_ms")]
    pub timeout: Option<Span>,
    /// Whether content passes when the service fails.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fail_open: bool,
    /// The language of texts, for Presidio.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<Name>,
    /// The lowest score of a finding, for Presidio and OpenAI.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub score_min: Option<Fraction>,
    /// OpenAI's moderation model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<Name>,
    /// The id or ARN of a Bedrock guardrail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bedrock_id: Option<Name>,
    /// Its version: a number, or `DRAFT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bedrock_version: Option<Name>,
}

/// The detector or service behind a guardrail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GuardrailKind {
    /// Cards, IBANs, email addresses, phone numbers and IP addresses.
    Pii,
    /// API keys, tokens and private keys.
    Secrets,
    /// A list of words.
    Words,
    /// Regular expressions.
    #[serde(alias = "pattern", alias = "regex")]
    Patterns,
    /// A service with LiteLLM's generic guardrail API.
    Webhook,
    /// Presidio's analyzer.
    Presidio,
    /// OpenAI's moderation API.
    #[serde(rename = "openai_moderation")]
    OpenAiModeration,
    /// Bedrock's `ApplyGuardrail`.
    Bedrock,
}

/// What a guardrail does with a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GuardrailAction {
    /// Records it.
    Observe,
    /// Fails the request.
    Block,
    /// Replaces it by its label.
    Mask,
    /// Replaces it by a placeholder in the request, and restores it in the response.
    #[serde(alias = "pseudonymise")]
    Pseudonymize,
}

/// The content that a guardrail screens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AppliesTo {
    /// Requests and responses.
    #[default]
    Both,
    /// Requests.
    Input,
    /// Responses.
    Output,
}

impl GuardrailKind {
    /// Returns whether another service does the work.
    #[must_use]
    pub const fn is_external(self) -> bool {
        matches!(self, Self::Webhook | Self::Presidio | Self::OpenAiModeration | Self::Bedrock)
    }
}

impl GuardrailSpec {
    /// The timeout of a service, unless the guardrail sets one.
    pub const DEFAULT_TIMEOUT: Span = Span::from_millis(3_000);

    /// Returns whether it screens requests.
    #[must_use]
    pub fn screens_input(&self) -> bool {
        self.applies_to != AppliesTo::Output
    }

    /// Returns whether it screens responses. Pseudonymizing only restores them.
    #[must_use]
    pub fn screens_output(&self) -> bool {
        self.applies_to != AppliesTo::Input && self.action != GuardrailAction::Pseudonymize
    }

    /// Checks the fields and their sizes.
    ///
    /// Patterns are compiled before a change is proposed instead, because releases may differ in what compiles.
    ///
    /// # Errors
    /// The field that is wrong, and why.
    pub fn check(&self) -> Result<(), String> {
        self.check_fields()?;
        self.check_action()?;
        check_list("words", &self.words, WORDS_MAX)?;
        check_list("patterns", &self.patterns, PATTERNS_MAX)?;
        if self.words.iter().map(String::len).sum::<usize>() > WORDS_BYTES_MAX {
            return Err(format!(
                "words has more than {WORDS_BYTES_MAX} bytes: split it among several guardrails"
            ));
        }
        if self.entities.len() > ENTITIES_MAX {
            return Err(format!("entities has more than {ENTITIES_MAX} items"));
        }
        let is_label = |text: &str| {
            text.len() <= LABEL_BYTES_MAX
                && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        if self.label.as_ref().is_some_and(|label| !is_label(label.as_str())) {
            return Err(format!("label must be at most {LABEL_BYTES_MAX} letters, digits and underscores"));
        }
        if self.timeout.is_some_and(|timeout| timeout.millis() == 0 || timeout > TIMEOUT_MAX) {
            return Err(format!("timeout_ms must be 1 to {}", TIMEOUT_MAX.millis()));
        }
        Ok(())
    }

    fn check_fields(&self) -> Result<(), String> {
        use GuardrailKind::{Bedrock, OpenAiModeration, Patterns, Pii, Presidio, Words};
        let (is, is_external) =
            (|kinds: &[GuardrailKind]| kinds.contains(&self.kind), self.kind.is_external());
        let required = [
            ("words", !self.words.is_empty(), is(&[Words])),
            ("patterns", !self.patterns.is_empty(), is(&[Patterns])),
            ("provider", self.provider.is_some(), is_external),
            ("bedrock_id", self.bedrock_id.is_some(), is(&[Bedrock])),
            ("bedrock_version", self.bedrock_version.is_some(), is(&[Bedrock])),
        ];
        let optional = [
            ("entities", !self.entities.is_empty(), is(&[Pii, Presidio, OpenAiModeration])),
            ("label", self.label.is_some(), is(&[Words, Patterns])),
            ("timeout_ms", self.timeout.is_some(), is_external),
            ("fail_open", self.fail_open, is_external),
            ("language", self.language.is_some(), is(&[Presidio])),
            ("score_min", self.score_min.is_some(), is(&[Presidio, OpenAiModeration])),
            ("model", self.model.is_some(), is(&[OpenAiModeration])),
        ];
        let kind = serde_json::json!(self.kind);
        if let Some((field, ..)) =
            required.iter().chain(&optional).find(|(_, is_set, applies)| *is_set && !applies)
        {
            return Err(format!("the kind {kind} takes no `{field}`"));
        }
        match required.iter().find(|(_, is_set, applies)| *applies && !is_set) {
            Some((field, ..)) => Err(format!("the kind {kind} needs `{field}`")),
            None => Ok(()),
        }
    }

    fn check_action(&self) -> Result<(), String> {
        use GuardrailAction::{Mask, Pseudonymize};
        let problem = match (self.kind, self.action) {
            (GuardrailKind::OpenAiModeration, Mask | Pseudonymize) => {
                "OpenAI's moderation does not say where a finding is: use the action observe or block"
            }
            (GuardrailKind::Webhook, Pseudonymize) => {
                "a webhook does not say where a finding is: use the action observe, block or mask"
            }
            (_, Pseudonymize) if self.applies_to == AppliesTo::Output => {
                "pseudonymize works on requests: use the action mask for output"
            }
            _ => return Ok(()),
        };
        Err(problem.to_owned())
    }

    pub(crate) fn references(&self) -> impl Iterator<Item = ObjectId> + '_ {
        self.provider.iter().cloned().map(ObjectId::Provider)
    }
}

fn check_list(field: &str, items: &[String], count_max: usize) -> Result<(), String> {
    if items.len() > count_max {
        return Err(format!("{field} has {} items, at most {count_max} are allowed", items.len()));
    }
    match items.iter().position(|item| item.trim().is_empty() || item.len() > ITEM_BYTES_MAX) {
        Some(index) => {
            Err(format!("{field}[{index}] must have 1 to {ITEM_BYTES_MAX} bytes and not be blank"))
        }
        None => Ok(()),
    }
}

pub(crate) fn references(guardrails: &BTreeSet<Name>) -> impl Iterator<Item = ObjectId> + '_ {
    guardrails.iter().cloned().map(ObjectId::Guardrail)
}
