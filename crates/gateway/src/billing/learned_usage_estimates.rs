//! Estimates the usage of requests from the responses that this node has seen for each model.
//!
//! Only budgets that reserve estimates use them, and their accuracy is not guaranteed
//! ([ADR 22](../../../../docs/adr/0022-estimates.md)).

use super::answer_lengths::AnswerLengths;
use super::cost_bound::Size;
use super::expected_usage::{Expected, UNKNOWN};
use super::learned_prompt_overheads::{BoundedPrompt, PromptOverheads};
use crate::request::{Inference, OutputExtent};
use parking_lot::{Mutex, RwLock};
use quorate_catalog::{Model, ModelSpec};
use quorate_dialect::chat::Usage;
use quorate_domain::{Name, Revision, Tokens};
use quorate_ledger::Reserve;
use quorate_wallet::Charge;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The number of recent samples kept for each model.
const SAMPLES_MAX: usize = 512;
/// The fewest samples that give a 99th percentile.
const SAMPLES_MIN: usize = 100;
/// The number of samples between recomputations, each of which takes tens of microseconds.
const RECOMPUTE_EVERY: u64 = 16;
/// The share of responses that may exceed the estimate, plus a margin for rounding errors.
const TAIL_SHARE: f64 = 0.01 + 1e-9;
/// The scale of prompt ratios, which are billed tokens per this much of the prompt's visible size.
const RATIO_SCALE: u64 = 1_024;

/// The size of an attempt, against which its usage is measured.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AttemptSize {
    /// The prompt size that the body shows.
    pub(crate) prompt: Tokens,
    pub(crate) extent: OutputExtent,
    /// The bound that the billed prompt must not exceed; `None` if the provider may run the model again.
    pub(crate) bounded: Option<BoundedPrompt>,
}

impl AttemptSize {
    /// Describes an attempt. Returns `None` for one without a bound, whose usage says nothing about others.
    pub(crate) fn of(
        inference: &Inference,
        model: &ModelSpec,
        size: &Size,
        lowered_limit: Option<Tokens>,
    ) -> Option<Self> {
        let bounded =
            inference.as_chat().filter(|request| !request.may_run_again()).map(|request| BoundedPrompt {
                tokens: size.prompt,
                kind: request.prompt_kind(),
                learned: request.bound_options().learned_overhead,
            });
        let (prompt, extent) =
            (inference.prompt_visible(model), inference.output_extent(model, lowered_limit));
        size.is_bound().then_some(Self { prompt, extent, bounded })
    }
}

/// The usage estimates of all models.
#[derive(Debug, Default)]
pub(crate) struct Estimates {
    models: RwLock<HashMap<Name, Arc<ModelStats>>>,
    pub(crate) overheads: PromptOverheads,
    pub(super) answers: AnswerLengths,
}

impl Estimates {
    /// Returns the usage to reserve for a request, if one of its budgets reserves estimates.
    pub(crate) fn for_budgets(&self, budgets: &[Charge], model: &Model, inference: &Inference) -> Expected {
        if budgets.iter().all(|charge| charge.reserve == Reserve::Bound) {
            return Expected::BOUND;
        }
        let visible = inference.prompt_visible(&model.spec);
        match self.expected(model, visible) {
            Expected::BOUND if inference.as_chat().is_some() => Expected::typical(visible),
            stats => stats,
        }
    }

    /// Returns the expected usage of a request whose prompt has this visible size.
    pub(crate) fn expected(&self, model: &Model, prompt: Tokens) -> Expected {
        self.stats(model).map_or(Expected::BOUND, |stats| stats.expected(prompt))
    }

    /// Records a response's usage.
    ///
    /// `exists` reports whether a model is still in the catalogue. Deleted models are dropped when the next
    /// model or revision is inserted.
    pub(crate) fn learn(
        &self,
        model: &Model,
        attempt: &AttemptSize,
        usage: &Usage,
        exists: impl Fn(&Name) -> bool,
    ) {
        let stats = self.stats(model).or_else(|| self.insert(model, exists));
        stats.into_iter().for_each(|stats| stats.learn(Sample::new(attempt, usage)));
    }

    fn stats(&self, model: &Model) -> Option<Arc<ModelStats>> {
        let models = self.models.read();
        models.get(&model.spec.name).filter(|stats| stats.revision == model.revision).cloned()
    }

    /// Starts the statistics of a new model or revision. Returns `None` for a deleted model or an outdated
    /// revision.
    fn insert(&self, model: &Model, exists: impl Fn(&Name) -> bool) -> Option<Arc<ModelStats>> {
        let mut models = self.models.write();
        models.retain(|name, _| exists(name));
        let is_newer = |stats: &Arc<ModelStats>| stats.revision > model.revision;
        if !exists(&model.spec.name) || models.get(&model.spec.name).is_some_and(is_newer) {
            return None;
        }
        let stats = Arc::new(ModelStats::new(model.revision));
        models.insert(model.spec.name.clone(), Arc::clone(&stats));
        Some(stats)
    }
}

