//! The option `--mcp` of keys, teams and organisations.

use crate::support::crud_subcommands::listed;
use clap::Args;
use serde_json::{Value, json};

#[derive(Args)]
pub(crate) struct McpAccessFlag {
    /// Allow this MCP server, or one of its tools.
    ///
    /// This option can be repeated, and the given entries replace the list. `none` or `-` allows nothing.
    /// `inherit` removes the list, so that the other lists decide. See `docs/mcp.md#access`.
    #[arg(long, value_name = "SERVER[/TOOL]", value_delimiter = ',')]
    mcp: Vec<String>,
}

impl McpAccessFlag {
    /// Returns the field `mcp`, if it was given. Removing a list can widen access, so `-` only empties it.
    pub(crate) fn given(&self) -> Option<Value> {
        match self.mcp.as_slice() {
            [word] if word == "none" => Some(json!([])),
            [word] if word == "inherit" => Some(Value::Null),
            entries => listed(entries),
        }
    }
}
