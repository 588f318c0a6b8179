//! Pairs invocations with their completions, and parses their values.

use super::{Event, History, Kind, Process};
use anyhow::{Context, Result, bail, ensure};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// An invocation and its completion. `A` is the type of the input, and `B` that of the result.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Operation<A, B> {
    /// The index of the invocation in the history.
    pub(crate) index: usize,
    /// The node that received the operation.
    pub(crate) node: Option<String>,
    pub(crate) input: A,
    pub(crate) outcome: Outcome<B>,
    pub(crate) began: u64,
    /// The time at which the process got a result or gave up. `None` if the run ended first.
    pub(crate) completed: Option<u64>,
}

/// The outcome of an operation.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Outcome<B> {
    /// The operation took effect (`ok`).
    Done(B),
    /// The operation certainly did not take effect (`fail`). The value is present if it could be parsed.
    Failed(Option<B>),
    /// The operation may or may not take effect (`info`, or no completion).
    Unknown,
}

impl<A, B> Operation<A, B> {
    /// Returns the result if the operation took effect.
    pub(crate) fn done(&self) -> Option<&B> {
        match &self.outcome {
            Outcome::Done(output) => Some(output),
            Outcome::Failed(_) | Outcome::Unknown => None,
        }
    }

    /// Returns the result if the operation certainly failed.
    pub(crate) fn failure(&self) -> Option<&B> {
        match &self.outcome {
            Outcome::Failed(output) => output.as_ref(),
            Outcome::Done(_) | Outcome::Unknown => None,
        }
    }

    /// Converts the result with `read`. If `read` rejects a successful result, the outcome becomes unknown.
    pub(crate) fn map_output<C>(self, read: impl Fn(B) -> Option<C>) -> Operation<A, C> {
        let outcome = match self.outcome {
            Outcome::Done(output) => read(output).map_or(Outcome::Unknown, Outcome::Done),
            Outcome::Failed(output) => Outcome::Failed(output.and_then(read)),
            Outcome::Unknown => Outcome::Unknown,
        };
        let Self { index, node, input, began, completed, .. } = self;
        Operation { index, node, input, outcome, began, completed }
    }

    /// Returns whether the operation may have taken effect, or may still do so.
    pub(crate) const fn may_be_done(&self) -> bool {
        !matches!(self.outcome, Outcome::Failed(_))
    }

    /// Returns the latest time at which the operation can take effect. That is `u64::MAX` if its outcome is
    /// unknown.
    pub(crate) fn ended(&self) -> u64 {
        match self.outcome {
            Outcome::Done(_) | Outcome::Failed(_) => self.completed.unwrap_or(u64::MAX),
            Outcome::Unknown => u64::MAX,
        }
    }
}

/// The history indices of an invocation and its completion.
pub(crate) type Pair = (usize, Option<usize>);

/// Pairs every invocation with its completion, in order of invocation.
///
/// # Errors
/// Fails if a process overlaps two operations or completes the wrong one. Also fails if a client completes an
/// operation that it never invoked, or continues after an `info`.
pub(crate) fn pairs(history: &History) -> Result<Vec<Pair>> {
    let mut pairs: Vec<Pair> = Vec::new();
    let mut open: BTreeMap<&Process, usize> = BTreeMap::new();
    let mut retired: BTreeMap<&Process, usize> = BTreeMap::new();
    for (index, event) in history.events().iter().enumerate() {
        let actor = &event.process;
        let at = || format!("event {index} of {actor:?}");
        if event.kind == Kind::Invoke {
            ensure!(!retired.contains_key(actor), "{} comes after an `info`", at());
            ensure!(
                open.insert(actor, pairs.len()).is_none(),
                "{} comes before the end of the one before",
                at()
            );
            pairs.push((index, None));
            continue;
        }
        match (open.remove(actor), actor) {
            (Some(pair), _) => {
                let (invoked, end) = &mut pairs[pair];
                ensure!(history.events()[*invoked].f == event.f, "{} ends another operation", at());
                *end = Some(index);
                if matches!((event.kind, actor), (Kind::Info, Process::Client(_))) {
                    retired.insert(actor, index);
                }
            }
            (None, Process::Client(_)) => bail!("{} completes an operation that was never invoked", at()),
            // A standalone event, such as the plan or a bill entry.
            (None, Process::Other(_)) => {}
        }
    }
    Ok(pairs)
}

