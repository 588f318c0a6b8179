//! LiteLLM's names for vendors, and the variables that usually hold their keys.

use quorate_dialect::Vendor;
use quorate_prices::{embedded_listing, is_self_hosted};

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
    ("ai21_chat", "ai21", ""),
    ("aiohttp_openai", "openai", ""),
    ("azure_text", "azure", ""),
];
/// Prefixes for any server with OpenAI's API.
const COMPATIBLE: [&str; 5] = ["openai_like", "custom_openai", "litellm_proxy", "infinity", "xinference"];
/// LiteLLM's address for a prefix, where we have no vendor or another address. All serve OpenAI's API.
const ADDRESSES: &[(&str, &str)] = &[
    ("aiml", "https://api.aimlapi.com/v1"),
    ("bigmodel", "https://open.bigmodel.cn/api/paas/v4"),
    ("chutes", "https://llm.chutes.ai/v1"),
    ("clarifai", "https://api.clarifai.com/v2/ext/openai/v1"),
    ("codestral", "https://codestral.mistral.ai/v1"),
    ("dashscope", "https://dashscope.aliyuncs.com/compatible-mode/v1"),
    ("featherless_ai", "https://api.featherless.ai/v1"),
    ("helicone", "https://ai-gateway.helicone.ai"),
    ("hyperbolic", "https://api.hyperbolic.xyz/v1"),
    ("jina_ai", "https://api.jina.ai/v1"),
    ("lambda_ai", "https://api.lambda.ai/v1"),
    ("lemonade", "http://localhost:8000/api/v1"),
    ("llamafile", "http://127.0.0.1:8080/v1"),
    ("meta_llama", "https://api.llama.com/compat/v1"),
    ("modelscope", "https://api-inference.modelscope.cn/v1"),
    ("morph", "https://api.morphllm.com/v1"),
    ("nano-gpt", "https://nano-gpt.com/api/v1"),
    ("nscale", "https://inference.api.nscale.com/v1"),
    ("ollama", "http://localhost:11434"),
    ("ollama_chat", "http://localhost:11434"),
    ("poe", "https://api.poe.com/v1"),
    ("publicai", "https://api.publicai.co/v1"),
    ("synthetic", "https://api.synthetic.new/openai/v1"),
    ("v0", "https://api.v0.dev/v1"),
    ("volcengine", "https://ark.cn-beijing.volces.com/api/v3"),
    ("voyage", "https://api.voyageai.com/v1"),
    ("wandb", "https://api.inference.wandb.ai/v1"),
    ("xiaomi_mimo", "https://api.xiaomimimo.com/v1"),
];
/// The variables that LiteLLM reads besides `PREFIX_API_KEY`, `PREFIX_API_BASE` and `PREFIX_BASE_URL`.
const OTHER_VARIABLES: &[(&str, &str)] = &[
    ("ai21_chat", "AI21_API_KEY AI21_API_BASE"),
    ("aiohttp_openai", "OPENAI_API_KEY OPENAI_BASE_URL OPENAI_API_BASE"),
    ("azure", "AZURE_OPENAI_API_KEY"),
    ("azure_text", "AZURE_API_KEY AZURE_API_BASE"),
    ("cohere", "CO_API_KEY"),
    ("cohere_chat", "CO_API_KEY COHERE_API_BASE"),
    ("fireworks_ai", "FIREWORKSAI_API_KEY FIREWORKS_AI_TOKEN FIREWORKS_API_BASE"),
    ("friendliai", "FRIENDLI_TOKEN FRIENDLI_API_BASE"),
    ("gemini", "GOOGLE_API_KEY"),
    ("huggingface", "HUGGINGFACE_API_KEY HF_TOKEN HF_API_BASE"),
    ("lambda_ai", "LAMBDA_API_KEY LAMBDA_API_BASE"),
    ("meta_llama", "LLAMA_API_KEY LLAMA_API_BASE"),
    ("mistral", "MISTRAL_AZURE_API_KEY MISTRAL_AZURE_API_BASE"),
    ("nano-gpt", "NANOGPT_API_KEY"),
    ("ollama_chat", "OLLAMA_API_KEY OLLAMA_API_BASE"),
    ("openai", "OPENAI_BASE_URL"),
    ("openrouter", "OR_API_KEY"),
    ("scaleway", "SCW_SECRET_KEY"),
    ("snowflake", "SNOWFLAKE_JWT"),
    ("text-completion-openai", "OPENAI_BASE_URL OPENAI_API_BASE"),
    ("together_ai", "TOGETHER_AI_TOKEN"),
];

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

/// What LiteLLM assumes for a prefix.
pub(super) struct PrefixDefaults {
    /// Our vendor, or an empty string for any server with OpenAI's API.
    pub(super) vendor: &'static str,
    pub(super) key_variable: Option<String>,
    pub(super) address: Option<String>,
}

pub(super) fn of_prefix(prefix: &str, environment: super::Environment<'_>) -> Option<PrefixDefaults> {
    let find = |table: &[(&str, &'static str)]| table.iter().find(|it| it.0 == prefix).map(|it| it.1);
    let (rows, usual_address) = (VENDORS.iter().filter(|it| it.0 == prefix), find(ADDRESSES));
    let is_compatible = COMPATIBLE.contains(&prefix) || usual_address.is_some();
    let vendor = rows.clone().map(|it| it.1).next().or(Vendor::named(prefix).map(|it| it.name));
    let vendor = vendor.or(is_compatible.then_some(""))?;

    let listed = rows.map(|it| it.2).chain(find(OTHER_VARIABLES).unwrap_or_default().split(' '));
    let regular =
        ["API_KEY", "API_BASE", "BASE_URL"].map(|it| format!("{}_{it}", prefix.to_ascii_uppercase()));
    let variables = listed.filter(|it| !it.is_empty()).map(str::to_owned).chain(regular);
    let (addresses, keys): (Vec<_>, Vec<_>) =
        variables.partition(|it| it.ends_with("_BASE") || it.ends_with("_URL"));
    let value = |name: &String| environment(name).filter(|it| !it.is_empty());
    let needs_key = match vendor {
        "" => usual_address.is_some_and(|it| it.starts_with("https:")),
        _ => !is_self_hosted(vendor),
    };
    let of_account =
        environment("CLOUDFLARE_ACCOUNT_ID").zip(Vendor::named(vendor).filter(|it| it.name == "cloudflare"));
    let of_account = of_account.map(|(account, vendor)| vendor.address.replace("{account}", &account));
    Some(PrefixDefaults {
        vendor,
        key_variable: keys
            .iter()
            .find(|it| value(it).is_some())
            .or(keys.first().filter(|_| needs_key))
            .cloned(),
        address: addresses.iter().find_map(value).or(usual_address.map(str::to_owned)).or(of_account),
    })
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
