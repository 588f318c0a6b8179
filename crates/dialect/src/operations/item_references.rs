//! Finds the input items of a Responses request that only name an earlier item, and replaces them.

use super::encrypted_reasoning_fingerprint::{ENCRYPTED_CONTENT, REASONING_ID_PREFIX};
use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use bytes::Bytes;

pub(super) const ITEM_REFERENCE: &str = "item_reference";
/// OpenAI's item ids have 48 or more hex digits. Those of servers that store no items have at most a UUID's 32.
const STORED_ID_DIGITS_MIN: usize = 33;

/// Returns the ids that a request's input refers to, in their order.
#[must_use]
pub fn referenced_items(body: &JsonBody) -> Vec<String> {
    references_in(body, false)
}

/// Does the same. With `counts_reasoning`, reasoning that has only the provider's own id is a reference too.
#[must_use]
pub fn references_in(body: &JsonBody, counts_reasoning: bool) -> Vec<String> {
    let input = (body.is_valid() && body.may_have_field("id")).then(|| body.root().get("input"));
    input
        .flatten()
        .filter(|it| it.is_list())
        .into_iter()
        .flat_map(Node::items)
        .filter_map(|item| reference(item, counts_reasoning))
        .collect()
}

/// Puts one item in the place of each of [`referenced_items`]. An empty item removes its reference.
#[must_use]
pub fn replace_item_references(body: &JsonBody, items: &[Bytes]) -> Bytes {
    replace_references(body, items, false)
}

/// Does the same for [`references_in`].
#[must_use]
pub fn replace_references(body: &JsonBody, items: &[Bytes], counts_reasoning: bool) -> Bytes {
    let (mut request, mut items) = (Json::of_node(body.root()), items.iter());
    if let Some(input) = request.get("input") {
        input.retain(|item| {
            if let Some(stored) =
                reference(Node::of_text(item.raw()), counts_reasoning).and_then(|_| items.next())
            {
                *item = Json::literal(String::from_utf8_lossy(stored));
            }
            !item.raw().is_empty()
        });
    }
    request.edited().unwrap_or_else(|| body.bytes().clone())
}

/// Returns an id that a provider would look up, whichever of two duplicate fields it reads.
///
/// `is_resolved` says that [`references_in`] were replaced. Their reasoning may still lack a ciphertext.
pub(super) fn first_reference(root: Node<'_>, is_resolved: bool) -> Option<String> {
    let is_resolved = is_resolved && root.get("input").is_some_and(Node::is_list);
    root.all("input").flat_map(Node::items).find_map(|item| reference(item, !is_resolved))
}

/// A reference may omit its `type`. So may a message, but that has a role.
fn reference(item: Node<'_>, counts_reasoning: bool) -> Option<String> {
    let mut ids = item.all("id").filter_map(Node::text);
    let id = match item.text_at("type").as_deref() {
        Some(ITEM_REFERENCE) => ids.next(),
        None if item.get("role").is_none() => ids.next(),
        // Without a ciphertext, the provider loads the reasoning that it has stored under this id.
        Some("reasoning") if counts_reasoning && !has_ciphertext(item) => {
            ids.find(|id| is_stored_reasoning(id))
        }
        Some(_) | None => None,
    };
    id.map(String::from)
}

/// Checks whether an item of a response that is not stored is reasoning that no provider can read again.
pub(crate) fn is_lost_reasoning(item: Node<'_>) -> bool {
    item.text_at("type").is_some_and(|kind| kind == "reasoning")
        && item.get(ENCRYPTED_CONTENT).is_none()
        && item.get("content").is_none_or(|parts| parts.items().next().is_none())
}

fn has_ciphertext(item: Node<'_>) -> bool {
    item.get(ENCRYPTED_CONTENT).is_some_and(|text| text.raw() != r#""""#)
}

pub(super) fn is_stored_reasoning(id: &str) -> bool {
    id.strip_prefix(REASONING_ID_PREFIX).is_some_and(|digits| {
        digits.len() >= STORED_ID_DIGITS_MIN && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
    })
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
            assert_eq!(first_reference(Node::of_text(body), true).as_deref(), Some("a"));
        }
    }

    #[test]
    fn stored_reasoning_without_its_ciphertext_is_a_reference() {
        let stored = format!("rs_{}", "0a".repeat(25));
        for (id, ciphertext, is_reference) in [
            (&*stored, "null", true),
            (&stored, r#""""#, true),
            (&stored, r#""e""#, false),
            ("rs_1", "null", false),
        ] {
            let item = format!(r#"{{"type":"reasoning","id":"{id}","encrypted_content":{ciphertext}}}"#);
            let body = JsonBody::new(format!(r#"{{"input":[{item}]}}"#).into());
            assert_eq!(references_in(&body, true) == [id], is_reference, "{item}");
            assert_eq!(first_reference(body.root(), false).is_some(), is_reference, "{item}");
            assert_eq!(first_reference(body.root(), true), None);
        }
    }
}
