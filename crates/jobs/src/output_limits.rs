//! Chooses the output limit for the lines of a batch that have none.
//!
//! Lines are read once and not kept, so each is priced at a few *steps*, and the batch then gets one of those.

use quorate_catalog::ModelSpec;
use quorate_dialect::chat::ChatRequest;
use quorate_dialect::{Operation, Vendor};
use quorate_domain::Tokens;

/// The number of steps.
pub const N_STEPS: usize = 8;
/// The lowest limit that a line gets, unless its client accepts less.
pub const ORDINARY_ANSWER: Tokens = Tokens::new(1_024);
/// The limit at which OpenAI and Azure stop a legacy completion that states none.
pub const LEGACY_DEFAULT: Tokens = Tokens::new(16);
const LEGACY_VENDORS: [&str; 3] = ["azure", "azure-deployments", "openai"];

/// The limits among which a batch chooses, in rising order. The last is the model's own maximum.
#[derive(Clone, Copy, Debug)]
pub struct LimitSteps(pub [Tokens; N_STEPS]);

/// The output limits that a line without one can be given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitRange {
    /// The lowest that the provider accepts.
    pub least: Tokens,
    /// The model's maximum, or the vendor's default if that is lower.
    pub most: Tokens,
    /// Whether even that limit must be sent, because the provider might not stop there.
    pub is_required: bool,
}

impl LimitSteps {
    /// Returns the steps from `floor` on.
    #[must_use]
    pub fn starting_at(floor: Tokens) -> Self {
        Self([1, 1_024, 2_048, 4_096, 8_192, 16_384, 32_768, u64::MAX].map(|it| Tokens::new(it).max(floor)))
    }

    /// Returns the index of the highest step that takes at most half of what the lowest leaves of each budget.
    /// `budgets` has what is left of each, and what the batch needs of it at each step.
    ///
    /// `stored` is the limit in the provider's file. It stays if it is one step away and still fits, which saves a
    /// second upload.
    #[must_use]
    pub fn choose(&self, budgets: &[(u64, [u64; N_STEPS])], stored: Option<Tokens>) -> usize {
        let fits = |step: usize, tenths: u64| {
            budgets.iter().all(|(left, needs)| {
                needs[step].saturating_sub(needs[0]) <= left.saturating_sub(needs[0]) / 10 * tenths
            })
        };
        let best = (0..N_STEPS).rfind(|step| fits(*step, 5)).unwrap_or(0);
        let stored = self.0.iter().rposition(|limit| Some(*limit) == stored);
        stored.filter(|step| step.abs_diff(best) <= 1 && fits(*step, 8)).unwrap_or(best)
    }
}

impl LimitRange {
    /// Returns the limits that a line can be given, if it has none.
    #[must_use]
    pub fn of(chat: &ChatRequest, model: &ModelSpec, vendor: Option<&Vendor>) -> Option<Self> {
        if chat.output_limit().is_some() || model.output_tokens_max == Tokens::ZERO {
            return None;
        }
        let (least, most) = (chat.output_limit_min(), model.output_tokens_max.min(model.context_tokens));
        if let Some(default) = Self::vendor_default(chat, vendor) {
            // The default is sent, so that the hold does not depend on it (I16).
            return Some(Self { least, most: most.min(default), is_required: true });
        }
        let is_legacy = chat.operation() == Operation::Completions;
        let is_required =
            chat.bound_options().rules.lacks_output_max && !is_legacy && most < model.context_tokens;
        Some(Self { least, most, is_required })
    }

    /// Returns the limit that the vendor gives this request because it states none, if the vendor has one.
    #[must_use]
    pub fn vendor_default(chat: &ChatRequest, vendor: Option<&Vendor>) -> Option<Tokens> {
        let has_default = chat.operation() == Operation::Completions
            && chat.output_limit().is_none()
            && vendor.is_some_and(|it| LEGACY_VENDORS.contains(&it.name));
        has_default.then_some(LEGACY_DEFAULT)
    }

    /// Returns the limit to write into the line at this step, if it needs one.
    #[must_use]
    pub fn at(&self, step: Tokens) -> Option<Tokens> {
        Some(step.max(self.least).min(self.most)).filter(|limit| self.is_required || *limit < self.most)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longer_answers_take_at_most_half_of_the_rest_and_a_stored_limit_stays_if_it_is_near() {
        let steps = LimitSteps::starting_at(ORDINARY_ANSWER);
        let needs = steps.0.map(|limit| limit.get().min(128_000));
        let chosen = |left, stored: Option<u64>| {
            needs[steps.choose(&[(u64::MAX, needs), (left, needs)], stored.map(Tokens::new))]
        };
        assert_eq!(
            [0, 3_000, 3_100, 20_000, 256_000].map(|left| chosen(left, None)),
            [1_024, 1_024, 2_048, 8_192, 128_000]
        );
        assert_eq!(
            [8_200, 12_000, 40_000, 70_000].map(|left| chosen(left, Some(8_192))),
            [4_096, 8_192, 8_192, 32_768]
        );
    }
}
