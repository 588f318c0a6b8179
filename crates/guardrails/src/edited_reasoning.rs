//! Leaves out the signed reasoning that guardrails have changed, because its provider would reject the request.

use crate::placeholders::{Placeholders, tokens};
use bytes::Bytes;
use quorate_dialect::content::{RequestText, discard_reasoning};
use std::collections::HashSet;

impl Placeholders {
    /// Returns a screened request without the reasoning that is no longer as the model wrote it.
    ///
    /// A block stays if screening only put back placeholders that the model had read before. Any other finding is
    /// one that the model wrote out. It cannot pass unscreened, because only the provider can check a signature.
    #[must_use]
    pub fn discard_edited_reasoning(&self, original: &[u8], screened: &Bytes) -> Bytes {
        if memchr::memmem::find(screened, br#""signature""#).is_none() {
            return screened.clone();
        }
        let mut originals = RequestText::all_in(original).into_iter().filter_map(RequestText::signed);
        let mut read: HashSet<_> = self.inherited().iter().map(String::as_str).collect();
        let mut edited = Vec::new();
        for text in RequestText::all_in(screened) {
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
