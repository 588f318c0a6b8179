//! The endpoints for budgets, rate limits and usage.

pub(crate) mod crud;
mod enum_names;
pub(crate) mod expire_session;
pub(crate) mod explain_balance;
pub(crate) mod parse_definition;
mod report_json;
pub(crate) mod resolve_in_doubt;
mod window_settings;
