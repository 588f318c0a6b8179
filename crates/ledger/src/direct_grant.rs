//! Direct grants: exactly one request's amount, with a watermark that the log stores in place of the node's
//! journal (docs/adr/0063-direct-grants.md).
//!
//! The order of variants and fields is a stored format: add at the end, and never reorder.

use crate::Sync;
use quorate_domain::{Amount, BudgetId, EndUserId, LogTime, SessionId, Span, Subject, WindowId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A session's requests for direct grants. Several of these may be in flight, and arrive in any order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectSync {
    /// The session's spending, so that it needs no log entry of its own.
    pub report: Sync,
    /// The holdings that the session has finished with.
    pub releases: Vec<Release>,
    /// The requests. Each gets one response, in this order.
    pub requests: Vec<DirectRequest>,
}

/// A request for one direct grant. A session with an outstanding grant gets none, so a repeat is harmless.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectRequest {
    /// The budget, or the template of a new end user.
    pub budget: BudgetId,
    /// The amount, of which all or nothing is granted.
    pub amount: Amount,
    /// For a template, the end user, and the team or user whose share of its slots is used.
    pub new_end_user: Option<(EndUserId, Option<Subject>)>,
}

/// The response to a [`DirectRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DirectResponse {
    /// The session has a direct grant.
    Granted {
        /// The budget. For a template, this is the end user's copy.
        budget: BudgetId,
        /// Its open window.
        window: WindowId,
        /// The grant's validity, counted from when the request was sent.
        valid_for: Span,
    },
    /// The request has to queue. This proves nothing about the budget (G2).
    NotGranted,
    /// The template, or the tenant's share of it, has no slot for the end user.
    TooManyEndUsers,
}

/// Takes a window off the list of those that a session holds. The holding's totals stay (I4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// The budget.
    pub budget: BudgetId,
    /// The window.
    pub window: WindowId,
    /// The account's version when the session had finished with it. Any later change voids the release.
    pub version: u64,
}

/// The watermark of a direct grant. It lasts until the holding has nothing outstanding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedWatermark {
    /// The holding's spending before the grant.
    pub settled: Amount,
    /// That spending plus the grant.
    pub spent_bound: Amount,
}

/// The ledger's state for direct grants. Snapshots store it as a section, from cluster level 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectGrants {
    pub(crate) n_applied: u64,
    pub(crate) watermarks: BTreeMap<(SessionId, BudgetId, WindowId), LoggedWatermark>,
    /// The time of the latest sweep for unused copies of templates.
    pub(crate) swept_at: LogTime,
}

impl DirectGrants {
    /// Returns the number of [`DirectSync`] commands so far, which tells a node that its replica has its own.
    #[must_use]
    pub const fn n_applied(&self) -> u64 {
        self.n_applied
    }

    /// Returns the windows in which a session has an outstanding direct grant.
    pub fn of(&self, session: SessionId) -> impl Iterator<Item = (BudgetId, WindowId)> {
        let from = self.watermarks.range((session, BudgetId::default(), WindowId::LIFETIME)..);
        from.map_while(move |(&(of, budget, window), _)| (of == session).then_some((budget, window)))
    }

    /// Returns the watermark of a session's outstanding direct grant.
    #[must_use]
    pub fn watermark(
        &self,
        session: SessionId,
        budget: BudgetId,
        window: WindowId,
    ) -> Option<LoggedWatermark> {
        self.watermarks.get(&(session, budget, window)).copied()
    }
}
