//! The references by which the Responses API and the Interactions API continue turns that a request does not contain.

use super::text_fields::parse;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::sse::{Event, Splitter};

/// A reference to turns that only the provider can read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HiddenTurns {
    /// The id of a stored response.
    Response(String),
    /// The ciphertext of a compaction item.
    Compaction(String),
}

impl HiddenTurns {
    /// Returns the references that a request continues. The last compaction includes all earlier ones.
    #[must_use]
    pub fn in_request(body: &[u8]) -> Vec<Self> {
        let request = Node::of(body);
        let response = request
            .text_at("previous_response_id")
            .or_else(|| request.text_at("previous_interaction_id"))
            .map(|id| Self::Response(id.into_owned()));
        let compaction = request.all("input").flat_map(Node::items).filter_map(Self::of_item).last();
        response.into_iter().chain(compaction).collect()
    }

    /// Returns the references that a buffered response gives its client.
    #[must_use]
    pub fn in_response(body: &[u8]) -> Vec<Self> {
        parse(body).into_iter().flat_map(Self::of_response).collect()
    }

    /// The same for complete events of a stream.
    #[must_use]
    pub fn in_events(mut events: &[u8]) -> Vec<Self> {
        let (mut found, mut splitter) = (Vec::new(), Splitter::default());
        while let Some(end) = splitter.find_end(events) {
            let data = Event::read(&events[..end]).data.unwrap_or_default();
            if let Some(event) = parse(&data) {
                found.extend(
                    event.all("response").chain(event.all("interaction")).flat_map(Self::of_response),
                );
                found.extend(event.get("item").and_then(Self::of_item));
            }
            events = &events[end..];
        }
        found
    }

    fn of_response(response: Node<'_>) -> impl Iterator<Item = Self> {
        let id = response.text_at("id").map(|id| Self::Response(id.into_owned()));
        id.into_iter().chain(response.all("output").flat_map(Node::items).filter_map(Self::of_item))
    }

    fn of_item(item: Node<'_>) -> Option<Self> {
        item.text_at("type").filter(|kind| kind.contains("compaction"))?;
        Some(Self::Compaction(item.text_at("encrypted_content")?.into_owned()))
    }
}
