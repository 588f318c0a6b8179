//! The gateway's client for providers: connections, authentication, streams and timeouts.
//!
//! This crate never chooses a target or a charge. It sends one attempt and reports the result, above all
//! whether the provider may bill it. Start with [`Upstream::provider`] and [`Provider::send`].
//!
//! | Step | Modules |
//! |---|---|
//! | Prepare a provider | `provider_cache`, `provider`, `provider_settings` |
//! | Authenticate | `provider_credentials`, `credential_references`, `credential_id`, `auth` (clouds) |
//! | Connect | `http_client_cache`, `connection_pool`, `address_filter`, `egress_proxy`, `tls_config` |
//! | Send | `send_attempt`, `send_guard`, `header_forwarding`, `share_request_body`, `websocket` |
//! | Receive, or fail | `response`, `attempt_deadlines`, `error`, `error_chain` |

mod address_filter;
mod attempt_deadlines;
mod auth;
mod connection_pool;
mod credential_id;
mod credential_references;
mod deprecated_rust_aliases;
mod egress_proxy;
mod error;
mod error_chain;
mod header_forwarding;
mod http_client_cache;
mod provider;
mod provider_cache;
mod provider_credentials;
mod provider_settings;
mod response;
mod send_attempt;
mod send_guard;
mod share_request_body;
mod tls_config;
mod websocket;

pub use address_filter::{AddressRefused, PrivateAddresses};
pub use auth::{Auth, AuthError, AwsRole, S3Signer};
pub use connection_pool::PoolSettings;
pub use credential_id::CredentialNamer;
pub use credential_references::{CredentialError, Credentials};
#[doc(hidden)]
pub use deprecated_rust_aliases::{Hearing, Naming, Permit, Refusal, Reply, Saying};
pub use egress_proxy::Egress;
pub use error::{AttemptError, ProviderUnusable, Sent, TransportError};
pub use header_forwarding::{forwardable, forwardable_to_others};
pub use provider::Provider;
pub use provider_cache::Upstream;
pub use provider_settings::{ProviderSettings, ProviderSetup, Timeouts};
pub use response::{ErrorResponse, ResponseKind, UpstreamBody, UpstreamResponse};
pub use send_attempt::Attempt;
pub use send_guard::{PreSendCheck, Unconditional};
pub use tls_config::{HttpVersion, TlsFiles};
pub use websocket::{Connected, Socket, SocketReader, SocketWriter};
