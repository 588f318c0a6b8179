//! Compares the gateway's spend with vendors' bills: on request, and daily for alerts.

mod compare_with_spend;
mod daily_alerts;
pub(crate) mod list_and_check;
mod uploaded_files;
