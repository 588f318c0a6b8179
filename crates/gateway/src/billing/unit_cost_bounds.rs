//! Bounds for requests that may be billed by units: images, speech, transcription and rerank.
//!
//! A model with a unit price is billed by that unit. One with a rate for image or audio tokens is billed by
//! tokens. With neither, its text rates say nothing about the bill, and the request has no bound.

use crate::request::Inference;
use quorate_catalog::{ModelSpec, UsageLimits};
use quorate_dialect::chat::Unbounded;
use quorate_dialect::operations::Workload;
use quorate_domain::{BilledUnits, ServiceTier, Tokens};
use quorate_wallet::Cost;

/// The most output tokens of one generated image. The largest published size takes about 24,000.
const GENERATED_IMAGE_TOKENS: Tokens = Tokens::new(32_768);
/// The most prompt tokens of one uploaded image, if the model does not state it.
const UPLOADED_IMAGE_TOKENS: Tokens = Tokens::new(16_384);
/// The audio tokens allowed for each byte of text to speak. Ordinary prose takes about two.
const SPEECH_TOKENS_PER_BYTE: u64 = 8;
/// The audio tokens allowed for the pauses around even the shortest text.
const SPEECH_TOKENS_MIN: Tokens = Tokens::new(128);
/// The fewest bytes that a second of audio is assumed to take: 4 kbit/s, below every speech codec's setting.
const AUDIO_BYTES_PER_SECOND_MIN: u64 = 500;
/// Some providers bill at least this many seconds for a file.
const AUDIO_SECONDS_MIN: u64 = 10;
/// The most tokens that a second of audio is encoded as.
pub(super) const AUDIO_TOKENS_PER_SECOND: u64 = 32;
/// The fewest: OpenAI's. Voxtral takes 12.5.
const AUDIO_TOKENS_PER_SECOND_MIN: u64 = 10;

impl Inference {
    /// Returns the most that the request can use, or `None` if it is billed by text tokens only.
    pub(crate) fn unit_limits(&self, model: &ModelSpec) -> Option<Result<UsageLimits, Unbounded>> {
        let workload = self.workload()?;
        // Nothing limits the tokens of the model that writes an SVG image.
        if model.price.per_image.is_none() && self.wants_svg() {
            return Some(Err(Unbounded::UnlimitedCalls));
        }
        limits(workload, model)
    }
}

/// Returns the most that a request can use, or `None` if it is billed by text tokens only.
pub(crate) fn limits(workload: Workload, model: &ModelSpec) -> Option<Result<UsageLimits, Unbounded>> {
    let price = &model.price;
    let text = |bytes| Tokens::new(bytes).saturating_add(model.prompt_overhead.per_request);
    let mut limits = UsageLimits { units: requested(workload, model), ..UsageLimits::default() };
    match workload {
        Workload::Input => return None,
        Workload::Images { .. } if price.per_image.is_none() && price.image_output.is_none() => {
            return Some(Err(Unbounded::NotByTokens));
        }
        Workload::Images { count, uploads, text_bytes } => {
            let each = model.media_tokens_max.image.unwrap_or(UPLOADED_IMAGE_TOKENS);
            limits.prompt = text(text_bytes).saturating_add(each.saturating_mul(uploads));
            limits.output = GENERATED_IMAGE_TOKENS.saturating_mul(count.into());
        }
        Workload::Speech { text_bytes, .. } if price.per_character.is_some() => {
            limits.prompt = text(text_bytes);
        }
        Workload::Speech { .. } if price.audio_output.is_none() => return Some(Err(Unbounded::NotByTokens)),
        Workload::Speech { slowed_bytes, text_bytes, .. } => {
            let audio_tokens = Tokens::new(slowed_bytes).saturating_mul(SPEECH_TOKENS_PER_BYTE);
            (limits.prompt, limits.output) =
                (text(text_bytes), audio_tokens.saturating_add(SPEECH_TOKENS_MIN));
            limits.audio_output = true;
        }
        Workload::Transcription { .. } if price.per_second.is_none() && price.audio_input.is_none() => {
            return Some(Err(Unbounded::NotByTokens));
        }
        Workload::Transcription { audio_bytes: u64::MAX, .. } if model.media_tokens_max.audio.is_none() => {
            return Some(Err(Unbounded::Audio));
        }
        Workload::Transcription { uploads, audio_bytes, text_bytes } => {
            let seconds = audio_bytes.div_ceil(AUDIO_BYTES_PER_SECOND_MIN).max(AUDIO_SECONDS_MIN);
            let stated = model.media_tokens_max.audio.map(|each| each.saturating_mul(uploads));
            limits.audio_prompt =
                stated.unwrap_or(Tokens::new(seconds).saturating_mul(AUDIO_TOKENS_PER_SECOND));
            limits.prompt = text(text_bytes).saturating_add(limits.audio_prompt);
            limits.output = model.output_tokens_max;
            if price.per_second.is_some() {
                let seconds = stated.map_or(seconds, Tokens::get);
                limits.units.seconds = u32::try_from(seconds).unwrap_or(u32::MAX);
            } else if limits.output == Tokens::ZERO {
                return Some(Err(Unbounded::NoOutputLimit));
            }
        }
        Workload::Rerank { searches, tokens } => {
            (limits.prompt, limits.units.searches) = (text(tokens), searches);
        }
    }
    Some(Ok(limits))
}

/// Returns the most seconds that this many audio tokens of a chat prompt stand for.
pub(super) fn seconds_max(audio: Tokens) -> u32 {
    u32::try_from(audio.get().div_ceil(AUDIO_TOKENS_PER_SECOND_MIN)).unwrap_or(u32::MAX)
}

/// Prices the limits of a request that [`limits`] measured.
pub(crate) fn bound(limits: &UsageLimits, model: &ModelSpec, service_tier: ServiceTier) -> Cost {
    let money = |limits| model.price.bound(&UsageLimits { service_tier, ..limits }).money;
    let by_units = || money(UsageLimits { units: limits.units, ..UsageLimits::default() });
    let money = match limits.units {
        // The response decides whether seconds or tokens are charged.
        BilledUnits { seconds: 1.., .. } => {
            by_units().max(money(UsageLimits { units: BilledUnits::NONE, ..*limits }))
        }
        units if replaces_tokens(units) => by_units(),
        _ => money(*limits),
    };
    Cost { tokens: limits.prompt.saturating_add(limits.output), money }
}

/// Returns the billed units that the request alone determines.
pub(crate) const fn requested(workload: Workload, model: &ModelSpec) -> BilledUnits {
    match workload {
        Workload::Images { count, .. } if model.price.per_image.is_some() => {
            BilledUnits { images: count, ..BilledUnits::NONE }
        }
        Workload::Speech { characters, .. } if model.price.per_character.is_some() => {
            BilledUnits { characters, ..BilledUnits::NONE }
        }
        Workload::Input
        | Workload::Images { .. }
        | Workload::Speech { .. }
        | Workload::Transcription { .. }
        | Workload::Rerank { .. } => BilledUnits::NONE,
    }
}

/// Returns whether these units are billed instead of tokens. Searches are billed in addition to any tokens.
pub(crate) const fn replaces_tokens(units: BilledUnits) -> bool {
    units.images > 0 || units.characters > 0 || units.seconds > 0
}
