//! Records of true spending, which no node can see, and the checks that compare the ledger with them.

pub(crate) mod overspend_reported_to_ledger;
pub(crate) mod rate_limit_admissions;
pub(crate) mod true_spending;
