//! Counts the billed calls of hosted tools in the `output` of a Responses API response.

use super::unknown_counters::UnknownCounters;
use crate::wire::json_scan::borrowed_value::Node;
use memchr::memmem::Finder;
use quorate_domain::{HostedTool, ToolCalls};
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// The endings of the item types that are billed. Most responses have none, and are not parsed.
static BILLED_TYPES: LazyLock<[Finder<'static>; 3]> =
    LazyLock::new(|| ["_search_call\"", "interpreter_call\"", "generation_call\""].map(Finder::new));

#[derive(Default, Deserialize)]
#[serde(default)]
struct Item {
    #[serde(rename = "type")]
    kind: String,
    action: Value,
    container_id: Option<String>,
}

#[derive(Deserialize)]
struct WebSearchUsage {
    num_requests: u32,
}

/// Counts the calls in `output`. `tool_usage` may report more searches, since one call can make several.
pub(crate) fn count(
    output: Option<&RawValue>,
    tool_usage: Option<&RawValue>,
    unknown: &mut UnknownCounters,
) -> ToolCalls {
    let mut searches = 0;
    for (tool, used) in tool_usage.into_iter().flat_map(|usage| Node::of_text(usage.get()).fields()) {
        match &*tool {
            "web_search" => {
                let used = unknown.read::<WebSearchUsage>("tool_usage.web_search", used.raw());
                searches = used.map_or(searches, |used| used.num_requests.max(searches));
            }
            // It is read only if the tool has run.
            "image_gen" => {}
            _ => drop(unknown.read::<IgnoredAny>(&format!("tool_usage.{tool}"), used.raw())),
        }
    }
    count_items(output).max(ToolCalls::NONE.plus(HostedTool::WebSearch, searches))
}

/// Counts searches, generated images and code containers. A container is billed once, however often it runs.
fn count_items(output: Option<&RawValue>) -> ToolCalls {
    let may_be_billed = |text: &&str| BILLED_TYPES.iter().any(|kind| kind.find(text.as_bytes()).is_some());
    let Some(output) = output.map(RawValue::get).filter(may_be_billed) else { return ToolCalls::NONE };
    let items: Vec<&RawValue> = serde_json::from_str(output).unwrap_or_default();
    let mut containers = BTreeSet::new();
    let mut calls = ToolCalls::NONE;
    for item in items.into_iter().filter_map(|item| serde_json::from_str::<Item>(item.get()).ok()) {
        // Opening a page and searching within it are free.
        let is_free = matches!(item.action["type"].as_str(), Some("open_page" | "find" | "find_in_page"));
        let tool = match item.kind.as_str() {
            "web_search_call" | "x_search_call" if !is_free => HostedTool::WebSearch,
            "file_search_call" => HostedTool::FileSearch,
            "image_generation_call" => HostedTool::ImageGeneration,
            "code_interpreter_call" if containers.insert(item.container_id) => HostedTool::CodeExecution,
            _ => continue,
        };
        calls = calls.plus(tool, 1);
    }
    calls
}
