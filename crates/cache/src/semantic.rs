//! Finds an earlier question that is similar to a new one, and decides whether its response can be served.
//!
//! Similarity alone does not say whether two questions have the same answer. As in vCache (arXiv 2502.03771), the
//! cache learns that from misses and from sampled hits, whose real response it compares with the cached one.

mod advice;
mod calibration;
mod error_model;
mod index;
mod judge_account;
mod neighbourhood;
mod probe;
mod questions;
mod review;
#[cfg(test)]
mod tests;
mod wording;

pub use advice::{Advice, Candidate, Lesson, Rule};
pub(crate) use calibration::Calibration;
pub use index::Index;
pub use probe::Probe;
pub use review::{Comparison, Review};
