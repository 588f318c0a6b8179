//! `GET /v1/key`: the caller's own limits, spend and models.

use crate::error::RequestError;
use crate::pipeline::{Accepted, Services, accept, authenticate, finish};
use crate::request::Kind;
use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use quorate_dialect::ClientApi;
use std::sync::Arc;

pub(super) async fn show(State(services): State<Arc<Services>>, request: Request) -> Response {
    let Services { node, limits, admission, key_reports, .. } = &*services;
    let Accepted { mut exchange, responder, request } = accept(node, Kind::Local, ClientApi::OpenAi, request);
    let result = async {
        let key = authenticate(&admission.keys, limits, &mut exchange, request?).await?.key;
        Ok::<_, RequestError>(
            Json(key_reports.render(&*node.replica, &*node.clock, &key).await).into_response(),
        )
    };
    let outcome = result.await.into();
    responder.respond(finish(exchange, outcome)).await
}
