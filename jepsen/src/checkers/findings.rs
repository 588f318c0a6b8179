//! The types in which checkers report: the name of a check, its verdict and the evidence.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What can be judged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Check {
    /// The faults of the plan were made while requests ran.
    Coverage,
    /// G1, I12: no budget was ever billed more than its limit.
    NeverOver,
    /// G2: nobody was denied for whom enough was left.
    NoFalseDenial,
    /// G3: no revoked key was admitted for longer than the bound.
    Revocation,
    /// I4: sessions that were declared dead did nothing more.
    Fencing,
    /// G4: crashes made no more unusable than lay between settlements and watermarks.
    CrashLoss,
    /// I5: in the end the ledger's books agree with the bills.
    Conservation,
    /// In the end the records and adjustments agree with the ledger and the bills.
    Records,
    /// I11: never more requests at a time than there are permits.
    Permits,
    /// I14: one execution at most for each idempotency key.
    Once,
    /// Registers behave as if there were one copy of them.
    Registers,
    /// The set of keys does.
    KeySet,
    /// Budgets do: of those that count requests, for ever.
    Budgets,
    /// Requests that a grant covered were served.
    Availability,
    /// After the end of faults every node served again, in time.
    Recovery,
    /// No process fell over a mistake of its own, and what was broken could be mended.
    Survival,
}

impl Check {
    /// As in `summary.json`.
    pub(crate) fn name(self) -> String {
        serde_json::to_value(self).ok().and_then(|name| Some(name.as_str()?.to_owned())).unwrap_or_default()
    }
}

/// What is known of a promise after a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verdict {
    /// It was tried, and was kept.
    Valid,
    /// The run did not show enough.
    Unknown,
    /// It was broken.
    Invalid,
}

impl Verdict {
    /// As people read it.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Valid => "valid",
            Self::Unknown => "unknown",
            Self::Invalid => "invalid",
        }
    }
}

/// What one check found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Finding {
    pub(crate) check: Check,
    pub(crate) verdict: Verdict,
    /// What was looked at, or what is wrong with it, in a sentence.
    pub(crate) what: String,
    /// Of a violation, or of what may be one: the events that show it, the first one first, by their place in the history.
    pub(crate) evidence: Vec<usize>,
    /// Numbers for tables: their names end in their unit.
    pub(crate) measured: BTreeMap<String, f64>,
}

impl Finding {
    pub(super) fn valid(check: Check, what: String) -> Self {
        Self { check, verdict: Verdict::Valid, what, evidence: Vec::new(), measured: BTreeMap::new() }
    }

    pub(super) fn unknown(check: Check, what: String) -> Self {
        Self { verdict: Verdict::Unknown, ..Self::valid(check, what) }
    }

    /// Unknown, though this was seen: another run that does not show it would excuse nothing.
    pub(super) fn suspicion(check: Check, what: String, index: usize) -> Self {
        Self { evidence: vec![index], ..Self::unknown(check, what) }
    }

    pub(super) fn invalid(check: Check, what: String, evidence: Vec<usize>) -> Self {
        Self { verdict: Verdict::Invalid, evidence, ..Self::valid(check, what) }
    }

    pub(super) fn measured(mut self, name: &str, number: f64) -> Self {
        self.measured.insert(name.to_owned(), number);
        self
    }
}

/// The name under which faults of one kind are counted in [`Finding::measured`].
pub(crate) fn faults_of(nemesis: &str, kind: &str) -> String {
    format!("{nemesis}: {kind}")
}
