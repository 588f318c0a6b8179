//! Guardrails: the detectors that screen requests and responses, and their actions.

use crate::options::ObjectOptions;
use crate::options_as_fields::{OptionKind, add_service_options_to_schema};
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
const WINDOW_CHARS_MIN: u32 = 100;
const WINDOW_CHARS_MAX: u32 = 5_000;

/// A stored guardrail.
pub type Guardrail = Object<GuardrailSpec>;

/// A guardrail screens requests and responses. See `docs/guardrails.md`. Setting a key that belongs to
/// another kind of guardrail is an error. The external kinds are `webhook`, `presidio`, `openai_moderation`
/// and `bedrock`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = add_service_options_to_schema)]
pub struct GuardrailSpec {
    /// The name by which routes, keys, teams and organisations refer to the guardrail.
    pub name: Name,
    /// The detector or service: `pii`, `secrets`, `words`, `patterns`, `webhook`, `presidio`,
    /// `openai_moderation` or `bedrock`.
    pub kind: GuardrailKind,
    /// The action on a finding: `observe`, `block`, `mask` or `pseudonymize`.
    pub action: GuardrailAction,
    /// Whether the guardrail screens requests (`input`), responses (`output`) or `both`.
    #[serde(default)]
    pub applies_to: AppliesTo,
    /// The kinds of content to look for. For `pii`, choose from `card`, `iban`, `email`, `phone`, `ip` and
    /// national ids such as `us_ssn`. For `presidio`, list its entity types, and for `openai_moderation` its
    /// categories. The default is all but `pii`'s national ids.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entities: Vec<Text>,
    /// The words and phrases to look for. The kind `words` requires them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub words: Vec<String>,
    /// The regular expressions to look for. The kind `patterns` requires them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub patterns: Vec<String>,
    /// For the kinds `words` and `patterns`, the name of a match in masks and records. The default is
    /// `"REDACTED"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Text>,
    /// The provider that has the service's address and credential. The external kinds require it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<Name>,
    /// For the external kinds, the timeout of a call to the service. The default is 3000, and the limit is
    /// 60000.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "timeout_ms")]
    pub timeout: Option<Span>,
    /// For the external kinds, whether content passes when the service fails. The default is `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fail_open: bool,
    /// For the external kinds, screens a stream whenever this many new characters have arrived, from 100 to
    /// 5000. By default, a stream is held back until its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stream_window_chars: Option<u32>,
    /// For the kind `presidio`, the language of the texts. The default is `"en"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<Name>,
    /// For the kinds `presidio` and `openai_moderation`, the lowest score that counts as a finding. Without
    /// it, `presidio` uses 0.4 and `openai_moderation` uses OpenAI's own flags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub score_min: Option<Fraction>,
    /// For the kind `openai_moderation`, the model to call. The default is `"omni-moderation-latest"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<Name>,
    /// The id or ARN of the guardrail in Bedrock. The kind `bedrock` requires it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bedrock_id: Option<Name>,
    /// The version of the guardrail in Bedrock: a number or `"DRAFT"`. The kind `bedrock` requires it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bedrock_version: Option<Name>,
}

/// The detector or service behind a guardrail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GuardrailKind {
    /// Cards, IBANs, email addresses, phone numbers, IP addresses and national ids.
    Pii,
    /// API keys, tokens, passwords and private keys.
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

/// A guardrail's action on a finding.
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

    /// Returns the model that the kind `openai_moderation` calls. This method is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn moderation_model(&self) -> &str {
        self.model.as_ref().map_or("omni-moderation-latest", Name::as_str)
    }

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

    /// Returns whether it asks `pii` for a national id, which a node below level 4 cannot find. The name of
    /// such an entity begins with a country code.
    pub(crate) fn names_national_id(&self) -> bool {
        let mut prefixes = self.entities.iter().filter_map(|it| Some(it.as_str().trim().split_once('_')?.0));
        self.kind == GuardrailKind::Pii && prefixes.any(|it| it.len() == 2 && !it.eq_ignore_ascii_case("ip"))
    }

    /// Checks the fields and their sizes.
    ///
    /// Patterns are compiled before a change is proposed instead, because releases may differ in the
    /// patterns that they accept.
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
        if self.stream_window_chars.is_some_and(|size| !(WINDOW_CHARS_MIN..=WINDOW_CHARS_MAX).contains(&size))
        {
            return Err(format!("stream_window_chars must be {WINDOW_CHARS_MIN} to {WINDOW_CHARS_MAX}"));
        }
        Ok(())
    }

    /// Checks that its kind takes these options. This method is unstable.
    ///
    /// # Errors
    /// The kind is built in, and an option is set.
    #[doc(hidden)]
    pub fn check_options(&self, options: &ObjectOptions) -> Result<(), String> {
        let Some(field) = OptionKind::Absent.foreign_option(options).filter(|_| !self.kind.is_external())
        else {
            return Ok(());
        };
        Err(format!(
            "the kind {} takes no `{field}`, because it calls no service",
            serde_json::json!(self.kind)
        ))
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
            ("stream_window_chars", self.stream_window_chars.is_some(), is_external),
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
            _ if self.stream_window_chars.is_some() && !self.screens_output() => {
                "stream_window_chars needs a guardrail that screens output"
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
