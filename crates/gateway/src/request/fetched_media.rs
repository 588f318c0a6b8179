//! The media that the gateway has fetched for a request.

use crate::error::MediaError;
use crate::memory_budget::MemoryClaim;
use bytes::Bytes;
use quorate_catalog::MediaHost;
use quorate_dialect::content::Media;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Mutex;

/// A request's media. Its hedge and its shadow share the downloads.
#[derive(Clone, Default)]
pub(crate) struct FetchedMedia {
    /// The body with the client's URLs, while the request has their content instead.
    pub(crate) linked_body: Option<Bytes>,
    pub(crate) downloads: Arc<Mutex<Downloads>>,
}

/// The results of a request's downloads so far.
#[derive(Default)]
pub(crate) struct Downloads {
    pub(crate) by_url: BTreeMap<String, Media>,
    /// The last failure. It is not tried again for another provider with the same hosts.
    pub(crate) failure: Option<(Vec<MediaHost>, MediaError)>,
    /// Covers the content, and the bodies that have it.
    pub(crate) memory: Option<MemoryClaim>,
}
