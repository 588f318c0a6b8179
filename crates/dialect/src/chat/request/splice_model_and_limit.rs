//! Splices the model name, output limit and usage option into the client's request body.

use super::{ChatRequest, StatedLimit, UsageOption};
use crate::api_and_operation_enums::operation::Operation;
use crate::wire::JsonBody;
use crate::wire::splice::{Edit, Insert};
use bytes::Bytes;
use quorate_domain::Tokens;

/// The changes to make to a chat request. The default changes nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rewrite<'a> {
    /// The provider's name for the model.
    pub model: Option<&'a str>,
    /// The output limit to send. It replaces the client's limits, or is added in the given field.
    pub output_limit: Option<(OutputLimitField, Tokens)>,
    /// Whether to request a final usage chunk. Has no effect on a non-streaming request.
    pub include_usage: bool,
}

/// The field that limits the output.
///
/// OpenAI's newer models reject `max_tokens`, while many compatible providers support nothing else.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OutputLimitField {
    /// `max_tokens`.
    #[default]
    MaxTokens,
    /// `max_completion_tokens`.
    MaxCompletionTokens,
}

impl OutputLimitField {
    const fn name(self) -> &'static str {
        match self {
            Self::MaxTokens => "max_tokens",
            Self::MaxCompletionTokens => "max_completion_tokens",
        }
    }
}

impl ChatRequest {
    /// Returns the body with `rewrite` applied. An unchanged body is not copied.
    #[must_use]
    pub fn rewrite(&self, rewrite: &Rewrite<'_>) -> Bytes {
        self.rewritten(rewrite).bytes().clone()
    }

    pub(crate) fn rewritten(&self, rewrite: &Rewrite<'_>) -> JsonBody {
        self.edit(self.whole_body(), self.edits(rewrite))
    }

    pub(super) fn edits<'a>(&self, rewrite: &Rewrite<'a>) -> Vec<Edit<'a>> {
        let mut edits = Vec::new();
        edits.extend(rewrite.model.and_then(|model| self.model.edit_to(model, self.body.bytes())));
        self.edit_output_limit(rewrite.output_limit, &mut edits);
        if rewrite.include_usage && self.stream() {
            edits.extend(self.usage_edit());
        }
        edits
    }

    fn edit_output_limit(&self, limit: Option<(OutputLimitField, Tokens)>, edits: &mut Vec<Edit<'_>>) {
        let Some((field, limit)) = limit else { return };
        let (mut is_stated, digits) = (false, limit.get().to_string());
        for stated in &self.stated_limits {
            if let StatedLimit::Number(span) = stated {
                is_stated = true;
                if self.body.bytes()[span.clone()] != *digits.as_bytes() {
                    edits.push((span.clone(), Insert::Number(limit.get())));
                }
            }
        }
        if !is_stated {
            edits.push(self.added_limit(field, limit.get()));
        }
    }

    /// Adds the limit in the provider's field, or replaces a `null` there, when the client set no limit.
    fn added_limit(&self, field: OutputLimitField, limit: u64) -> Edit<'static> {
        let is_legacy = self.operation() == Operation::Completions;
        let field = if is_legacy { OutputLimitField::MaxTokens } else { field };
        let [old, new] = &self.stated_limits;
        let stated = match field {
            OutputLimitField::MaxTokens => old,
            OutputLimitField::MaxCompletionTokens => new,
        };
        match stated {
            StatedLimit::Null(span) => (span.clone(), Insert::Number(limit)),
            StatedLimit::Absent | StatedLimit::Number(_) => {
                (self.insert_at..self.insert_at, Insert::Field(field.name(), limit))
            }
        }
    }

    fn usage_edit(&self) -> Option<Edit<'static>> {
        match &self.usage_option {
            UsageOption::Yes => None,
            UsageOption::No(span) => Some((span.clone(), Insert::Literal("true"))),
            UsageOption::Null(span) => Some((span.clone(), Insert::Literal(r#"{"include_usage":true}"#))),
            UsageOption::Unset { insert_at, empty: true } => {
                Some((*insert_at..*insert_at, Insert::Literal(r#""include_usage":true"#)))
            }
            UsageOption::Unset { insert_at, empty: false } => {
                Some((*insert_at..*insert_at, Insert::Literal(r#""include_usage":true,"#)))
            }
            UsageOption::Absent => Some((
                self.insert_at..self.insert_at,
                Insert::Literal(r#""stream_options":{"include_usage":true},"#),
            )),
        }
    }
}
