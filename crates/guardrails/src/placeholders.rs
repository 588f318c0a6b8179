//! The placeholders of one request, and the filter that restores their values in its response.

use quorate_dialect::content::Filter;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::{Bound, Range};

/// The longest text between brackets that counts as a placeholder or a mask.
const TOKEN_BYTES_MAX: usize = 96;

/// Values by placeholder, such as `[EMAIL_1]`. Numbers follow the order of first appearance, so the earlier turns
/// of a conversation keep theirs.
#[derive(Default)]
pub struct Placeholders {
    values: BTreeMap<String, String>,
    by_value: HashMap<String, String>,
    last_numbers: HashMap<String, u64>,
    /// The client's own texts of this form, which must not be restored to anything.
    taken: HashSet<String>,
}

/// A filter that replaces placeholders by their values.
pub struct Restorer<'a>(pub &'a Placeholders);

impl Placeholders {
    /// Starts the placeholders for a request with this body.
    #[must_use]
    pub fn for_request(body: &[u8]) -> Self {
        let tokens = memchr::memchr_iter(b'[', body).filter_map(|start| token_at(body, start));
        let tokens = tokens.map(|token| String::from_utf8_lossy(&body[token]).into_owned());
        Self { taken: tokens.filter(|token| token.contains('_')).collect(), ..Self::default() }
    }

    /// Returns whether there is nothing to restore.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Returns the placeholder of a value. The value may contain those of an earlier guardrail.
    pub(crate) fn of(&mut self, label: &str, value: &str) -> &str {
        if !self.by_value.contains_key(value) {
            let number = self.last_numbers.entry(label.to_owned()).or_default();
            let placeholder = loop {
                *number += 1;
                let placeholder = format!("[{label}_{number}]");
                if !self.taken.contains(&placeholder) {
                    break placeholder;
                }
            };
            let mut restored = String::new();
            Restorer(self).push(&mut String::new(), value, true, &mut restored);
            self.values.insert(placeholder.clone(), restored);
            self.by_value.insert(value.to_owned(), placeholder);
        }
        &self.by_value[value]
    }
}

/// Returns the range of the mask or placeholder that starts here, with its brackets.
pub(crate) fn token_at(text: &[u8], start: usize) -> Option<Range<usize>> {
    let inside = text[start..].strip_prefix(b"[")?.iter().take(TOKEN_BYTES_MAX);
    let length =
        inside.take_while(|it| it.is_ascii_uppercase() || it.is_ascii_digit() || **it == b'_').count();
    let is_token = text.get(start + 1)?.is_ascii_uppercase() && text.get(start + 1 + length) == Some(&b']');
    is_token.then_some(start..start + length + 2)
}

impl Filter for Restorer<'_> {
    /// The start of what may be a placeholder.
    type State = String;

    fn push(&mut self, held: &mut String, chunk: &str, is_end: bool, out: &mut String) {
        let text = std::mem::take(held) + chunk;
        let mut rest = text.as_str();
        while let Some(start) = rest.find('[') {
            out.push_str(&rest[..start]);
            rest = &rest[start..];
            // No placeholder starts with another, so only the two next to the text in order can fit it.
            let values = &self.0.values;
            let below = values.range::<str, _>((Bound::Unbounded, Bound::Included(rest))).next_back();
            let above = || values.range::<str, _>((Bound::Excluded(rest), Bound::Unbounded)).next();
            if let Some((placeholder, value)) =
                below.filter(|(placeholder, _)| rest.starts_with(*placeholder))
            {
                out.push_str(value);
                rest = &rest[placeholder.len()..];
            } else if !is_end && above().is_some_and(|(placeholder, _)| placeholder.starts_with(rest)) {
                return rest.clone_into(held);
            } else {
                out.push('[');
                rest = &rest[1..];
            }
        }
        out.push_str(rest);
    }
}
