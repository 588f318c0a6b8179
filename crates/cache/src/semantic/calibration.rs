//! The part of an index that outlives its questions: when a match can be trusted, and how much may be risked.
//!
//! It holds no text, embedding or hash of a question or an answer, so it may be written to disk.

use super::error_model::{ErrorModel, Features};

/// The share of the allowed errors that is planned for. The rest covers chance and the model's mistakes.
const MARGIN: f64 = 0.85;
/// One hit may risk this share of the unused allowance, and never more than `RISK_MAX`.
const STAKE: f64 = 0.02;
const RISK_MAX: f64 = 0.25;
/// A stored check is its features, and a byte that says whether the candidate was wrong.
const CHECK_BYTES: usize = size_of::<Features>() + 1;

/// The error model of an index, and its allowance of errors.
#[derive(Default)]
pub(crate) struct Calibration {
    pub(super) model: ErrorModel,
    /// The errors that the questions so far allow, less those that the hits so far are expected to have had.
    allowance: f64,
    /// The rate at which the allowance was earned.
    error_rate_max: f64,
}

impl Calibration {
    /// Adds the errors that one more question allows.
    pub(super) fn count_question(&mut self, error_rate_max: f64) {
        if error_rate_max < self.error_rate_max {
            // What a laxer rate allowed must not be spent under a stricter one.
            self.allowance = 0.0;
        }
        self.error_rate_max = error_rate_max;
        // The cap keeps a long quiet time from paying for a burst of errors.
        self.allowance = (self.allowance + MARGIN * error_rate_max).min(RISK_MAX / STAKE);
    }

    pub(super) fn allows(&self, risk: f64) -> bool {
        risk <= STAKE * self.allowance
    }

    pub(super) fn count_hit(&mut self, risk: f64) {
        self.allowance -= risk;
    }

    /// Returns whether it has enough checks to allow any hit.
    pub(crate) fn is_trained(&self) -> bool {
        self.model.is_trained()
    }

    /// Encodes the allowance, the rate and the checks, in little-endian order.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = [self.allowance, self.error_rate_max].map(f64::to_le_bytes).concat();
        for (features, is_wrong) in self.model.checks() {
            bytes.extend(features.map(f32::to_le_bytes).as_flattened());
            bytes.push(is_wrong.into());
        }
        bytes
    }

    /// Decodes the result of [`Self::to_bytes`].
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (allowance, rest) = bytes.split_first_chunk()?;
        let (error_rate_max, rest) = rest.split_first_chunk()?;
        let (checks, []) = rest.as_chunks::<CHECK_BYTES>() else { return None };
        let mut model = ErrorModel::default();
        for [features @ .., is_wrong] in checks {
            model.observe(
                std::array::from_fn(|at| f32::from_le_bytes(features.as_chunks().0[at])),
                *is_wrong != 0,
            );
        }
        let [allowance, error_rate_max] = [*allowance, *error_rate_max].map(f64::from_le_bytes);
        Some(Self { model, allowance, error_rate_max })
    }
}
