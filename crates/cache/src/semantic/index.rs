//! The questions of one partition, in which everything but the last user message is equal.

use super::error_model::{ErrorModel, Features};
use super::wording::Wording;
use crate::entry::{Key, mix};
use quorate_catalog::{CacheOrigin, Fraction};
use quorate_domain::{MonoTime, Span};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A search compares every vector, which takes about a millisecond for this many of 384 dimensions.
const ITEMS_MAX: usize = 20_000;
const DIMENSIONS_MAX: usize = 8_192;
/// The nearest questions that are tested for vetoes, and those of them that count as neighbours.
const SHORTLIST: usize = 32;
const NEIGHBOURS: usize = 8;
/// A neighbour's weight falls by a factor of e for each twelfth of similarity below the nearest.
const KERNEL: f32 = 12.0;
/// One hit in this many is checked, so that the model keeps seeing the cases that it trusts.
const CHECK_ONE_IN: u64 = 20;
/// The share of the allowed errors that is planned for. The rest covers chance and the model's mistakes.
const MARGIN: f64 = 0.85;
/// One hit may risk this share of the unused allowance, and never more than `RISK_MAX`.
const STAKE: f64 = 0.02;
const RISK_MAX: f64 = 0.25;

/// A question as the index sees it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Probe {
    vector: Vec<i8>,
    /// Scales the vector to length one.
    scale: f32,
    wording: Wording,
}

/// When a similar question's response is served.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Rule {
    /// From this similarity on.
    Fixed(Fraction),
    /// While the expected errors stay below a share of all questions.
    Learned {
        /// That share.
        error_rate_max: Fraction,
        /// The similarity below which no question is considered.
        similarity_min: Fraction,
    },
}

/// The nearest earlier question.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Candidate {
    /// The key of its response.
    pub key: Key,
    features: Features,
}

/// What to do with a question.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Advice {
    /// Ask the provider.
    Miss,
    /// Ask the provider, and compare its response with the candidate's.
    Check(Candidate),
    /// The same, for a candidate that would have been served had it not been drawn for a check.
    Sample(Candidate),
    /// Serve the candidate's response.
    Serve(Candidate),
}

/// A question that a provider has answered.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lesson {
    /// The question.
    pub probe: Probe,
    /// The key of its response.
    pub key: Key,
    /// The request that asked it.
    pub origin: CacheOrigin,
    /// How long the response is kept.
    pub ttl: Span,
    /// A hash of the answer's text.
    pub answer: u64,
    /// The candidate, and whether its response was wrong for this question.
    pub checked: Option<(Candidate, bool)>,
    /// A candidate whose response is no longer cached.
    pub evicted: Option<Key>,
}

struct Item {
    probe: Probe,
    key: Key,
    origin: CacheOrigin,
    expires: MonoTime,
    /// Equal for questions that are known to have the same answer.
    answer: u64,
    checks: u32,
    failures: u32,
}

/// The questions of a partition, oldest first, and what has been learned about them.
pub struct Index {
    items: VecDeque<Item>,
    item_bytes: usize,
    bytes_max: usize,
    model: ErrorModel,
    /// The errors that the questions so far allow, less those that the hits so far are expected to have had.
    allowance: f64,
    draws: u64,
}

impl Probe {
    /// Returns whether a question is short enough to be compared.
    #[must_use]
    pub fn accepts(text: &str) -> bool {
        text.len() <= 4_096 && Wording::of(text).is_some()
    }

    /// Describes a question. Returns `None` if it is not accepted, or if the embedding has no direction.
    #[must_use]
    pub fn new(text: &str, embedding: &[f32]) -> Option<Self> {
        let largest = embedding.iter().fold(0.0_f32, |largest, value| largest.max(value.abs()));
        (largest.is_normal() && embedding.len() <= DIMENSIONS_MAX).then_some(())?;
        let vector: Vec<_> = embedding.iter().map(|value| (value / largest * 127.0).round() as i8).collect();
        Some(Self {
            scale: (dot(&vector, &vector) as f32).sqrt().recip(),
            vector,
            wording: Wording::of(text)?,
        })
    }

    /// Returns the cosine similarity, or -1 for vectors of different models.
    #[must_use]
    pub fn similarity(&self, other: &Self) -> f32 {
        if self.vector.len() != other.vector.len() {
            return -1.0;
        }
        dot(&self.vector, &other.vector) as f32 * self.scale * other.scale
    }
}

fn dot(one: &[i8], other: &[i8]) -> i32 {
    one.iter().zip(other).map(|(a, b)| i32::from(i16::from(*a) * i16::from(*b))).sum()
}

impl Item {
    const fn bytes(&self) -> usize {
        // The constant covers the allocations and the origin's names.
        self.probe.vector.capacity() + self.probe.wording.bytes() + 256
    }
}

