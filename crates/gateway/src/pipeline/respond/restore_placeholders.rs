//! Puts the client's own values back in place of the placeholders in a response.

use crate::request::{is_event_stream, streamed_body};
use axum::body::to_bytes;
use axum::response::Response;
use futures_util::StreamExt as _;
use futures_util::stream::unfold;
use quorate_dialect::ClientApi;
use quorate_dialect::content::{StreamRewriter, rewrite_response};
use quorate_guardrails::{Placeholders, Restorer};

pub(super) async fn restore(api: ClientApi, placeholders: Placeholders, response: Response) -> Response {
    if placeholders.is_empty() || !response.status().is_success() {
        return response;
    }
    let (mut head, body) = response.into_parts();
    head.headers.remove(http::header::CONTENT_LENGTH);
    if !is_event_stream(&head.headers) {
        let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
        return Response::from_parts(
            head,
            rewrite_response(&body, &mut Restorer(&placeholders)).unwrap_or(body).into(),
        );
    }
    let start = Some((body.into_data_stream(), StreamRewriter::new(api), placeholders));
    let chunks = unfold(start, async |state| {
        let (mut chunks, mut rewriter, placeholders) = state?;
        let mut restorer = Restorer(&placeholders);
        match chunks.next().await {
            Some(chunk) => {
                let restored = chunk.map(|chunk| rewriter.feed(&mut restorer, &chunk));
                Some((restored, Some((chunks, rewriter, placeholders))))
            }
            None => Some((Ok(rewriter.close(&mut restorer)), None)),
        }
    });
    Response::from_parts(head, streamed_body(chunks.fuse()))
}
