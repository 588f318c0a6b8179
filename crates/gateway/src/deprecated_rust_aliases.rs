//! Released names of renamed items.

use crate::error::{ErrorCode, RequestError, Retry, Source};
use crate::proxy_lifecycle::Proxy;
use http::StatusCode;
use quorate_dialect::wire::ErrorKind;
use std::sync::Arc;

impl Proxy {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `in_flight`")]
    #[must_use]
    pub fn under_way(&self) -> usize {
        self.in_flight()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `reject_queued`")]
    pub fn clear_the_line(&self) {
        self.reject_queued();
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `receive_gossip`")]
    pub async fn heed_notices(self: Arc<Self>) {
        self.receive_gossip().await;
    }
}

impl RequestError {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `classify`")]
    #[must_use]
    pub fn answer(&self) -> (StatusCode, ErrorKind, ErrorCode, Source, Retry) {
        self.classify()
    }
}
