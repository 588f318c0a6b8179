//! The request path and the admin API. Reaches consensus only through the traits in [`replica`].
//!
//! Start with [`Funds`], then the request path.

mod error;
mod gauges;
mod metrics;
mod operations;
mod proxy;
pub mod server;
mod stopwatch;

/// The router of a listener, so that its owner need not know the library.
pub use axum::Router;
pub use error::{Denial, ErrorCode, NotExecuted, RequestError, Retry, Source};
pub use metrics::Metrics;
pub use operations::Operations;
pub use proxy::{CUT_LIMIT, IdempotencyLimits, Limits, Parts, Proxy, RealtimeLimits};
pub use quorate_gateway_admin as admin;
pub use quorate_gateway_admin::time_zones;
pub use quorate_gateway_funds::{Cause, Funds, JournalFailure, Refusal, Treasurer};
pub use quorate_gateway_replica as replica;
