//! Seals the ids in a provider's response.
//!
//! A sealed id grants access. It is therefore made only in places that the provider alone fills, or that repeat a
//! checked field of the request. A client, a model or a tool can write another client's id anywhere else.

use crate::operations::encrypted_reasoning_fingerprint::{ENCRYPTED_CONTENT, REASONING_ID_PREFIX};
use crate::operations::item_references::is_stored_reasoning;
use crate::wire::JsonBody;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::splice::{Edit, Insert, apply_edits};
use bytes::Bytes;
use std::fmt;
use std::ops::Range;

/// A mapping from a provider's ids to the sealed ids that clients see.
pub trait IdSealer: fmt::Debug + Send + Sync {
    /// Returns the sealed form of the provider's `id` found in `field`, or `None` to leave it unchanged.
    fn seal(&self, field: &str, id: &str) -> Option<String>;

    /// Observes each `encrypted_content` and reasoning id of a response, which are forwarded unchanged.
    fn saw_encrypted(&self, _content: &str) {}

    /// Seals a whole body, if the sealer is for a format that has its ids in places of its own.
    fn seal_body(&self, _body: &Bytes) -> Option<Bytes> {
        None
    }
}

/// Replaces the provider's ids in a response with sealed ids. A body that is not JSON is returned unchanged.
#[must_use]
pub fn seal_ids(body: &Bytes, seal: &dyn IdSealer) -> Bytes {
    if let Some(sealed) = seal.seal_body(body) {
        return sealed;
    }
    let (json, mut edits) = (JsonBody::around_request(body.clone()), Vec::new());
    if json.is_valid() {
        seal_within(("", json.root()), body, seal, &mut edits);
    }
    apply_edits(body, edits)
}

/// Seals the ids in one stream event.
pub(crate) fn seal_event_ids(event: &[u8], seal: &dyn IdSealer) -> Vec<u8> {
    let mut sealed = Vec::with_capacity(event.len() + 128);
    for line in event.split_inclusive(|byte| *byte == b'\n') {
        let json = line.strip_prefix(b"data:").filter(|_| memchr::memmem::find(line, b"_").is_some());
        match json {
            Some(json) => {
                sealed.extend_from_slice(b"data:");
                sealed.extend_from_slice(&seal_ids(&Bytes::copy_from_slice(json), seal));
            }
            None => sealed.extend_from_slice(line),
        }
    }
    sealed
}

/// Returns the byte range of a string without its quotes, unless it has escapes.
pub(super) fn plain_span(string: Node<'_>, body: &[u8]) -> Option<Range<usize>> {
    let span = string.span(body);
    (!string.raw().contains('\\')).then(|| span.start + 1..span.end - 1)
}

fn seal_within(
    (parent, objects): (&str, Node<'_>),
    body: &[u8],
    seal: &dyn IdSealer,
    edits: &mut Vec<Edit<'static>>,
) {
    for object in objects.items() {
        for (field, value) in object.fields() {
            if is_searched(parent, &field) {
                seal_within((&field, value), body, seal, edits);
            }
            let is_reasoning_id = field == "id" && value.raw()[1..].starts_with(REASONING_ID_PREFIX);
            if field == ENCRYPTED_CONTENT || is_reasoning_id {
                value.text().inspect(|text| seal.saw_encrypted(text));
            }
            let Some(prefixes) = id_prefixes(parent, &field, object) else { continue };
            edits.extend(value.items().filter_map(|string| {
                let id = string.text().filter(|id| prefixes.iter().any(|it| id.starts_with(it)))?;
                if id.starts_with(REASONING_ID_PREFIX) && !is_stored_reasoning(&id) {
                    return None;
                }
                Some((plain_span(string, body)?, Insert::Owned(seal.seal(&field, &id)?)))
            }));
        }
    }
}

/// Checks whether the provider defines the fields of the objects in this field.
#[rustfmt::skip]
fn is_searched(parent: &str, field: &str) -> bool {
    // A tool's other fields come from the client or an MCP server.
    if parent == "tools" {
        return matches!(field, "container" | "environment" | "input_image_mask");
    }
    if field == "conversation" {
        return matches!(parent, "" | "response");
    }
    matches!(
        field,
        "annotation" | "annotations" | "audio" | "choices" | "citation" | "citations" | "container" | "content"
        | "content_block" | "data" | "delta" | "environment" | "instructions" | "item" | "message" | "output" | "part"
        | "prompt_cache_options" | "response" | "results" | "tools"
    )
}

/// Returns how the ids of stored objects start in a field of `object`, if it can hold any.
fn id_prefixes(parent: &str, field: &str, object: Node<'_>) -> Option<&'static [&'static str]> {
    Some(match (parent, field) {
        // A list of input items repeats the ids that the client chose.
        ("data", "id") if object.get("type").is_some() => return None,
        ("" | "response" | "data" | "message", "id") => {
            &["resp_", "msg_", "file-", "file_", "batch_", "conv_"]
        }
        ("conversation", "id") => &["conv_"],
        (_, "previous_response_id" | "comparison_response_id") => &["resp_"],
        // Each vendor has its own form of these.
        (_, "file_id" | "file_ids" | "input_file_id" | "output_file_id" | "error_file_id") => &[""],
        ("container", "id") | ("tools", "container") | (_, "container_id") => &["container_", "cntr_"],
        ("audio", "id") => &["audio_"],
        ("output" | "item", "id") | ("", "item_id") => &["ig_", REASONING_ID_PREFIX],
        _ => return None,
    })
}
