//! Chooses the cryptography of all TLS connections. Also decides which servers a `ca_file` trusts, for providers,
//! MCP servers, the identity provider and the CLI.

mod crypto;
#[doc(hidden)]
pub mod internal;
mod trust;
