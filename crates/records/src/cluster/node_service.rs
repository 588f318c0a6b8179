//! Serves the requests of any node, this one included, from the local store.

use super::peer_and_database_traits::{ExternalStore, Peers};
use super::protocol::{self, OpenReplies, Request, encode_reply};
use crate::spend::Period;
use crate::store::Store;
use bytes::Bytes;
use quorate_domain::{MonoTime, Span};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, Semaphore};

/// The most queries that read this node's files at once. Others queue.
const QUERIES_MAX: usize = 2;

/// The version of each spend file that a node has, by series.
pub(super) type Versions = BTreeMap<(Period, u64, u64), u64>;

/// The records of the whole cluster, as one node reaches them.
pub struct ClusterRecords {
    pub(super) store: Arc<Store>,
    pub(super) peers: Arc<dyn Peers>,
    /// The spend files that each peer is known to have. Its lock also keeps transfers one at a time.
    pub(super) peer_files: AsyncMutex<BTreeMap<u64, Versions>>,
    external: Option<Arc<dyn ExternalStore>>,
    replies: OpenReplies,
    queries: Arc<Semaphore>,
}

impl ClusterRecords {
    /// Creates the service. Its owner must pass messages of peers to [`Self::serve`], and run [`Self::copy_totals`].
    #[must_use]
    pub fn new(
        store: Arc<Store>,
        peers: Arc<dyn Peers>,
        external: Option<Arc<dyn ExternalStore>>,
    ) -> Arc<Self> {
        let (replies, queries) = (OpenReplies::default(), Arc::new(Semaphore::new(QUERIES_MAX)));
        Arc::new(Self { store, peers, peer_files: AsyncMutex::default(), external, replies, queries })
    }

    /// Returns this node's store.
    #[must_use]
    pub const fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// Returns the database that can answer queries in place of the nodes.
    #[must_use]
    pub fn external(&self) -> Option<&dyn ExternalStore> {
        self.external.as_deref()
    }

    /// Returns the reply to a peer's message.
    pub async fn serve(&self, from: u64, message: Vec<u8>) -> Vec<u8> {
        let reply = match protocol::decode_request(&message) {
            Ok((Request::More { ticket }, _)) => return self.replies.next_piece(ticket),
            Ok((request, payload)) => self.execute(from, request, payload.to_vec()).await,
            Err(error) => encode_reply::<()>(&Err(error)),
        };
        self.replies.first_piece(reply)
    }

    /// Sends a request to a member, which may be this node.
    pub(super) async fn call<T: DeserializeOwned + Send + 'static>(
        &self,
        node: u64,
        (request, payload): (&Request, &[u8]),
        timeout: Duration,
    ) -> Result<T, String> {
        let reply = async {
            if node == self.store.node {
                return Ok(self.execute(node, request.clone(), payload.to_vec()).await);
            }
            protocol::call(&*self.peers, node, (request, payload), timeout).await
        };
        let late = |_| format!("it did not respond within {} ms", timeout.as_millis());
        let reply = tokio::time::timeout(timeout, reply).await.map_err(late)??;
        self.store.blocking(move |_| protocol::decode_reply(&reply)).await
    }

    async fn execute(&self, from: u64, request: Request, payload: Vec<u8>) -> Bytes {
        let request = if let Request::InLocalTime(inner) = request { *inner } else { request };
        let arrived = self.store.clock.mono();
        let deadline = move |within_ms| arrived.plus(Span::from_millis(within_ms));
        let is_query = !matches!(request, Request::SpendFiles | Request::Receive(_));
        let permit = if is_query { Arc::clone(&self.queries).acquire_owned().await.ok() } else { None };
        let is_serving = self.peers.members().iter().any(|member| member.node == from && member.is_serving);
        let work = move |store: &Store| {
            let _permit = permit;
            match request {
                Request::Search { query, removed, scan_ms, within_ms } => {
                    let pause = scan_ms.map_or(MonoTime::NEVER, deadline);
                    encode_reply(&Ok(store.search(&query, &removed, pause, deadline(within_ms))))
                }
                Request::ReportFromRecords { query, removed, within_ms } => {
                    encode_reply(&Ok(store.report_from_records(&query, &removed, deadline(within_ms))))
                }
                Request::ReportFromTotals { query, nodes } => {
                    encode_reply(&Ok(store.report_from_totals(&query, &nodes)))
                }
                Request::KeyCosts { query, nodes } => encode_reply(&Ok(store.key_costs(&query, &nodes))),
                Request::ReportOfKeys { query, nodes, keys } => {
                    encode_reply(&Ok(store.report_of_keys(&query, &nodes, &keys)))
                }
                Request::Charges { budget, from, nodes, within_ms } => {
                    encode_reply(&Ok(store.charges((budget, from), &nodes, deadline(within_ms))))
                }
                Request::Bodies { node, ended_at, id } => encode_reply(&Ok(store.bodies(node, ended_at, id))),
                Request::SpendFiles => encode_reply(&Ok(store.spend_files())),
                // This node would delete the file again at once.
                Request::Receive(chunk) if is_serving && !chunk.is_spend() => {
                    encode_reply::<()>(&Err("it has not seen the drain yet".to_owned()))
                }
                Request::Receive(chunk) => {
                    encode_reply(&store.receive(from, chunk, &payload).map_err(|error| error.to_string()))
                }
                Request::More { .. } | Request::InLocalTime(_) => {
                    encode_reply::<()>(&Err("a malformed request".to_owned()))
                }
            }
        };
        self.store.blocking(work).await
    }
}
