//! The health of providers and models, from the recent calls of all nodes.

pub(crate) mod collect_reports;
pub(crate) mod list;
