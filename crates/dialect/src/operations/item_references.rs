//! Finds the input items of a Responses request that only name an earlier item, and replaces them.

use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use bytes::Bytes;

pub(super) const ITEM_REFERENCE: &str = "item_reference";

/// Returns the ids that a request's input refers to, in their order.
#[must_use]
pub fn referenced_items(body: &JsonBody) -> Vec<String> {
    let input = (body.is_valid() && body.may_have_field("id")).then(|| body.root().get("input"));
    input
        .flatten()
        .filter(|it| it.is_list())
        .into_iter()
        .flat_map(Node::items)
        .filter_map(reference)
        .collect()
}

/// Puts one item in the place of each of [`referenced_items`]. An empty item removes its reference.
#[must_use]
pub fn replace_item_references(body: &JsonBody, items: &[Bytes]) -> Bytes {
    let (mut request, mut items) = (Json::of_node(body.root()), items.iter());
    if let Some(input) = request.get("input") {
        input.retain(|item| {
            if let Some(stored) = reference(Node::of_text(item.raw())).and_then(|_| items.next()) {
                *item = Json::literal(String::from_utf8_lossy(stored));
            }
            !item.raw().is_empty()
        });
    }
    request.edited().unwrap_or_else(|| body.bytes().clone())
}

/// Returns an id that a provider would look up, whichever of two duplicate fields it reads.
pub(super) fn first_reference(root: Node<'_>) -> Option<String> {
    root.all("input").flat_map(Node::items).find_map(reference)
}

/// A reference may omit its `type`. So may a message, but that has a role.
fn reference(item: Node<'_>) -> Option<String> {
    let is_reference =
        item.text_at("type").map_or_else(|| item.get("role").is_none(), |kind| kind == ITEM_REFERENCE);
    is_reference.then(|| item.all("id").find_map(Node::text))?.map(String::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_replaced_with_or_without_their_type() {
        let body = r#"{"input":[{"type":"item_reference","id":"a"},{"id":"b"},{"role":"user","id":"c"},
            {"type":null,"id":"d"},{"type":"reasoning","id":"e"}],"x":1e0}"#;
        let body = JsonBody::new(body.into());
        assert_eq!(referenced_items(&body), ["a", "b", "d"]);
        assert_eq!(
            replace_item_references(&body, &["1", "", "2"].map(Bytes::from)),
            r#"{"input":[1,{"role":"user","id":"c"},2,{"type":"reasoning","id":"e"}],"x":1e0}"#
        );
    }

    #[test]
    fn a_reference_is_found_in_a_duplicate_field_and_outside_a_list() {
        for body in [r#"{"input":[],"input":[{"id":"a"}]}"#, r#"{"input":{"id":"a"}}"#] {
            assert_eq!(first_reference(Node::of_text(body)).as_deref(), Some("a"));
        }
    }
}
