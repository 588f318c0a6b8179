//! The request path of a node: client endpoints, admission, routing, billing and metrics.
//!
//! Start with `pipeline::serve_inference`, which shows the life of a request. Modules import only from
//! modules further down this list, which `cargo xtask layers` checks:
//!
//! | Module | Job |
//! |---|---|
//! | `admin_listener`, `proxy_lifecycle`, `server` | Construction, routers and listeners |
//! | `simulator_exports` | The steps that the cluster simulator calls |
//! | `endpoints` | One handler per client route |
//! | `pipeline` | The stages of a request, in order |
//! | `receive_provider_hints` | Applies what other nodes learned about providers |
//! | `mcp_servers` | Connections, credentials and lists of MCP servers |
//! | `billing` | Bounds, reserves and settles the cost of an attempt |
//! | `guardrails` | Compiles guardrails, and calls the external ones |
//! | `learner` | Remembers the conversations of learned routes, and reports their samples |
//! | `targets` | Models, providers and their health |
//! | `admission` | Checks keys and finds a request's budgets |
//! | `request` | Types that the stages share |
//! | `node_context`, `telemetry`, `drain`, `memory_budget`, `request_caps_and_timeouts`, `error` | What every layer uses |
//!
//! The gateway reaches consensus only through the traits in [`replica`].

mod admin_listener;
mod admission;
mod billing;
mod deprecated_rust_aliases;
mod drain;
mod endpoints;
mod error;
mod fair_cpu_scheduling;
mod guardrails;
mod learner;
mod mcp_servers;
mod memory_budget;
mod node_context;
mod pipeline;
mod proxy_lifecycle;
mod receive_provider_hints;
mod request;
mod request_caps_and_timeouts;
pub mod server;
#[doc(hidden)]
pub mod simulator_exports;
mod targets;
mod telemetry;

pub use admin_listener::Operations;
/// The router of a listener, so that its owner need not depend on axum.
pub use axum::Router;
pub use drain::CUT_LIMIT;
pub use error::{
    ContentError, Denial, ErrorCode, McpError, MediaError, NotExecuted, RequestError, Retry, Source,
};
pub use mcp_servers::McpSettings;
pub use memory_budget::memory_needed_for;
pub use proxy_lifecycle::{Parts, Proxy};
pub use quorate_gateway_admin as admin;
pub use quorate_gateway_admin::time_zones;
#[doc(hidden)]
pub use quorate_gateway_funds::Treasurer;
pub use quorate_gateway_funds::{Cause, Funds, FundsWorker, JournalFailure, Refusal};
pub use quorate_gateway_replica as replica;
pub use request_caps_and_timeouts::{IdempotencyLimits, JobLimits, Limits, RealtimeLimits};
pub use telemetry::Metrics;
