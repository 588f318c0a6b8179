//! What a reader wants to see of a history: how each operation ended and how long it took, and what was broken meanwhile.

use crate::history::event_values::{Effect, Fault};
use crate::history::{History, Kind, Process, operations};

/// All of it, in seconds.
#[derive(Debug, Default)]
pub(super) struct Seen {
    pub(super) operations: Vec<Mark>,
    pub(super) faults: Vec<Band>,
    /// When the last thing happened.
    pub(super) end: f64,
}

/// One operation of a client.
#[derive(Debug)]
pub(super) struct Mark {
    pub(super) node: String,
    pub(super) began: f64,
    pub(super) took: f64,
    pub(super) ending: Ending,
}

/// What it came to, as a reader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Done,
    /// Its budget had too little: an answer as good as any.
    Denied,
    Refused,
    Unclear,
}

/// One fault.
#[derive(Debug)]
pub(super) struct Band {
    pub(super) fault: Fault,
    pub(super) from: f64,
    pub(super) to: f64,
}

impl Ending {
    /// In the order in which they are drawn, the worst last.
    pub(super) const ALL: [Self; 4] = [Self::Done, Self::Denied, Self::Refused, Self::Unclear];

    /// As the page's styles call it.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Denied => "denied",
            Self::Refused => "refused",
            Self::Unclear => "unclear",
        }
    }

    /// Whether the node did what it is there for.
    pub(super) const fn is_answer(self) -> bool {
        matches!(self, Self::Done | Self::Denied)
    }
}

impl Seen {
    pub(super) fn of(history: &History) -> Self {
        let events = history.events();
        let end = events.last().map_or(0.0, |event| seconds(event.time));
        let pairs = operations::pairs(history).unwrap_or_default();
        let mut seen = Self { end, ..Self::default() };
        for (begun, ended) in pairs {
            let (begun, ended) = (&events[begun], ended.map(|ended| &events[ended]));
            let began = seconds(begun.time);
            let until = ended.map_or(end, |event| seconds(event.time));
            let Process::Client(_) = begun.process else {
                seen.strike(&begun.f, &begun.value, (began, until));
                continue;
            };
            let status =
                ended.and_then(|event| event.value.get("status")).and_then(serde_json::Value::as_u64);
            let ending = match (ended.map(|event| event.kind), status) {
                (Some(Kind::Ok), _) => Ending::Done,
                (Some(Kind::Fail), Some(429)) => Ending::Denied,
                (Some(Kind::Fail), _) => Ending::Refused,
                (Some(Kind::Info | Kind::Invoke) | None, _) => Ending::Unclear,
            };
            let node = begun.node.clone().unwrap_or_default();
            seen.operations.push(Mark { node, began, took: until - began, ending });
        }
        seen
    }

    /// A fault lasts from when its making begins until it is surely healed.
    fn strike(&mut self, f: &str, value: &serde_json::Value, (began, until): (f64, f64)) {
        let Ok(fault) = serde_json::from_value::<Fault>(value.clone()) else { return };
        match f {
            "break" => self.faults.push(Band { fault, from: began, to: self.end }),
            "heal" => {
                let healed = self.faults.iter_mut().filter(|band| band.fault.fault == fault.fault);
                healed.for_each(|band| band.to = until);
            }
            _ => {}
        }
    }

    /// Everybody who was asked or struck, in the order of names.
    pub(super) fn nodes(&self) -> Vec<&str> {
        let asked = self.operations.iter().map(|mark| mark.node.as_str());
        let struck = self.faults.iter().flat_map(|band| band.fault.nodes.iter().map(String::as_str));
        let mut nodes: Vec<_> = asked.chain(struck).filter(|node| !node.is_empty()).collect();
        nodes.sort_unstable_by_key(|node| (node.len(), *node));
        nodes.dedup();
        nodes
    }
}

impl Band {
    /// Whether it strikes a node, and not the network as a whole.
    pub(super) fn strikes(&self, node: &str) -> bool {
        self.fault.nodes.iter().any(|struck| struck == node)
    }

    /// For readers: who suffers what.
    pub(super) fn label(&self) -> String {
        let whom = if self.fault.nodes.is_empty() { "all".to_owned() } else { self.fault.nodes.join(", ") };
        let effect = match self.fault.effect {
            Effect::Hindered => "hindered",
            Effect::Unserving => "not serving",
            Effect::Paused => "paused",
            Effect::Doubted => "taken for dead",
            Effect::Crashed => "crashed",
            Effect::Lost => "lost",
        };
        format!("{} ({whom}: {effect}), {:.1} to {:.1} s", self.fault.nemesis, self.from, self.to)
    }
}

/// Of the history's clock.
pub(super) fn seconds(time: u64) -> f64 {
    time as f64 / 1e9
}