impl Index {
    /// Creates an empty index. The seed decides which hits are checked.
    #[must_use]
    pub fn new(seed: u64, bytes_max: usize) -> Self {
        Self {
            items: VecDeque::new(),
            item_bytes: 0,
            bytes_max,
            model: ErrorModel::default(),
            allowance: 0.0,
            draws: seed,
        }
    }

    /// Decides about a question, and counts a hit's risk against the allowance.
    pub fn search(&mut self, probe: &Probe, rule: Rule, now: MonoTime) -> Advice {
        let (error_rate_max, similarity_min) = match rule {
            Rule::Fixed(threshold) => {
                return self.candidate(probe, threshold, now).map_or(Advice::Miss, Advice::Serve);
            }
            Rule::Learned { error_rate_max, similarity_min } => (error_rate_max.get(), similarity_min),
        };
        // The cap keeps a long quiet time from paying for a burst of errors.
        self.allowance = (self.allowance + MARGIN * error_rate_max).min(RISK_MAX / STAKE);
        let Some(candidate) = self.candidate(probe, similarity_min, now) else { return Advice::Miss };
        let risk = self.model.risk(&candidate.features);
        self.draws = self.draws.wrapping_add(1);
        if risk > STAKE * self.allowance {
            Advice::Check(candidate)
        } else if mix(self.draws).is_multiple_of(CHECK_ONE_IN) {
            Advice::Sample(candidate)
        } else {
            self.allowance -= risk;
            Advice::Serve(candidate)
        }
    }

    fn candidate(&self, probe: &Probe, similarity_min: Fraction, now: MonoTime) -> Option<Candidate> {
        let live = self.items.iter().filter(|item| now < item.expires);
        let mut nearest: Vec<_> = live.map(|item| (probe.similarity(&item.probe), item)).collect();
        let by_similarity = |one: &(f32, _), other: &(f32, _)| other.0.total_cmp(&one.0);
        if nearest.len() > SHORTLIST {
            nearest.select_nth_unstable_by(SHORTLIST, by_similarity);
            nearest.truncate(SHORTLIST);
        }
        nearest.sort_unstable_by(by_similarity);
        let close =
            nearest.iter().take_while(|(similarity, _)| f64::from(*similarity) >= similarity_min.get());
        let (similarity, best) =
            close.copied().find(|(_, item)| !item.probe.wording.conflicts_with(&probe.wording))?;
        // A vetoed neighbour is never served, but its answer still says how uniform the area is.
        let (mut agreeing, mut others) = (1.0, 0.1);
        for (own, item) in nearest.iter().filter(|(_, item)| item.key != best.key).take(NEIGHBOURS - 1) {
            let weight = (KERNEL * (own - similarity)).exp();
            *(if item.answer == best.answer { &mut agreeing } else { &mut others }) += weight;
        }
        let record = (best.failures as f32 + 0.2) / (best.checks as f32 + 1.0);
        let distance = (1.02 - similarity).max(0.01);
        let features = [1.0, distance.ln() + 2.0, f32::ln(agreeing), f32::ln(others), record.ln() + 2.0];
        Some(Candidate { key: best.key, features })
    }

    /// Adds a question, and learns from its check.
    pub fn learn(&mut self, lesson: Lesson, now: MonoTime) {
        let Lesson { probe, key, origin, ttl, mut answer, checked, evicted } = lesson;
        if let Some((candidate, is_wrong)) = checked {
            self.model.observe(candidate.features, is_wrong);
            if let Some(item) = self.items.iter_mut().find(|item| item.key == candidate.key) {
                (item.checks, item.failures) = (item.checks + 1, item.failures + u32::from(is_wrong));
                answer = if is_wrong { answer } else { item.answer };
            }
        }
        self.retain(|item| now < item.expires && item.key != key && Some(item.key) != evicted);
        let item = Item { probe, key, origin, expires: now.plus(ttl), answer, checks: 0, failures: 0 };
        self.item_bytes += item.bytes();
        self.items.push_back(item);
        while (self.items.len() > ITEMS_MAX || self.bytes() > self.bytes_max)
            && let Some(oldest) = self.items.pop_front()
        {
            self.item_bytes -= oldest.bytes();
        }
    }

    /// Removes the questions of these origins.
    pub fn forget(&mut self, is_purged: &dyn Fn(&CacheOrigin) -> bool) {
        self.retain(|item| !is_purged(&item.origin));
    }

    fn retain(&mut self, keeps: impl Fn(&Item) -> bool) {
        self.items.retain(|item| {
            let is_kept = keeps(item);
            self.item_bytes -= if is_kept { 0 } else { item.bytes() };
            is_kept
        });
    }

    /// Returns its memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.item_bytes
            + self.items.capacity() * size_of::<Item>()
            + self.model.bytes()
            + 2 * size_of::<Self>()
    }
}
