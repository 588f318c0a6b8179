//! Writes the history while it happens, so that a run that breaks off leaves what it saw.

use crate::history::{Event, Kind, Process};
use crate::run_clock::Clock;
use anyhow::{Context, Result};
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

/// Where everybody notes what they do.
#[derive(Debug)]
pub(crate) struct Recorder {
    clock: Clock,
    file: Mutex<BufWriter<File>>,
}

/// Who notes something, and at which node.
#[derive(Clone, Debug)]
pub(crate) struct Actor {
    pub(crate) process: Process,
    pub(crate) node: Option<String>,
}

impl Actor {
    /// Somebody who is no client.
    pub(crate) fn other(name: &str) -> Self {
        Self { process: Process::Other(name.to_owned()), node: None }
    }
}

impl Recorder {
    /// Begins a history.
    ///
    /// # Errors
    /// The file cannot be made.
    pub(crate) fn begin(clock: Clock, file: &Path) -> Result<Self> {
        let made = File::create(file).with_context(|| format!("cannot write {}", file.display()))?;
        Ok(Self { clock, file: Mutex::new(BufWriter::new(made)) })
    }

    /// The clock of all events.
    pub(crate) const fn clock(&self) -> Clock {
        self.clock
    }

    /// Notes what happens now.
    ///
    /// # Errors
    /// The disk is full, or the value cannot be written as JSON.
    pub(crate) fn record(&self, actor: &Actor, kind: Kind, f: &str, value: impl Serialize) -> Result<()> {
        let value: Value = serde_json::to_value(value)?;
        let (process, node) = (actor.process.clone(), actor.node.clone());
        let mut file = self.file.lock();
        Event { process, kind, f: f.to_owned(), value, time: self.clock.now(), node }.write(&mut *file)
    }

    /// Everything noted so far is in the file.
    ///
    /// # Errors
    /// The disk is full.
    pub(crate) fn flush(&self) -> Result<()> {
        Ok(self.file.lock().flush()?)
    }
}
