//! LiteLLM's names for vendors, and the variables that usually hold their keys.

use quorate_dialect::Vendor;
use quorate_prices::embedded_listing;

/// LiteLLM's prefix, our vendor, and the variable. Any other vendor has the same name in both.
const VENDORS: &[(&str, &str, &str)] = &[
    ("openai", "openai", "OPENAI_API_KEY"),
    ("anthropic", "anthropic", "ANTHROPIC_API_KEY"),
    ("gemini", "gemini", "GEMINI_API_KEY"),
    ("mistral", "mistral", "MISTRAL_API_KEY"),
    ("xai", "xai", "XAI_API_KEY"),
    ("deepseek", "deepseek", "DEEPSEEK_API_KEY"),
    ("groq", "groq", "GROQ_API_KEY"),
    ("openrouter", "openrouter", "OPENROUTER_API_KEY"),
    ("cohere", "cohere", "COHERE_API_KEY"),
    ("cohere_chat", "cohere", "COHERE_API_KEY"),
    ("together_ai", "together", "TOGETHER_API_KEY"),
    ("fireworks_ai", "fireworks", "FIREWORKS_API_KEY"),
    ("together_ai", "together", "TOGETHERAI_API_KEY"),
    ("fireworks_ai", "fireworks", "FIREWORKS_AI_API_KEY"),
    ("cerebras", "cerebras", "CEREBRAS_API_KEY"),
    ("perplexity", "perplexity", "PERPLEXITY_API_KEY"),
    ("perplexity", "perplexity", "PERPLEXITYAI_API_KEY"),
    ("deepinfra", "deepinfra", "DEEPINFRA_API_KEY"),
    ("moonshot", "moonshot", "MOONSHOT_API_KEY"),
    ("dashscope", "dashscope", "DASHSCOPE_API_KEY"),
    ("sambanova", "sambanova", "SAMBANOVA_API_KEY"),
    ("nebius", "nebius", "NEBIUS_API_KEY"),
    ("vercel_ai_gateway", "vercel", "VERCEL_AI_GATEWAY_API_KEY"),
    ("nvidia_nim", "nvidia", "NVIDIA_NIM_API_KEY"),
    ("azure", "azure", "AZURE_API_KEY"),
    ("azure_ai", "azure", "AZURE_AI_API_KEY"),
    ("text-completion-openai", "openai", "OPENAI_API_KEY"),
    ("friendliai", "friendli", "FRIENDLIAI_API_KEY"),
    ("vertex_ai", "vertex", ""),
    ("vertex_ai_beta", "vertex", ""),
    ("bedrock", "bedrock", ""),
    ("bedrock_converse", "bedrock", ""),
    ("ollama", "ollama", ""),
    ("ollama_chat", "ollama", ""),
    ("hosted_vllm", "vllm", ""),
    ("lm_studio", "lm-studio", ""),
    ("llamafile", "llama-cpp", ""),
];
/// Prefixes for any server with OpenAI's API.
const COMPATIBLE: [&str; 3] = ["openai_like", "custom_openai", "litellm_proxy"];

/// Lists the vendors that need only a key, each with its usual variable. The best known come first; some come twice.
pub fn key_variables() -> impl Iterator<Item = (&'static str, &'static str)> {
    let is_hosted = |vendor: &str| {
        Vendor::named(vendor).is_some_and(|it| it.base_url().is_some())
            && quorate_prices::embedded_names(vendor).next().is_some()
    };
    VENDORS
        .iter()
        .filter(move |(_, vendor, variable)| !variable.is_empty() && is_hosted(vendor))
        .map(|it| (it.1, it.2))
}

/// Returns our vendor for a prefix, and its key's variable. Either may be empty.
pub(super) fn of_prefix(prefix: &str, environment: super::Environment<'_>) -> Option<(&'static str, String)> {
    let listed = VENDORS
        .iter()
        .filter(|(known, ..)| *known == prefix)
        .min_by_key(|it| environment(it.2).is_none())
        .map(|it| (it.1, it.2.to_owned()));
    let same_name =
        || Vendor::named(prefix).map(|it| (it.name, format!("{}_API_KEY", prefix.to_ascii_uppercase())));
    listed.or_else(same_name).or(COMPATIBLE.contains(&prefix).then(Default::default))
}

/// Returns the prefix that LiteLLM infers for a model without one.
pub(super) fn infer_prefix(model: &str) -> Option<&'static str> {
    let families = [
        ("gpt-", "openai"),
        ("ft:", "openai"),
        ("claude", "anthropic"),
        ("gemini", "vertex_ai"),
        ("*", "openai"),
    ];
    let by_family = families.into_iter().find(|(start, _)| model.starts_with(start)).map(|it| it.1);
    by_family.or_else(|| {
        ["openai", "cohere", "bedrock"].into_iter().find(|it| embedded_listing(it, model).is_some())
    })
}
