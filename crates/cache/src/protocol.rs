//! The messages between a node and the owner of a key.
//!
//! A message is a marker byte, a line of JSON, and the stored bodies of its entries.

use crate::entry::{Entry, Freshness, Head, Key};
use crate::semantic::{Advice, Lesson, Probe, Review, Rule};
use bytes::Bytes;
use quorate_domain::{MonoTime, Span};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// No JSON text starts with it, so these messages can share a handler with others.
const MARKER: u8 = 0xCA;
/// A message takes no further entries once it has this many bytes.
pub(crate) const BATCH_BYTES: usize = 256 << 10;

/// Entries travel beside a request or reply, in the order of its keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Gets an entry, or else claims the right to fill it.
    GetOrClaim(Key, Freshness),
    Get(Vec<Key>, Freshness),
    /// Stores entries, and releases their claims.
    Put(Vec<Key>),
    Renew(Vec<Key>),
    Release(Key),
    Search(Key, Probe, Rule),
    Learn(Key, Box<ReviewedLesson>),
}

/// A lesson with one more field, which earlier releases neither send nor read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ReviewedLesson {
    #[serde(flatten)]
    pub(crate) lesson: Lesson,
    pub(crate) review: Option<Review>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    /// Whether each key has an entry. It may stop before the last key, to stay small.
    Found(Vec<bool>),
    Claimed,
    /// Another node is filling the entry.
    Busy,
    Advice(Advice),
    Done,
}

#[derive(Serialize, Deserialize)]
struct EntryHeader {
    head: Arc<Head>,
    length: usize,
    is_compressed: bool,
    age: Span,
}

/// Returns whether a peer's message is for the cache.
#[must_use]
pub fn is_cache_message(message: &[u8]) -> bool {
    message.first() == Some(&MARKER)
}

pub(crate) fn encode(value: &impl Serialize, entries: &[Entry], now: MonoTime) -> Vec<u8> {
    let header = |entry: &Entry| EntryHeader {
        head: Arc::clone(&entry.head),
        length: entry.stored.len(),
        is_compressed: entry.is_compressed,
        age: entry.age(now),
    };
    let mut message = vec![MARKER];
    let headers: Vec<_> = entries.iter().map(header).collect();
    serde_json::to_writer(&mut message, &(value, headers))
        .expect("messages have no map keys or custom errors");
    message.push(b'\n');
    entries.iter().for_each(|entry| message.extend_from_slice(&entry.stored));
    message
}

/// Returns `None` for a message of a release that has other messages.
pub(crate) fn decode<T: DeserializeOwned>(message: &[u8], now: MonoTime) -> Option<(T, Vec<Entry>)> {
    let message = message.strip_prefix(&[MARKER])?;
    let (line, rest) = message.split_at(memchr::memchr(b'\n', message)?);
    let (value, headers): (T, Vec<EntryHeader>) = serde_json::from_slice(line).ok()?;
    let mut bodies = &rest[1..];
    let entry = |EntryHeader { head, length, is_compressed, age }| {
        let stored = Bytes::copy_from_slice(bodies.split_off(..length)?);
        Some(Entry { head, stored, is_compressed, age, since: now })
    };
    Some((value, headers.into_iter().map(entry).collect::<Option<_>>()?))
}
