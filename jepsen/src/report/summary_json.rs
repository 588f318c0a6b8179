//! The contents of `summary.json`, which the suite runner and `cargo xtask planted` read.

use crate::checkers::{Finding, Verdict};
use crate::history::event_payload_types::Plan;
use serde::Serialize;

/// The verdict, plan and findings of one run.
#[derive(Debug, Serialize)]
pub(super) struct Summary<'a> {
    pub(super) verdict: Verdict,
    pub(super) plan: &'a Plan,
    pub(super) findings: &'a [Finding],
}
