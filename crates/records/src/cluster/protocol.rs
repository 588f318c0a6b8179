//! The messages between the stores of two nodes.
//!
//! A request is JSON, a newline, and for [`Request::Receive`] the bytes of a file. A reply is compressed JSON. It
//! travels in pieces, because it shares a connection with Raft's heartbeats. Each piece starts with a ticket for
//! [`Request::More`], which is zero on the last one.

use super::peer_and_database_traits::Peers;
use crate::query::{RecordQuery, SpendQuery};
use crate::store::Chunk;
use bytes::Bytes;
use parking_lot::Mutex;
use quorate_domain::LogTime;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(super) const PIECE_BYTES: usize = 256 << 10;
/// The most replies whose remaining pieces are kept. The oldest gives way.
const OPEN_REPLIES_MAX: usize = 16;
const COMPRESSION_LEVEL: i32 = 1;

/// `removed` names the removed and the drained nodes, for whose inherited records the receiver answers too.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Search { query: RecordQuery, removed: BTreeSet<u64>, scan_ms: Option<u64>, within_ms: u64 },
    ReportFromRecords { query: SpendQuery, removed: BTreeSet<u64>, within_ms: u64 },
    ReportFromTotals { query: SpendQuery, nodes: BTreeSet<u64> },
    KeyCosts { query: SpendQuery, nodes: BTreeSet<u64> },
    ReportOfKeys { query: SpendQuery, nodes: BTreeSet<u64>, keys: BTreeSet<u64> },
    Charges { budget: u64, from: LogTime, nodes: BTreeSet<u64>, within_ms: u64 },
    Bodies { node: u64, ended_at: LogTime, id: u64 },
    SpendFiles,
    Receive(Chunk),
    More { ticket: u64 },
    InLocalTime(Box<Self>),
}

impl Request {
    /// Wraps a report that needs local intervals, half hours or old hours. A release without them then rejects
    /// the request, where it would otherwise return wrong sums.
    pub(super) fn guarded(self, now: LogTime) -> Self {
        let is_local = match &self {
            Self::ReportFromRecords { query, .. } => !query.starts.is_empty(),
            Self::ReportFromTotals { query, .. }
            | Self::KeyCosts { query, .. }
            | Self::ReportOfKeys { query, .. } => !query.starts.is_empty() || !query.is_rounded(now),
            Self::Search { .. }
            | Self::Charges { .. }
            | Self::Bodies { .. }
            | Self::SpendFiles
            | Self::Receive(_)
            | Self::More { .. }
            | Self::InLocalTime(_) => false,
        };
        if is_local { Self::InLocalTime(Box::new(self)) } else { self }
    }
}

/// Splits a message into its request and its payload.
pub(super) fn decode_request(message: &[u8]) -> Result<(Request, &[u8]), String> {
    let end = memchr::memchr(b'\n', message).ok_or("a malformed request")?;
    let request = serde_json::from_slice(&message[..end])
        .map_err(|_| "it runs another release, which lacks this query")?;
    Ok((request, &message[end + 1..]))
}

pub(super) fn encode_reply<T: Serialize>(reply: &Result<T, String>) -> Bytes {
    let json = serde_json::to_vec(reply).unwrap_or_default();
    zstd::bulk::compress(&json, COMPRESSION_LEVEL).unwrap_or_default().into()
}

pub(super) fn decode_reply<T: DeserializeOwned>(reply: &[u8]) -> Result<T, String> {
    let json = zstd::decode_all(reply).map_err(|error| format!("its reply is unreadable: {error}"))?;
    serde_json::from_slice(&json).map_err(|error| format!("its reply is unreadable: {error}"))?
}

/// Sends a request to another node, and fetches every piece of the reply.
pub(super) async fn call(
    peers: &dyn Peers,
    node: u64,
    (request, payload): (&Request, &[u8]),
    timeout: Duration,
) -> Result<Bytes, String> {
    let encode = |request: &Request, payload: &[u8]| {
        [&serde_json::to_vec(request).unwrap_or_default(), b"\n".as_slice(), payload].concat()
    };
    let (mut message, mut reply) = (encode(request, payload), Vec::new());
    loop {
        let piece = peers.call(node, message, timeout).await?;
        let (ticket, bytes) =
            piece.split_first_chunk().ok_or("it dropped a reply, as it has too many queries")?;
        reply.extend_from_slice(bytes);
        match u64::from_le_bytes(*ticket) {
            0 => return Ok(reply.into()),
            ticket => message = encode(&Request::More { ticket }, &[]),
        }
    }
}

/// The replies of which pieces are still to be fetched.
#[derive(Default)]
pub(super) struct OpenReplies(Mutex<(u64, BTreeMap<u64, Bytes>)>);

impl OpenReplies {
    /// Returns the first piece of a reply, and keeps the rest.
    pub(super) fn first_piece(&self, mut reply: Bytes) -> Vec<u8> {
        let piece = reply.split_to(reply.len().min(PIECE_BYTES));
        let mut ticket = 0;
        if !reply.is_empty() {
            let (last_ticket, open) = &mut *self.0.lock();
            *last_ticket += 1;
            ticket = *last_ticket;
            open.insert(ticket, reply);
            if open.len() > OPEN_REPLIES_MAX {
                open.pop_first();
            }
        }
        [&ticket.to_le_bytes()[..], &piece].concat()
    }

    /// Returns the next piece of a reply, or nothing if the reply was dropped.
    pub(super) fn next_piece(&self, ticket: u64) -> Vec<u8> {
        let rest = self.0.lock().1.remove(&ticket);
        rest.map(|rest| self.first_piece(rest)).unwrap_or_default()
    }
}
