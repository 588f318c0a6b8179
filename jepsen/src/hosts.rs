//! The hosts that run the nodes. Each is a network namespace behind a virtual switch, with its own disk, wall
//! clock and process.
//!
//! All hosts live inside [namespaces](isolate_run_in_namespaces) that end with this process. A run therefore
//! leaves nothing behind however it ends, and cannot reach an outside address. The network is IPv4 only.

use std::fmt;

pub(crate) mod fake_provider_control;
pub(crate) mod faulty_loop_device_disk;
pub(crate) mod frame_drop_delay_duplicate;
pub(crate) mod isolate_run_in_namespaces;
pub(crate) mod ld_preload_fsync_and_clock_faults;
pub(crate) mod process_supervisor;
pub(crate) mod quorate_node;
pub(crate) mod run_system_commands;
pub(crate) mod virtual_switch;

/// An error context that names a feature that this machine lacks.
///
/// Such an error is recorded as a skip. Any other error is evidence, which a second run cannot cancel.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unsupported(pub(crate) &'static str);

impl fmt::Display for Unsupported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "this machine has no {}", self.0)
    }
}

/// Returns the name of the event that records `error`.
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
