//! The most a request can cost, known before it is sent: what makes a budget exact.
//!
//! A byte-level tokenizer never makes more tokens than there are bytes, so the length of the body bounds the prompt;
//! what providers add around messages and tools is the overhead. Output is bounded by the limit the provider is told.

use super::plain::Input;
use super::{ChatRequest, PlainRequest};
use quorate_domain::Tokens;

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
    /// More than any chat template known to us adds; the JSON around a message is itself some thirty bytes.
    fn default() -> Self {
        Self { request: Tokens::new(32), message: Tokens::new(8), tool: Tokens::new(32) }
    }
}

/// The most tokens one part of its kind can cost with a model; `None` where nobody said.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MediaBounds {
    /// An image.
    pub image: Option<Tokens>,
    /// An audio clip.
    pub audio: Option<Tokens>,
    /// A file.
    pub file: Option<Tokens>,
}

/// What is known of a model's costs before it answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ModelBounds {
    /// What the provider adds to a prompt.
    pub overhead: Overhead,
    /// What parts other than text can cost.
    pub media: MediaBounds,
    /// The longest prompt that the model takes.
    pub context: Tokens,
}

/// Why no bound can be given for a request, so that it cannot run under a hard budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unbounded {
    /// It holds images.
    #[error("the request holds images, and the model has no token bound for an image")]
    Image,
    /// It holds audio.
    #[error("the request holds audio, and the model has no token bound for audio")]
    Audio,
    /// It holds files.
    #[error("the request holds files, and the model has no token bound for a file")]
    File,
    /// It holds a part or a tool of a kind that is not known.
    #[error("the request holds a message part or a tool of a kind whose cost is not known")]
    UnknownPart,
    /// It asks the provider for something beyond the model, as a web search, at the provider's price.
    #[error("the request asks for a web search or a plugin, whose cost is not bounded")]
    PaidExtras,
    /// Nobody says how long its answer may get.
    #[error("the request has no limit of its answer, and the model has no output_tokens_max")]
    NoOutputLimit,
    /// It is billed by pictures, seconds or searches.
    #[error("the request is not billed by tokens, so that its cost is not bounded")]
    NotByTokens,
    /// Nobody here reads the request or its answer.
    #[error("a pass-through request cannot be counted against the budgets of its key or its provider")]
    PassedThrough,
    /// It asks for an answer other than text.
    #[error("the request asks for an answer other than text, whose cost is not bounded")]
    AudioOutput,
    /// A spoken conversation with a model whose sound has no price.
    #[error(
        "the model has no prices for sound (audio_input and audio_output), which a conversation may be made of"
    )]
    NoPriceOfSound,
    /// It wants what it says written down, by another model at that one's price.
    #[error("a transcription of the input is the work of another model, whose cost is not bounded")]
    Transcription,
    /// Its instructions and tools are kept by the provider.
    #[error("a prompt that the provider keeps may hold anything, so that its cost is not bounded")]
    StoredPrompt,
    /// The session began when nothing counted what it costs.
    #[error("the session began without a budget, and has one now: begin another")]
    BegunWithoutBudget,
}

impl ChatRequest {
    /// The most tokens the provider can bill for the prompt.
    ///
    /// # Errors
    /// When the request holds something whose cost nobody bounded.
    pub fn prompt_bound(&self, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        self.refuse_the_unknown()?;
        let text = self.n_bytes().saturating_sub(self.media.bytes) + grown_by_normalisation(self.body());
        // Of earlier turns that the provider adds nobody here knows the length, but no prompt is longer than what the model takes.
        let text = if self.is_longer_than_sent() { text.max(model.context.get()) } else { text };
        Ok(Tokens::new(text)
            .saturating_add(self.overhead(&model.overhead))
            .saturating_add(of_media(self.media.images, model.media.image, Unbounded::Image)?)
            .saturating_add(of_media(self.media.audios, model.media.audio, Unbounded::Audio)?)
            .saturating_add(of_media(self.media.files, model.media.file, Unbounded::File)?))
    }

    /// The most tokens of the prompt that may be billed as sound: audio, and files, which may hold some. Part of the bound
    /// of the prompt; what has no bound counts as nothing.
    #[must_use]
    pub fn sound_bound(&self, model: &ModelBounds) -> Tokens {
        let of = |count: u32, each: Option<Tokens>| each.unwrap_or_default().saturating_mul(count.into());
        of(self.media.audios, model.media.audio).saturating_add(of(self.media.files, model.media.file))
    }

    /// What the provider adds to the texts of the prompt.
    pub(super) fn overhead(&self, each: &Overhead) -> Tokens {
        each.request
            .saturating_add(each.message.saturating_mul(self.n_messages.into()))
            .saturating_add(each.tool.saturating_mul(self.n_tools.into()))
            .saturating_add(self.around_tools())
    }

    /// The most tokens the provider can bill for the output, when each choice is limited to `limit`.
    ///
    /// A prediction that turns out wrong is billed as output, so its length counts.
    #[must_use]
    pub fn output_bound(&self, limit: Tokens) -> Tokens {
        limit.saturating_mul(self.n_choices()).saturating_add(Tokens::new(self.prediction_bytes))
    }

    fn refuse_the_unknown(&self) -> Result<(), Unbounded> {
        if self.media.unknown > 0 {
            return Err(Unbounded::UnknownPart);
        }
        if self.paid_extras {
            return Err(Unbounded::PaidExtras);
        }
        if self.audio_output {
            return Err(Unbounded::AudioOutput);
        }
        Ok(())
    }
}

impl PlainRequest {
    /// The most tokens the provider can bill. There is no output.
    ///
    /// Tokenizers that mark the beginning and the end of each input add two tokens to it; the quotes and the comma
    /// around it are three bytes.
    ///
    /// # Errors
    /// When an input is neither text nor tokens, or something else than tokens is billed.
    pub fn prompt_bound(&self, model: &ModelBounds) -> Result<Tokens, Unbounded> {
        match self.input {
            Input::Text => {
                let text = self.body().len() as u64 + grown_by_normalisation(self.body());
                Ok(Tokens::new(text).saturating_add(model.overhead.request))
            }
            Input::Objects => Err(Unbounded::UnknownPart),
            Input::NotByTokens => Err(Unbounded::NotByTokens),
        }
    }
}

/// By how many bytes a text can grow when its provider brings it into Unicode's form NFC before it cuts it into tokens, as Cohere does: a few characters are
/// then written as two or three (UAX 15, composition exclusions).
fn grown_by_normalisation(body: &[u8]) -> u64 {
    if body.is_ascii() {
        return 0;
    }
    let Ok(text) = std::str::from_utf8(body) else { return 2 * body.len() as u64 };
    let growth = |character: char| match u32::from(character) {
        0x1_D15E..=0x1_D164 | 0x1_D1BB..=0x1_D1C0 => 8,
        0x0344 | 0x0958..=0x0A5E | 0x0B5C..=0x0B5D | 0x0F43..=0x0FB9 | 0x2ADC | 0xFB1D..=0xFB4E => 3,
        _ => 0,
    };
    text.chars().map(growth).sum()
}

fn of_media(count: u32, each: Option<Tokens>, unbounded: Unbounded) -> Result<Tokens, Unbounded> {
    match (count, each) {
        (0, _) => Ok(Tokens::ZERO),
        (_, Some(each)) => Ok(each.saturating_mul(count.into())),
        (_, None) => Err(unbounded),
    }
}
