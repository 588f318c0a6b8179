//! What can be asked of records, and how partial results combine. Pure.

mod filter;
mod page;
mod report;

pub use filter::{Field, Filter, TimeRange};
pub use page::{Position, RecordPage, RecordQuery};
pub(crate) use report::HOURS_KEPT_MS;
pub use report::{Interval, ReportRow, SpendQuery, SpendReport};
