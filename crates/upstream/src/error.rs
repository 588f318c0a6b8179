//! Why an attempt brought no answer, and what it may have cost.

use crate::error_chain::BoxError;
use crate::{AddressRefused, AuthError, CredentialError};
use quorate_dialect::Untranslatable;
use quorate_domain::Name;
use std::sync::Arc;
use std::time::Duration;

/// Why a provider cannot be used from this node. Nothing was sent.
#[derive(Debug, thiserror::Error)]
pub enum ProviderUnusable {
    /// Its address is none.
    #[error("provider {provider}: {url:?} is not an http or https URL without user, query and fragment")]
    BaseUrl {
        /// The provider.
        provider: Name,
        /// Its address.
        url: String,
    },
    /// Its address is one where no provider may be.
    #[error("provider {provider}: {source}")]
    Address {
        /// The provider.
        provider: Name,
        /// Why not.
        source: AddressRefused,
    },
    /// This release knows no vendor of that name; a newer one may.
    #[error("provider {provider}: this release does not support vendor {vendor}")]
    Vendor {
        /// The provider.
        provider: Name,
        /// Whose API it is.
        vendor: Name,
    },
    /// Its credential, or the value of one of its headers, has no value here.
    #[error("provider {provider}: {source}")]
    Credential {
        /// The provider.
        provider: Name,
        /// Why not.
        source: CredentialError,
    },
    /// A header of this name cannot be sent.
    #[error("provider {provider}: {header:?} is not a header name")]
    Header {
        /// The provider.
        provider: Name,
        /// The name.
        header: String,
    },
    /// The HTTP client could not be made, as when the machine has no certificate authorities.
    #[error("provider {provider}: no connection can be set up from this node")]
    Client {
        /// The provider.
        provider: Name,
        /// What failed.
        #[source]
        source: TransportError,
    },
}

/// An attempt that ended without a whole answer. The provider failed, unless the time given to the request ran out.
#[derive(Debug, thiserror::Error)]
pub enum AttemptError {
    /// No connection. Nothing was sent.
    #[error("provider {provider} cannot be reached")]
    Connect {
        /// The provider.
        provider: Name,
        /// What failed.
        #[source]
        source: TransportError,
    },
    /// Its name leads to where no provider may be. Nothing was sent.
    #[error("provider {provider}: {source}")]
    Misled {
        /// The provider.
        provider: Name,
        /// Where that is.
        source: AddressRefused,
    },
    /// This node cannot prove to the provider who it is. Nothing was sent.
    #[error("cannot authenticate to provider {provider}: {source}")]
    Unproven {
        /// The provider.
        provider: Name,
        /// Why not.
        source: Arc<AuthError>,
    },
    /// The provider has no word for something in the request. Nothing was sent.
    #[error("provider {provider} does not support this request: {source}")]
    Untranslatable {
        /// The provider.
        provider: Name,
        /// What it is.
        source: Untranslatable,
    },
    /// The request was not let go at the last moment. Nothing was sent that a provider could work on.
    #[error("the request to provider {provider} was cancelled before it was sent")]
    Withheld {
        /// The provider.
        provider: Name,
    },
    /// The provider kept silent, or said nothing of the answer.
    #[error("provider {provider} did not respond within {after:?}")]
    FirstByteTimeout {
        /// The provider.
        provider: Name,
        /// How long we waited.
        after: Duration,
        /// How far the attempt was.
        sent: Sent,
    },
    /// The connection broke before the answer began.
    #[error("provider {provider} closed the connection before it responded")]
    Broken {
        /// The provider.
        provider: Name,
        /// What failed.
        #[source]
        source: TransportError,
    },
    /// The answer began and then stalled.
    #[error("provider {provider} stalled for {after:?} in the middle of its response")]
    IdleTimeout {
        /// The provider.
        provider: Name,
        /// How long we waited for more.
        after: Duration,
    },
    /// The answer began and broke off.
    #[error("provider {provider} closed the connection in the middle of its response")]
    Cut {
        /// The provider.
        provider: Name,
        /// What failed.
        #[source]
        source: TransportError,
    },
    /// The answer is longer than we keep.
    #[error("provider {provider} responded with more than {bytes_max} bytes")]
    TooLong {
        /// The provider.
        provider: Name,
        /// The limit.
        bytes_max: usize,
    },
    /// The attempt took longer than one at the provider may.
    #[error("provider {provider} did not finish its response within {after:?}")]
    TotalTimeout {
        /// The provider.
        provider: Name,
        /// How long an attempt may take.
        after: Duration,
        /// How far it was.
        sent: Sent,
    },
    /// The time for the whole request ran out.
    #[error("the request's deadline passed while calling provider {provider}")]
    OutOfTime {
        /// The provider.
        provider: Name,
        /// How far the attempt was.
        sent: Sent,
    },
}

