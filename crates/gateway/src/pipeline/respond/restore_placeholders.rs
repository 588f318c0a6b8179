//! Puts the client's own values back in place of the placeholders in a response.

use crate::pipeline::run_input_guardrails::Pseudonyms;
use crate::request::{is_event_stream, streamed_body};
use axum::body::to_bytes;
use axum::response::Response;
use futures_util::StreamExt as _;
use futures_util::stream::unfold;
use quorate_dialect::ClientApi;
use quorate_dialect::content::{HiddenTurns, StreamRewriter, rewrite_response};
use quorate_guardrails::Restorer;

pub(super) async fn restore(api: ClientApi, mut pseudonyms: Pseudonyms, response: Response) -> Response {
    if !response.status().is_success() {
        return response;
    }
    let (mut head, body) = response.into_parts();
    head.headers.remove(http::header::CONTENT_LENGTH);
    if !is_event_stream(&head.headers) {
        let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
        if let Some(writer) = &mut pseudonyms.writer {
            writer.store(HiddenTurns::in_response(&body), &pseudonyms.placeholders).await;
        }
        let restored = rewrite_response(&body, &mut Restorer(&pseudonyms.placeholders));
        return Response::from_parts(head, restored.unwrap_or(body).into());
    }
    let start = Some((body.into_data_stream(), StreamRewriter::new(api), pseudonyms));
    let chunks = unfold(start, async |state| {
        let (mut chunks, mut rewriter, mut pseudonyms) = state?;
        let mut restorer = Restorer(&pseudonyms.placeholders);
        let Some(chunk) = chunks.next().await else { return Some((Ok(rewriter.close(&mut restorer)), None)) };
        let restored = chunk.map(|chunk| rewriter.feed(&mut restorer, &chunk));
        if let (Some(writer), Ok(events)) = (&mut pseudonyms.writer, &restored) {
            writer.store(HiddenTurns::in_events(events), &pseudonyms.placeholders).await;
        }
        Some((restored, Some((chunks, rewriter, pseudonyms))))
    });
    Response::from_parts(head, streamed_body(chunks.fuse()))
}
