//! A question's embedding and wording.

use super::wording::Wording;
use serde::{Deserialize, Serialize};

const DIMENSIONS_MAX: usize = 8_192;

/// A question as the index sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Probe {
    vector: Vec<i8>,
    /// Scales the vector to length one.
    scale: f32,
    wording: Wording,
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

    /// Returns whether a veto forbids the two questions to share a response.
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        self.wording.conflicts_with(&other.wording)
    }

    pub(super) const fn bytes(&self) -> usize {
        self.vector.capacity() + self.wording.bytes()
    }
}

fn dot(one: &[i8], other: &[i8]) -> i32 {
    one.iter().zip(other).map(|(a, b)| i32::from(i16::from(*a) * i16::from(*b))).sum()
}
