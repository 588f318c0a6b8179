//! Compatibility with LiteLLM (docs/litellm.md).
//!
//! [`config`] and [`tenants`] are pure translations into our documents, each with a [`Report`]. [`api`] serves
//! LiteLLM's management routes by calling the admin API with the caller's key, so it has no rights of its own.

pub mod api;
pub mod config;
mod customer_objects;
pub mod database;
mod limits;
mod mcp_server_rules;
mod parse_loose_values;
mod report;
pub mod tenants;

pub use report::{Finding, Report, Verdict};