/// The usage statistics of one revision of a model.
#[derive(Debug)]
struct ModelStats {
    revision: Revision,
    /// The estimated prompt tokens per [`RATIO_SCALE`] of visible size. Atomic, so that requests read it
    /// without a lock.
    prompt: AtomicU64,
    /// The estimated tokens of one choice.
    choice: AtomicU64,
    /// Whether the next reader recomputes the estimates. Most models have no reader.
    is_stale: AtomicBool,
    samples: Mutex<Samples>,
}

#[derive(Debug, Default)]
struct Samples {
    latest: VecDeque<Sample>,
    total: u64,
}

/// The usage of one response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Sample {
    /// The billed prompt tokens per [`RATIO_SCALE`] of visible size.
    prompt: u64,
    choice: Length,
}

/// The length of a response's choices, in tokens. The derived order is the one that [`percentile`] needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Length {
    tokens: u64,
    /// Whether the output limit ended the response.
    was_limited: bool,
}

impl Sample {
    fn new(attempt: &AttemptSize, usage: &Usage) -> Self {
        let tokens = usage.completion.get().div_ceil(attempt.extent.choices.max(1));
        let is_text = attempt.extent.choices > 0;
        Self {
            prompt: usage.prompt.get().saturating_mul(RATIO_SCALE).div_ceil(attempt.prompt.get().max(1)),
            choice: Length { tokens, was_limited: is_text && tokens >= attempt.extent.limit.get() },
        }
    }
}

impl ModelStats {
    const fn new(revision: Revision) -> Self {
        let samples = Samples { latest: VecDeque::new(), total: 0 };
        Self {
            revision,
            prompt: AtomicU64::new(UNKNOWN),
            choice: AtomicU64::new(UNKNOWN),
            is_stale: AtomicBool::new(false),
            samples: Mutex::new(samples),
        }
    }

    fn expected(&self, prompt: Tokens) -> Expected {
        if self.is_stale.load(Ordering::Relaxed) && self.is_stale.swap(false, Ordering::Relaxed) {
            self.recompute();
        }
        let prompt = match self.prompt.load(Ordering::Relaxed) {
            UNKNOWN => Tokens::new(UNKNOWN),
            ratio => Tokens::new(prompt.get().saturating_mul(ratio).div_ceil(RATIO_SCALE)),
        };
        Expected { prompt, choice: Tokens::new(self.choice.load(Ordering::Relaxed)) }
    }

    fn learn(&self, sample: Sample) {
        let mut samples = self.samples.lock();
        if samples.latest.len() == SAMPLES_MAX {
            samples.latest.pop_front();
        }
        samples.latest.push_back(sample);
        samples.total += 1;
        let is_first = samples.latest.len() == SAMPLES_MIN;
        if is_first || (samples.latest.len() > SAMPLES_MIN && samples.total.is_multiple_of(RECOMPUTE_EVERY)) {
            self.is_stale.store(true, Ordering::Relaxed);
        }
    }

    fn recompute(&self) {
        let samples = self.samples.lock();
        let prompt_ratio = |sample: &Sample| Length { tokens: sample.prompt, was_limited: false };
        let prompt = percentile(samples.latest.iter().map(prompt_ratio).collect());
        let choice = percentile(samples.latest.iter().map(|sample| sample.choice).collect());
        self.prompt.store(prompt.unwrap_or(UNKNOWN), Ordering::Relaxed);
        self.choice.store(choice.unwrap_or(UNKNOWN), Ordering::Relaxed);
    }
}

