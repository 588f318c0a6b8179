//! Replaces a request's media URLs with their content, for a provider that has `media_hosts`.
//!
//! This precedes the reservation, so the bound covers the content, and a failure costs nothing.

use super::state::DispatchState;
use crate::error::{ContentError, MediaError, RequestError};
use crate::memory_budget::MemoryClaim;
use crate::request::{Admitted, Charged, Downloads, FailedAttempt, Inference};
use crate::targets::Target;
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::iter;
use parking_lot::Mutex;
use quorate_catalog::MediaHost;
use quorate_dialect::content::{Media, MediaLink, inline_media, media_links};
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{Operation, UrlParams};
use quorate_domain::Span;
use quorate_routing::Cause;
use quorate_upstream::{MediaClient, PrivateAddresses};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Clients send all of a conversation's images with each turn. The size and the time limit them too.
const URLS_MAX: usize = 1_000;
const PARALLEL_DOWNLOADS: usize = 16;
/// The time for all downloads together, unless the provider's or the request's timeout is shorter.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The limits of fetching for one target.
struct Fetch<'a> {
    client: &'a MediaClient,
    hosts: &'a [MediaHost],
    body_bytes: usize,
    bytes_max: usize,
    timeout: Duration,
}

enum Failure {
    Media(MediaError),
    Memory(RequestError),
}

/// Returns whether [`apply`] may have anything to do.
#[inline]
pub(super) fn is_needed(request: &Admitted, target: &Target) -> bool {
    (!target.config.spec.media_hosts.is_empty() || request.media.linked_body.is_some())
        && request.native_call.is_none()
        && request.interaction().is_none()
        && request.inference.as_chat().is_some_and(|chat| chat.operation() == Operation::Chat)
}

/// Gives the request its media's content if the target's provider has `media_hosts`, and else the client's URLs.
///
/// # Errors
/// The media cannot be fetched, which skips the target. A budget is empty, the node lacks the memory, or the
/// client has left.
pub(super) async fn apply(state: &mut DispatchState<'_>, target: &Target) -> Result<(), FailedAttempt> {
    let (services, provider) = (state.services, &target.config.spec);
    if let Some(linked) = state.request.media.linked_body.take() {
        set_body(state, linked)?;
    }
    let linked = state.request.body.clone();
    let links = if provider.media_hosts.is_empty() { Vec::new() } else { media_links(&linked) };
    if links.is_empty() {
        return Ok(());
    }
    services.reserver.check_not_empty(state.request, &target.model, state.client).await?;
    let fetch = Fetch {
        client: &services.targets.providers.media,
        hosts: &provider.media_hosts,
        body_bytes: linked.len(),
        bytes_max: services.limits.body_bytes_max,
        timeout: TIMEOUT.min(provider.timeouts.total.into()).min(state.exchange.time_left()),
    };
    let (downloads, key) = (Arc::clone(&state.request.media.downloads), state.request.payer.key.id);
    let inline = async {
        let Downloads { by_url, failure, memory } = &mut *downloads.lock().await;
        if let Some((_, error)) = failure.as_ref().filter(|(hosts, _)| hosts == fetch.hosts) {
            return Err(Failure::Media(error.clone()));
        }
        let memory = memory.get_or_insert_with(|| services.node.memory.claim(key));
        let contents = fetch.contents(&links, by_url, memory).await;
        if let Err(Failure::Media(error)) = &contents {
            *failure = Some((fetch.hosts.to_vec(), error.clone()));
        }
        Ok(inline_media(&linked, &contents?))
    };
    let cut_off = services.node.drain.cut_off();
    let inlined = tokio::select! {
        inlined = cut_off.run_until_cancelled(inline) => inlined,
        () = state.client.gone() => None,
    };
    state.exchange.skip_wait();
    match inlined.ok_or(FailedAttempt::Abandoned { charged: Charged::NOTHING })? {
        Ok(body) => set_body(state, body)?,
        Err(Failure::Memory(error)) => return Err(error.into()),
        Err(Failure::Media(error)) => {
            let label = &target.label;
            let (request, key, route) = (label.request(), label.key(), label.route());
            tracing::warn!(request, key, route, provider = provider.name.as_str(), %error, "media not fetched");
            let error = ContentError::Media(provider.name.clone(), Box::new(error));
            return Err(FailedAttempt::skipped(Cause::Unsuited, error.into()));
        }
    }
    state.request.media.linked_body = Some(linked);
    state.request.options.budget_wait = state.request.options.budget_wait.min(state.exchange.time_left());
    // The key may have been revoked during the downloads.
    let (payer, model) = state.request.payer_and_model();
    services.admission.readmit(payer, model).await?;
    Ok(())
}

