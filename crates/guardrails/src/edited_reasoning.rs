//! Leaves out the signed reasoning that guardrails have changed, because its provider would reject the request.

use crate::placeholders::{Placeholders, tokens};
use bytes::Bytes;
use quorate_dialect::content::{RequestText, discard_reasoning};
use quorate_dialect::internal::HashedRequest;
use quorate_dialect::wire::JsonBody;
use std::collections::HashSet;

impl Placeholders {
    /// Returns a screened request without the reasoning that is no longer as the model wrote it.
    ///
    /// A block stays if screening only put back placeholders that the model had read before. Any other finding is
    /// one that the model wrote out. It cannot pass unscreened, because only the provider can check a signature.
    #[must_use]
    pub fn discard_edited_reasoning(&self, original: &[u8], screened: &Bytes) -> Bytes {
        if !has_signature(screened) {
            return screened.clone();
        }
        self.without_edited(RequestText::all_in(original), RequestText::all_in(screened), screened)
    }

    /// Does the same, and reads the texts only if a part with a signature has changed. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn discard_edited_reasoning_in(
        &self,
        original: &HashedRequest,
        screened: HashedRequest,
    ) -> HashedRequest {
        let (body, bytes) = (screened.body(), screened.body().bytes());
        let mut parts = screened.parts().iter().enumerate();
        if !parts.any(|(index, (span, hash))| {
            original.parts().get(index).is_none_or(|it| it.1 != *hash) && has_signature(&bytes[span.clone()])
        }) {
            return screened;
        }
        let kept = self.without_edited(
            RequestText::all_in_json(original.body()),
            RequestText::all_in_json(body),
            bytes,
        );
        if kept == bytes { screened } else { screened.with_body(JsonBody::new(kept)) }
    }

    fn without_edited(
        &self,
        originals: Vec<RequestText<'_>>,
        texts: Vec<RequestText<'_>>,
        screened: &Bytes,
    ) -> Bytes {
        let mut originals = originals.into_iter().filter_map(RequestText::signed);
        let mut read: HashSet<_> = self.inherited().iter().map(String::as_str).collect();
        let mut edited = Vec::new();
        for text in texts {
            let Some(reasoning) = text.signed() else {
                read.extend(tokens(text.json()).filter(|token| self.contains(token)));
                continue;
            };
            let original = originals.next().unwrap_or_default();
            let is_as_written = || {
                self.restore(&reasoning) == original
                    && tokens(&reasoning).all(|token| !self.contains(token) || read.contains(token))
            };
            if reasoning != original && !is_as_written() {
                edited.push(text);
            }
        }
        discard_reasoning(screened, &edited)
    }
}

fn has_signature(json: &[u8]) -> bool {
    memchr::memmem::find(json, br#""signature""#).is_some()
}
