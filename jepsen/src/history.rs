//! The history of a run: client operations, faults and bill entries, ordered by one clock.
//!
//! It uses Jepsen's format, which jepsen/README.md describes.

pub(crate) mod edn_export;
pub(crate) mod event_payload_types;
pub(crate) mod pair_invocations_with_completions;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io::{BufRead, Write};

/// One line of a history.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Event {
    /// The process that performed the operation.
    pub(crate) process: Process,
    #[serde(rename = "type")]
    pub(crate) kind: Kind,
    /// The operation's name, such as `read`, `break` or `bill`.
    pub(crate) f: String,
    /// The operation's input or result. [`event_payload_types`] defines the type for each `f`.
    pub(crate) value: Value,
    /// Nanoseconds since the start of the run, on the machine's monotonic clock.
    pub(crate) time: u64,
    /// The node that received the operation, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
}

/// A logical process, which performs one operation at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Process {
    /// A client. Its number is never used again after an `info`.
    Client(u64),
    /// The harness itself (`run`), the provider or a nemesis.
    Other(String),
}

/// An event's type: the invocation of an operation, or one of three completions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    /// The operation starts.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation certainly did not take effect.
    Fail,
    /// The outcome is unknown. The operation may have taken effect, or may still do so.
    Info,
}

/// The events of a run, sorted by time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct History {
    events: Vec<Event>,
}

impl History {
    /// Sorts events by time. Events with equal times keep their order.
    pub(crate) fn new(mut events: Vec<Event>) -> Self {
        events.sort_by_key(|event| event.time);
        Self { events }
    }

    /// Reads JSON lines. The last line may be truncated, so that an aborted run can still be checked.
    ///
    /// # Errors
    /// Fails if the input cannot be read, or names the first line that is not an event.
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

    pub(crate) fn events(&self) -> &[Event] {
        &self.events
    }
}

impl Event {
    /// Writes the event as one JSON line.
    ///
    /// # Errors
    /// Fails if the writer fails.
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
