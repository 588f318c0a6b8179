//! The keys and entries of the cache.

use bytes::Bytes;
use quorate_catalog::CacheOrigin;
use quorate_domain::{MonoTime, Span};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::sync::Arc;

/// A larger body is compressed. Streams repeat most of each event.
const COMPRESSED_FROM_BYTES: usize = 16 << 10;
/// The largest body after compression. It travels in one message on the connection that Raft uses too.
const STORED_BYTES_MAX: usize = 512 << 10;
/// The memory of an entry besides its body: its head, its key, the cache's own nodes and the allocator's rounding.
const OVERHEAD_BYTES: usize = 1_408;

/// The hash of everything that determines a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Key([u64; 4]);

/// What is known about a cached response besides its body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The request that produced it.
    pub origin: CacheOrigin,
    /// How long it may be served.
    pub ttl: Span,
    /// What it cost, and so what each hit saves.
    pub cost_nano_usd: u64,
    /// The headers to replay.
    pub headers: Vec<(String, String)>,
}

/// A cached response. Cloning it copies nothing.
#[derive(Clone, Debug)]
pub struct Entry {
    pub(crate) head: Arc<Head>,
    pub(crate) stored: Bytes,
    pub(crate) is_compressed: bool,
    /// Its age at `since`, by this node's clock. Nodes exchange ages, so their clocks need not agree.
    pub(crate) age: Span,
    pub(crate) since: MonoTime,
}

/// The entries that a request accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Freshness {
    /// The greatest age.
    pub age_max: Span,
}

impl Key {
    /// Hashes a list of parts.
    #[must_use]
    pub fn of<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Self {
        let mut hasher = Sha256::new();
        for part in parts {
            hasher.update((part.len() as u64).to_le_bytes());
            hasher.update(part);
        }
        Self::from_bytes(&hasher.finalize().into())
    }

    pub(crate) fn from_bytes(digest: &[u8; 32]) -> Self {
        Self(std::array::from_fn(|index| u64::from_le_bytes(digest.as_chunks().0[index])))
    }

    pub(crate) fn to_bytes(self) -> Vec<u8> {
        self.0.map(u64::to_le_bytes).concat()
    }

    /// Derives a key from this one and further parts.
    #[must_use]
    pub fn with(self, parts: &[&[u8]]) -> Self {
        let own = self.0.map(u64::to_le_bytes);
        Self::of([own.as_flattened()].into_iter().chain(parts.iter().copied()))
    }

    /// Returns 64 of its bits.
    #[must_use]
    pub const fn short(self) -> u64 {
        self.0[0]
    }
}

impl Entry {
    /// The largest body before compression.
    pub const BODY_BYTES_MAX: usize = 8 << 20;

    /// Creates an entry with a copy of the body. Returns `None` if the body is too large.
    #[must_use]
    pub fn new(head: Arc<Head>, body: &[u8], now: MonoTime) -> Option<Self> {
        (body.len() <= Self::BODY_BYTES_MAX).then_some(())?;
        let compressed =
            (body.len() >= COMPRESSED_FROM_BYTES).then(|| zstd::bulk::compress(body, 1).ok()).flatten();
        // The copy has no spare capacity, so its length is its memory.
        let stored = Some(compressed.as_deref().unwrap_or(body)).filter(|it| it.len() <= STORED_BYTES_MAX)?;
        let (stored, is_compressed) = (Bytes::copy_from_slice(stored), compressed.is_some());
        Some(Self { head, stored, is_compressed, age: Span::from_millis(0), since: now })
    }

    /// Returns what is known besides the body.
    #[must_use]
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Returns the body, or `None` if it is damaged.
    #[must_use]
    pub fn body(&self) -> Option<Bytes> {
        if self.is_compressed {
            zstd::decode_all(&*self.stored).ok().map(Bytes::from)
        } else {
            Some(self.stored.clone())
        }
    }

    /// Returns the time since it was stored.
    #[must_use]
    pub fn age(&self, now: MonoTime) -> Span {
        Span::from_millis(self.age.millis().saturating_add(Span::of(now.since(self.since)).millis()))
    }

    pub(crate) fn is_fresh(&self, freshness: Freshness, now: MonoTime) -> bool {
        self.age(now) <= self.head.ttl.min(freshness.age_max)
    }

    pub(crate) fn bytes(&self) -> usize {
        let headers = self.head.headers.iter().map(|(name, value)| name.len() + value.len());
        self.stored.len() + headers.sum::<usize>() + OVERHEAD_BYTES
    }
}

impl Freshness {
    /// Accepts every entry that has not expired.
    pub const ANY: Self = Self { age_max: Span::FOREVER };
}

/// Scrambles the bits of a number, as `SplitMix64` does.
pub(crate) const fn mix(number: u64) -> u64 {
    let number = number.wrapping_add(0x9E37_79B9_7F4A_7C15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    number ^ (number >> 31)
}
