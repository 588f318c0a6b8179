//! Talks to providers: connections, authentication, streams, timeouts.
//!
//! Never decides where to send or what to charge: it sends one attempt and says what came of it, above all whether the
//! provider may have worked for it. Start with [`Upstream::provider`] and [`Provider::send`].

mod attempt;
mod auth;
mod client;
mod connections;
mod credentials;
mod deadlines;
mod egress;
mod error;
mod guard;
mod headers;
mod identity;
mod permit;
mod pool;
mod provider;
mod response;
mod shared_body;
mod socket;
mod tls;

pub use attempt::Attempt;
pub use auth::{Auth, AuthError, AwsRole, S3Signer};
pub use client::{PoolSettings, Upstream};
pub use credentials::{CredentialError, Credentials};
pub use egress::Egress;
pub use error::{AttemptError, ProviderUnusable, Sent, TransportError};
pub use guard::{AddressRefused, PrivateAddresses};
pub use headers::{forwardable, forwardable_to_others};
pub use identity::Naming;
pub use permit::{Permit, Unconditional};
pub use provider::{HttpVersion, Provider, ProviderSettings, ProviderSetup, Timeouts};
pub use response::{Refusal, Reply, UpstreamBody, UpstreamResponse};
pub use socket::{Connected, Hearing, Saying, Socket};
pub use tls::TlsFiles;
