//! Finds an earlier question that is similar to a new one, and decides whether its response can be served.
//!
//! Similarity alone does not say whether two questions have the same answer. As in vCache (arXiv 2502.03771), the
//! cache learns that from misses and from sampled hits, whose real response it compares with the cached one.

mod error_model;
mod index;
mod wording;

pub use index::{Advice, Candidate, Index, Lesson, Probe, Rule};
