//! The tools that a provider runs itself, and the limits on their calls.

/// A kind of tool that the provider runs and whose calls can be limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HostedTool {
    /// Searches the web.
    WebSearch,
    /// Reads a web page.
    WebFetch,
    /// Searches files that the provider stores.
    FileSearch,
    /// Loads tools that the request defines with `defer_loading`.
    ToolSearch,
    /// Calls a remote MCP server.
    Mcp,
    /// Tells the time.
    Clock,
    /// Runs a program that calls the request's other tools.
    Program,
}

/// The limit on the calls of a hosted tool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Calls {
    /// `max_uses` or `max_tool_calls`, with the client's value if it set one. The gateway may add or lower
    /// it.
    Adjustable(Option<u32>),
    /// A limit that the gateway cannot change, such as the vendor's own.
    Fixed(u32),
}

/// One hosted tool of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HostedUse {
    pub(crate) tool: HostedTool,
    pub(crate) calls: Calls,
    /// The field that declares it, for errors.
    pub(crate) field: String,
}
