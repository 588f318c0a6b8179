//! The charges that vendors and model families add beyond a request's text and output limit.
//!
//! A family's rules follow its name, so they hold at every reseller.

use super::self_hosted::SELF_HOSTED;
use quorate_domain::Tokens;

/// The billing rules of one model at one vendor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BillingRules {
    /// Tokens that the model's template adds to a request that has tools or an output schema.
    pub tool_template: Tokens,
    /// Tokens of the system prompt that the vendor adds to every request.
    pub hidden_prompt: Tokens,
    /// Whether the server may generate beyond the model's `output_tokens_max` unless it is sent a limit.
    pub lacks_output_max: bool,
    /// Whether reasoning tokens are billed on top of the output limit.
    pub reasons_beyond_limit: bool,
    /// Whether `enable_thinking` and `thinking_budget` limit that reasoning.
    pub obeys_thinking_budget: bool,
    /// How many web searches the model may run without being asked to.
    pub unasked_searches: u32,
    /// Whether the model searches without any known limit.
    pub searches_without_limit: bool,
    /// Whether the vendor accepts `max_tool_calls` without obeying it.
    pub ignores_call_limit: bool,
}

/// The template tokens added for tools, by substring of the model name. Each value exceeds the most that the
/// family has been observed to bill.
const TOOL_TEMPLATES: &[(&str, u64)] = &[("claude", 1_060), ("llama", 1_000), ("nova", 1_000)];

/// The allowance for the system prompt of Grok. Grok 4 has been observed to bill about 690 tokens for it.
const GROK_PROMPT: Tokens = Tokens::new(1_000);

/// The searches that a model runs on its own, by substring of its name. The first match applies.
const UNASKED_SEARCHES: &[(&str, u32)] = &[
    ("groq/compound-mini", 1),
    ("groq/compound", 10),
    ("compound-beta-mini", 1),
    ("compound-beta", 10),
    ("-search-api", 1),
    ("-search-preview", 1),
];

impl BillingRules {
    /// Looks up the rules for the model that `vendor` calls `model`.
    #[must_use]
    pub fn of(vendor: Option<&str>, model: &str) -> Self {
        let has = |part: &str| contains_ignoring_case(model, part);
        let template = TOOL_TEMPLATES.iter().find(|(family, _)| has(family));
        let searches = UNASKED_SEARCHES.iter().find(|(part, _)| has(part));
        let is_grok = vendor == Some("xai") || has("grok");
        Self {
            tool_template: Tokens::new(template.map_or(0, |(_, tokens)| *tokens)),
            hidden_prompt: if is_grok { GROK_PROMPT } else { Tokens::ZERO },
            lacks_output_max: vendor
                .is_some_and(|vendor| SELF_HOSTED.iter().any(|server| server.name == vendor)),
            // xAI's limits cover visible tokens only. At DashScope that depends on the model and the field.
            reasons_beyond_limit: (is_grok && !has("non-reasoning")) || vendor == Some("dashscope"),
            obeys_thinking_budget: vendor == Some("dashscope"),
            unasked_searches: searches.map_or(0, |(_, searches)| *searches),
            // `:online` is OpenRouter's short form of its search plugin.
            searches_without_limit: has(":online") || has("sonar-deep-research"),
            ignores_call_limit: is_grok,
        }
    }
}

fn contains_ignoring_case(name: &str, part: &str) -> bool {
    name.as_bytes().windows(part.len()).any(|window| window.eq_ignore_ascii_case(part.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_family_keeps_its_rules_at_a_reseller() {
        for model in ["claude-sonnet-4-6", "anthropic/claude-sonnet-4.5", "us.anthropic.Claude-opus-4-8"] {
            assert_eq!(BillingRules::of(Some("openrouter"), model).tool_template, Tokens::new(1_060));
        }
        assert!(BillingRules::of(Some("openrouter"), "x-ai/grok-4.7").reasons_beyond_limit);
        assert!(!BillingRules::of(Some("xai"), "grok-4-fast-non-reasoning").reasons_beyond_limit);
        assert_eq!(BillingRules::of(None, "my-model"), BillingRules::default());
    }

    #[test]
    fn models_that_search_unasked_are_known_by_name() {
        let searches = |model| BillingRules::of(None, model).unasked_searches;
        let models = ["groq/compound", "groq/compound-mini", "gpt-5-search-api", "gpt-5-mini"];
        assert_eq!(models.map(searches), [10, 1, 1, 0]);
        assert!(BillingRules::of(None, "openai/gpt-5:Online").searches_without_limit);
    }
}
