//! Finds the further models that a request asks its provider to run.

use super::chat_view::offered_tools;
use crate::wire::json_scan::borrowed_value::Node;

/// Returns the models of a request's hosted tools, such as an adviser, and those of its `fallbacks`.
///
/// The body must be valid JSON.
#[must_use]
pub fn named_models(body: &[u8]) -> Vec<String> {
    let request = Node::of(body);
    let runners = offered_tools(request).into_iter().chain(request.all("fallbacks").flat_map(Node::items));
    runners.flat_map(|it| it.all("model")).filter_map(Node::text).map(Into::into).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tools_and_fallbacks_name_models_and_a_functions_schema_does_not() {
        let body = br#"{"model": "own", "fallbacks": [{"model": "spare"}], "tools": [
            {"type": "advisor_20260301", "model": "cheap", "mod\u0065l": "dear"},
            {"name": "order_car", "input_schema": {"model": "estate"}}]}"#;
        assert_eq!(named_models(body), ["cheap", "dear", "spare"]);
    }

    #[test]
    fn a_tool_that_an_update_or_a_summary_adds_names_its_model() {
        let body = br#"{"input": [{"type": "configuration_update", "tools": {
            "add": [{"definition": {"type": "image_generation", "model": "painter"}}]}}]}"#;
        assert_eq!(named_models(body), ["painter"]);
        let body = br#"{"input": [{"type": "system_input", "added_tools": [{"model": "helper"}]}]}"#;
        assert_eq!(named_models(body), ["helper"]);
        let body = br#"{"messages": [{"content": [{"type": "compaction", "tool_changes": [
            {"type": "tool_addition", "tool": {"definition": {"type": "advisor_20260301", "model": "dear"}}}]}]}]}"#;
        assert_eq!(named_models(body), ["dear"]);
    }
}
