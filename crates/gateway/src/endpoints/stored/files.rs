//! `/v1/files`: files that a provider keeps. They cost no tokens, and are charged to no budget.
//!
//! A file of requests, which is to be a batch, is looked at when it comes: nobody asks a model in a batch that he could not ask otherwise.

use crate::endpoints::direct_call::{self, Call, Named, Visit, in_address};
use crate::error::{RequestError, excerpt};
use crate::pipeline::Services;
use crate::request::{response_from, stored_ids};
use axum::extract::{Request, State};
use axum::response::Response;
use bytes::Bytes;
use http::Method;
use http::header::CONTENT_TYPE;
use quorate_catalog::DepositKind;
use quorate_dialect::openai::{Form, InvalidRequest, replaced};
use quorate_dialect::{BadLine, requests};
use quorate_domain::Name;
use std::sync::Arc;

/// What is a file.
const FILES: [DepositKind; 2] = [DepositKind::File, DepositKind::Requests];

pub(super) async fn upload(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, kept).await
}

pub(super) async fn list(State(services): State<Arc<Services>>, request: Request) -> Response {
    direct_call::serve(services, request, async |visit| visit.list("files", &FILES).await).await
}

pub(super) async fn show(
    State(services): State<Arc<Services>>,
    Named(id): Named<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |visit| about(visit, Method::GET, &id).await).await
}

pub(super) async fn delete(
    State(services): State<Arc<Services>>,
    Named(id): Named<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |visit| about(visit, Method::DELETE, &id).await).await
}

pub(super) async fn content(
    State(services): State<Arc<Services>>,
    Named(id): Named<String>,
    request: Request,
) -> Response {
    let content = async |visit: &Visit| {
        let file = visit.open(&id, &FILES)?;
        let call = Call::get(format!("files/{}/content", in_address(&file.id)));
        visit.ask(&file.provider, call).await?.passed_on().await
    };
    direct_call::serve(services, request, content).await
}

async fn about(visit: &Visit, method: Method, id: &str) -> Result<Response, RequestError> {
    let file = visit.open(id, &FILES)?;
    let call = Call::new(method, format!("files/{}", in_address(&file.id)));
    shown(visit, &file.provider, call).await
}

/// Asks about a file, and shows the answer as its owner is to see it.
async fn shown(visit: &Visit, holder: &Name, call: Call) -> Result<Response, RequestError> {
    match visit.ask(holder, call).await?.read().await {
        Ok((body, status, headers)) => {
            let body = visit.shown_text(&body, holder, &visit.mark()?);
            Ok(response_from(status, headers, body.into()))
        }
        Err(not_read) => not_read.told(),
    }
}

/// Gives a provider a file to keep, under a name that says whose it is.
async fn kept(visit: &Visit) -> Result<Response, RequestError> {
    let holder = visit.holder()?;
    let content_type = visit.head.expose().get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let form = Form::parse(content_type.unwrap_or_default(), &visit.body)?;
    let mut files = form.files();
    let (Some(file), None) = (files.next(), files.next()) else {
        return Err(InvalidRequest::Missing { field: "file" }.into());
    };
    let mark = visit.mark()?;
    let name = file.name.start..file.name.start;
    let mut changes = vec![(name, Bytes::from(format!("{mark}-")))];
    if form.text("purpose")?.ok_or(InvalidRequest::Missing { field: "purpose" })? == "batch" {
        let requests = requests_for(visit, &holder, &visit.body[file.content.clone()])?;
        changes.push((file.content, requests.into()));
    }
    let body = replaced(&visit.body, changes);
    let call = Call { body, is_callers: true, ..Call::new(Method::POST, "files".to_owned()) };
    shown(visit, &holder, call).await
}

/// The requests of a file, as this provider is to have them.
fn requests_for(visit: &Visit, holder: &Name, file: &[u8]) -> Result<Vec<u8>, RequestError> {
    let open = |id: &str| stored_ids::open(&visit.services.node, id, &visit.key, &mut Some(holder.clone()));
    requests(file, |model| upstream_model(visit, holder, model), open).map_err(|why| match why {
        BadLine::Unreadable(why) => stored_ids::open_error(why),
        BadLine::Model(refused) => refused,
    })
}

/// What the provider calls the model behind a route.
fn upstream_model(visit: &Visit, holder: &Name, model: &str) -> Result<String, RequestError> {
    let route = visit.services.admission.keys.route(&visit.key, model)?;
    let catalog = visit.services.node.catalog();
    let found = visit.models(&route.spec, &catalog).into_iter().find(|model| model.spec.provider == *holder);
    let found = found.ok_or_else(|| RequestError::ModelNotFound(excerpt(model)))?;
    let named = route.spec.rest_of(model).and_then(|rest| found.spec.named(rest));
    Ok(named.as_ref().unwrap_or(&found.spec).upstream_model.as_str().to_owned())
}
