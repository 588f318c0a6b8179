//! Bounds what an unfinished attempt has cost, once its provider has stopped. Pure.
//!
//! The prompt costs what the provider reported for it, or else its bound. The output is at most a token for each
//! byte that has arrived, plus what the model can generate at top speed in the time in which it showed nothing.

use super::usage_to_cost::chat_cost;
use crate::request::max_costs;
use quorate_catalog::{ModelSpec, UsageLimits};
use quorate_dialect::chat::Usage;
use quorate_dialect::internal::OutputSize;
use quorate_domain::{InferenceRegion, MonoTime, ServiceTier, Tokens};
use quorate_prices::internal::identity;
use quorate_wallet::Cost;
use std::time::Duration;

/// Covers the output that is on its way, and the time that a provider takes to stop.
const STOP_DELAY: Duration = Duration::from_secs(1);
/// A model may reason unseen in a longer gap between two parts of its answer.
const GAP_MAX: Duration = Duration::from_secs(1);
/// The assumed top speeds in tokens a second, by a part of the model's name. The first match applies.
const TOP_SPEEDS: &[(&str, u64)] = &[
    ("haiku", FASTEST),
    ("luna", FASTEST),
    ("mini", FASTEST),
    ("nano", FASTEST),
    ("oss", FASTEST),
    ("spark", FASTEST),
    ("claude", 300),
    ("gpt-", 500),
];
/// The top speed of small and unknown models, and of the dearer service tiers.
const FASTEST: u64 = 2_000;

/// The tokens a second of an ordinary model. No bound relies on it.
const USUAL_SPEED: u64 = 100;

/// The progress of one attempt.
#[derive(Clone, Debug)]
pub(crate) struct Meter {
    limits: UsageLimits,
    choices: u64,
    /// The output that is billed however little is generated: that of a rejected prediction.
    output_min: Tokens,
    output: OutputSize,
    /// The time in which the stream showed everything that the model generated.
    shown_time: Duration,
    /// The arrival of the last chunk, if that only continued the answer.
    answering_at: Option<MonoTime>,
}

impl Meter {
    /// Creates the meter of an attempt that runs its model once, for text.
    pub(super) fn new(limits: UsageLimits, choices: u64, output_min: Tokens) -> Self {
        let (output, shown_time, answering_at) = Default::default();
        Self { limits, choices, output_min, output, shown_time, answering_at }
    }

    /// Notes the stream's whole output after a chunk has arrived.
    pub(crate) fn observe(&mut self, output: OutputSize, now: MonoTime) {
        if output == self.output {
            return;
        }
        // One choice may reason while another answers.
        let is_answer = output.n_pauses == self.output.n_pauses && self.choices == 1;
        let gap = self.answering_at.map(|at| now.since(at)).filter(|gap| is_answer && *gap <= GAP_MAX);
        self.shown_time += gap.unwrap_or_default();
        (self.output, self.answering_at) = (output, is_answer.then_some(now));
    }

    /// Notes that the stream waits for its client, so that the provider may get ahead.
    pub(crate) const fn pause(&mut self) {
        self.answering_at = None;
    }

    /// Returns the most that the attempt costs if it is closed `elapsed` after it was sent.
    pub(crate) fn cost(&self, model: &ModelSpec, prompt: Option<&Usage>, elapsed: Duration) -> Cost {
        let unseen_time = elapsed.saturating_sub(self.shown_time) + STOP_DELAY;
        let unseen = (unseen_time.as_millis() * u128::from(self.top_speed(model))).div_ceil(1_000);
        let output = Tokens::new(u64::try_from(unseen).unwrap_or(u64::MAX))
            .saturating_add(Tokens::new(self.output.bytes))
            .saturating_add(self.output_min)
            .min(self.limits.output);
        let Some(prompt) = prompt else { return self.bound(model, output) };
        let usage = Usage {
            completion: output.max(prompt.completion),
            tier: Some(prompt.tier)
                .filter(|it| *it != ServiceTier::Ordinary)
                .unwrap_or(self.limits.service_tier),
            region: self
                .limits
                .region
                .filter(|_| prompt.region == InferenceRegion::Global)
                .unwrap_or(prompt.region),
            ..*prompt
        };
        max_costs(chat_cost(&usage, model), chat_cost(&Usage { reasoning: usage.completion, ..usage }, model))
    }

    /// Returns how long it pays to wait for the usage of a prompt that the provider has not reported.
    ///
    /// A cached prompt can cost a fortieth of its bound. The wait ends when the further output, at the usual speed,
    /// has cost as much as that bound.
    pub(crate) fn worthwhile_wait(&self, model: &ModelSpec) -> Duration {
        let money = |output| self.bound(model, Tokens::new(output)).money.get();
        let (prompt, per_second) = (money(0), money(USUAL_SPEED * self.choices) - money(0));
        Duration::from_millis(prompt.saturating_mul(1_000) / per_second.max(1))
    }

    fn bound(&self, model: &ModelSpec, output: Tokens) -> Cost {
        let money = model.price.bound(&UsageLimits { output, ..self.limits }).money;
        Cost { tokens: self.limits.prompt.saturating_add(output), money }
    }

    /// Returns the most tokens a second of all choices together.
    fn top_speed(&self, model: &ModelSpec) -> u64 {
        let name = identity(model).to_ascii_lowercase();
        let listed = TOP_SPEEDS.iter().find(|(part, _)| name.contains(part));
        let listed = listed.filter(|_| self.limits.service_tier == ServiceTier::Ordinary);
        listed.map_or(FASTEST, |(_, speed)| *speed).saturating_mul(self.choices)
    }
}

#[cfg(test)]
mod tests;
