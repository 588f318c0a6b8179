//! Acknowledges the leader's heartbeats without waiting for the disk (G3, docs/adr/0010-freshness-lease.md).
//!
//! openraft responds to a heartbeat only when the vote and the entry that it names are synced. But the leader takes a successful
//! response only as a confirmation of its term, and never as progress of the log. The stored vote is enough for
//! that, as `tests/revocation_bound/heartbeat_round.rs` in the `lease` crate shows.

use crate::raft_runtime::Runtime;
use crate::raft_types::Types;
use crate::replica::shared_raft_handles::LocalNode;
use crate::store::LogStore;
use crate::transport::{AppendV1, Response};
use openraft::AsyncRuntime as _;
use openraft::raft::{AppendEntriesRequest, AppendResult};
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
    let confirmed: AppendResult<Types> = Ok(request.prev_log_id);
    // A task gives Raft the heartbeat even after this function has returned. It ends when Raft responds or stops.
    let raft = local.raft.clone();
    let mut append = Runtime::spawn(async move { raft.append_entries(request).await });
    let result = match tokio::time::timeout(RAFT_TIMEOUT, &mut append).await {
        Ok(result) => result,
        Err(_) if is_empty && log.has_voted_for(leader) => Ok(Ok(confirmed)),
        Err(_) => append.await,
    };
    match result {
        Ok(Ok(result)) => Response::Append(result.into()),
        Ok(Err(fatal)) => Response::Failed(fatal.to_string()),
        Err(_) => Response::Failed("raft has stopped".to_owned()),
    }
}
