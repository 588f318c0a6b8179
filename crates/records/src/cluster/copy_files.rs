//! Copies spend totals to every member, and a draining node's records to one of them.
//!
//! The heir answers queries from those records, and deletes them if their node serves again.

use super::node_service::{ClusterRecords, Versions};
use super::protocol::{PIECE_BYTES, Request};
use crate::store::{Chunk, FileId, FileName, SpendFile, Store};
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const COPY_INTERVAL: Duration = Duration::from_secs(2);
/// A member may have found a file damaged since it last listed its files.
const ROUNDS_PER_LISTING: u64 = 30;
/// A member that takes longer to list its files is taken to be down.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);
const PIECE_TIMEOUT: Duration = Duration::from_secs(8);
const HANDOVER_ATTEMPTS: usize = 3;
const HANDOVER_BACKOFF: Duration = Duration::from_millis(500);

impl ClusterRecords {
    /// Keeps copying new totals to the other members, until the future is dropped.
    pub async fn copy_totals(self: Arc<Self>) {
        for round in 1..=u64::MAX {
            if round % ROUNDS_PER_LISTING == 0 {
                self.peer_files.lock().await.clear();
                // By the clock, so that a restart does not begin with the same files again.
                self.store
                    .blocking(|store| store.verify_totals((store.clock.wall().millis() / 60_000) as usize))
                    .await;
            }
            self.copy_totals_once().await;
            tokio::time::sleep(COPY_INTERVAL).await;
        }
    }

    /// Sends each member the files that it lacks, of this node, of removed nodes and of itself. Returns the
    /// members that have them all now.
    pub async fn copy_totals_once(&self) -> BTreeSet<u64> {
        let (peers, removed, own) = (Arc::clone(&self.peers), self.peers.removed(), self.store.node);
        let update = move |store: &Store| {
            let is_serving = |node| peers.members().iter().any(|it| it.node == node && it.is_serving);
            store.update_members(peers.removed(), is_serving);
            store.spend_files()
        };
        let mut known = self.peer_files.lock().await;
        let files = self.store.blocking(update).await;
        let mut copies = Vec::new();
        for member in self.peers.members().into_iter().filter(|member| member.node != own) {
            let is_due =
                |file: &&SpendFile| [own, member.node].contains(&file.node) || removed.contains(&file.node);
            let due = files.iter().filter(is_due).copied().collect();
            copies.push(self.copy_to(member.node, known.remove(&member.node), due));
        }
        *known = join_all(copies).await.into_iter().flatten().collect();
        known.keys().copied().collect()
    }

    /// Returns the node and the files that it has now, or `None` after a failure.
    async fn copy_to(
        &self,
        node: u64,
        known: Option<Versions>,
        files: Vec<SpendFile>,
    ) -> Option<(u64, Versions)> {
        let copy = async {
            let is_listed = known.is_none();
            let mut known = match known {
                Some(known) => known,
                None => {
                    let listed: Vec<SpendFile> =
                        self.call(node, (&Request::SpendFiles, &[]), LIST_TIMEOUT).await?;
                    listed.iter().map(|file| (file.series(), file.version)).collect()
                }
            };
            // Days come after hours in the order of files, and matter more.
            // Only a fresh list shows which of its own files a node lacks.
            for file in files.into_iter().rev().filter(|file| is_listed || file.node != node) {
                if known.get(&file.series()).is_none_or(|version| *version < file.version) {
                    self.send_file(node, FileId { inherited_from: None, name: FileName::Spend(file) })
                        .await?;
                    known.insert(file.series(), file.version);
                }
            }
            Ok::<_, String>((node, known))
        };
        copy.await.inspect_err(|error| tracing::debug!(node, error, "cannot copy spend totals")).ok()
    }

    /// Hands this node's totals to all members, and its records to the next one that serves. The node must be
    /// draining, with no request in flight.
    pub async fn hand_over(&self) {
        self.store.blocking(Store::flush).await;
        // A member that needs no file would not be called, and so would seem reachable.
        self.peer_files.lock().await.clear();
        let reachable = self.copy_totals_once().await;
        let (files, own) = (self.store.blocking(Store::files_to_hand_over).await, self.store.node);
        if files.is_empty() {
            return;
        }
        let members = self.peers.members().into_iter();
        let heirs = members.filter(|it| it.is_serving && reachable.contains(&it.node)).map(|it| it.node);
        let mut heirs: Vec<_> = heirs.collect();
        heirs.sort_by_key(|node| (*node < own, *node));
        // One node gets all files, because a report counts only one heir of each node.
        for heir in heirs {
            match self.send_all(heir, &files).await {
                Ok(()) => return tracing::info!(heir, files = files.len(), "records are handed over"),
                Err(error) => tracing::warn!(heir, error, "cannot hand the records over to this node"),
            }
        }
        tracing::warn!("no other node can take this node's records: removing it would lose them");
    }

    async fn send_all(&self, node: u64, files: &[FileId]) -> Result<(), String> {
        for file in files {
            self.send_with_retries(node, *file).await?;
        }
        Ok(())
    }

    async fn send_with_retries(&self, node: u64, file: FileId) -> Result<(), String> {
        let mut attempts = 1..HANDOVER_ATTEMPTS;
        loop {
            let only_transfer = self.peer_files.lock().await;
            let sent = self.send_file(node, file).await;
            drop(only_transfer);
            if sent.is_ok() || attempts.next().is_none() {
                return sent;
            }
            tokio::time::sleep(HANDOVER_BACKOFF).await;
        }
    }

    async fn send_file(&self, node: u64, file: FileId) -> Result<(), String> {
        let read = self.store.blocking(move |store| store.read_file(file)).await;
        let Some((file, bytes)) = read.map_err(|error| error.to_string())? else { return Ok(()) };
        for offset in (0..bytes.len()).step_by(PIECE_BYTES) {
            let end = bytes.len().min(offset + PIECE_BYTES);
            let checksum = (end == bytes.len()).then(|| crc32fast::hash(&bytes));
            let FileId { inherited_from, name } = file;
            let request = Request::Receive(Chunk { name, inherited_from, offset: offset as u64, checksum });
            self.call::<()>(node, (&request, &bytes[offset..end]), PIECE_TIMEOUT).await?;
        }
        Ok(())
    }
}
