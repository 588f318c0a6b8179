//! Sends a snapshot to a peer in chunks.
//!
//! openraft drops a running transfer whenever the leader's lease lapses, and asks for it again later. On a slow
//! link, the chunks themselves delay heartbeats that long. So an upload outlives the call that sends it.

use super::client::{Lane, Link, LinkError, PendingResponse};
use super::message::{Chunk, Request, Response};
use super::raft_failure::{Failure, unexpected};
use crate::raft_types::SnapshotMeta;
use crate::store::SnapshotFile;
use openraft::errors::NetworkError;
use std::time::Duration;

/// The time limit for one chunk.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// The size of a chunk. A heartbeat waits behind at most one chunk.
const CHUNK_BYTES: u64 = 256 << 10;

/// A snapshot, and how much of it has been sent.
#[derive(Debug)]
pub(super) struct SnapshotUpload {
    pub(super) meta: SnapshotMeta,
    file: SnapshotFile,
    transfer: u64,
    /// The number of bytes that have been queued, or `None` before the transfer has been announced.
    offset: Option<u64>,
    checksum: crc32fast::Hasher,
    /// The response to the last request, until it has arrived.
    pending: Option<PendingResponse>,
}

impl SnapshotUpload {
    pub(super) fn new(link: &Link, meta: SnapshotMeta, file: SnapshotFile) -> Self {
        Self {
            meta,
            file,
            transfer: link.next_id(),
            offset: None,
            checksum: crc32fast::Hasher::new(),
            pending: None,
        }
    }

    /// Sends the remaining chunks, and returns the transfer's id and checksum. If the future is dropped, the
    /// next call continues. After an error, the upload cannot continue.
    pub(super) async fn send_chunks(&mut self, link: &Link) -> Result<(u64, u32), Failure> {
        let timed_out = |_| LinkError::TimedOut { node: link.node(), within: CHUNK_TIMEOUT };
        while self.pending.is_some() || self.offset != Some(self.file.size) {
            tokio::time::timeout(CHUNK_TIMEOUT, self.step(link)).await.map_err(timed_out)??;
        }
        Ok((self.transfer, self.checksum.clone().finalize()))
    }

    /// Awaits the pending response, or else queues the next request. The state changes only after the wait.
    async fn step(&mut self, link: &Link) -> Result<(), Failure> {
        if let Some(pending) = &mut self.pending {
            let response = pending.await;
            self.pending = None;
            let response = response.unwrap_or(Err(LinkError::Broken { node: link.node() }))?;
            return matches!(response, Response::SnapshotProgress).ok_or_else(|| unexpected(&response));
        }
        let (transfer, size) = (self.transfer, self.file.size);
        let Some(offset) = self.offset else {
            self.pending = Some(link.send(Lane::Snapshot, &Request::SnapshotBegin { transfer, size }).await?);
            self.offset = Some(0);
            return Ok(());
        };
        let piece = self.file.bytes(offset, CHUNK_BYTES).map_err(|error| NetworkError::new(&error))?;
        let piece = Chunk(piece.into());
        let chunk = Request::SnapshotChunk { transfer, offset, piece: piece.clone() };
        self.pending = Some(link.send(Lane::Snapshot, &chunk).await?);
        self.checksum.update(&piece.0);
        self.offset = Some(offset + piece.0.len() as u64);
        Ok(())
    }
}
