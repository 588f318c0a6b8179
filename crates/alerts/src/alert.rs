//! A finding, and the alert that it becomes. The order of their fields is a stored format.

use quorate_domain::LogTime;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A condition that deserves an alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Equal for all findings that must fire only once.
    pub key: String,
    /// When a finding with this key may fire again.
    pub quiet_until: LogTime,
    /// The kind of alert, such as one of [`KINDS`](crate::KINDS).
    pub kind: String,
    /// What it is about, such as `team:search` or `node:2`.
    pub subject: String,
    /// One sentence for people.
    pub message: String,
    /// The same facts for programs.
    pub details: BTreeMap<String, String>,
}

/// A finding that has fired.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// Counts from 1.
    pub number: u64,
    /// When it fired.
    pub at: LogTime,
    /// What was found.
    pub finding: Finding,
}

impl Alert {
    /// Returns its id. Numbers start again after a restore, so the id also has the time.
    #[must_use]
    pub fn id(&self) -> String {
        format!("alert_{}_{}", self.at.millis(), self.number)
    }
}

impl Finding {
    /// The start of the key of a test alert that its node sends itself, to report the results.
    pub const DIRECT_KEY_PREFIX: &str = "direct/";

    /// Returns whether the leader must not deliver it.
    #[must_use]
    pub fn is_sent_directly(&self) -> bool {
        self.key.starts_with(Self::DIRECT_KEY_PREFIX)
    }

    /// Returns the notice that its alert has ended. The notice has its own kind, so that a consumer which
    /// acts on kinds does not take it for a new alert.
    #[must_use]
    pub fn resolution(&self, alert_id: String) -> Self {
        let mut notice = Self {
            kind: "resolved".to_owned(),
            message: format!("resolved: {}", self.message),
            ..self.clone()
        };
        notice.details.insert("alert_id".to_owned(), alert_id);
        notice.details.insert("alert_kind".to_owned(), self.kind.clone());
        notice
    }

    /// Removes the conditions that last according to this finding: its own, and a budget's lower thresholds.
    pub fn remove_confirmed(&self, conditions: &mut BTreeSet<String>) {
        let Some(own) = self.condition() else { return };
        let first = self.threshold().map_or_else(|| own.clone(), |(window, _)| format!("{window}/"));
        conditions.extract_if(first..=own, |_| true).for_each(drop);
    }

    /// Returns the name of its condition, or `None` if it cannot end. A budget's thresholds sort by size, and
    /// keep their names when the limit changes.
    pub(crate) fn condition(&self) -> Option<String> {
        match self.threshold() {
            Some((window, percent)) => Some(format!("{window}/{percent:0>4}")),
            None if ["budget_forecast", "spend_anomaly"].contains(&self.kind.as_str()) => None,
            None => Some(self.key.clone()),
        }
    }

    /// Splits a threshold's key into the part that names the budget's window, and the percentage.
    fn threshold(&self) -> Option<(&str, &str)> {
        let (rest, percent) = self.key.rsplit_once('/').filter(|_| self.kind == "budget_threshold")?;
        rest.rsplit_once('/').map(|(window, _limit)| (window, percent))
    }
}
