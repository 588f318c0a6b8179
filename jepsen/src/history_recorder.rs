//! Appends events to `history.jsonl` as they happen, so that an aborted run still leaves a history.

use crate::history::{Event, Kind, Process};
use crate::run_clock::Clock;
use anyhow::{Context, Result};
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::Value;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

/// The history writer that clients, nemeses and supervisors share.
#[derive(Debug)]
pub(crate) struct Recorder {
    clock: Clock,
    file: Mutex<BufWriter<File>>,
}

/// The process that records an event, and the node that it addressed.
#[derive(Clone, Debug)]
pub(crate) struct Actor {
    pub(crate) process: Process,
    pub(crate) node: Option<String>,
}

impl Actor {
    /// Returns an actor that is not a client.
    pub(crate) fn other(name: &str) -> Self {
        Self { process: Process::Other(name.to_owned()), node: None }
    }
}

impl Recorder {
    /// Creates the history file.
    ///
    /// # Errors
    /// Fails if the file cannot be created.
    pub(crate) fn begin(clock: Clock, file: &Path) -> Result<Self> {
        let made = File::create(file).with_context(|| format!("cannot write {}", file.display()))?;
        Ok(Self { clock, file: Mutex::new(BufWriter::new(made)) })
    }

    /// Returns the clock that timestamps events.
    pub(crate) const fn clock(&self) -> Clock {
        self.clock
    }

    /// Records an event at the current time.
    ///
    /// # Errors
    /// Fails if the value cannot be serialised or the file cannot be written.
    pub(crate) fn record(&self, actor: &Actor, kind: Kind, f: &str, value: impl Serialize) -> Result<()> {
        let value: Value = serde_json::to_value(value)?;
        let (process, node) = (actor.process.clone(), actor.node.clone());
        let mut file = self.file.lock();
        Event { process, kind, f: f.to_owned(), value, time: self.clock.now(), node }.write(&mut *file)
    }

    /// Writes the buffered events to the file.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub(crate) fn flush(&self) -> Result<()> {
        Ok(self.file.lock().flush()?)
    }
}