fn set_body(state: &mut DispatchState<'_>, body: Bytes) -> Result<(), RequestError> {
    let request = &mut *state.request;
    let address =
        UrlParams { model: request.inference.model().to_owned(), is_stream: request.inference.is_stream() };
    let input = (request.payer.headers.expose(), &JsonBody::new(body.clone()), &address);
    let (inference, native) = Inference::decode(state.exchange.api, Operation::Chat, input)?;
    (request.body, request.inference, request.native) = (body, inference, native.map(Box::new));
    Ok(())
}

impl Fetch<'_> {
    /// Returns the content of each link, and downloads what `by_url` lacks.
    async fn contents<'m>(
        &self,
        links: &[MediaLink],
        by_url: &'m mut BTreeMap<String, Media>,
        memory: &mut MemoryClaim,
    ) -> Result<Vec<&'m Media>, Failure> {
        let mut missing = self.distinct_urls(links)?;
        missing.retain(|url, _| !by_url.contains_key(*url));
        let held = Mutex::new((by_url.values().map(Media::inline_len).sum(), memory));
        let downloads: Vec<_> =
            missing.into_iter().map(|(url, number)| self.download(url, number, &held)).collect();
        let download_all = async {
            let mut results = iter(downloads).buffer_unordered(PARALLEL_DOWNLOADS);
            while let Some(result) = results.next().await {
                by_url.extend([result?]);
            }
            Ok::<_, Failure>(())
        };
        let too_slow = MediaError::TooSlow(Span::of(self.timeout).millis());
        tokio::time::timeout(self.timeout, download_all).await.map_err(|_| too_slow)??;

        // A URL that is named twice counts twice.
        held.lock().0 = 0;
        let mut contents = Vec::new();
        for (link, number) in links.iter().zip(1..) {
            let media =
                by_url.get(&link.url).filter(|it| it.fits(link)).ok_or(MediaError::WrongType(number))?;
            self.hold(&held, media.inline_len())?;
            contents.push(media);
        }
        Ok(contents)
    }

    /// Checks all URLs before any is fetched. Returns each with its first position.
    fn distinct_urls<'l>(&self, links: &'l [MediaLink]) -> Result<BTreeMap<&'l str, usize>, MediaError> {
        let mut urls = BTreeMap::new();
        for (link, number) in links.iter().zip(1..) {
            let checked = self.client.check(&link.url, &|host, port| self.addresses_of(host, port));
            checked.map_err(|error| MediaError::Download(number, error))?;
            urls.entry(link.url.as_str()).or_insert(number);
            if urls.len() > URLS_MAX {
                return Err(MediaError::TooMany(URLS_MAX));
            }
        }
        Ok(urls)
    }

    async fn download(&self, url: &str, number: usize, held: &Held<'_>) -> Result<(String, Media), Failure> {
        let failed = |error| MediaError::Download(number, error);
        let rule = |host: &str, port| self.addresses_of(host, port);
        let (mut download, mut bytes) = (self.client.open(url, &rule).await.map_err(failed)?, Vec::new());
        while let Some(chunk) = download.next_chunk().await.map_err(failed)? {
            self.hold(held, chunk.len() + chunk.len() / 3)?;
            bytes.extend_from_slice(&chunk);
        }
        bytes.shrink_to_fit();
        Ok((url.to_owned(), Media::new(bytes, download.content_type()).ok_or(MediaError::WrongType(number))?))
    }

    /// Counts further bytes of the request against its size limit and the node's memory.
    fn hold(&self, held: &Held<'_>, more: usize) -> Result<(), Failure> {
        let (bytes, memory) = &mut *held.lock();
        *bytes += more;
        if self.body_bytes + *bytes > self.bytes_max {
            return Err(MediaError::TooLarge(self.bytes_max).into());
        }
        // A claim covers three copies of a body. The download is a fourth, without base64.
        memory.cover(*bytes + *bytes / 4).map_err(Failure::Memory)
    }

    /// Only a host that the operator has named in full may have a private address.
    fn addresses_of(&self, host: &str, port: u16) -> Option<PrivateAddresses> {
        let entry = self.hosts.iter().filter(|it| it.covers(host, port)).min_by_key(|it| it.is_wildcard())?;
        Some(if entry.is_wildcard() { PrivateAddresses::Refused } else { PrivateAddresses::Allowed })
    }
}

/// The bytes that media add to the request so far, and the claim that covers them.
type Held<'a> = Mutex<(usize, &'a mut MemoryClaim)>;

impl From<MediaError> for Failure {
    fn from(error: MediaError) -> Self {
        Self::Media(error)
    }
}
