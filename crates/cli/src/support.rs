//! Options, parsers and output that several subcommands share.

pub(crate) mod budget_calendar_flags;
pub(crate) mod budget_limit;
pub(crate) mod confirm_plan;
pub(crate) mod crud_subcommands;
pub(crate) mod node_progress;
pub(crate) mod record_filters;
pub(crate) mod render_toml;
pub(crate) mod revocation_output;
