//! An LLM provider for demos and tests: OpenAI-compatible, with settable faults and a bill of its own.
//!
//! Its bill is the truth that budgets are held against: it counts what was generated, whatever was delivered, and
//! whatever its answers claim. Start with [`FakeProvider::bind`] and [`Behaviour`]; the control paths are in
//! `control.rs`. One process serves one address; tests that need several providers start several.
//!
//! With [`Behaviour::strict`] it rejects what real vendors reject (see [`strict`]), signs its reasoning, and can
//! lead an agent through a [`Behaviour::script`].

mod apis;
mod behaviour;
mod benchmark_responses;
mod bill;
mod clock;
mod concurrency_stats;
mod control_endpoints;
mod generated_response;
mod generation;
mod http_reply;
mod prompt;
mod realtime;
mod seeded_text;
mod server;
mod shared_state;
mod stored_objects;
mod streamed_response;
pub mod strict;
mod strict_rejections;
mod strict_response;
mod vendor_urls;

pub use behaviour::{Behaviour, OnDisconnect, ScriptStep, UsageReport};
pub use bill::{Entry, Outcome, Totals};
pub use server::FakeProvider;
