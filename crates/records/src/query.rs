//! What can be asked of records, and how partial results combine. Pure.

mod filter_and_group_fields;
mod key_costs;
mod page;
mod report;
mod tenant_match_condition;

pub use filter_and_group_fields::{Field, Filter, TimeRange};
pub(crate) use key_costs::{KeyCosts, NO_KEY};
pub use page::{Position, RecordPage, RecordQuery};
pub(crate) use report::{HOURS_KEPT_MIN_MS, HOURS_KEPT_MS};
pub use report::{Interval, ReportRow, SpendQuery, SpendReport};
pub use tenant_match_condition::{Tenant, TenantKind, Undated};
