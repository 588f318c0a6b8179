//! `POST /v1beta/models/MODEL:METHOD`, and below `/v1`: Google's Gemini API has in its addresses what others have in their bodies.

use super::count::MayBeWrapped;
use super::{Proxy, door, native_call};
use crate::error::RequestError;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Response};
use http::header::ACCEPT;
use quorate_dialect::{Address, EmbedMethod, Operation, Surface};
use std::sync::Arc;

pub(super) async fn call(
    State(proxy): State<Arc<Proxy>>,
    path: Result<Path<String>, PathRejection>,
    mut request: Request,
) -> Response {
    // A path that is no text names no model.
    let path = path.map_or_else(|_| String::new(), |Path(path)| path);
    let (model, method) = path.rsplit_once(':').unwrap_or_default();
    let is_stream = method == "streamGenerateContent";
    request.extensions_mut().insert(Address { model: model.to_owned(), is_stream });
    match method {
        "generateContent" | "streamGenerateContent" => {
            let wants_array = is_stream && !wants_events(&request);
            let response = proxy.answer(Surface::Gemini, Operation::Chat, request).await;
            if wants_array { door::as_json_array(response) } else { response }
        }
        "countTokens" => {
            request.extensions_mut().insert(MayBeWrapped);
            proxy.count_tokens(Surface::Gemini, "totalTokens", request).await
        }
        "embedContent" => native_call::embed(proxy, EmbedMethod::Single, request).await,
        "batchEmbedContents" => native_call::embed(proxy, EmbedMethod::Batch, request).await,
        _ => door::told(Surface::Gemini, RequestError::UnknownUrl.into_response()).await,
    }
}

/// Checks whether the client asks for server-sent events. Otherwise Google streams one JSON array.
fn wants_events(request: &Request) -> bool {
    let mut parameters = request.uri().query().unwrap_or_default().split('&');
    let accepted = request.headers().get(ACCEPT).and_then(|value| value.to_str().ok());
    parameters
        .any(|parameter| ["alt=sse", "$alt=sse", "%24alt=sse"].iter().any(|sse| parameter.starts_with(sse)))
        || accepted.is_some_and(|types| types.contains("text/event-stream"))
}
