//! Finds the reasoning in a request whose text a provider has signed, and so takes back only unchanged.

use super::json_string::decode;
use super::text_fields::walk_request;
use crate::chat::sealed_reasoning_state::{PREFIX, is_token};
use crate::wire::JsonBody;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::splice::{Insert, apply_edits};
use bytes::Bytes;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// One text of a request.
#[derive(Clone, Copy)]
pub struct RequestText<'a> {
    value: Node<'a>,
    signature: Option<Node<'a>>,
}

impl<'a> RequestText<'a> {
    /// Returns the texts of a request, in the order in which a model reads them.
    #[must_use]
    pub fn all_in(body: &'a [u8]) -> Vec<Self> {
        Self::all_below(Node::of(body), body)
    }

    /// Does the same for a body that has an index. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn all_in_json(body: &'a JsonBody) -> Vec<Self> {
        Self::all_below(body.root(), body.bytes())
    }

    fn all_below(root: Node<'a>, body: &[u8]) -> Vec<Self> {
        let (mut texts, mut signatures) = (Vec::new(), BTreeMap::new());
        walk_request(root, |path, value, _| {
            let block = match path {
                [.., last] if last.name == "thinking" => Some(last.object),
                [.., list, last] if list.name == "reasoning_details" && last.name == "text" => {
                    Some(last.object)
                }
                _ => None,
            };
            // A reasoning token has its own copy of the text.
            let is_providers = |it: &Node<'_>| it.text().is_some_and(|it| !it.is_empty() && !is_token(&it));
            let signature = block.and_then(|block| {
                *signatures
                    .entry(block.span(body).start)
                    .or_insert_with(|| block.get("signature").filter(is_providers))
            });
            texts.push(Self { value, signature });
        });
        texts
    }

    /// Returns its JSON.
    #[must_use]
    pub const fn json(self) -> &'a str {
        self.value.raw()
    }

    /// Returns the text if it is signed reasoning.
    #[must_use]
    pub fn signed(self) -> Option<Cow<'a, str>> {
        self.signature.map(|_| decode(self.value.raw()))
    }
}

/// Marks signed texts of `body` as another model's reasoning, which is left out of every provider's request.
#[must_use]
pub fn discard_reasoning(body: &Bytes, texts: &[RequestText<'_>]) -> Bytes {
    let mut spans: Vec<_> = texts.iter().filter_map(|text| Some(text.signature?.span(body))).collect();
    // A block may have several texts.
    spans.sort_by_key(|span| span.start);
    spans.dedup();
    apply_edits(body, spans.into_iter().map(|span| (span, Insert::Text(PREFIX))).collect())
}