/// Returns the 99th percentile by the product-limit estimator (Kaplan and Meier 1958).
///
/// A response that reached its limit is censored: its length is only a lower bound. Returns `None` if too
/// many are censored.
fn percentile(mut lengths: Vec<Length>) -> Option<u64> {
    lengths.sort_unstable();
    let mut longer = 1.0;
    let at_least_as_long = (1..=u32::try_from(lengths.len()).ok()?).rev();
    lengths.into_iter().zip(at_least_as_long).find_map(|(length, count)| {
        if !length.was_limited {
            longer *= 1.0 - 1.0 / f64::from(count);
        }
        (!length.was_limited && longer <= TAIL_SHARE).then_some(length.tokens)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::LogTime;

    fn model(name: &str, revision: u64) -> Model {
        let spec = serde_json::from_value(serde_json::json!({
            "name": name, "provider": "p", "upstream_model": "m", "context_tokens": 9_000, "output_tokens_max": 8_000,
            "price": {"input": "1", "output": "1"},
        }));
        let now = LogTime::from_millis(1);
        Model { spec: spec.unwrap(), revision: Revision::new(revision), created_at: now, updated_at: now }
    }

    /// Creates an attempt with a prompt size of 1,000.
    fn attempt(limit: u64, choices: u64) -> AttemptSize {
        AttemptSize {
            prompt: Tokens::new(1_000),
            extent: OutputExtent { limit: Tokens::new(limit), choices },
            bounded: None,
        }
    }

    fn usage(prompt: u64, completion: u64) -> Usage {
        Usage { prompt: Tokens::new(prompt), completion: Tokens::new(completion), ..Usage::default() }
    }

    /// Returns the expected prompt and choice tokens for a prompt size of 1,000.
    fn expected(estimates: &Estimates, model: &Model) -> Option<(u64, u64)> {
        let expected = estimates.expected(model, Tokens::new(1_000));
        (expected != Expected::BOUND).then_some((expected.prompt.get(), expected.choice.get()))
    }

    fn lengths(ended: impl Iterator<Item = u64>, limited: impl Iterator<Item = u64>) -> Vec<Length> {
        let length = |was_limited| move |tokens| Length { tokens, was_limited };
        ended.map(length(false)).chain(limited.map(length(true))).collect()
    }

    #[test]
    fn the_estimate_is_the_99th_percentile() {
        assert_eq!(percentile(lengths(1..=100, 0..0)), Some(99));
        assert_eq!(percentile(lengths((1..=500).rev(), 0..0)), Some(495));
        assert_eq!(percentile(lengths(std::iter::repeat_n(7, 512), 0..0)), Some(7));
        assert_eq!(percentile(vec![]), None);
    }

    #[test]
    fn limited_responses_are_censored() {
        // Half are censored below ten. Of the others, 1% exceed 990.
        assert_eq!(percentile(lengths((1..=100).map(|n| n * 10), std::iter::repeat_n(9, 100))), Some(990));
        // All but three are censored, and those three may be the shortest.
        assert_eq!(percentile(lengths(1..=3, std::iter::repeat_n(10, 100))), None);
        // The longest are censored, so their true length is unknown.
        assert_eq!(percentile(lengths(1..=98, std::iter::repeat_n(8_000, 2))), None);
    }

    #[test]
    fn an_estimate_needs_a_hundred_samples() {
        let (estimates, model) = (Estimates::default(), model("m", 1));
        for n in 0..100 {
            assert_eq!(expected(&estimates, &model), None, "after {n}");
            estimates.learn(&model, &attempt(8_000, 1), &usage(250, 300), |_| true);
        }
        assert_eq!(expected(&estimates, &model), Some((250, 300)));
    }

    #[test]
    fn estimates_follow_recent_samples_and_are_per_choice() {
        let (estimates, model) = (Estimates::default(), model("m", 1));
        let learn = |count, prompt, completion, choices| {
            for _ in 0..count {
                estimates.learn(&model, &attempt(8_000, choices), &usage(prompt, completion), |_| true);
            }
        };
        learn(512, 100, 1_000, 1);
        assert_eq!(expected(&estimates, &model), Some((101, 1_000)), "fractions round up");
        learn(512, 500, 1_201, 4);
        assert_eq!(expected(&estimates, &model), Some((500, 301)));
    }

    #[test]
    fn an_embeddings_response_is_never_censored() {
        let sample = Sample::new(&attempt(0, 0), &usage(500, 0));
        assert_eq!(sample, Sample { prompt: 512, choice: Length { tokens: 0, was_limited: false } });
        assert!(Sample::new(&attempt(10, 1), &usage(500, 10)).choice.was_limited);
        assert!(!Sample::new(&attempt(11, 1), &usage(500, 10)).choice.was_limited);
    }

    #[test]
    fn statistics_reset_on_a_new_revision_and_are_dropped_with_their_model() {
        let estimates = Estimates::default();
        let (old, new, other) = (model("m", 1), model("m", 2), model("n", 3));
        let learn = |model: &Model| {
            for _ in 0..100 {
                estimates.learn(model, &attempt(8_000, 1), &usage(250, 300), |_| true);
            }
        };
        learn(&old);
        assert!(expected(&estimates, &old).is_some() && expected(&estimates, &new).is_none());
        learn(&new);
        learn(&old);
        assert!(expected(&estimates, &new).is_some(), "a late response of an old revision is ignored");
        estimates.learn(&other, &attempt(8_000, 1), &usage(250, 300), |name| name.as_str() == "n");
        let known: Vec<_> = estimates.models.read().keys().map(ToString::to_string).collect();
        assert_eq!(known, ["n"]);
        estimates.learn(&old, &attempt(8_000, 1), &usage(250, 300), |name| name.as_str() == "n");
        assert_eq!(estimates.models.read().len(), 1);
    }
}
