//! `GET` and `DELETE /v1/responses/ID`, `/input_items` and `/cancel`: what a provider keeps of an answer that it gave.

use crate::endpoints::direct_call::{self, Call, Named, Visit, in_address};
use crate::error::RequestError;
use crate::pipeline::Services;
use axum::extract::{Request, State};
use axum::response::Response;
use http::Method;
use quorate_catalog::DepositKind;
use std::sync::Arc;

pub(super) async fn show(
    State(services): State<Arc<Services>>,
    Named(id): Named<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |visit| about(visit, Method::GET, &id, "").await).await
}

pub(super) async fn delete(
    State(services): State<Arc<Services>>,
    Named(id): Named<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |visit| about(visit, Method::DELETE, &id, "").await).await
}

pub(super) async fn input_items(
    State(services): State<Arc<Services>>,
    Named(id): Named<String>,
    request: Request,
) -> Response {
    direct_call::serve(services, request, async |visit| about(visit, Method::GET, &id, "/input_items").await)
        .await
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
    let response = visit.open(id, &[DepositKind::Response])?;
    let path = format!("responses/{}{below}{}", in_address(&response.id), visit.query());
    visit.ask_by_own_ids(&response.provider, Call::new(method, path)).await
}