/// Returns all operations named `f`.
///
/// # Errors
/// Names the first event whose value has the wrong format.
pub(crate) fn operations<A: DeserializeOwned, B: DeserializeOwned>(
    history: &History,
    pairs: &[Pair],
    f: &str,
) -> Result<Vec<Operation<A, B>>> {
    let events = history.events();
    let named = pairs.iter().filter(|(invoked, _)| events[*invoked].f == f);
    named
        .map(|&(index, end)| {
            let invoked = &events[index];
            let end = end.map(|end| (end, &events[end]));
            Ok(Operation {
                index,
                node: invoked.node.clone(),
                input: value(index, invoked)?,
                outcome: outcome(end)?,
                began: invoked.time,
                completed: end.map(|(_, event)| event.time),
            })
        })
        .collect()
}

fn outcome<B: DeserializeOwned>(end: Option<(usize, &Event)>) -> Result<Outcome<B>> {
    let Some((index, event)) = end else { return Ok(Outcome::Unknown) };
    Ok(match event.kind {
        Kind::Ok => Outcome::Done(value(index, event)?),
        Kind::Fail => Outcome::Failed(value(index, event).ok()),
        Kind::Info | Kind::Invoke => Outcome::Unknown,
    })
}

/// Returns the index and value of each event named `f`. Meant for events that have no invocation.
///
/// # Errors
/// Names the first event whose value has the wrong format.
pub(crate) fn standalone_events<T: DeserializeOwned>(history: &History, f: &str) -> Result<Vec<(usize, T)>> {
    let named = history.events().iter().enumerate().filter(|(_, event)| event.f == f);
    named.map(|(index, event)| Ok((index, value(index, event)?))).collect()
}

fn value<T: DeserializeOwned>(index: usize, event: &Event) -> Result<T> {
    T::deserialize(&event.value).with_context(|| format!("event {index}: malformed value of `{}`", event.f))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(lines: &str) -> History {
        History::read(lines.as_bytes()).expect("events")
    }

    fn error(lines: &str) -> String {
        pairs(&history(lines)).expect_err("no history").to_string()
    }

    #[test]
    fn a_completion_is_paired_with_its_process_invocation() {
        let history = history(
            r#"{"process":0,"type":"invoke","f":"read","value":["x",null],"time":1}
               {"process":1,"type":"invoke","f":"read","value":["x",null],"time":2}
               {"process":1,"type":"ok","f":"read","value":["x",7],"time":3}
               {"process":0,"type":"info","f":"read","value":null,"time":4}
               {"process":"provider","type":"ok","f":"bill","value":{},"time":5}"#,
        );
        let pairs = pairs(&history).expect("a history");
        assert_eq!(pairs, [(0, Some(3)), (1, Some(2))]);
        type Read = Operation<(String, Option<i64>), (String, Option<i64>)>;
        let reads: Vec<Read> = operations(&history, &pairs, "read").expect("reads");
        assert_eq!((reads[0].done(), reads[0].ended()), (None, u64::MAX));
        assert_eq!((reads[1].done(), reads[1].ended()), (Some(&("x".to_owned(), Some(7))), 3));
    }

    #[test]
    fn a_malformed_history_is_rejected_at_its_first_bad_event() {
        let begin = r#"{"process":0,"type":"invoke","f":"a","value":null,"time":1}"#;
        let end = r#"{"process":0,"type":"ok","f":"a","value":null,"time":2}"#;
        let info = end.replace("ok", "info");
        assert!(error(&format!("{begin}\n{begin}")).starts_with("event 1 of Client(0)"));
        assert!(error(end).ends_with("completes an operation that was never invoked"));
        assert!(error(&format!("{begin}\n{info}\n{}", begin.replace(":1}", ":3}"))).contains("`info`"));
        assert!(error(&format!("{begin}\n{}", end.replace("\"a\"", "\"b\""))).contains("another"));
    }
}
