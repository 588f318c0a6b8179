//! What the import of a file tells the import of keys about an MCP server.

/// Who may use a translated server.
#[derive(Debug)]
pub(crate) struct ServerRules {
    pub(crate) name: String,
    /// The id, name and alias by which LiteLLM's permissions refer to it.
    pub(crate) ids: Vec<String>,
    pub(crate) groups: Vec<String>,
    pub(crate) is_for_all_keys: bool,
    /// The most that any key may have, as entries of an `mcp` list.
    pub(crate) entries: Vec<String>,
}
