//! Identifies each message and each other field of a request by a keyed hash.
//!
//! An agent sends its whole history in every turn. Guardrails and recorded bodies recognise it by these hashes.

use super::rewrite_body::{RequestPart, rewrite_parts};
use super::text_fields::{Part, request_parts};
use crate::chat::request::ChatRequest;
use crate::translate::decode_client_request::decode_reworded;
use crate::translate::native_or_translated::NativeRequest;
use crate::wire::JsonBody;
use crate::wire::splice::{Insert, apply_edits};
use bytes::Bytes;
use highway::{HighwayHash, HighwayHasher, Key};
use std::ops::Range;
use std::sync::Arc;

/// A request with the hashes of its parts. A hash covers the owner, the part's field and its bytes.
#[derive(Clone)]
pub struct HashedRequest {
    body: JsonBody,
    key: Key,
    /// In the order in which a model reads them.
    parts: Arc<[(Range<usize>, u128)]>,
    /// Whether all edits so far were of texts within messages.
    is_only_reworded: bool,
}

impl HashedRequest {
    /// Hashes a request. A client that knew `secret` could give two texts the same hash.
    #[must_use]
    pub fn new(body: JsonBody, secret: [u64; 4], owner: &[u8]) -> Self {
        Self::keyed(body, Key(HighwayHasher::new(Key(secret)).hash256(owner)), |_| None)
    }

    /// Hashes another body of the same owner.
    #[must_use]
    pub fn with_body(&self, body: JsonBody) -> Self {
        Self { is_only_reworded: false, ..Self::keyed(body, self.key, |_| None) }
    }

    fn keyed(body: JsonBody, key: Key, known: impl Fn(usize) -> Option<u128>) -> Self {
        let parts = request_parts(body.root()).enumerate().map(|(index, part)| {
            (part.value.span(body.bytes()), known(index).unwrap_or_else(|| hash_of(key, &part)))
        });
        Self { parts: parts.collect(), body, key, is_only_reworded: true }
    }

    /// Returns the request.
    #[must_use]
    pub const fn body(&self) -> &JsonBody {
        &self.body
    }

    /// Returns the place and the hash of each part.
    #[must_use]
    pub fn parts(&self) -> &[(Range<usize>, u128)] {
        &self.parts
    }

    /// Takes the decoded form of the request that was first hashed, and returns that of this edited one. Returns `None`
    /// if it must be decoded in full.
    #[must_use]
    pub fn decode_from(
        &self,
        original: (&ChatRequest, &NativeRequest),
    ) -> Option<(ChatRequest, NativeRequest)> {
        self.is_only_reworded.then(|| decode_reworded(original, &self.body))?
    }

    /// Returns a secret number for a context, such as a version of some rules. The exclusive or with a part's hash
    /// identifies that part in that context.
    #[must_use]
    pub fn salt<'a>(&self, context: impl IntoIterator<Item = &'a [u8]>) -> u128 {
        let mut hasher = HighwayHasher::new(self.key);
        for item in context {
            hasher.append(&item.len().to_le_bytes());
            hasher.append(item);
        }
        // No part ends like this.
        hasher.append(&usize::MAX.to_le_bytes());
        finish(hasher)
    }

    /// Offers each part that is not skipped, and its hash, to `visit`, which returns whether it has edited the part.
    #[must_use]
    pub fn rewrite(
        &self,
        is_skipped: impl Fn(u128) -> bool,
        mut visit: impl FnMut(u128, RequestPart<'_, '_>) -> bool,
    ) -> Self {
        // Lookups in a large table miss the CPU's caches. In a loop of their own, those misses overlap.
        let mut is_kept: Vec<_> = self.parts.iter().map(|(_, hash)| is_skipped(*hash)).collect();
        let (mut places, mut is_only_reworded) = (self.parts.iter().zip(&mut is_kept), self.is_only_reworded);
        let body = rewrite_parts(&self.body, |part| {
            if let Some(((_, hash), is_kept @ false)) = places.next() {
                let is_message = part.is_message();
                *is_kept = !visit(*hash, part);
                is_only_reworded &= *is_kept || is_message;
            }
        });
        if !is_kept.contains(&false) {
            return self.clone();
        }
        // An edit is within one part, and leaves the others in their order.
        let known = |index: usize| is_kept.get(index)?.then(|| self.parts[index].1);
        Self { is_only_reworded, ..Self::keyed(body, self.key, known) }
    }

    /// Returns the body without some of its messages, instructions and tools. Its settings all stay.
    #[must_use]
    pub fn without(&self, is_left_out: impl Fn(u128) -> bool) -> Bytes {
        let hashes = self.parts.iter().map(|(_, hash)| *hash);
        let parts: Vec<_> = request_parts(self.body.root()).zip(hashes).collect();
        let edit = |field: &[(Part<'_>, u128)]| {
            let [first, last] =
                [field.first()?, field.last()?].map(|(it, _)| it.value.span(self.body.bytes()));
            let kept = field.iter().filter(|(part, hash)| part.is_setting() || !is_left_out(*hash));
            let kept = kept.map(|(part, _)| part.value.raw()).collect::<Vec<_>>().join(",");
            let is_null = kept.is_empty() && field[0].0.position.is_none();
            Some((first.start..last.end, if is_null { Insert::Literal("null") } else { Insert::Owned(kept) }))
        };
        let fields = parts.chunk_by(|_, (next, _)| next.position.is_some_and(|position| position > 0));
        apply_edits(self.body.bytes(), fields.filter_map(edit).collect())
    }
}

