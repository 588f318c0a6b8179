//! A Bloom filter of a body's field names. It spares a search of the whole body for a field that few requests have.

const WORDS: usize = 64;
/// Every name with this ending also counts as this name.
pub(crate) const ANY_URL: &str = "_url";

/// The names at all depths, without regard to ASCII case.
#[derive(Clone, Debug)]
pub(super) struct FieldNames([u64; WORDS]);

impl FieldNames {
    pub(super) const NONE: Self = Self([0; WORDS]);

    /// Adds a name as it is written. One with an escape could be any name.
    pub(super) fn add(&mut self, name: &[u8]) {
        if name.contains(&b'\\') {
            self.0 = [u64::MAX; WORDS];
        } else {
            self.add_plain(name);
        }
    }

    /// Adds a name that has no escape.
    #[inline]
    pub(super) fn add_plain(&mut self, name: &[u8]) {
        let mut set = |name| bits(name).into_iter().for_each(|(word, bit)| self.0[word] |= bit);
        set(name);
        if name.ends_with(ANY_URL.as_bytes()) {
            set(ANY_URL.as_bytes());
        }
    }

    pub(super) fn may_have(&self, name: &str) -> bool {
        bits(name.as_bytes()).into_iter().all(|(word, bit)| self.0[word] & bit != 0)
    }
}

/// Returns the two bits of a name, each as a word's index and a mask. Only its length and its ends count.
#[inline]
fn bits(name: &[u8]) -> [(usize, u64); 2] {
    const LOWER_CASE: u64 = u64::from_le_bytes([0x20; 8]);
    let ends = match name.first_chunk().zip(name.last_chunk()) {
        Some((first, last)) => {
            u64::from(u32::from_le_bytes(*first)) << 32 | u64::from(u32::from_le_bytes(*last))
        }
        None => name.iter().fold(0, |ends, byte| ends << 8 | u64::from(*byte)),
    };
    let hash = ((ends | LOWER_CASE) ^ name.len() as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    [hash >> 52, hash >> 40].map(|place| (place as usize / 64 % WORDS, 1 << (place % 64)))
}

#[cfg(test)]
mod tests {
    use crate::wire::JsonBody;

    #[test]
    fn names_are_found_at_any_depth_and_in_any_spelling_but_not_in_text() {
        let has = |json: &'static str, name| JsonBody::new(json.into()).may_have_field(name);
        for json in [r#"{"ttl":1}"#, r#"[{"a":{"TTL":1}}]"#, r#"{"\u0074tl":1}"#, "not JSON"] {
            assert!(has(json, "ttl"), "{json}");
        }
        assert!(!has(r#"{"a":"ttl","b":"{\"ttl\":1}"}"#, "ttl"));
        assert!(has(r#"{"video_url":{}}"#, super::ANY_URL) && !has(r#"{"url":""}"#, super::ANY_URL));
    }
}
