//! The background tasks of a serving node: log time, alerts and request records.

pub(crate) mod auto_resolve_doubt;
pub(crate) mod check_and_deliver_alerts;
pub(crate) mod log_time_ticker;
pub(crate) mod record_store_and_exporters;
