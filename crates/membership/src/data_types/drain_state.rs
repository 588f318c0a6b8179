//! A node's state: serving, draining or drained. An operator requests a drain, and the node performs it and
//! reports its progress.

use quorate_domain::{LogTime, Span};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The actor that requests a change, with the reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requester {
    /// The actor's name.
    pub actor: String,
    /// The reason, if the actor gave one.
    pub reason: Option<String>,
}

impl fmt::Display for Requester {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.reason {
            Some(reason) => write!(f, "by {} \"{reason}\"", self.actor),
            None => write!(f, "by {}", self.actor),
        }
    }
}

/// The default time for which requests may continue on a draining node.
pub const DRAIN_WITHIN: Span = Span::from_millis(10 * 60_000);

/// The serving state of a node. Each start of its process resets it to `Serving`, so a drain ends with the
/// process (M6).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeState {
    /// The node serves requests.
    #[default]
    Serving,
    /// The node is finishing its requests and returning its grants.
    Draining(Drain),
    /// The node has reported that it runs no request and holds no grant (M6). It can be stopped.
    Drained {
        /// The time of that report.
        since: LogTime,
        /// The actor that requested the drain.
        by: Requester,
        /// How many requests were cut off at the deadline.
        cut: u64,
    },
}

/// A drain that is under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    /// The time of the request.
    pub since: LogTime,
    /// When the remaining requests are cut off. With `None`, the node allows them as long as it does at
    /// shutdown.
    pub deadline: Option<LogTime>,
    /// The actor that requested it.
    pub by: Requester,
    /// The stage that the node last reported.
    pub progress: Progress,
}

/// The stages of a drain, in the order in which a node goes through them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Progress {
    /// The node has not reacted yet.
    Asked,
    /// The node is unready, and waits for load balancers to notice.
    Unready,
    /// The node is transferring leadership.
    HandingOver,
    /// The node accepts no more requests, and finishes the running ones.
    Finishing {
        /// How many requests are still running.
        requests: u64,
    },
    /// The node is settling and returning its grants.
    Returning {
        /// How many requests were cut off at the deadline.
        cut: u64,
    },
}

/// A node's report on its drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// The drain has reached this stage.
    Progress(Progress),
    /// The drain has finished.
    Drained,
}

impl NodeState {
    /// Returns `serving`, `draining` or `drained`.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::Draining(_) => "draining",
            Self::Drained { .. } => "drained",
        }
    }

    /// Returns whether the node is neither draining nor drained.
    #[must_use]
    pub const fn is_serving(&self) -> bool {
        matches!(self, Self::Serving)
    }

    /// Returns the state after a request to drain. A draining or drained node is unaffected, so a repeated
    /// request changes nothing.
    pub(crate) fn begin_drain(self, at: LogTime, by: Requester, within: Option<Span>) -> Self {
        match self {
            Self::Serving => {
                let deadline = within.map(|within| at.plus(within));
                Self::Draining(Drain { since: at, deadline, by, progress: Progress::Asked })
            }
            Self::Draining(_) | Self::Drained { .. } => self,
        }
    }

    /// Returns the state after a node's report. Only this makes a node `Drained` (M6). A report is ignored
    /// unless the node is draining, because an operator may have undrained it meanwhile.
    pub(crate) fn after_report(self, at: LogTime, report: Report) -> Self {
        match (self, report) {
            (Self::Draining(drain), Report::Progress(progress)) => {
                Self::Draining(Drain { progress, ..drain })
            }
            (Self::Draining(drain), Report::Drained) => {
                Self::Drained { since: at, by: drain.by, cut: drain.progress.cut() }
            }
            (other @ (Self::Serving | Self::Drained { .. }), _) => other,
        }
    }
}

impl Progress {
    /// Returns how many requests have been cut off.
    const fn cut(self) -> u64 {
        match self {
            Self::Returning { cut } => cut,
            Self::Asked | Self::Unready | Self::HandingOver | Self::Finishing { .. } => 0,
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Asked => f.write_str("asked"),
            Self::Unready => f.write_str("unready, waiting for load balancers"),
            Self::HandingOver => f.write_str("handing leadership over"),
            Self::Finishing { requests: 1 } => f.write_str("1 request left"),
            Self::Finishing { requests } => write!(f, "{requests} requests left"),
            Self::Returning { cut: 0 } => f.write_str("returning grants"),
            Self::Returning { cut } => write!(f, "returning grants, {cut} cut off at the deadline"),
        }
    }
}
