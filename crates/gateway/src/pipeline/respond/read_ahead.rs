//! Keeps reading a stream while a guardrail's service is asked, so that its latency does not slow the provider.

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt as _;

const AHEAD_BYTES_MAX: usize = 1 << 20;

/// A stream, and what was read of it early.
pub(super) struct ReadAhead {
    body: Body,
    ahead: BytesMut,
    end: Option<Result<(), Aborted>>,
}

/// The request's task has aborted the stream.
#[derive(Clone, Copy)]
pub(super) struct Aborted;

impl ReadAhead {
    pub(super) fn new(body: Body) -> Self {
        Self { body, ahead: BytesMut::new(), end: None }
    }

    /// Returns the next chunk, or `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Aborted> {
        match self.end {
            _ if !self.ahead.is_empty() => Ok(Some(self.ahead.split().freeze())),
            Some(end) => end.map(|()| None),
            None => self.read().await,
        }
    }

    /// Awaits some work, and reads on meanwhile.
    pub(super) async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            let has_room = self.end.is_none() && self.ahead.len() < AHEAD_BYTES_MAX;
            tokio::select! {
                biased;
                result = &mut work => return result,
                chunk = self.read(), if has_room => {
                    self.ahead.extend_from_slice(&chunk.ok().flatten().unwrap_or_default());
                }
            }
        }
    }

    async fn read(&mut self) -> Result<Option<Bytes>, Aborted> {
        let end = match self.body.frame().await {
            Some(Ok(frame)) => return Ok(Some(frame.into_data().unwrap_or_default())),
            Some(Err(_)) => Err(Aborted),
            None => Ok(()),
        };
        self.end = Some(end);
        end.map(|()| None)
    }
}
