//! Detection of end users whose default budgets do not exist yet.

use quorate_domain::{EndUserId, Name, Subject};
use quorate_ledger::Ledger;

/// An end user who has a budget by default that is not made yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unmet {
    /// Whose end user.
    pub organisation: Name,
    /// What it calls him.
    pub end_user: EndUserId,
}

impl Unmet {
    pub(crate) fn find(ledger: &Ledger, subject: &Subject) -> Option<Self> {
        let Subject::EndUser(organisation, end_user) = subject else { return None };
        ledger.unmet(organisation, end_user).next()?;
        Some(Self { organisation: organisation.clone(), end_user: end_user.clone() })
    }
}
