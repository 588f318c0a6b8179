//! `/v1/batches`: requests that a provider processes asynchronously. Their maximum cost is charged when the
//! batch is created (`docs/adr/0045-batches.md`).

use super::batch_cost_bound::BatchBound;
use super::batch_reservation::BatchReservation;
use super::list_owned::list_own;
use super::owner_tag::owner_tag;
use crate::endpoints::direct_call::{self, DirectRequest, PathParams, ProviderCall, encode_id};
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::request::stored_id_mapping;
use axum::extract::{Request, State};
use axum::response::Response;
use http::Method;
use quorate_catalog::StoredObjectKind;
use quorate_dialect::ClientApi;
use quorate_dialect::operations::{Batch, add_batch_metadata, unseal_ids};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Limits the batch files that are read back at once. A request of a few bytes makes the node buffer a whole
/// file.
static BATCH_FILES: Semaphore = Semaphore::const_new(8);
/// The metadata field that holds a batch's owner tag.
const OWNER_FIELD: &str = "quorate_owner";
/// The longest wait for a permit of [`BATCH_FILES`]. After that, the client should try another node.
const FILE_PERMIT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn create(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, create_batch).await
}

pub(super) async fn list(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, async |request| {
        list_own(request, "batches", &[StoredObjectKind::Batch]).await
    })
    .await
}

pub(super) async fn show(
    State(services): State<Arc<Services>>,
    PathParams(id): PathParams<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |request| forward(request, Method::GET, &id, "").await).await
}

pub(super) async fn cancel(
    State(services): State<Arc<Services>>,
    PathParams(id): PathParams<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |request| {
        forward(request, Method::POST, &id, "/cancel").await
    })
    .await
}

/// Calls the provider that runs the batch with this sealed id.
async fn forward(
    request: &DirectRequest,
    method: Method,
    id: &str,
    suffix: &str,
) -> Result<Response, RequestError> {
    let batch = request.unseal(id, &[StoredObjectKind::Batch])?;
    let path = format!("batches/{}{suffix}", encode_id(&batch.id));
    ProviderCall::new(method, path).send_and_seal(request, &batch.provider).await
}

/// Reads the input file back from the provider, reserves its maximum cost, and creates the batch.
async fn create_batch(request: &DirectRequest) -> Result<Response, RequestError> {
    request.refuse_if_guarded([], "a batch")?;
    let batch = Batch::parse(&request.body)?;
    // Only files uploaded for a batch had the stored-object ids in their lines checked and unsealed.
    let file = request.unseal(&batch.file, &[StoredObjectKind::Requests])?;
    let open = |id: &str| (id == batch.file).then(|| file.id.clone());
    let body = unseal_ids(ClientApi::OpenAi, &request.body, open).map_err(stored_id_mapping::open_error)?;
    let body = vec![add_batch_metadata(&body, OWNER_FIELD, &owner_tag(request)?)];
    let content = ProviderCall {
        is_opaque: true,
        ..ProviderCall::get(format!("files/{}/content", encode_id(&file.id)))
    };
    let permit = acquire_file_permit(&request.services).await.ok_or(RequestError::NotReady)?;
    let bound = match content.send(request, &file.provider).await?.buffer().await {
        Ok((lines, ..)) => BatchBound::of_file(request, &file.provider, &batch, &lines).await?,
        Err(error) => return error.into_result(),
    };
    drop(permit);
    let seal = Some(Arc::new(request.sealer(&file.provider)) as _);
    let call = ProviderCall { body, seal, ..ProviderCall::new(Method::POST, "batches".to_owned()) };
    BatchReservation::reserve(request, &bound).await?.send(&file.provider, call).await
}

/// Waits until one more file may be buffered. Returns `None` on a timeout, or if the node is shutting down.
async fn acquire_file_permit(services: &Services) -> Option<SemaphorePermit<'static>> {
    let stop_waiting = services.node.drain.stop_waiting();
    tokio::select! {
        biased;
        permit = BATCH_FILES.acquire() => permit.ok(),
        () = stop_waiting.cancelled() => None,
        () = tokio::time::sleep(FILE_PERMIT_TIMEOUT) => None,
    }
}
