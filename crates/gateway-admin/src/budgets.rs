//! The endpoints for budgets, rate limits and usage.

pub(crate) mod crud;
pub(crate) mod definition;
mod enum_names;
pub(crate) mod expire_session;
pub(crate) mod explain;
mod report_json;
pub(crate) mod resolve;
mod window;
