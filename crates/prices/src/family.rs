//! Facts that vendors document for a whole model family: its tokenizer, image size and parameters.
//!
//! They are part of a request's bound, so a family without a documented value has no row.

use quorate_catalog::{ModelSpec, Tokenizer};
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

/// The most tokens of an image of a width and a height in pixels.
pub type ImageRule = fn(u64, u64) -> u64;

/// Name prefixes, the most tokens of any image, and the rule by size; the first match counts.
///
/// The rules leave out that vendors scale large images down, which only lowers the count.
const IMAGE_TOKENS: &[(&str, Option<u64>, ImageRule)] = &[
    // Larger images are scaled down to 4,784 tokens (platform.claude.com/docs/en/build-with-claude/vision).
    ("claude-", Some(4_784 + IMAGE_FRAMING), |w, h| squares(28, w, h).max(w * h / 750) + IMAGE_FRAMING),
    // Google calls its tiles approximate, and has been seen to bill one more, and ten in all.
    ("gemini-2", None, |w, h| {
        258 * (squares((w.min(h) * 2 / 3).clamp(1, 768), w, h) + 1).max(10) + IMAGE_FRAMING
    }),
    // 2,240 at `ultra_high` (ai.google.dev/gemini-api/docs/media-resolution), which Google calls approximate.
    ("gemini-3", Some(2_240 + 2_240 / 10), |_, _| u64::MAX),
    ("magistral-", None, rows_of_patches),
    ("ministral-", None, rows_of_patches),
    ("mistral-", None, rows_of_patches),
    ("pixtral-", None, rows_of_patches),
    // A base charge and at most eight tiles (developers.openai.com/api/docs/guides/images-vision).
    ("gpt-4o-mini", Some(2_833 + 8 * 5_667), |w, h| 2_833 + 5_667 * squares(512, w, h) + IMAGE_FRAMING),
    ("gpt-4o", Some(85 + 8 * 170), tiles),
    ("o1", Some(75 + 8 * 150), tiles),
    ("o3", Some(75 + 8 * 150), tiles),
    // Images above 30,000 patches are rejected (the same page). GPT-5.x bills 1.2 tokens for a patch. Not every GPT-6
    // model has a published multiplier, so the highest of any model is taken.
    ("gpt-5.", Some(36_000 + IMAGE_FRAMING), patches::<120>),
    ("gpt-6", Some(73_800 + IMAGE_FRAMING), patches::<246>),
    // At most 4,096 patches, times 1.62 (the same page).
    ("gpt-4.1-mini", Some(6_636 + IMAGE_FRAMING), patches::<162>),
    // At most 1,536 patches, times at most 2.46.
    ("gpt-4.1", Some(3_779), patches::<246>),
    ("gpt-5", Some(3_779), patches::<246>),
    ("o4-mini", Some(3_779), patches::<246>),
];

/// An allowance for the tokens that mark an image's start and end.
const IMAGE_FRAMING: u64 = 16;

/// Returns the tokenizer of a model that OpenAI or Azure serves.
pub(crate) fn tokenizer(vendor: &str, name: &str) -> Option<Tokenizer> {
    let name = name.trim_prefix("ft:");
    let row = TOKENIZERS.iter().find(|(prefix, _)| name.starts_with(prefix));
    row.filter(|_| matches!(vendor, "openai" | "azure")).map(|(_, tokenizer)| *tokenizer)
}

/// Checks whether this is one of OpenAI's reasoning models, which take only `max_completion_tokens`.
pub(crate) fn rejects_max_tokens(name: &str) -> bool {
    let generation = |prefix| name.strip_prefix(prefix)?.split(['.', '-']).next()?.parse::<u8>().ok();
    // Azure writes GPT-3.5 as `gpt-35`.
    generation("o").is_some() || generation("gpt-").is_some_and(|number| (5..35).contains(&number))
}

/// Returns the vendor's name of a completed model: that of its `base_model`, or else its `upstream_model`.
///
/// A completed model keeps an entry only to carry that name. A stored model must be completed first.
#[inline]
#[must_use]
pub fn identity(completed: &ModelSpec) -> &str {
    let base = completed.completion.as_ref().and_then(|completion| completion.listings.first());
    base.map_or(completed.upstream_model.as_str(), |listing| &listing.name)
}

/// Returns the most tokens of one image, at every reseller of the model.
pub(crate) fn image_tokens_max(name: &str) -> Option<Tokens> {
    image_row(name)?.0
}

/// Returns a model's rule for images by size, unless its operator has written another limit for them.
#[must_use]
pub fn image_rule(model: &ModelSpec) -> Option<ImageRule> {
    let (most, rule) = image_row(&identity(model).to_ascii_lowercase())?;
    (model.media_tokens_max.image == most).then_some(rule)
}

fn image_row(name: &str) -> Option<(Option<Tokens>, ImageRule)> {
    let name = name.rsplit('/').next().unwrap_or(name);
    let name = name.split_once("anthropic.").map_or(name, |(_, rest)| rest);
    let (_, most, rule) = IMAGE_TOKENS.iter().find(|(prefix, ..)| name.starts_with(prefix))?;
    Some((most.map(Tokens::new), *rule))
}

/// Returns how many squares with this side cover an image.
const fn squares(side: u64, width: u64, height: u64) -> u64 {
    width.div_ceil(side) * height.div_ceil(side)
}

/// Mistral's models bill patches of at least 16 pixels, and a token after each row (`mistral-common`).
const fn rows_of_patches(width: u64, height: u64) -> u64 {
    squares(16, width + 16, height + 16) + IMAGE_FRAMING
}

const fn tiles(width: u64, height: u64) -> u64 {
    85 + 170 * squares(512, width, height) + IMAGE_FRAMING
}

/// OpenAI's families that bill patches also have models that bill tiles, so the result covers both.
fn patches<const PERCENT: u64>(width: u64, height: u64) -> u64 {
    ((squares(32, width, height) * PERCENT).div_ceil(100) + IMAGE_FRAMING).max(tiles(width, height))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rule_for_an_image_covers_its_bill_and_stays_near_it() {
        for (model, width, height, billed) in [
            ("eu.anthropic.claude-haiku-4-5", 540, 360, 263),
            ("anthropic/claude-sonnet-4.6", 597, 566, 465),
            ("gemini-2.0-flash", 540, 360, 1_806),
            ("gpt-4.1-nano", 540, 360, 502),
            ("gpt-4.1-mini", 2_048, 2_048, 6_636),
            ("gpt-4o", 1_024, 1_024, 765),
            ("gpt-4o", 2_048, 4_096, 1_105),
            ("gpt-4o-mini", 1, 1, 8_500),
            ("pixtral-12b", 597, 566, 1_404),
            ("gpt-5.1", 1, 1, 210),
            ("gpt-5.5", 1_024, 1_024, 1_229),
        ] {
            let (most, rule) = image_row(model).unwrap();
            let bound = rule(width, height).min(most.map_or(u64::MAX, Tokens::get));
            assert!((billed..billed * 3 / 2).contains(&bound), "{model}: {bound} for {billed}");
        }
    }
}
