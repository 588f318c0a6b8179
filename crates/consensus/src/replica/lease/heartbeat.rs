//! Acknowledges the leader's heartbeats without waiting for the disk (G3, docs/adr/0010-freshness-lease.md).
//!
//! openraft responds to a heartbeat only when all earlier writes are synced. But the leader takes a successful
//! response only as a confirmation of its term, and never as progress of the log. The stored vote is enough for
//! that, as `tests/revocation_bound/heartbeat_round.rs` in the `lease` crate shows.

use crate::raft_types::Types;
use crate::replica::shared_raft_handles::LocalNode;
use crate::store::LogStore;
use crate::transport::{AppendV1, Response};
use futures_util::StreamExt as _;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult};
use std::time::Duration;

/// How long openraft has to respond by itself. It reports a conflict at once, and the leader should learn of it.
const RAFT_TIMEOUT: Duration = Duration::from_millis(10);

/// Passes a heartbeat to Raft, and responds as soon as Raft or the stored vote allows.
pub(crate) async fn respond(local: &LocalNode, log: &LogStore, append: AppendV1) -> Response {
    let leader = append.leader();
    let Ok(request) = AppendEntriesRequest::<Types>::try_from(append) else {
        return Response::Failed("an entry cannot be read".to_owned());
    };
    let is_empty = request.entries.is_empty();
    let confirmed: StreamAppendResult<Types> = Ok(request.prev_log_id);
    // Raft gets the heartbeat even if this stream is dropped.
    let mut results = std::pin::pin!(local.raft.stream_append(futures_util::stream::iter([request])));
    let result = match tokio::time::timeout(RAFT_TIMEOUT, results.next()).await {
        Ok(result) => result,
        Err(_) if is_empty && log.has_voted_for(leader) => Some(Ok(confirmed)),
        Err(_) => results.next().await,
    };
    match result {
        Some(Ok(result)) => Response::Append(result.into()),
        Some(Err(fatal)) => Response::Failed(fatal.to_string()),
        None => Response::Failed("raft has stopped".to_owned()),
    }
}
