//! Classifies tools by who runs them, and finds how often a provider may call its own.

use super::hosted_tool_types::{Calls, HostedTool, HostedUse};
use super::scan_state::{Scan, shortened};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::chat::request::unbounded_cost_reason::Unbounded;
use crate::wire::google_field_names::is_google_name;
use crate::wire::json_scan::borrowed_value::Node;

/// Anthropic ends a turn with `pause_turn` after this many rounds of server tools.
const ANTHROPIC_ROUNDS_MAX: u32 = 10;

/// The bytes of the schema and the sentence that make a function of a custom tool, rounded up.
const CUSTOM_TOOL_TOKENS: u64 = 256;

enum Kind {
    /// The client defines and runs it.
    Function,
    /// The client runs it; the vendor adds its description to the prompt.
    Builtin,
    /// A group of further tools.
    Namespace,
    Hosted(HostedTool),
    /// The provider runs it, and its calls or its price have no known limit.
    Unbounded,
}

impl Scan<'_> {
    /// Scans the list of tools in `field`.
    pub(super) fn tools(&mut self, tools: Node<'_>, field: &str) {
        for tool in tools.items() {
            self.found.tools = self.found.tools.saturating_add(1);
            self.tool_bytes_max = self.tool_bytes_max.max(tool.raw().len() as u64);
            let types: Vec<_> = tool.all("type").map(Node::text).collect();
            let name = types.first().cloned().flatten().unwrap_or_default();
            let kind = match (types.len(), self.api) {
                (0, _) => Kind::Function,
                (1, ClientApi::Anthropic) => anthropic_kind(&name),
                (1, ClientApi::Responses) => responses_kind(&name, tool),
                (1, _) if matches!(&*name, "function" | "custom") => Kind::Function,
                _ => Kind::Unbounded,
            };
            let named = || format!("{field}[type={}]", shortened(&name));
            match kind {
                Kind::Function if name == "custom" && self.api == ClientApi::Responses => {
                    self.found.translated_tool_tokens += CUSTOM_TOOL_TOKENS;
                }
                Kind::Function => {}
                Kind::Builtin => self.found.builtin_tools = self.found.builtin_tools.saturating_add(1),
                Kind::Namespace => {
                    let prefix = tool.all("name").map(|name| name.raw().len() as u64).sum::<u64>();
                    for inner in tool.all("tools") {
                        self.found.translated_tool_tokens += prefix * inner.items().count() as u64;
                        self.tools(inner, field);
                    }
                }
                Kind::Hosted(hosted) => {
                    self.found.has_preview_search |= without_version(&name) == "web_search_preview";
                    // The bound of the clock's results leaves no room for its description.
                    let is_clock = hosted == HostedTool::Clock;
                    self.found.builtin_tools = self.found.builtin_tools.saturating_add(is_clock.into());
                    self.hosted(hosted, tool, named());
                }
                Kind::Unbounded if types.len() == 1 => {
                    self.open_tool(&name, Unbounded::UnknownPart, &named());
                }
                Kind::Unbounded => self.no_bound(Unbounded::UnknownPart, &named()),
            }
        }
    }

    /// Records a hosted tool. The limit of the Responses API is in the request, not in the tool.
    pub(super) fn hosted(&mut self, tool: HostedTool, definition: Node<'_>, field: String) {
        let has_max_uses = matches!(tool, HostedTool::WebSearch | HostedTool::WebFetch);
        let calls = match (self.api, has_max_uses) {
            // A limit is only ever written into the top-level `tools`.
            (ClientApi::Anthropic, true) if !field.starts_with("tools") => {
                match stated_calls(definition, "max_uses") {
                    Some(calls) => Calls::Fixed(calls),
                    None => return self.no_bound(Unbounded::UnlimitedCalls, &field),
                }
            }
            (ClientApi::Anthropic, true) => Calls::Adjustable(stated_calls(definition, "max_uses")),
            (ClientApi::Anthropic, false) => Calls::Fixed(ANTHROPIC_ROUNDS_MAX),
            _ => Calls::Adjustable(None),
        };
        // A counting endpoint omits the deferred tools that a search loads.
        self.found.is_uncountable |= tool == HostedTool::ToolSearch;
        self.found.hosted.push(HostedUse { tool, calls, field });
    }

    /// Applies `max_tool_calls`, which the hosted tools of a Responses request share.
    pub(super) fn apply_shared_call_limit(&mut self, request: Node<'_>) {
        if self.api == ClientApi::Responses && !self.found.hosted.is_empty() {
            let calls = Calls::Adjustable(stated_calls(request, "max_tool_calls"));
            self.found.hosted.iter_mut().for_each(|hosted| hosted.calls = calls);
        }
    }

    /// Finds a hosted tool that the provider keeps for later turns. Their requests do not show it, so nothing would
    /// be reserved for its calls.
    pub(super) fn find_kept_tools(&mut self, request: Node<'_>) {
        if self.found.has_thread {
            self.found.without_allowance = self.found.unbounded.clone();
        }
        let is_stored = || self.api == ClientApi::Responses && request.get("store").is_none_or(Node::is_set);
        let is_kept =
            |it: &&HostedUse| self.found.has_thread || (it.field.starts_with("input") && is_stored());
        if let Some(field) = self.found.hosted.iter().find(is_kept).map(|it| it.field.clone()) {
            self.no_bound(Unbounded::UnlimitedCalls, &field);
        }
    }

    /// Scans Gemini's `tools`. Google offers no limit on the calls of the tools that it runs.
    pub(super) fn gemini_tools(&mut self, tools: Node<'_>) {
        for (name, value) in tools.items().flat_map(Node::fields).filter(|(_, value)| !value.is_null()) {
            if is_google_name(&name, "functionDeclarations") {
                let functions = u32::try_from(value.items().count()).unwrap_or(u32::MAX);
                self.found.tools = self.found.tools.saturating_add(functions);
            } else if is_google_name(&name, "computerUse") {
                self.found.builtin_tools = self.found.builtin_tools.saturating_add(1);
            } else {
                self.open_tool(&name, Unbounded::UnlimitedCalls, &format!("tools.{}", shortened(&name)));
            }
        }
    }
}

