//! Computes an upper bound on a prompt's tokens from its bytes, before the request is sent.
//!
//! A byte-level tokenizer never produces more tokens than there are bytes, so the length of the body bounds
//! its text. The overhead covers what providers add around messages and tools. Content whose size the body
//! does not show is bounded by the model's context window.

use super::ChatRequest;
use super::billable_features::Features;
use super::unbounded_cost_reason::Unbounded;
use crate::api_and_operation_enums::operation::Operation;
use memchr::{memchr2_iter, memchr3_iter};
use quorate_domain::Tokens;

/// The most tokens that a vendor adds to describe a tool of its own that the client runs, such as `computer`.
const BUILTIN_TOOL_TOKENS: Tokens = Tokens::new(5_000);

/// The allowance for the instructions that Anthropic adds when citations are on. About 570 have been observed.
const CITATION_TOKENS: Tokens = Tokens::new(1_000);

/// The allowance for a tool result that translation adds, with its framing and the id of its call.
const ADDED_RESULT_TOKENS: Tokens = Tokens::new(96);

/// The allowance for the tool that stands in for a response's schema, and for a provider's instructions on tools.
const ANSWER_TOOL_TOKENS: Tokens = Tokens::new(512);

/// The tokens of a typical image. Used for estimates, never for a bound.
const TYPICAL_MEDIA_TOKENS: Tokens = Tokens::new(1_500);

/// Tokens that a provider adds to a prompt without showing them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Overhead {
    /// Once for a request.
    pub request: Tokens,
    /// For each message.
    pub message: Tokens,
    /// For each tool.
    pub tool: Tokens,
}

impl Default for Overhead {
    /// Returns more than any known chat template adds. The JSON around a message adds about 30 bytes too.
    fn default() -> Self {
        Self { request: Tokens::new(32), message: Tokens::new(8), tool: Tokens::new(32) }
    }
}

/// The most tokens that one part of each media type can cost with a model. `None` if not configured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MediaBounds {
    /// An image.
    pub image: Option<Tokens>,
    /// An audio clip.
    pub audio: Option<Tokens>,
    /// A file.
    pub file: Option<Tokens>,
}

/// The limits of a model from which a request's bound is computed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ModelBounds {
    /// The tokens that the provider adds to a prompt.
    pub overhead: Overhead,
    /// The bounds of non-text parts.
    pub media: MediaBounds,
    /// The model's context window, or zero if it is unknown.
    pub context: Tokens,
}

impl ModelBounds {
    fn window(&self, otherwise: Unbounded) -> Result<Tokens, Unbounded> {
        Some(self.context).filter(|context| *context != Tokens::ZERO).ok_or(otherwise)
    }
}

impl ChatRequest {
    /// Returns the most tokens that the prompt can have when the provider first runs the model.
    ///
    /// [`ChatRequest::usage_bound`] adds what hosted tools read afterwards.
    ///
    /// # Errors
    /// The request asks for something without a bound, or needs a context window that is not known.
    pub fn prompt_bound(&self, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        self.with_media(self.text_bound(), model)
    }

    /// Returns the size that the body shows, with a typical size for media. It is not a bound.
    #[must_use]
    pub fn prompt_visible(&self, model: &ModelBounds) -> Tokens {
        let features = self.features();
        let media = u64::from(features.images) + u64::from(features.audios) + u64::from(features.files);
        self.text_bound()
            .saturating_add(self.overhead(&model.overhead))
            .saturating_add(TYPICAL_MEDIA_TOKENS.saturating_mul(media))
    }

    pub(super) fn text_bound(&self) -> Tokens {
        let of_client = || *self.growth[0].get_or_init(|| normalisation_growth(self.native().1));
        let of_translation = || match self.text_len() {
            // Its texts are then the client's own, or were checked when they were measured.
            Some(_) if of_client() == 0 => normalisation_growth(self.body.bytes()),
            Some(_) | None => normalisation_growth(self.body()),
        };
        let growth =
            if self.is_translated() { *self.growth[1].get_or_init(of_translation) } else { of_client() };
        Tokens::new(self.text_bytes() + growth)
    }

    /// Sets the target's rule for the most tokens of an image of a width and a height. `find` is called only if
    /// the request shows the size of an image.
    pub fn set_image_rule(&mut self, find: impl FnOnce() -> Option<fn(u64, u64) -> u64>) {
        self.image_rule = self.features().image_sizes.first().and_then(|_| find());
    }

    /// Returns [`Self::whole_prompt`], unless the request asks for something without a bound.
    pub(super) fn with_media(&self, text: Tokens, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        self.unbounded_feature().map_or_else(|| self.whole_prompt(text, model), |(reason, _)| Err(reason))
    }

    /// Adds overhead, media and content of unknown size to the tokens of the text.
    ///
    /// The text itself is not capped by the context window, which an operator may have understated.
    pub(super) fn whole_prompt(&self, text: Tokens, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        let (features, window) = (self.features(), model.window(Unbounded::UnknownPart));
        let media = self.media_bound(features, model)?;
        let opaque =
            if features.has_opaque_content || self.has_stored_context() { window? } else { Tokens::ZERO };
        let all = text.saturating_add(media).saturating_add(opaque);
        Ok(window
            .map_or(all, |context| all.min(context).max(text))
            .saturating_add(self.overhead(&model.overhead)))
    }

