//! `/v1/batches`: requests that a provider answers by and by. The most they can cost is charged when the batch is created
//! (`docs/adr/0045-batches.md`).

use super::batch_bound::Tally;
use super::batch_reservation::Advance;
use crate::endpoints::direct_call::{self, Call, Named, Visit, in_address};
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::request::stored_ids;
use axum::extract::{Request, State};
use axum::response::Response;
use http::Method;
use quorate_catalog::DepositKind;
use quorate_dialect::{Batch, Surface, marked, opened};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Limits the batch files that are read back at once. A request of a few bytes makes the node buffer a whole file.
static BATCH_FILES: Semaphore = Semaphore::const_new(8);
/// Under this name a batch says whose it is.
const MARK: &str = "quorate_owner";
/// After waiting so long for the files of others, a client does better at another node.
const ROOM_WAIT: Duration = Duration::from_secs(10);

pub(super) async fn create(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, begun).await
}

pub(super) async fn list(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, async |visit| visit.list("batches", &[DepositKind::Batch]).await)
        .await
}

pub(super) async fn show(
    State(services): State<Arc<Services>>,
    Named(id): Named<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |visit| about(visit, Method::GET, &id, "").await).await
}

pub(super) async fn cancel(
    State(services): State<Arc<Services>>,
    Named(id): Named<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |visit| about(visit, Method::POST, &id, "/cancel").await)
        .await
}

async fn about(visit: &Visit, method: Method, id: &str, below: &str) -> Result<Response, RequestError> {
    let batch = visit.open(id, &[DepositKind::Batch])?;
    let path = format!("batches/{}{below}", in_address(&batch.id));
    visit.ask_by_own_ids(&batch.provider, Call::new(method, path)).await
}

/// Has a provider begin with a batch.
async fn begun(visit: &Visit) -> Result<Response, RequestError> {
    let batch = Batch::parse(&visit.body)?;
    // Only in these files the ids of what providers keep were opened.
    let file = visit.open(&batch.file, &[DepositKind::Requests])?;
    let open = |id: &str| (id == batch.file).then(|| file.id.clone());
    let body = opened(Surface::OpenAi, &visit.body, open).map_err(stored_ids::open_error)?;
    let body = vec![marked(&body, MARK, &visit.mark()?)];
    let content = Call { is_unread: true, ..Call::get(format!("files/{}/content", in_address(&file.id))) };
    let reading = room_for_a_file(&visit.services).await.ok_or(RequestError::NotReady)?;
    let tally = match visit.ask(&file.provider, content).await?.read().await {
        Ok((lines, ..)) => Tally::of(visit, &file.provider, &batch, &lines).await?,
        Err(not_read) => return not_read.told(),
    };
    drop(reading);
    let seal = Some(Arc::new(visit.sealer(&file.provider)) as _);
    let call = Call { body, seal, ..Call::new(Method::POST, "batches".to_owned()) };
    Advance::reserve(visit, &tally).await?.spend(&file.provider, call).await
}

/// Waits until one more file may be held in memory; `None` if that takes too long, or the node is to stop.
async fn room_for_a_file(services: &Services) -> Option<SemaphorePermit<'static>> {
    let closing = services.node.drain.stop_waiting();
    tokio::select! {
        biased;
        room = BATCH_FILES.acquire() => room.ok(),
        () = closing.cancelled() => None,
        () = tokio::time::sleep(ROOM_WAIT) => None,
    }
}
