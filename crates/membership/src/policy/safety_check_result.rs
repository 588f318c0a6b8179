//! The result of one of a plan's safety checks.

use serde::Serialize;

/// The result of one safety check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Check {
    /// Whether the check allows the change.
    pub verdict: Verdict,
    /// The explanation for the operator.
    pub text: String,
}

/// The severity of a [`Check`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// The check passed.
    Fine,
    /// The change is allowed, but the operator should know of this.
    Warned,
    /// The change must not be applied.
    Refused,
}