/// How far an attempt was when it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// Nothing left this node.
    Nothing,
    /// The provider may have the request.
    Request,
    /// The answer had begun.
    Answering,
}

/// What the network or the protocol did. Its text never holds an address, a header or a body.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct TransportError(Failure);

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Http(reqwest::Error),
    #[error(transparent)]
    Socket(Box<tokio_tungstenite::tungstenite::Error>),
    #[error(transparent)]
    Tls(rustls::Error),
    #[error(transparent)]
    Connection(BoxError),
}

impl TransportError {
    pub(crate) fn new(error: reqwest::Error) -> Self {
        Self(Failure::Http(error.without_url()))
    }

    pub(crate) fn of_connection(error: BoxError) -> Self {
        Self(Failure::Connection(error))
    }

    pub(crate) const fn of_tls(error: rustls::Error) -> Self {
        Self(Failure::Tls(error))
    }

    pub(crate) fn of_socket(error: tokio_tungstenite::tungstenite::Error) -> Self {
        Self(Failure::Socket(Box::new(error)))
    }
}

impl AttemptError {
    /// How far the attempt was.
    #[must_use]
    pub const fn sent(&self) -> Sent {
        match self {
            Self::Connect { .. }
            | Self::Misled { .. }
            | Self::Unproven { .. }
            | Self::Untranslatable { .. }
            | Self::Withheld { .. } => Sent::Nothing,
            Self::Broken { .. } => Sent::Request,
            Self::IdleTimeout { .. } | Self::Cut { .. } | Self::TooLong { .. } => Sent::Answering,
            Self::FirstByteTimeout { sent, .. }
            | Self::TotalTimeout { sent, .. }
            | Self::OutOfTime { sent, .. } => *sent,
        }
    }

    /// The same of a request that waited for a connection in vain and was called off: nothing was sent.
    #[must_use]
    pub fn unsent(self) -> Self {
        let sent = Sent::Nothing;
        match self {
            Self::OutOfTime { provider, .. } => Self::OutOfTime { provider, sent },
            Self::TotalTimeout { provider, after, .. } => Self::TotalTimeout { provider, after, sent },
            Self::FirstByteTimeout { provider, after, .. } => {
                Self::FirstByteTimeout { provider, after, sent }
            }
            Self::Broken { provider, source } => Self::Connect { provider, source },
            other @ (Self::Connect { .. }
            | Self::Misled { .. }
            | Self::Unproven { .. }
            | Self::Untranslatable { .. }
            | Self::Withheld { .. }
            | Self::IdleTimeout { .. }
            | Self::Cut { .. }
            | Self::TooLong { .. }) => other,
        }
    }

    /// Whether the provider may bill the attempt. If so its reservation is charged until usage says otherwise.
    #[must_use]
    pub const fn may_have_been_charged(&self) -> bool {
        match self.sent() {
            Sent::Nothing => false,
            Sent::Request | Sent::Answering => true,
        }
    }

    /// Whether another target may be asked, as long as the client has nothing of the answer yet.
    #[must_use]
    pub const fn is_worth_another_target(&self) -> bool {
        match self {
            Self::Connect { .. }
            | Self::Misled { .. }
            | Self::Unproven { .. }
            | Self::Untranslatable { .. }
            | Self::FirstByteTimeout { .. }
            | Self::Broken { .. }
            | Self::IdleTimeout { .. }
            | Self::TotalTimeout { .. }
            | Self::Cut { .. } => true,
            Self::Withheld { .. } | Self::TooLong { .. } | Self::OutOfTime { .. } => false,
        }
    }
}