    /// Returns the most tokens of the images, audio clips and files among these features.
    pub(super) fn media_bound(&self, features: &Features, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        let of = |count: u32, each: Option<Tokens>, reason| match (count, each) {
            (0, _) => Ok(Tokens::ZERO),
            (_, Some(each)) => Ok(each.saturating_mul(count.into())),
            (_, None) => model.window(reason),
        };
        let (mut by_size, mut other_images) = (Tokens::ZERO, features.images);
        if let Some(rule) = self.image_rule {
            for (width, height) in &features.image_sizes {
                let tokens = Tokens::new(rule(*width, *height));
                by_size = by_size.saturating_add(model.media.image.map_or(tokens, |most| most.min(tokens)));
                other_images -= 1;
            }
        }
        Ok(by_size
            .saturating_add(of(other_images, model.media.image, Unbounded::Image)?)
            .saturating_add(of(features.audios, model.media.audio, Unbounded::Audio)?)
            .saturating_add(of(features.files, model.media.file, Unbounded::File)?))
    }

    /// Returns the most prompt tokens that can be billed as audio: those of audio clips, and of files.
    #[must_use]
    pub fn audio_bound(&self, model: &ModelBounds) -> Tokens {
        let of =
            |count: u32, each: Option<Tokens>| each.unwrap_or(model.context).saturating_mul(count.into());
        let features = self.features();
        of(features.audios, model.media.audio)
            .saturating_add(of(features.files, model.media.file))
            .saturating_add(of(features.has_opaque_content.into(), None))
    }

    /// Returns the tokens that the provider adds to the text of the prompt.
    pub(super) fn overhead(&self, each: &Overhead) -> Tokens {
        let features = self.features();
        each.request
            .saturating_add(each.message.saturating_mul(self.n_messages.max(features.messages).into()))
            .saturating_add(each.tool.saturating_mul(self.n_tools.max(features.tools).into()))
            .saturating_add(BUILTIN_TOOL_TOKENS.saturating_mul(features.builtin_tools.into()))
            .saturating_add(Tokens::new(features.repeated_bytes))
            .saturating_add(self.tool_overhead())
            .saturating_add(if self.destination.adds_answer_tool { ANSWER_TOOL_TOKENS } else { Tokens::ZERO })
            .saturating_add(ADDED_RESULT_TOKENS.saturating_mul(self.added_results()))
            .saturating_add(if features.has_citations { CITATION_TOKENS } else { Tokens::ZERO })
            .saturating_add(self.bound_options.rules.hidden_prompt)
            .saturating_add(self.bound_options.learned_overhead)
    }

    /// Returns the number of tool results that translation adds, for calls that have none. A legacy call always
    /// counts, because it gains an id.
    const fn added_results(&self) -> u64 {
        let legacy = if self.destination.converts_functions { self.media.function_calls as u64 } else { 0 };
        if self.destination.is_native {
            legacy
        } else {
            legacy + self.media.tool_calls.saturating_sub(self.media.tool_results)
        }
    }

    /// Returns the most output tokens of one run of the model, when each choice is limited to `limit`.
    ///
    /// A prediction that turns out wrong is billed as output, so its length counts.
    #[must_use]
    pub fn output_bound(&self, limit: Tokens) -> Tokens {
        limit.saturating_mul(self.billed_choices()).saturating_add(Tokens::new(self.prediction_bytes))
    }

    /// Returns how many choices the provider can generate, also by fields other than `n`.
    #[must_use]
    pub fn billed_choices(&self) -> u64 {
        let prompts = if self.operation() == Operation::Completions { self.n_messages } else { 1 };
        self.n_choices().max(self.features().choices_override.saturating_mul(prompts.into()))
    }
}

/// Returns how many bytes a UTF-8 text can grow by under NFC normalisation.
///
/// Some providers, such as Cohere, normalise before tokenizing. A few characters then decompose into two or
/// three (UAX 15, composition exclusions).
pub(crate) fn normalisation_growth(body: &[u8]) -> u64 {
    if body.is_ascii() {
        return 0;
    }
    let growth = |at: usize| {
        let character = body[at..body.len().min(at + 4)].utf8_chunks().next()?.valid().chars().next()?;
        match u32::from(character) {
            0x1_D15E..=0x1_D164 | 0x1_D1BB..=0x1_D1C0 => Some(8),
            0x0344 | 0x0958..=0x0A5E | 0x0B5C..=0x0B5D | 0x0F43..=0x0FB9 | 0x2ADC | 0xFB1D..=0xFB4E => {
                Some(3)
            }
            _ => None,
        }
    };
    // Those characters are found by their first byte. U+2ADC shares that with all arrows and quotation marks, and is
    // found by its second.
    let others = memchr2_iter(0xF0, 0xAB, body).filter_map(|at| {
        if body[at] == 0xF0 { Some(at) } else { body[..at].ends_with(&[0xE2]).then(|| at - 1) }
    });
    memchr3_iter(0xCD, 0xE0, 0xEF, body).chain(others).filter_map(growth).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_the_characters_that_decompose_add_to_the_bound() {
        let all: String = ('\0'..='\u{20000}').collect();
        let (by_three, by_eight) = (1 + 0x107 + 2 + 0x77 + 1 + 0x32, 7 + 6);
        assert_eq!(normalisation_growth(all.as_bytes()), 3 * by_three + 8 * by_eight);
        assert_eq!(["→ “ë”", "\u{2ADC}"].map(|it| normalisation_growth(it.as_bytes())), [0, 3]);
    }
}
