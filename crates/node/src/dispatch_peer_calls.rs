//! Dispatches calls from other nodes to the cache, the record store or the report of encryption keys.

use crate::security::encryption_at_rest::{Encryption, QUESTION};
use quorate_cache::{Cache, is_cache_message};
use quorate_consensus::Replica;
use quorate_records::ClusterRecords;
use std::sync::Arc;

pub(crate) fn serve(
    replica: &Replica,
    cache: &Cache,
    records: Option<&Arc<ClusterRecords>>,
    encryption: &Arc<Encryption>,
) {
    // The replica must not keep itself alive through its handler.
    let (cache, records) = (Arc::downgrade(cache.cluster()), records.map(Arc::downgrade));
    let encryption = Arc::downgrade(encryption);
    replica.serve_calls(move |peer, message| {
        if message == QUESTION {
            return Some(Box::pin(std::future::ready(
                serde_json::to_vec(&encryption.upgrade()?.report()).ok()?,
            )));
        }
        if is_cache_message(&message) {
            let cache = cache.upgrade()?;
            return Some(Box::pin(async move { cache.serve(peer.get(), &message).await }));
        }
        let records = records.as_ref()?.upgrade()?;
        Some(Box::pin(async move { records.serve(peer.get(), message).await }))
    });
}
