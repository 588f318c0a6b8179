//! The gateway's client for providers: connections, authentication, streams and timeouts.
//!
//! This crate never chooses a target or a charge. It sends one attempt and reports the result, above all
//! whether the provider may bill it. Start with [`Upstream::provider`] and [`Provider::send`].
//!
//! | Step | Modules |
//! |---|---|
//! | Prepare a provider | `provider_cache`, `prepared_provider`, `url_cache`, `provider_settings` |
//! | Authenticate | `prepare_credential_headers`, `resolve_credential_references`, `credential_id`, `cloud_auth` (clouds) |
//! | Connect | `http_client_cache`, `connection_pool`, `address_filter`, `egress_proxy`, `tls_config` |
//! | Send | `send_attempt`, `pre_send_check`, `header_forwarding`, `share_request_body`, `streamed_body`, `websocket`, `plain_endpoint` |
//! | Receive, or fail | `response_reader`, `attempt_deadlines`, `error`, `error_chain` |
//! | Fetch a request's media | `media_download` |

mod address_filter;
mod attempt_deadlines;
mod cloud_auth;
mod connection_pool;
mod credential_id;
mod deprecated_rust_aliases;
mod egress_proxy;
mod error;
mod error_chain;
mod header_forwarding;
mod http_client_cache;
#[doc(hidden)]
pub mod internal;
mod media_download;
mod plain_endpoint;
mod pre_send_check;
mod prepare_credential_headers;
mod prepared_provider;
mod provider_cache;
mod provider_settings;
mod repoller;
mod resolve_credential_references;
mod response_reader;
mod send_attempt;
mod share_request_body;
mod streamed_body;
mod tls_config;
mod untyped_stream;
mod url_cache;
mod websocket;

pub use address_filter::{AddressRefused, PrivateAddresses};
pub use cloud_auth::{Auth, AuthError, AwsRole, S3Credentials, S3Identity, S3Signer};
pub use connection_pool::PoolSettings;
pub use credential_id::CredentialNamer;
#[doc(hidden)]
pub use deprecated_rust_aliases::{Hearing, Naming, Permit, Refusal, Reply, Saying};
pub use egress_proxy::Egress;
pub use error::{AttemptError, ProviderUnusable, Sent, TransportError};
pub use header_forwarding::{forwardable, forwardable_to_others};
pub use media_download::{Download, DownloadError, HostRule, MediaClient};
pub use plain_endpoint::{Endpoint, EndpointBody, EndpointError};
pub use pre_send_check::{PreSendCheck, Unconditional};
pub use prepared_provider::Provider;
pub use provider_cache::Upstream;
pub use provider_settings::{ProviderSettings, ProviderSetup, Timeouts};
pub use repoller::Repoller;
pub use resolve_credential_references::{CredentialError, Credentials};
pub use response_reader::{ErrorResponse, ResponseKind, UpstreamBody, UpstreamResponse};
pub use send_attempt::Attempt;
pub use tls_config::{HttpVersion, TlsFiles};
pub use websocket::{Connected, Socket, SocketReader, SocketWriter};
