//! Tells whether a prompt is like some examples.
//!
//! A prompt is novel if the words of its question are rare among the examples, if it lacks words that most of them
//! have, or if many words of its instructions are unknown. The examples' own novelty sets the limits.

use super::features::{BUCKETS, QUESTION, by_range};
use quorate_catalog::internal::Vocabulary;
use quorate_catalog::learning::{Example, Fixed, PromptFeatures};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// The fewest examples that describe some traffic.
pub(super) const EXAMPLES_MIN: usize = 50;
/// A word of the instructions is known once this many samples have had it.
const KNOWN_MIN: u32 = 5;
/// A limit lies beyond this share of the examples, by a quarter of its distance from the median and by [`SLACK`].
const QUANTILES: Novelty = [0.98, 0.98, 0.95];
/// For examples that are all alike. It lets a quarter of the instructions change.
const SLACK: Novelty = [0.05, 0.5, 0.25];
/// The absence of a rarer word says only that a prompt is short.
const FREQUENT_SHARE: f64 = 0.1;
/// The characters of [`Vocabulary::frequencies`], which are steps of a word's log odds.
const FIRST: u8 = b'#';
const LAST: u8 = b'~';
const STEPS_PER_UNIT: f64 = 4.5;
const LOG_ODDS_MIN: f64 = -10.0;

/// The rarity of the question's words, the absence of frequent ones, and the unknown share of the other words.
type Novelty = [f64; 3];

/// How unlikely the presence and the absence of a word are, by its character.
static SURPRISE: LazyLock<[[f64; 2]; 256]> = LazyLock::new(|| {
    std::array::from_fn(|character| {
        let log_odds = (character as f64 - f64::from(FIRST)) / STEPS_PER_UNIT + LOG_ODDS_MIN;
        let share = (1.0 + (-log_odds).exp()).recip();
        [-share.ln(), if share > FREQUENT_SHARE { log_odds.exp().ln_1p() } else { 0.0 }]
    })
});

/// Returns whether a prompt is like one of the vocabularies that apply to `client`. All apply to `None`.
pub(super) fn is_familiar(vocabularies: &[Vocabulary], prompt: &PromptFeatures, client: Option<u64>) -> bool {
    vocabularies.iter().filter(|it| client.is_none() || it.client.is_none() || it.client == client).any(
        |it| {
            let novelty = novelty(it, prompt, |bucket| stored(it, bucket));
            novelty.into_iter().zip(&it.limits).all(|(novelty, limit)| novelty <= limit.get())
        },
    )
}

/// Describes examples, unless they are too few.
pub(super) fn describe(examples: &[&Example], client: Option<u64>) -> Option<Vocabulary> {
    // The steps of a tool loop would make each other look familiar.
    let mut tool_loops = BTreeSet::new();
    let examples: Vec<_> =
        examples.iter().filter(|it| it.tool_loop.is_none_or(|it| tool_loops.insert(it))).collect();
    if examples.len() < EXAMPLES_MIN {
        return None;
    }
    let mut counts = vec![0_u32; BUCKETS];
    for example in &examples {
        // A file says nothing about the instructions that clients add to its prompts.
        let ranges = by_range(&example.prompt).into_iter().take(if example.client.is_some() { 3 } else { 1 });
        ranges.flatten().for_each(|bucket| counts[usize::from(*bucket)] += 1);
    }
    let character = |bucket: usize, count: u32| {
        if !QUESTION.contains(&bucket) {
            return if count >= KNOWN_MIN { LAST } else { FIRST };
        }
        let log_odds = ((f64::from(count) + 0.25) / ((examples.len() - count as usize) as f64 + 0.25)).ln();
        FIRST + (((log_odds - LOG_ODDS_MIN) * STEPS_PER_UNIT).round() as u8).min(LAST - FIRST)
    };
    let frequencies: String = (0..BUCKETS).map(|at| char::from(character(at, counts[at]))).collect();
    let absence = frequencies.bytes().take(QUESTION.end).map(|it| SURPRISE[usize::from(it)][1]).sum();
    let mut vocabulary = Vocabulary { client, frequencies, absence: Fixed::new(absence), limits: Vec::new() };
    let without_itself = |bucket: usize| character(bucket, counts[bucket].saturating_sub(1));
    let novelties: Vec<_> = examples
        .iter()
        .map(|it| (it.client.is_some(), novelty(&vocabulary, &it.prompt, without_itself)))
        .collect();
    let limit_of = |measure: usize| {
        let known = novelties.iter().filter(|(is_sample, _)| measure < 2 || *is_sample);
        Fixed::new(
            limit(known.map(|(_, novelty)| novelty[measure]).collect(), QUANTILES[measure]) + SLACK[measure],
        )
    };
    vocabulary.limits = (0..SLACK.len()).map(limit_of).collect();
    Some(vocabulary)
}

fn limit(mut values: Vec<f64>, quantile: f64) -> f64 {
    if values.len() < EXAMPLES_MIN {
        return f64::MAX;
    }
    values.sort_by(f64::total_cmp);
    let [median, high] = [0.5, quantile].map(|share| values[(values.len() as f64 * share) as usize]);
    high + (high - median) / 4.0
}

fn stored(vocabulary: &Vocabulary, bucket: usize) -> u8 {
    vocabulary.frequencies.as_bytes().get(bucket).copied().unwrap_or(FIRST)
}

/// `frequency` gives the character of a bucket that the prompt has.
fn novelty(vocabulary: &Vocabulary, prompt: &PromptFeatures, frequency: impl Fn(usize) -> u8) -> Novelty {
    let ([question, _, context], surprise) = (by_range(prompt), &*SURPRISE);
    let (mut rarity, mut absence) = (0.0, vocabulary.absence.get());
    for bucket in question.iter().map(|it| usize::from(*it)) {
        rarity += surprise[usize::from(frequency(bucket))][0];
        absence -= surprise[usize::from(stored(vocabulary, bucket))][1];
    }
    let n_unknown = context.iter().filter(|it| frequency(usize::from(**it)) == FIRST).count();
    [rarity / question.len().max(1) as f64, absence, n_unknown as f64 / context.len().max(1) as f64]
}
