//! The traffic that a router was measured on. Other traffic goes to the best target.

use super::evidence::Fixed;
use super::router::OperatingPoint;
use serde::{Deserialize, Serialize};

/// The kinds of traffic that a router knows. A request belongs to the first that it is like.
pub type Coverage = Vec<TrafficKind>;

/// Prompts that are alike. Each kind keeps the floor by itself, so the floor holds for any mix of kinds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TrafficKind {
    /// What its prompts look like, for all clients or for one each.
    pub vocabularies: Vec<Vocabulary>,
    /// The router's settings, measured on the examples of this kind.
    pub curve: Vec<OperatingPoint>,
}

/// How often some examples use each word, and how far they differ among themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Vocabulary {
    /// The only client that it applies to, if no other client's examples confirm it.
    pub client: Option<u64>,
    /// One character for each hash bucket. A later character stands for a more frequent word.
    pub frequencies: String,
    /// How unlikely a prompt is that has none of the frequent words.
    pub absence: Fixed,
    /// The highest novelty of a familiar prompt, by each of its measures.
    pub limits: Vec<Fixed>,
}