/// A part's field and whether it is an item of that field decide which of its strings are text.
fn hash_of(key: Key, Part { field, value, position }: &Part<'_>) -> u128 {
    let mut hasher = HighwayHasher::new(key);
    hasher.append(value.raw().as_bytes());
    hasher.append(field.name.as_bytes());
    hasher.append(&(2 * field.name.len() + usize::from(position.is_some())).to_le_bytes());
    finish(hasher)
}

fn finish(hasher: HighwayHasher) -> u128 {
    let [low, high] = hasher.finalize128();
    u128::from(high) << u64::BITS | u128::from(low)
}

#[cfg(test)]
mod tests {
    use super::super::text_filter_trait::WholeTexts;
    use super::*;

    const BODY: &str = r#"{"model":"m", "messages":[ "a", {"content":"b"}, "a" ], "system":"a", "user":"u"}"#;

    fn hashed(body: &'static str, owner: &str) -> HashedRequest {
        HashedRequest::new(JsonBody::new(body.into()), [1; 4], owner.as_bytes())
    }

    fn hashes(request: &HashedRequest) -> Vec<u128> {
        request.parts().iter().map(|(_, hash)| *hash).collect()
    }

    #[test]
    fn a_hash_depends_on_the_owner_and_the_field_but_not_on_the_position() {
        let [system, first, second, third, _model] = hashes(&hashed(BODY, "ann"))[..] else { panic!() };
        assert!(first == third && first != second && first != system);
        assert!(!hashes(&hashed(BODY, "bob")).contains(&first));
    }

    #[test]
    fn an_edited_request_has_the_parts_of_one_that_was_sent_so() {
        let mut filter =
            WholeTexts::new(|text: &str, out: &mut String| out.push_str(&text.replace('b', "long")));
        let edited = hashed(BODY, "ann").rewrite(|_| false, |_, part| part.rewrite(&mut filter));
        assert_eq!(edited.body().bytes(), &BODY.replace('b', "long"));
        assert_eq!(edited.parts(), edited.with_body(JsonBody::new(edited.body().bytes().clone())).parts());
    }

    #[test]
    fn only_edits_of_texts_within_messages_count_as_rewording() {
        let edited = |request: &HashedRequest, old| {
            let mut filter = WholeTexts::new(|text: &str, out: &mut String| *out += &text.replace(old, "c"));
            request.rewrite(|_| false, |_, part| part.rewrite(&mut filter))
        };
        let request = hashed(BODY, "ann");
        assert!(edited(&request, 'b').is_only_reworded);
        // The system prompt has this letter.
        assert!(!edited(&edited(&request, 'a'), 'b').is_only_reworded);
        assert!(!edited(&request.with_body(request.body().clone()), 'b').is_only_reworded);
    }

    #[test]
    fn parts_are_left_out_and_settings_stay() {
        let request = hashed(BODY, "ann");
        let rest = r#"{"model":"m", "messages":[ {"content":"b"} ], "system":null, "user":"u"}"#;
        assert_eq!(request.without(|hash| hash != hashes(&request)[2]), rest);
        assert_eq!(request.without(|_| true), rest.replace(r#"{"content":"b"}"#, ""));
    }
}
