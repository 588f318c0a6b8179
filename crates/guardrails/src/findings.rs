//! What guardrails found and did. It holds labels only, never the text, so it may be logged and recorded.

use quorate_catalog::GuardrailAction;
use quorate_domain::Name;
use std::collections::BTreeSet;

/// A service may invent any number of labels.
const LABELS_MAX: usize = 16;
const LABEL_CHARACTERS_MAX: usize = 64;

/// What a guardrail did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It found something, and changed nothing.
    Observed,
    /// It stopped the content.
    Blocked,
    /// It replaced text by labels.
    Masked,
    /// It replaced text by placeholders.
    Pseudonymized,
    /// Its service gave no usable response.
    Failed,
}

/// One effect of one guardrail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The guardrail.
    pub guardrail: Name,
    /// What it did.
    pub effect: Effect,
    /// The kinds of text that it found.
    pub labels: BTreeSet<String>,
}

/// The findings in a request or in a response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings(pub Vec<Finding>);

impl Effect {
    /// Returns its name in records, metrics and headers.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Observed => "observed",
            Self::Blocked => "blocked",
            Self::Masked => "masked",
            Self::Pseudonymized => "pseudonymized",
            Self::Failed => "failed",
        }
    }

    pub(crate) const fn of(action: GuardrailAction) -> Self {
        match action {
            GuardrailAction::Observe => Self::Observed,
            GuardrailAction::Block => Self::Blocked,
            GuardrailAction::Mask => Self::Masked,
            GuardrailAction::Pseudonymize => Self::Pseudonymized,
        }
    }
}

impl Findings {
    /// Notes an effect, with the label of what was found if there is one.
    pub fn note(&mut self, guardrail: &Name, effect: Effect, label: Option<&str>) {
        let known = self.0.iter().position(|it| it.guardrail == *guardrail && it.effect == effect);
        let index = known.unwrap_or_else(|| {
            self.0.push(Finding { guardrail: guardrail.clone(), effect, labels: BTreeSet::new() });
            self.0.len() - 1
        });
        let labels = &mut self.0[index].labels;
        if let Some(label) = label.filter(|label| labels.len() < LABELS_MAX && !labels.contains(*label)) {
            labels.insert(label.chars().take(LABEL_CHARACTERS_MAX).collect());
        }
    }

    /// Returns the first finding that stops the content.
    #[must_use]
    pub fn block(&self) -> Option<&Finding> {
        self.0.iter().find(|finding| finding.effect == Effect::Blocked)
    }
}
