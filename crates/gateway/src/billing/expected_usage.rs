//! The usage that a request is expected to have, which budgets with `reserve = "estimate"` reserve.

use quorate_domain::Tokens;

/// The bytes per prompt token that are assumed until a model's responses are known.
const TYPICAL_BYTES_PER_TOKEN: u64 = 4;
/// The response length that is assumed until then.
const TYPICAL_CHOICE: Tokens = Tokens::new(1_024);
/// The token count that stands for "unknown". The request's bound is then expected.
pub(super) const UNKNOWN: u64 = u64::MAX;

/// The expected usage of a request. It applies only where it is below the request's bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Expected {
    pub(crate) prompt: Tokens,
    /// The length of each choice.
    pub(crate) choice: Tokens,
}

impl Expected {
    /// Expects the whole bound.
    pub(crate) const BOUND: Self = Self { prompt: Tokens::new(UNKNOWN), choice: Tokens::new(UNKNOWN) };

    /// Returns what a chat request with a prompt of this visible size uses at a typical model.
    pub(crate) const fn typical(prompt: Tokens) -> Self {
        Self { prompt: Tokens::new(prompt.get().div_ceil(TYPICAL_BYTES_PER_TOKEN)), choice: TYPICAL_CHOICE }
    }
}
