//! Records of true spending, which no node can see, and the checks that compare the ledger with them.

pub(crate) mod rate_limit_admissions;
pub(crate) mod true_overspend;
pub(crate) mod true_spending;
