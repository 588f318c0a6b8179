//! Machines that can be broken: each a network namespace behind a switch of our own, with a disk, a clock and a process.
//!
//! All of them live in namespaces that end with this process (`enclosure`): nothing of them is left, however a run ends, and nothing in
//! them can reach an address outside.

use std::fmt;

pub(crate) mod fake_provider;
pub(crate) mod link_faults;
pub(crate) mod loop_disk;
pub(crate) mod namespaces;
pub(crate) mod preload_faults;
pub(crate) mod process_supervisor;
pub(crate) mod quorate_node;
pub(crate) mod setup_commands;
pub(crate) mod virtual_switch;

/// Context of errors that say what this machine lacks: that is skipped, by name. Whatever else is not done was seen, and another run does not make up for it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unsupported(pub(crate) &'static str);

impl fmt::Display for Unsupported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "this machine has no {}", self.0)
    }
}

/// The name of the event by which it is noted that something was not done.
pub(crate) fn failure_event(error: &anyhow::Error) -> &'static str {
    if error.is::<Unsupported>() { "skip" } else { "failure" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::{Context, anyhow};

    #[test]
    fn only_an_unsupported_feature_counts_as_a_skip() {
        let error = || Err::<(), _>(anyhow!("no such file"));
        let unsupported = error().context(Unsupported("loop device")).context("no disk");
        assert_eq!(failure_event(&unsupported.expect_err("an error")), "skip");
        assert_eq!(failure_event(&error().context("no cluster").expect_err("an error")), "failure");
    }
}
