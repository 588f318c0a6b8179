//! The contents of `summary.json`, which the suite runner and `cargo xtask planted` read.

use crate::checkers::{Finding, Verdict};
use crate::history::event_values::Plan;
use serde::Serialize;

/// One run in a few numbers, for tables.
#[derive(Debug, Serialize)]
pub(super) struct Summary<'a> {
    pub(super) verdict: Verdict,
    pub(super) plan: &'a Plan,
    pub(super) findings: &'a [Finding],
}
