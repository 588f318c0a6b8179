//! A history: everything that clients asked and heard, nemeses broke and providers billed, in the order of one clock. Its form is described
//! in jepsen/README.md; it is Jepsen's.

pub(crate) mod edn_export;
pub(crate) mod event_values;
pub(crate) mod operations;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io::{BufRead, Write};

/// One line.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Event {
    /// Who: a client, which does one thing at a time and never comes back after an `info`; or one of the others.
    pub(crate) process: Process,
    /// How far it is.
    #[serde(rename = "type")]
    pub(crate) kind: Kind,
    /// What: the name of an operation of a workload, of a fault, or `bill`.
    pub(crate) f: String,
    /// With what, or what came of it: a type of [`values`].
    pub(crate) value: Value,
    /// Nanoseconds since the run began, by the machine's monotonic clock.
    pub(crate) time: u64,
    /// Which node was asked, if one was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
}

/// Who does something.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Process {
    /// A client.
    Client(u64),
    /// `run`, a provider, or a nemesis, each of which does one thing at a time, too.
    Other(String),
}

/// How far an operation is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    /// It begins.
    Invoke,
    /// It was done.
    Ok,
    /// It was not done, for certain.
    Fail,
    /// Nobody can tell: it may have been done, or may yet be.
    Info,
}

/// All that is known of a run, in the order of time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct History {
    events: Vec<Event>,
}

impl History {
    /// Puts events in order; those of one instant stay as they came.
    pub(crate) fn new(mut events: Vec<Event>) -> Self {
        events.sort_by_key(|event| event.time);
        Self { events }
    }

    /// Reads JSON lines. The last one may be cut: a run that broke off shows what it saw until then.
    ///
    /// # Errors
    /// Names the first line that is no event.
    pub(crate) fn read(lines: impl BufRead) -> Result<Self> {
        let lines: Vec<String> =
            lines.lines().collect::<Result<_, _>>().context("the history cannot be read")?;
        let mut events = Vec::with_capacity(lines.len());
        for (line, number) in lines.iter().zip(1..) {
            match serde_json::from_str(line) {
                Ok(event) => events.push(event),
                Err(cut) if cut.is_eof() && number == lines.len() => {}
                Err(error) => return Err(error).with_context(|| format!("line {number} is not an event")),
            }
        }
        Ok(Self::new(events))
    }

    /// The events.
    pub(crate) fn events(&self) -> &[Event] {
        &self.events
    }
}

impl Event {
    /// Writes one line.
    ///
    /// # Errors
    /// What it is written to fails.
    pub(crate) fn write(&self, mut to: impl Write) -> Result<()> {
        serde_json::to_writer(&mut to, self)?;
        Ok(to.write_all(b"\n")?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE: &str = r#"{"process":"run","type":"info","f":"plan","value":null,"time":7}"#;

    #[test]
    fn a_history_that_was_cut_off_is_read_to_its_last_event() {
        let read = |text: String| History::read(text.as_bytes()).map(|history| history.events().len());
        assert_eq!(read(format!("{LINE}\n{LINE}\n{}", &LINE[..30])).ok(), Some(2));
        let error = read(format!("{}\n{LINE}", &LINE[..30])).expect_err("a hole").to_string();
        assert_eq!(error, "line 1 is not an event");
    }

    #[test]
    fn events_round_trip_and_are_sorted_by_time() {
        let history =
            History::read(format!("{LINE}\n{}", LINE.replace(":7", ":3")).as_bytes()).expect("events");
        assert_eq!(history.events().iter().map(|event| event.time).collect::<Vec<_>>(), [3, 7]);
        let mut text = Vec::new();
        history.events()[1].write(&mut text).expect("memory");
        assert_eq!(String::from_utf8(text).expect("text"), format!("{LINE}\n"));
    }
}
