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
    #[inline]
    pub(super) fn add(&mut self, name: &[u8]) {
        let Some(bits) = bits(name) else { return self.0 = [u64::MAX; WORDS] };
        bits.into_iter().for_each(|(word, bit)| self.0[word] |= bit);
        if name.len() > ANY_URL.len() && name.ends_with(ANY_URL.as_bytes()) {
            self.add(ANY_URL.as_bytes());
        }
    }

    pub(super) fn may_have(&self, name: &str) -> bool {
        bits(name.as_bytes()).into_iter().flatten().all(|(word, bit)| self.0[word] & bit != 0)
    }
}

/// Returns the two bits of a name, each as a word's index and a mask, or `None` if the name has an escape.
#[inline]
fn bits(name: &[u8]) -> Option<[(usize, u64); 2]> {
    let step = |hash: u64, byte: &u8| (*byte != b'\\').then(|| hash.rotate_left(7) ^ u64::from(byte | 0x20));
    let hash = name.iter().try_fold(0, step)?.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    Some([hash >> 52, hash >> 40].map(|place| (place as usize / 64 % WORDS, 1 << (place % 64))))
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
