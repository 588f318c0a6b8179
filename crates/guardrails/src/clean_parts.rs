//! Remembers the messages in which some rules have found nothing, so that a turn costs what is new in it.
//!
//! A message with a finding is screened in every turn. So no text and no finding is kept, and the result is the same
//! on a node that has not seen the conversation.

use crate::run_builtin_guardrails::Screen;
use highway::{HighwayHash, HighwayHasher, Key};
use quorate_dialect::content::{RequestPart, rewrite_parts};
use quorate_dialect::wire::JsonBody;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Four hashes each, which makes 4 MiB.
const ROWS: usize = 1 << 17;
/// A shorter part is screened about as fast as it is looked up.
const PART_BYTES_MIN: usize = 64;

/// The keyed hashes of clean parts, in a table of fixed size. A new one may displace any other in its row.
pub struct CleanParts {
    /// A client that knew it could give a secret the hash of a clean text.
    key: Key,
    rows: Box<[[AtomicU64; 4]]>,
}

impl CleanParts {
    /// Creates an empty table. The key must be random and secret.
    #[must_use]
    pub fn new(key: [u64; 4]) -> Self {
        Self { key: Key(key), rows: (0..ROWS).map(|_| Default::default()).collect() }
    }

    /// Forgets all parts.
    pub fn clear(&self) {
        self.rows.as_flattened().iter().for_each(|slot| slot.store(0, Relaxed));
    }

    /// Filters a request as [`quorate_dialect::content::rewrite_request`] does, and skips the parts that were clean
    /// before. `scope` must identify the request's owner and the version of each of the screen's rules.
    pub fn screen(&self, screen: &mut Screen, scope: &[u8], body: &JsonBody) -> JsonBody {
        let key = Key(HighwayHasher::new(self.key).hash256(scope));
        rewrite_parts(body, |part| {
            let Some([row, hash]) = (part.json().len() >= PART_BYTES_MIN).then(|| hash(key, &part)) else {
                part.rewrite(screen);
                return;
            };
            let (slots, n_before) = (&self.rows[row as usize % ROWS], screen.n_matches());
            // No hash is 0, which marks a free slot.
            let find = |hash| slots.iter().find(|slot| slot.load(Relaxed) == hash);
            if find(hash | 1).is_none() && !part.rewrite(screen) && screen.n_matches() == n_before {
                find(0).unwrap_or(&slots[(row >> 62) as usize]).store(hash | 1, Relaxed);
            }
        })
    }
}

fn hash(key: Key, part: &RequestPart<'_, '_>) -> [u64; 2] {
    let ((name, is_item), mut hasher) = (part.place(), HighwayHasher::new(key));
    hasher.append(part.json().as_bytes());
    hasher.append(name.as_bytes());
    hasher.append(&(2 * name.len() + usize::from(is_item)).to_le_bytes());
    hasher.finalize128()
}
