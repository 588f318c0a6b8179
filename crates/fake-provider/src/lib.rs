//! A fake LLM provider for demos and tests, with configurable faults and its own bill.
//!
//! Tests check budgets against the bill. It counts the tokens that were generated, regardless of delivery and
//! of the usage that responses report. Start with [`FakeProvider::bind`] and [`Behaviour`]. One process
//! serves one address, so a test that needs several providers starts several.
//!
//! With [`Behaviour::strict`] it rejects the requests that real vendors reject (see [`strict`]), signs its
//! reasoning, and can lead an agent through a [`Behaviour::script`].
//!
//! | Job | Modules |
//! |---|---|
//! | Route requests | `server`, `shared_state`, `vendor_urls` |
//! | Imitate each API | `apis`, `realtime`, `stored_objects` |
//! | Generate responses | `generation`, `generated_response`, `streamed_response`, `benchmark_responses` |
//! | Strict mode | `strict` (the rules), `strict_rejections`, `strict_response` |
//! | Serve tests | `control_endpoints`, `behaviour`, `bill`, `concurrency_stats` |
//! | Shared parts | `prompt`, `seeded_text`, `http_reply`, `clock` |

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
