//! An LLM provider for demos and tests: OpenAI-compatible, with settable faults and a bill of its own.
//!
//! Its bill is the truth that budgets are held against: it counts what was generated, whatever was delivered, and
//! whatever its answers claim. Start with [`FakeProvider::bind`] and [`Behaviour`]; the control paths are in
//! `control.rs`. One process serves one address; tests that need several providers start several.
//!
//! With [`Behaviour::strict`] it rejects what real vendors reject (see [`strict`]), signs its reasoning, and can
//! lead an agent through a [`Behaviour::script`].

mod bedrock;
mod behaviour;
mod bill;
mod chat;
mod clock;
mod clouds;
mod cohere;
mod control;
mod embeddings;
mod endpoint;
mod gemini;
mod instant;
mod kept;
mod messages;
mod newer;
mod prompt;
mod realtime;
mod rejections;
mod reply;
mod server;
mod stats;
mod stream;
pub mod strict;
mod text;
mod turn;

pub use behaviour::{Behaviour, OnDisconnect, ScriptStep, UsageReport};
pub use bill::{Entry, Outcome, Totals};
pub use server::FakeProvider;
