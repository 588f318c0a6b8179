//! Lets a provider's request body share memory with the client's.
//!
//! A native request is the client's body with a few short edits, such as the model's name. Both are needed
//! for retries until the provider responds. Several stages edit a body, so the unchanged part is found by
//! comparing.

use bytes::Bytes;
use std::ops::Range;

/// A smaller copy takes less memory than its connection's buffers.
const BODY_BYTES_MIN: usize = 32 << 10;
/// How far edits may have moved the middle of a body.
const SHIFT_MAX: usize = 256;
/// Bodies are compared in blocks of this size.
const BLOCK_BYTES: usize = 1 << 10;

/// Returns `body` as three chunks, of which the second is a slice of `original`. Returns `None` if that saves
/// little.
pub(crate) fn share(body: &[u8], original: &Bytes) -> Option<[Bytes; 3]> {
    if body.len() < BODY_BYTES_MIN || body.as_ptr() == original.as_ptr() {
        return None;
    }
    let (common, start) = common_middle(body, original).filter(|(it, _)| it.len() > body.len() / 2)?;
    Some([
        Bytes::copy_from_slice(&body[..common.start]),
        original.slice(start..start + common.len()),
        Bytes::copy_from_slice(&body[common.end..]),
    ])
}

/// Returns the range around the middle of `body` that `original` has too, and where it starts there.
fn common_middle(body: &[u8], original: &[u8]) -> Option<(Range<usize>, usize)> {
    let middle = body.len() / 2;
    let (head, tail) = body.split_at(middle);
    let (original_head, original_tail) = (0..=SHIFT_MAX)
        .flat_map(|shift| [middle - shift, middle + shift])
        .filter_map(|at| original.split_at_checked(at))
        .find(|(_, rest)| rest.starts_with(&tail[..BLOCK_BYTES]))?;
    let before = equal_bytes(head.rchunks(BLOCK_BYTES).zip(original_head.rchunks(BLOCK_BYTES)));
    let after = equal_bytes(tail.chunks(BLOCK_BYTES).zip(original_tail.chunks(BLOCK_BYTES)));
    Some((middle - before..middle + after, original_head.len() - before))
}

fn equal_bytes<'a>(blocks: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> usize {
    blocks.take_while(|(one, other)| one == other).map(|(block, _)| block.len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn text(period: usize) -> String {
        (0..20_000).map(|number| format!("{} ", number % period)).collect()
    }

    #[test]
    fn edits_at_either_end_leave_at_most_a_block_of_the_conversation_copied_at_each() {
        let text = text(usize::MAX);
        let original = Bytes::from(format!("model {text} limit"));
        for (head, tail) in
            [("a longer model", "limit"), ("m", "limit"), ("model", "0"), ("usage, model", "0")]
        {
            let body = format!("{head} {text} {tail}");
            let chunks = share(body.as_bytes(), &original).unwrap();
            assert_eq!(chunks.concat(), body.as_bytes());
            assert!(original.as_ptr_range().contains(&chunks[1].as_ptr()));
            assert!(chunks[1].len() > text.len() - 2 * BLOCK_BYTES, "{head}, {tail}");
        }
    }

    #[test]
    fn a_short_an_unedited_and_an_unrelated_body_stay_whole() {
        let original = Bytes::from(text(7));
        assert_eq!(share(&original[14..1_000], &original), None);
        assert_eq!(share(&original, &original), None);
        assert_eq!(share(text(9).as_bytes(), &original), None);
        assert_eq!(share(&original, &Bytes::new()), None);
    }

    proptest! {
        /// Repetitive text also matches at the wrong shift.
        #[test]
        fn the_chunks_are_the_body_after_any_edits(
            period in prop_oneof![1..20_usize, Just(usize::MAX)],
            edits in vec((0..39_000_usize, 0..200_usize, vec(any::<u8>(), 0..200)), 0..4),
        ) {
            let original = Bytes::from(text(period));
            let mut body = original.to_vec();
            for (at, removed, inserted) in edits {
                body.splice(at..at + removed, inserted);
            }
            prop_assert!(share(&body, &original).is_none_or(|chunks| chunks.concat() == body));
        }
    }
}
