//! The errors of fetching a request's media.

use quorate_upstream::DownloadError;

/// The reason why the gateway cannot give a provider the media that a request names by URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MediaError {
    /// The URL at this position among the request's, from 1, failed.
    #[error("media URL {0}: {1}")]
    Download(usize, DownloadError),
    /// The content at this position is unusable.
    #[error("media URL {0}: the content is empty, or is not the image or document that the request expects")]
    WrongType(usize),
    /// The request has more URLs than this.
    #[error("the request has more than {0} different media URLs")]
    TooMany(usize),
    /// The request would have more bytes than this.
    #[error("the media are too large: with them, the request exceeds {0} bytes")]
    TooLarge(usize),
    /// The downloads took more milliseconds than this.
    #[error("the media are too slow: they did not arrive within {0} ms")]
    TooSlow(u64),
}
