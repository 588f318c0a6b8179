//! Facts that vendors document for a whole model family: its tokenizer, image size and parameters.
//!
//! They are part of a request's bound, so a family without a documented value has no row.

use quorate_catalog::Tokenizer;
use quorate_domain::Tokens;

/// Name prefixes of OpenAI's models; the first match counts. Up to GPT-5 they are from `tiktoken`'s table.
const TOKENIZERS: &[(&str, Tokenizer)] = &[
    ("gpt-5", Tokenizer::O200kBase),
    ("gpt-4.", Tokenizer::O200kBase),
    ("gpt-4o", Tokenizer::O200kBase),
    ("chatgpt-4o", Tokenizer::O200kBase),
    ("o1", Tokenizer::O200kBase),
    ("o3", Tokenizer::O200kBase),
    ("o4", Tokenizer::O200kBase),
    ("gpt-4", Tokenizer::Cl100kBase),
    ("gpt-3.5", Tokenizer::Cl100kBase),
    ("gpt-35", Tokenizer::Cl100kBase),
    ("text-embedding-3", Tokenizer::Cl100kBase),
    ("text-embedding-ada", Tokenizer::Cl100kBase),
];

/// Name prefixes and the most tokens of one image; the first match counts.
const IMAGE_TOKENS: &[(&str, u64)] = &[
    // Larger images are scaled down to 4,784 tokens (platform.claude.com/docs/en/build-with-claude/vision).
    ("claude-", 4_784 + IMAGE_FRAMING),
    // 2,240 at `ultra_high` (ai.google.dev/gemini-api/docs/media-resolution), which Google calls approximate.
    ("gemini-3", 2_240 + 2_240 / 10),
    // A base charge and at most eight tiles (developers.openai.com/api/docs/guides/images-vision).
    ("gpt-4o-mini", 2_833 + 8 * 5_667),
    ("gpt-4o", 85 + 8 * 170),
    // At most 1,536 patches, times at most 2.46 (the same page). That also covers these families' tiled models.
    ("gpt-4.1", 3_779),
    ("gpt-5-", 3_779),
    ("o4-mini", 3_779),
    // Images above 30,000 patches are rejected (the same page). GPT-5.x bills 1.2 tokens for a patch. Not every GPT-6
    // model has a published multiplier, so the highest of any model is taken.
    ("gpt-5.", 36_000 + IMAGE_FRAMING),
    ("gpt-6", 73_800 + IMAGE_FRAMING),
];

/// An allowance for the tokens that mark an image's start and end.
const IMAGE_FRAMING: u64 = 16;

/// Returns the tokenizer of a model that OpenAI or Azure serves.
pub(crate) fn tokenizer(vendor: &str, name: &str) -> Option<Tokenizer> {
    let name = name.strip_prefix("ft:").unwrap_or(name);
    let row = TOKENIZERS.iter().find(|(prefix, _)| name.starts_with(prefix));
    row.filter(|_| matches!(vendor, "openai" | "azure")).map(|(_, tokenizer)| *tokenizer)
}

/// Checks whether this is one of OpenAI's reasoning models, which take only `max_completion_tokens`.
pub(crate) fn rejects_max_tokens(name: &str) -> bool {
    ["o1", "o3", "o4", "gpt-5", "gpt-6"].iter().any(|prefix| name.starts_with(prefix))
}

/// Returns the most tokens of one image, at every reseller of the model.
pub(crate) fn image_tokens_max(name: &str) -> Option<Tokens> {
    let name = name.rsplit('/').next().unwrap_or(name);
    let name = name.split_once("anthropic.").map_or(name, |(_, rest)| rest);
    IMAGE_TOKENS.iter().find(|(prefix, _)| name.starts_with(prefix)).map(|(_, tokens)| Tokens::new(*tokens))
}
