//! The record of one request, and its parts.

mod api_json;
mod failure;
mod feedback;
mod request_record;
mod tenant_creation_times;
mod usage;

pub use api_json::format_time;
pub use failure::Failure;
pub use feedback::InvalidFeedback;
pub use request_record::{
    Attempt, Bodies, BudgetCharge, GuardrailResult, Property, RecordKind, RequestRecord,
};
pub use tenant_creation_times::TenantTimes;
pub use usage::{TokenCounts, Usage};
