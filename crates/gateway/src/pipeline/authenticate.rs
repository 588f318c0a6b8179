//! The stage that checks a request's key, reads its body, and checks the key again.

mod content_encoding;

use crate::admission::{Coverage, Keys};
use crate::error::RequestError;
use crate::request::Exchange;
use crate::request_caps_and_timeouts::Limits;
use crate::telemetry::Phase;
use axum::body::Body;
use axum::extract::Request;
use bytes::Bytes;
use content_encoding::Compression;
use http::HeaderMap;
use http::header::CONTENT_LENGTH;
use http::request::Parts;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use quorate_catalog::ApiKey;
use std::sync::Arc;
use std::time::Duration;

/// Enough for a body of the largest size at 5 Mbit/s.
const BODY_TIMEOUT: Duration = Duration::from_secs(120);
/// The limits for reading the body of a rejected request.
const DISCARD_BYTES_MAX: usize = 64 * 1_024;
const DISCARD_TIMEOUT: Duration = Duration::from_secs(1);

/// A request with a valid key, and its decompressed body.
pub(crate) struct Authenticated {
    pub(crate) key: Arc<ApiKey>,
    pub(crate) head: Parts,
    pub(crate) body: Bytes,
}

/// Authenticates a request and reads its body.
///
/// # Errors
/// The key is not valid, the node is not ready, the body is too large or unreadable, or a custom property is invalid.
pub(crate) async fn authenticate(
    keys: &Keys,
    limits: &Limits,
    exchange: &mut Exchange,
    request: Request,
) -> Result<Authenticated, RequestError> {
    let (head, body) = request.into_parts();
    let key = match keys.authenticate_new(&head.headers).await {
        Ok(key) => key,
        Err(error) => {
            discard(body).await;
            return Err(error);
        }
    };
    exchange.set_key(&key);
    exchange.end_phase(Phase::Authenticate);
    let body = read(&head.headers, body, limits.body_bytes_max).await?;
    exchange.end_phase(Phase::ReadBody);
    exchange.read_labels(&head.headers)?;
    // The upload may have been slow, and the key revoked meanwhile.
    let key = keys.recheck(&key, &head.headers, Coverage::Grants)?;
    Ok(Authenticated { key, head, body })
}

/// Reads a short body to its end. A response in the middle of the upload would cost the client its
/// connection, and fail the next request on it.
async fn discard(body: Body) {
    drop(tokio::time::timeout(DISCARD_TIMEOUT, Limited::new(body, DISCARD_BYTES_MAX).collect()).await);
}

async fn read(headers: &HeaderMap, body: Body, bytes_max: usize) -> Result<Bytes, RequestError> {
    let declared = headers.get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<usize>().ok());
    if declared.is_some_and(|length| length > bytes_max) {
        return Err(RequestError::TooLarge(bytes_max));
    }
    let compression = match Compression::of(headers) {
        Ok(compression) => compression,
        Err(unsupported) => {
            discard(body).await;
            return Err(unsupported);
        }
    };
    let body = match tokio::time::timeout(BODY_TIMEOUT, Limited::new(body, bytes_max).collect()).await {
        Ok(Ok(collected)) => collected.to_bytes(),
        Ok(Err(error)) if error.is::<LengthLimitError>() => return Err(RequestError::TooLarge(bytes_max)),
        Ok(Err(_)) | Err(_) => return Err(RequestError::UnreadableBody),
    };
    match compression {
        None => Ok(body),
        Some(compression) => compression.decode(body, bytes_max).await,
    }
}
