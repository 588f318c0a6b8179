//! A bad machine for one process: late or failing writes to the disk, a clock that is off (tests/support/bad_machine.cpp, which is loaded into it).

use super::Unsupported;
use super::namespaces::FOLDER;
use super::setup_commands::run;
use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::PathBuf;

const SOURCE: &str = include_str!("../../../tests/support/bad_machine.cpp");
const LIBRARY: &str = "/run/bad_machine.so";

/// Builds what is loaded into processes, once a run.
///
/// # Errors
/// There is no C++ compiler.
pub(crate) async fn build() -> Result<()> {
    let source = format!("{FOLDER}/bad_machine.cpp");
    fs::write(&source, SOURCE)?;
    run(&format!("c++ -O1 -shared -fPIC -o {LIBRARY} {source} -ldl")).await.context("the bad machine")?;
    Ok(())
}

/// What a process suffers, as bad_machine.cpp calls it.
pub(crate) type HostFaults = BTreeMap<String, i64>;

/// One machine, which begins well.
#[derive(Debug)]
pub(crate) struct FaultInjector {
    file: PathBuf,
    faults: Mutex<BTreeMap<u64, HostFaults>>,
    /// Whether its process was seen to have loaded the library. One that is linked statically does not, and suffers nothing.
    is_loaded: bool,
}

impl FaultInjector {
    pub(crate) fn new(name: &str) -> Self {
        Self { file: format!("{FOLDER}/{name}.machine").into(), faults: Mutex::default(), is_loaded: false }
    }

    /// What its processes are started with.
    pub(crate) fn environment(&self) -> [(&'static str, PathBuf); 2] {
        [("LD_PRELOAD", LIBRARY.into()), ("QUORATE_TEST_MACHINE", self.file.clone())]
    }

    /// Looks whether a process that has these `maps` is on this machine at all.
    pub(crate) fn detect_library(&mut self, maps: &str) {
        self.is_loaded = maps.contains(LIBRARY);
    }

    /// From now on these too, or instead of what the same fault did before.
    ///
    /// # Errors
    /// Its process would not feel them, or no memory is left for the file.
    pub(crate) fn inject(&self, fault: u64, settings: HostFaults) -> Result<()> {
        ensure!(
            self.is_loaded || settings.is_empty(),
            Unsupported("way to inject faults into a program that ignores LD_PRELOAD")
        );
        self.change(|faults| faults.insert(fault, settings))
    }

    /// That fault is over.
    ///
    /// # Errors
    /// No memory is left for the file.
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
        // At once: a process never reads half of it.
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