/// Returns the tools that the `tools` of a `configuration_update` add or put in place of the others.
pub(crate) fn updated_tools(changes: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    let entries = changes.fields().filter(|(change, _)| change != "remove").flat_map(|(_, it)| it.items());
    entries.flat_map(|entry| {
        let mut wrapped = entry.all("definition").chain(entry.all("reference")).peekable();
        let is_bare = wrapped.peek().is_none() || entry.all("type").next().is_some();
        wrapped.chain(is_bare.then_some(entry))
    })
}

/// Reads a call limit. One that is duplicated or not a whole number counts as missing, and is replaced.
pub(crate) fn stated_calls(object: Node<'_>, field: &str) -> Option<u32> {
    u32::try_from(object.get(field)?.count()?).ok()
}

/// Checks whether a tool of the Messages API takes `max_uses`.
pub(crate) fn takes_max_uses(kind: &str) -> bool {
    matches!(anthropic_kind(kind), Kind::Hosted(HostedTool::WebSearch | HostedTool::WebFetch))
}

fn anthropic_kind(kind: &str) -> Kind {
    match without_version(kind) {
        "custom" => Kind::Function,
        "bash" | "browser_toolset" | "computer" | "computer_toolset" | "memory" | "text_editor" | "wait" => {
            Kind::Builtin
        }
        "web_search" => Kind::Hosted(HostedTool::WebSearch),
        "web_fetch" => Kind::Hosted(HostedTool::WebFetch),
        "tool_search_tool_bm25" | "tool_search_tool_regex" => Kind::Hosted(HostedTool::ToolSearch),
        "mcp_toolset" => Kind::Hosted(HostedTool::Mcp),
        // Code execution is billed by container time, and an adviser at another model's prices.
        _ => Kind::Unbounded,
    }
}

fn responses_kind(kind: &str, tool: Node<'_>) -> Kind {
    let is_local = |environment: Node<'_>| environment.text_at("type").as_deref() == Some("local");
    match without_version(kind) {
        "function" | "custom" => Kind::Function,
        "namespace" => Kind::Namespace,
        "apply_patch" | "computer" | "computer_use_preview" | "local_shell" => Kind::Builtin,
        "shell" if tool.all("environment").all(is_local) => Kind::Builtin,
        "video_read" if tool.text_at("execution").as_deref() == Some("client") => Kind::Builtin,
        "tool_search" if tool.text_at("execution").as_deref() == Some("client") => Kind::Function,
        "tool_search" => Kind::Hosted(HostedTool::ToolSearch),
        "web_search" | "web_search_preview" => Kind::Hosted(HostedTool::WebSearch),
        "file_search" => Kind::Hosted(HostedTool::FileSearch),
        "mcp" => Kind::Hosted(HostedTool::Mcp),
        "clock" => Kind::Hosted(HostedTool::Clock),
        "programmatic_tool_calling" => Kind::Hosted(HostedTool::Program),
        // Containers are billed by time, and generated images at another model's prices.
        _ => Kind::Unbounded,
    }
}

/// Strips the date from a type such as `web_search_20250305` or `web_search_2025_08_26`.
fn without_version(kind: &str) -> &str {
    kind.split_once("_20").map_or(kind, |(name, _date)| name)
}
