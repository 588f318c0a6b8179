//! `GET /snapshot`: downloads the replicated state as one file.
//!
//! The file is secret: it holds the pepper, stored credentials and the certificate authority's key.

use crate::auth::extractors::ConsistentReader;
use crate::error::AdminError;
use crate::state::Admin;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::header;
use std::convert::Infallible;
use std::sync::Arc;

/// The largest chunk written to the connection, which bounds what is buffered for a slow client.
const CHUNK_BYTES: usize = 256 * 1024;

/// Sends this replica's snapshot. Catches up first, unless the client asks for `?consistency=local`.
pub(crate) async fn download(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<Response, AdminError> {
    let parts = admin.replica()?.snapshot().await?;
    let size = parts.iter().map(Bytes::len).sum::<usize>();
    tracing::warn!(size, "sending a snapshot, which contains secrets, over the admin API");
    let body = Body::from_stream(futures_util::stream::iter(chunks(parts).map(Ok::<_, Infallible>)));
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
        (header::CONTENT_LENGTH, size.to_string()),
    ];
    Ok((headers, body).into_response())
}

fn chunks(parts: Vec<Bytes>) -> impl Iterator<Item = Bytes> {
    parts.into_iter().flat_map(|mut rest| {
        std::iter::from_fn(move || (!rest.is_empty()).then(|| rest.split_to(rest.len().min(CHUNK_BYTES))))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_are_bounded_and_lose_no_bytes() {
        let parts = vec![Bytes::from(vec![1; 3]), Bytes::new(), Bytes::from(vec![2; CHUNK_BYTES + 5])];
        let chunks: Vec<_> = chunks(parts.clone()).collect();
        assert_eq!(chunks.iter().map(Bytes::len).collect::<Vec<_>>(), [3, CHUNK_BYTES, 5]);
        assert_eq!(chunks.concat(), parts.concat());
    }
}
