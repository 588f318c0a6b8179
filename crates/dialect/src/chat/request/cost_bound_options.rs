//! The settings of a target and a key that change a chat request's cost bound.

use super::billable_features::hosted_tool_types::Calls;
use crate::vendors::billing_rules::BillingRules;
use quorate_domain::Tokens;

/// The target's and the key's settings for a request's bound. The default adds nothing and changes no field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BoundOptions {
    /// The rules of the vendor and the model family.
    pub rules: BillingRules,
    /// Prompt tokens that the provider was seen to add beyond the configured overhead.
    pub learned_overhead: Tokens,
    /// Whether a request without an output limit gets the one that was reserved for it.
    pub adds_output_limit: bool,
    /// The call limit written for a hosted tool that has none. With `None`, such a tool has no bound.
    pub default_calls: Option<u32>,
    /// The value to which a client's own call limit is lowered.
    pub stated_calls_max: Option<u32>,
    /// The most tokens that one hosted tool result is assumed to add. `None` means the context window.
    pub tool_result_tokens: Option<Tokens>,
    /// Whether a top-level field that is not part of the client's API has no bound.
    pub refuses_unknown_fields: bool,
}

impl BoundOptions {
    /// Returns the limit that is sent for a hosted tool whose client set `stated`.
    pub(super) fn calls(&self, stated: Option<u32>) -> Option<u32> {
        stated
            .map_or(self.default_calls, |stated| Some(stated.min(self.stated_calls_max.unwrap_or(u32::MAX))))
    }

    pub(super) fn calls_of(&self, calls: Calls) -> Option<u32> {
        match calls {
            Calls::Adjustable(_) if self.rules.ignores_call_limit => None,
            Calls::Adjustable(stated) => self.calls(stated),
            Calls::Fixed(calls) => Some(calls),
        }
    }
}
