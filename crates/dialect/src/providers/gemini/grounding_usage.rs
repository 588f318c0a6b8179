//! Counts the billed queries in a candidate's `groundingMetadata`.

use quorate_domain::{HostedTool, ToolCalls};
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeSet;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    web_search_queries: Option<BTreeSet<String>>,
    image_search_queries: Option<BTreeSet<String>>,
    grounding_chunks: Option<Vec<Source>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Source {
    web: Option<IgnoredAny>,
    maps: Option<IgnoredAny>,
}

/// Adds a candidate's queries to `calls`. Google bills each distinct query that is not empty.
///
/// Web sources without a query come from the URL context tool, which has no fee.
pub(super) fn add_calls(calls: ToolCalls, metadata: &RawValue) -> ToolCalls {
    let Ok(metadata) = serde_json::from_str::<Metadata>(metadata.get()) else {
        return calls.plus(HostedTool::WebSearch, 1);
    };
    let queries = [metadata.web_search_queries, metadata.image_search_queries];
    let n_queries = queries.iter().flatten().flatten().filter(|query| !query.is_empty()).count();
    let n_queries = u32::try_from(n_queries).unwrap_or(u32::MAX);
    let sources = metadata.grounding_chunks.unwrap_or_default();
    let has_web = sources.iter().any(|source| source.web.is_some());
    match (sources.iter().any(|source| source.maps.is_some()), has_web) {
        // Queries to Google Maps are listed as web queries.
        (true, false) => calls.plus(HostedTool::MapsSearch, n_queries.max(1)),
        (has_maps, _) => {
            calls.plus(HostedTool::MapsSearch, has_maps.into()).plus(HostedTool::WebSearch, n_queries)
        }
    }
}
