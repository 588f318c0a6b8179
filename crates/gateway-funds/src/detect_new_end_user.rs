//! Detection of end users whose default budgets do not exist yet.

use quorate_domain::{EndUserId, Name, Subject};
use quorate_ledger::Ledger;

/// An end user for whom at least one of the organisation's default budgets has not been created yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewEndUser {
    /// The organisation that the end user belongs to.
    pub organisation: Name,
    /// The organisation's id for the end user.
    pub end_user: EndUserId,
}

impl NewEndUser {
    pub(crate) fn find(ledger: &Ledger, subject: &Subject) -> Option<Self> {
        let Subject::EndUser(organisation, end_user) = subject else { return None };
        ledger.missing_templates(organisation, end_user).next()?;
        Some(Self { organisation: organisation.clone(), end_user: end_user.clone() })
    }
}
