//! Extracts the data for the plots from a history: each operation's outcome and latency, and each fault's
//! interval.

use crate::history::event_payload_types::{Effect, Fault};
use crate::history::{History, Kind, Process, pair_invocations_with_completions};

/// The operations and faults of a run. All times are in seconds.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    pub(super) operations: Vec<Point>,
    pub(super) faults: Vec<FaultBand>,
    /// The time of the last event.
    pub(super) end: f64,
}

/// One client operation.
#[derive(Debug)]
pub(super) struct Point {
    pub(super) node: String,
    pub(super) began: f64,
    pub(super) took: f64,
    pub(super) completion: Completion,
}

/// An operation's outcome, as the plots colour it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Completion {
    Done,
    /// A budget denied the request, which counts as an answer.
    Denied,
    Refused,
    Unknown,
}

/// A fault and its interval.
#[derive(Debug)]
pub(super) struct FaultBand {
    pub(super) fault: Fault,
    pub(super) from: f64,
    pub(super) to: f64,
}

impl Completion {
    /// The drawing order, with the worst outcome on top.
    pub(super) const ALL: [Self; 4] = [Self::Done, Self::Denied, Self::Refused, Self::Unknown];

    /// Returns the CSS class.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Denied => "denied",
            Self::Refused => "refused",
            Self::Unknown => "unclear",
        }
    }

    /// Returns whether the node served the operation or a budget denied it.
    pub(super) const fn is_answer(self) -> bool {
        matches!(self, Self::Done | Self::Denied)
    }
}

impl Timeline {
    pub(super) fn of(history: &History) -> Self {
        let events = history.events();
        let end = events.last().map_or(0.0, |event| seconds(event.time));
        let pairs = pair_invocations_with_completions::pairs(history).unwrap_or_default();
        let mut timeline = Self { end, ..Self::default() };
        for (invoked, ended) in pairs {
            let (invoked, ended) = (&events[invoked], ended.map(|ended| &events[ended]));
            let began = seconds(invoked.time);
            let until = ended.map_or(end, |event| seconds(event.time));
            let Process::Client(_) = invoked.process else {
                timeline.add_fault(&invoked.f, &invoked.value, (began, until));
                continue;
            };
            let status =
                ended.and_then(|event| event.value.get("status")).and_then(serde_json::Value::as_u64);
            let completion = match (ended.map(|event| event.kind), status) {
                (Some(Kind::Ok), _) => Completion::Done,
                (Some(Kind::Fail), Some(429)) => Completion::Denied,
                (Some(Kind::Fail), _) => Completion::Refused,
                (Some(Kind::Info | Kind::Invoke) | None, _) => Completion::Unknown,
            };
            let node = invoked.node.clone().unwrap_or_default();
            timeline.operations.push(Point { node, began, took: until - began, completion });
        }
        timeline
    }

    /// Applies a nemesis's operation. A fault lasts from the invocation of `break` to the completion of
    /// `heal`.
    fn add_fault(&mut self, f: &str, value: &serde_json::Value, (began, until): (f64, f64)) {
        let Ok(fault) = serde_json::from_value::<Fault>(value.clone()) else { return };
        match f {
            "break" => self.faults.push(FaultBand { fault, from: began, to: self.end }),
            "heal" => {
                let healed = self.faults.iter_mut().filter(|band| band.fault.fault == fault.fault);
                healed.for_each(|band| band.to = until);
            }
            _ => {}
        }
    }

    /// Returns every node that received an operation or a fault, sorted by name.
    pub(super) fn nodes(&self) -> Vec<&str> {
        let called = self.operations.iter().map(|point| point.node.as_str());
        let targeted = self.faults.iter().flat_map(|band| band.fault.nodes.iter().map(String::as_str));
        let mut nodes: Vec<_> = called.chain(targeted).filter(|node| !node.is_empty()).collect();
        nodes.sort_unstable_by_key(|node| (node.len(), *node));
        nodes.dedup();
        nodes
    }
}

impl FaultBand {
    /// Returns whether the fault names `node` explicitly.
    pub(super) fn targets(&self, node: &str) -> bool {
        self.fault.nodes.iter().any(|targeted| targeted == node)
    }

    /// Returns a caption with the nemesis, targets, effect and interval.
    pub(super) fn label(&self) -> String {
        let targets =
            if self.fault.nodes.is_empty() { "all".to_owned() } else { self.fault.nodes.join(", ") };
        let effect = match self.fault.effect {
            Effect::Hindered => "hindered",
            Effect::Unserving => "not serving",
            Effect::Paused => "paused",
            Effect::Doubted => "taken for dead",
            Effect::Crashed => "crashed",
            Effect::Lost => "lost",
        };
        format!("{} ({targets}: {effect}), {:.1} to {:.1} s", self.fault.nemesis, self.from, self.to)
    }
}

/// Converts a time on the history's clock to seconds.
pub(super) fn seconds(time: u64) -> f64 {
    time as f64 / 1e9
}
