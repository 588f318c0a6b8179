//! Downloads the files of the cluster's price source.

use futures_util::future::BoxFuture;
use http::header::{CONTENT_LENGTH, LOCATION};
use http::{HeaderMap, Method};
use quorate_domain::Clock;
use quorate_gateway::admin::internal::PriceDownload;
use quorate_upstream::internal::Url;
use quorate_upstream::{Credentials, PoolSettings, PrivateAddresses, TlsFiles, Unconditional, Upstream};
use std::sync::Arc;
use std::time::Duration;

/// The largest file, which is also that of `quorate prices update --file`.
const FILE_BYTES_MAX: usize = 16 << 20;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const FILE_TIMEOUT: Duration = Duration::from_secs(30);
const REDIRECTS_MAX: usize = 5;

/// A client with the providers' address rules and proxy.
pub(crate) struct PriceClient(Upstream);

impl PriceClient {
    pub(crate) fn new(private_addresses: PrivateAddresses, clock: &Arc<dyn Clock>) -> Self {
        let pool = PoolSettings { private_addresses, ..PoolSettings::default() };
        Self(Upstream::new(pool, Credentials::new(|_| None), Arc::clone(clock)))
    }

    /// Follows redirects, each of which must pass the address rules again.
    async fn get(&self, url: &str) -> Result<String, String> {
        let mut url = Url::parse(url).map_err(|error| error.to_string())?;
        let too_large = || format!("the file is larger than {} MiB", FILE_BYTES_MAX >> 20);
        for _ in 0..=REDIRECTS_MAX {
            let endpoint = self.0.endpoint(url.as_str(), CONNECT_TIMEOUT, &TlsFiles::default());
            let endpoint = endpoint.map_err(|error| error.to_string())?;
            let (headers, body) = (HeaderMap::new(), bytes::Bytes::new());
            let response = endpoint.send(&Method::GET, &headers, &body, Arc::new(Unconditional)).await;
            let (head, mut body) = response.map_err(|error| error.to_string())?.into_parts();
            let header = |name| head.headers.get(name)?.to_str().ok();
            if let Some(next) = header(LOCATION).filter(|_| head.status.is_redirection()) {
                let next =
                    url.join(next).ok().filter(|next| next.scheme() == "https" || url.scheme() == "http");
                url = next.ok_or("it redirects to an invalid or unencrypted address")?;
                continue;
            }
            if head.status != http::StatusCode::OK {
                return Err(format!("the server responded with status {}", head.status.as_u16()));
            }
            let length = header(CONTENT_LENGTH).and_then(|it| it.parse::<usize>().ok()).unwrap_or_default();
            let mut bytes =
                Vec::with_capacity(Some(length).filter(|it| *it <= FILE_BYTES_MAX).ok_or_else(too_large)?);
            while let Some(chunk) =
                body.next_chunk().await.map_err(|error| format!("the file is cut off: {error}"))?
            {
                if bytes.len() + chunk.len() > FILE_BYTES_MAX {
                    return Err(too_large());
                }
                bytes.extend_from_slice(&chunk);
            }
            return quorate_input::text::decode(bytes).map_err(|error| error.to_string());
        }
        Err(format!("it redirects more than {REDIRECTS_MAX} times"))
    }
}

impl PriceDownload for PriceClient {
    fn download<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let late = |_| Err(format!("the file did not arrive within {FILE_TIMEOUT:?}"));
            tokio::time::timeout(FILE_TIMEOUT, self.get(url)).await.unwrap_or_else(late)
        })
    }
}
