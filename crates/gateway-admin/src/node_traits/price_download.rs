//! The interface to the addresses of a price source.

use futures_util::future::BoxFuture;

/// Downloads price files, under the providers' address rules.
pub trait PriceDownload: Send + Sync + 'static {
    /// Returns the text at a URL. The error is a sentence that holds no secret.
    fn download<'a>(&'a self, url: &'a str) -> BoxFuture<'a, Result<String, String>>;
}
