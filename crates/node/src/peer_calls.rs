//! Passes the calls of other nodes to the cache or to the record store.

use quorate_cache::{Cache, is_cache_message};
use quorate_consensus::Replica;
use quorate_records::ClusterRecords;
use std::sync::Arc;

pub(crate) fn serve(replica: &Replica, cache: &Cache, records: Option<&Arc<ClusterRecords>>) {
    // The replica must not keep itself alive through its handler.
    let (cache, records) = (Arc::downgrade(cache.cluster()), records.map(Arc::downgrade));
    replica.serve_calls(move |peer, message| {
        if is_cache_message(&message) {
            let cache = cache.upgrade()?;
            return Some(Box::pin(async move { cache.serve(peer.get(), &message).await }));
        }
        let records = records.as_ref()?.upgrade()?;
        Some(Box::pin(async move { records.serve(peer.get(), message).await }))
    });
}
