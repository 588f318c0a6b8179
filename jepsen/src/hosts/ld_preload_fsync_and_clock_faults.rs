//! Injects fsync and clock faults into a process through `LD_PRELOAD` (tests/support/bad_machine.cpp).
//!
//! The library shifts only the wall clock. Faults of the monotonic clock are not tested, and nodes rely on
//! that clock (G3).

use super::Unsupported;
use super::isolate_run_in_namespaces::FOLDER;
use super::run_system_commands::run;
use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::PathBuf;

const SOURCE: &str = include_str!("../../../tests/support/bad_machine.cpp");
const LIBRARY: &str = "/run/bad_machine.so";

/// Compiles the preloaded library. Called once per run.
///
/// # Errors
/// Fails if there is no C++ compiler.
pub(crate) async fn build() -> Result<()> {
    let source = format!("{FOLDER}/bad_machine.cpp");
    fs::write(&source, SOURCE)?;
    run(&format!("c++ -O1 -shared -fPIC -o {LIBRARY} {source} -ldl")).await.context("the bad machine")?;
    Ok(())
}

/// Fault settings, by the names that `bad_machine.cpp` uses.
pub(crate) type HostFaults = BTreeMap<String, i64>;

/// The control file of one host's preloaded library. It starts with no faults.
#[derive(Debug)]
pub(crate) struct FaultInjector {
    file: PathBuf,
    faults: Mutex<BTreeMap<u64, HostFaults>>,
    /// Whether the host's process has loaded the library. A statically linked binary does not, so faults
    /// would have no effect on it.
    is_loaded: bool,
}

impl FaultInjector {
    pub(crate) fn new(name: &str) -> Self {
        Self { file: format!("{FOLDER}/{name}.machine").into(), faults: Mutex::default(), is_loaded: false }
    }

    /// Returns the environment variables that load the library into a process.
    pub(crate) fn environment(&self) -> [(&'static str, PathBuf); 2] {
        [("LD_PRELOAD", LIBRARY.into()), ("QUORATE_TEST_MACHINE", self.file.clone())]
    }

    /// Records whether the library appears in a process's memory `maps`.
    pub(crate) fn detect_library(&mut self, maps: &str) {
        self.is_loaded = maps.contains(LIBRARY);
    }

    /// Activates a fault, or replaces its earlier settings. Other faults stay active.
    ///
    /// # Errors
    /// Fails if the process has not loaded the library, or if the control file cannot be written.
    pub(crate) fn inject(&self, fault: u64, settings: HostFaults) -> Result<()> {
        ensure!(
            self.is_loaded || settings.is_empty(),
            Unsupported("way to inject faults into a program that ignores LD_PRELOAD")
        );
        self.change(|faults| faults.insert(fault, settings))
    }

    /// Ends a fault.
    ///
    /// # Errors
    /// Fails if the control file cannot be written.
    pub(crate) fn heal(&self, fault: u64) -> Result<()> {
        self.change(|faults| faults.remove(&fault))
    }

    fn change(
        &self,
        change: impl FnOnce(&mut BTreeMap<u64, HostFaults>) -> Option<HostFaults>,
    ) -> Result<()> {
        let mut faults = self.faults.lock();
        change(&mut faults);
        let mut text = String::new();
        for (name, number) in faults.values().flatten() {
            writeln!(text, "{name} {number}")?;
        }
        // Replace the file atomically, so that the process never reads half of it.
        let fresh = self.file.with_extension("new");
        fs::write(&fresh, text)?;
        Ok(fs::rename(fresh, &self.file)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::failure_event;

    #[test]
    fn a_fault_is_skipped_if_the_library_is_not_loaded() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut injector = FaultInjector { file: folder.path().join("machine"), ..FaultInjector::new("n1") };
        let late = || HostFaults::from([("sync_delay_ms".to_owned(), 1)]);
        injector.detect_library("7f00-7f10 r-xp 0 0:1 2 /usr/lib/libc.so.6");
        assert_eq!(
            failure_event(&injector.inject(1, late()).expect_err("the library is not loaded")),
            "skip"
        );
        injector.detect_library("7f00-7f10 r-xp 0 0:1 2 /run/bad_machine.so");
        injector.inject(1, late()).expect("the library is loaded");
    }
}
