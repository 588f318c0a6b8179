//! The background tasks of a serving node: log time, alerts, bills, records, overheads and the objects file.

pub(crate) mod apply_objects_file;
pub(crate) mod auto_resolve_in_doubt_spend;
pub(crate) mod check_and_deliver_alerts;
pub(crate) mod check_bills_daily;
pub(crate) mod log_time_ticker;
pub(crate) mod save_prompt_overheads;
pub(crate) mod start_request_records;
