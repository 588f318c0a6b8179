//! `/v1/files`: files that a provider stores. They cost no tokens, and are charged to no budget.
//!
//! A batch input file is checked on upload, so that a batch cannot reach a model that its key may not use.

use super::choose_storage_provider::{storage_provider, usable_models};
use super::list_owned::list_own;
use super::owner_tag::{client_view, owner_tag, owner_tags};
use crate::endpoints::direct_call::{self, DirectRequest, PathParams, ProviderCall, encode_id};
use crate::error::{RequestError, excerpt};
use crate::pipeline::Services;
use crate::request::{response_from, stored_id_mapping};
use axum::extract::{Request, State};
use axum::response::Response;
use bytes::Bytes;
use http::Method;
use http::header::CONTENT_TYPE;
use quorate_catalog::StoredObjectKind;
use quorate_dialect::operations::{BatchLineError, rewrite_batch_file};
use quorate_dialect::wire::{Form, InvalidRequest, replace_ranges};
use quorate_domain::Name;
use std::sync::Arc;

/// The kinds of stored object that are files.
const FILE_KINDS: [StoredObjectKind; 2] = [StoredObjectKind::File, StoredObjectKind::Requests];

pub(super) async fn upload(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, upload_file).await
}

pub(super) async fn list(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, async |request| list_own(request, "files", &FILE_KINDS).await).await
}

pub(super) async fn show(
    State(services): State<Arc<Services>>,
    PathParams(id): PathParams<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |request| forward(request, Method::GET, &id).await).await
}

pub(super) async fn delete(
    State(services): State<Arc<Services>>,
    PathParams(id): PathParams<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |request| forward(request, Method::DELETE, &id).await).await
}

pub(super) async fn content(
    State(services): State<Arc<Services>>,
    PathParams(id): PathParams<String>,
    request: Request,
) -> Response {
    let content = async |request: &DirectRequest| {
        let file = request.unseal(&id, &FILE_KINDS)?;
        request.refuse_if_guarded([], "the content of a file")?;
        let call = ProviderCall::get(format!("files/{}/content", encode_id(&file.id)));
        call.send(request, &file.provider).await?.into_client_response().await
    };
    direct_call::serve(services, request, content).await
}

/// Calls the provider that stores the file with this sealed id.
async fn forward(request: &DirectRequest, method: Method, id: &str) -> Result<Response, RequestError> {
    let file = request.unseal(id, &FILE_KINDS)?;
    let call = ProviderCall::new(method, format!("files/{}", encode_id(&file.id)));
    send_and_show(request, &file.provider, call).await
}

/// Sends a call that returns a file object, and converts that for the client.
async fn send_and_show(
    request: &DirectRequest,
    provider: &Name,
    call: ProviderCall,
) -> Result<Response, RequestError> {
    match call.send(request, provider).await?.buffer().await {
        Ok((body, status, headers)) => {
            let body = client_view(request, &body, provider, &owner_tags(request));
            Ok(response_from(status, headers, body.into()))
        }
        Err(error) => error.into_result(),
    }
}

/// Uploads a file, with the owner tag as the prefix of its name.
async fn upload_file(request: &DirectRequest) -> Result<Response, RequestError> {
    request.refuse_if_guarded([], "an uploaded file")?;
    let provider = storage_provider(request)?;
    let content_type = request.headers.expose().get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let form = Form::parse(content_type.unwrap_or_default(), &request.body)?;
    let mut files = form.files();
    let (Some(file), None) = (files.next(), files.next()) else {
        return Err(InvalidRequest::Missing { field: "file" }.into());
    };
    let tag = owner_tag(request)?;
    let name_start = file.name.start..file.name.start;
    let mut changes = vec![(name_start, Bytes::from(format!("{tag}-")))];
    if form.text("purpose")?.ok_or(InvalidRequest::Missing { field: "purpose" })? == "batch" {
        let requests = upstream_batch_file(request, &provider, &request.body[file.content.clone()])?;
        changes.push((file.content, requests.into()));
    }
    let body = replace_ranges(&request.body, changes);
    let call =
        ProviderCall { body, is_client_body: true, ..ProviderCall::new(Method::POST, "files".to_owned()) };
    send_and_show(request, &provider, call).await
}

/// Rewrites the lines of a batch input file with this provider's model names and ids.
fn upstream_batch_file(
    request: &DirectRequest,
    provider: &Name,
    file: &[u8],
) -> Result<Vec<u8>, RequestError> {
    let open = |id: &str| {
        stored_id_mapping::open(&request.services.node, id, &request.key, &mut Some(provider.clone()))
    };
    rewrite_batch_file(file, |model| upstream_model(request, provider, model), open).map_err(|error| {
        match error {
            BatchLineError::Unreadable(error) => stored_id_mapping::open_error(error),
            BatchLineError::Model(error) => error,
        }
    })
}

/// Returns the provider's name for the model behind a route.
fn upstream_model(request: &DirectRequest, provider: &Name, model: &str) -> Result<String, RequestError> {
    let route = request.services.admission.keys.route(&request.key, model)?;
    request.refuse_if_guarded([&route.spec], "a batch")?;
    let catalog = request.services.node.catalog();
    let found = usable_models(request, &route.spec, &catalog)
        .into_iter()
        .find(|model| model.spec.provider == *provider);
    let found = found.ok_or_else(|| RequestError::ModelNotFound(excerpt(model)))?;
    let named = route.spec.without_prefix(model).and_then(|rest| found.spec.named(rest));
    Ok(named.as_ref().unwrap_or(&found.spec).upstream_model.as_str().to_owned())
}
