//! Presents the items that a client adds to an OpenAI conversation as the input of a Responses request.

use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::{InvalidRequest, JsonBody};
use bytes::Bytes;

/// Returns the body with its `items` as `input`.
///
/// # Errors
/// The body is not an object, or its items are not a list.
pub fn items_as_input(body: &JsonBody) -> Result<Bytes, InvalidRequest> {
    if !body.is_valid() || !body.root().is_object() {
        return Err(InvalidRequest::NotAnObject);
    }
    if body.root().all("items").any(|items| !items.is_list() && !items.is_null()) {
        return Err(InvalidRequest::WrongType { field: "items", expected: "a list" });
    }
    Ok(renamed(body, "items", "input"))
}

/// Undoes [`items_as_input`].
///
/// # Errors
/// An item would add work to later turns, whose requests do not show it and therefore do not reserve for it.
pub fn input_as_items(body: &JsonBody) -> Result<Bytes, InvalidRequest> {
    let adds_work = |item: Node<'_>| {
        has_type(item, |kind| matches!(kind, "compaction_trigger" | "configuration_update"))
            || has_hosted_tool(item)
    };
    if body.root().all("input").flat_map(Node::items).any(adds_work) {
        let expected = "free of hosted tools and of settings for later turns: send those with each request";
        return Err(InvalidRequest::WrongType { field: "items", expected });
    }
    Ok(renamed(body, "input", "items"))
}

fn renamed(body: &JsonBody, from: &str, to: &'static str) -> Bytes {
    let mut json = Json::of_node(body.root());
    json.remove(to);
    if let Some(items) = json.remove(from) {
        json.set(to, items);
    }
    json.edited().unwrap_or_else(|| body.bytes().clone())
}

fn has_type(object: Node<'_>, matches: impl Fn(&str) -> bool) -> bool {
    object.all("type").filter_map(Node::text).any(|kind| matches(&kind))
}

fn has_hosted_tool(item: Node<'_>) -> bool {
    item.all("tools").flat_map(Node::items).any(|tool| {
        has_type(tool, |kind| !matches!(kind, "custom" | "function" | "namespace")) || has_hosted_tool(tool)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip(body: &'static str) -> Result<Bytes, InvalidRequest> {
        input_as_items(&JsonBody::new(items_as_input(&JsonBody::new(body.into()))?))
    }

    #[test]
    fn only_the_items_that_were_checked_are_sent() {
        let sent = round_trip(r#"{"items":[1],"input":[2],"metadata":{},"items":[3]}"#);
        assert_eq!(sent.unwrap(), r#"{"metadata":{},"items":[1]}"#);
    }

    #[test]
    fn an_item_may_define_functions_but_no_hosted_tool() {
        assert!(
            round_trip(r#"{"items":[{"tools":[{"type":"namespace","tools":[{"type":"function"}]}]}]}"#)
                .is_ok()
        );
        assert!(
            round_trip(r#"{"items":[{"type":"additional_tools","tools":[{"type":"web_search"}]}]}"#).is_err()
        );
    }
}
