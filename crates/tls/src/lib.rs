//! Decides which servers a `ca_file` trusts, for providers, MCP servers, the identity provider and the CLI.

#[doc(hidden)]
pub mod internal;
mod trust;
