//! Estimates work that has no useful bound, and decides how much of a budget it holds. Pure.
//!
//! A request holds [`MARGIN`] times its allowances. Where that is more than half of what is left, it holds just over
//! half instead, which the ledger can grant to only one request in the cluster. So while every request stays within
//! the margin, only that one can take the budget past its limit.

use crate::request::{longest_output, model_bounds};
use quorate_catalog::ModelSpec;
use quorate_dialect::chat::{ChatRequest, UsageBound};
use quorate_dialect::internal::OpenWork;
use quorate_domain::{HostedTool, Tokens};
use quorate_prices::internal::{PAGE_TOKENS, ToolAllowance};

/// The multiple of its allowances that a request holds while there is room for it. It covers eight searches of
/// ordinary size, which is the default call limit.
const MARGIN: u32 = 6;

/// The catalogue's allowances for one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Allowances {
    /// The allowance for documents and other hidden content, where their only bound is the context window.
    documents: Tokens,
    /// How many times each allowance counts.
    times: u32,
}

impl Allowances {
    /// The allowances of a request whose first prompt keeps its bound.
    pub(super) const FOR_TOOLS: Self = Self { documents: Tokens::ZERO, times: 1 };

    /// Returns the allowances of a request whose first prompt has this bound.
    pub(super) fn of(chat: &ChatRequest, model: &ModelSpec, prompt: Tokens) -> Self {
        let pages = if prompt >= model.context_tokens { OpenWork(chat).pages() } else { 0 };
        Self { documents: PAGE_TOKENS.saturating_mul(pages), ..Self::FOR_TOOLS }
    }

    pub(super) const fn with_margin(self) -> Self {
        Self { times: MARGIN, ..self }
    }

    /// Estimates the usage of all runs of the model, given the bound of the first prompt and the output limit.
    pub(super) fn usage(
        self,
        chat: &ChatRequest,
        model: &ModelSpec,
        prompt: Tokens,
        limit: Tokens,
    ) -> UsageBound {
        let (work, bounds) = (OpenWork(chat), model_bounds(model));
        let first_prompt = |times: u32| match self.documents {
            Tokens::ZERO => prompt,
            documents => prompt
                .min(chat.prompt_visible(&bounds).saturating_add(documents.saturating_mul(times.into()))),
        };
        let mut usage = work.without_calls(&bounds, first_prompt(self.times), limit, longest_output(model));
        let call_limits = work.call_limits();
        for tool in HostedTool::ALL {
            let ToolAllowance { calls, result } = ToolAllowance::of(model, tool);
            // After each call, the model reads the prompt and all results so far.
            for call in 1..=calls.min(call_limits.of(tool)) {
                let run = first_prompt(1).saturating_add(result.saturating_mul(call.into()));
                usage.prompt = usage.prompt.saturating_add(run.saturating_mul(self.times.into()));
                usage.tool_calls = usage.tool_calls.plus(tool, self.times);
            }
        }
        usage
    }
}

/// Returns what a request holds of a budget, given its estimate without and with the margin.
///
/// `left` may be too high, but not too low.
pub(super) fn amount_to_hold(estimate: u64, with_margin: u64, left: u64) -> u64 {
    with_margin.min(left / 2 + 1).max(estimate)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Requests start and end in any order, on nodes whose view of the budget is out of date.
        #[test]
        fn a_budget_is_exceeded_by_at_most_one_requests_excess(
            limit in 1..2_000_u64,
            steps in prop::collection::vec((1..60_u64, 0..=u64::from(MARGIN), 0..40_u64, any::<Option<usize>>()), 0..200),
        ) {
            let (mut spent, mut excess_max, mut running) = (0, 0, Vec::<(u64, u64)>::new());
            for (estimate, times, lag, ending) in steps {
                let left = limit.saturating_sub(spent);
                let held = amount_to_hold(estimate, estimate * u64::from(MARGIN), left + lag);
                if held + running.iter().map(|(held, _)| held).sum::<u64>() <= left {
                    running.push((held, estimate * times));
                    excess_max = excess_max.max((estimate * times).saturating_sub(estimate));
                }
                let billed = spent + running.iter().map(|(_, cost)| cost).sum::<u64>();
                prop_assert!(billed <= limit + excess_max, "{billed} of {limit}");
                if let Some(at) = ending.and_then(|at| at.checked_rem(running.len())) {
                    spent += running.swap_remove(at).1;
                }
            }
        }
    }
}
