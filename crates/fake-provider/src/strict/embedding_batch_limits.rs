//! Rules for embeddings: how many texts each vendor takes in one request.

use super::api_and_vendor_enums::Vendor;
use super::json_accessors::list;
use super::rule_and_rejection_types::{Checked, Request, rules};

rules! {
    OPENAI "embeddings.openai_batch" "openai SDK: EmbeddingCreateParams.input"
        "Invalid 'input': array length must be 2048 or less.";
    GEMINI "embeddings.gemini_batch" "@ai-sdk/google: maxEmbeddingsPerCall"
        "* BatchEmbedContentsRequest.requests: at most 100 requests can be in one batch";
    VERTEX "embeddings.vertex_batch" "github.com/vercel/ai/issues/19952"
        "250 instance(s) is allowed per prediction. Actual: {found}";
    COHERE "embeddings.cohere_batch" "cohere SDK: V2Client.embed, texts"
        "invalid request: total number of texts must be at most 96 - received {found}";
}

pub(super) fn check(request: &Request<'_>) -> Checked {
    let (rule, name, max) = match request.vendor {
        Vendor::OpenAi | Vendor::Azure => (OPENAI, "input", 2048),
        Vendor::Gemini => (GEMINI, "requests", 100),
        Vendor::Vertex => (VERTEX, "instances", 250),
        Vendor::Cohere | Vendor::Bedrock => (COHERE, "texts", 96),
        Vendor::DeepSeek | Vendor::Mistral | Vendor::Groq | Vendor::Xai => return Ok(()),
        Vendor::OpenRouter | Vendor::Compatible | Vendor::Anthropic => return Ok(()),
    };
    // An array of numbers is one input in tokens.
    let count = list(&request.body[name]).iter().filter(|input| !input.is_number()).count();
    rule.forbid((count > max).then_some(count), &[])
}
