//! Decides which target a request tries next: load balancing, failover, retries and circuit breakers.
//!
//! The crate is pure. The caller sends, waits and reports each result. Start with [`Plan::next_step`].
//!
//! | Module | Job |
//! |---|---|
//! | `failover_plan` | Steps one request through its attempts, retries and fallbacks |
//! | `target_order` | Sorts a route's targets by health, preference and the route's strategy |
//! | `provider_preferences`, `session_affinity` | Supply the client's inputs to that order |
//! | `difficulty`, `latency_average` | Measure prompts and targets for that order |
//! | [`learned`] | Learns which prompts a cheaper target can take |
//! | `attempt_failure` | Classifies a failure: which retry may help, and which breaker counts it |
//! | `target_health` | Holds a node's circuit breakers and failed health checks |
//! | `circuit_breaker`, `credential_pool` | Implement one breaker, and the choice of a credential |
//! | `unknown_models` | Keeps requests away from the models that their providers do not know |
//! | `retry_budget`, `seeded_rng` | Limit a node's retries, and supply reproducible random numbers |

mod choose_credential;
mod circuit_breaker;
mod classify_attempt_failure;
mod deprecated_rust_aliases;
mod difficulty;
mod failover_plan;
#[doc(hidden)]
pub mod internal;
mod latency_average;
pub mod learned;
mod load_balancing_order;
mod openrouter_provider_preferences;
mod priority_groups;
mod retry_budget;
mod seeded_rng;
mod session_affinity;
mod target_health;
mod unknown_models;

pub use choose_credential::CredentialCriteria;
pub use circuit_breaker::{CoolDown, StreamPart};
pub use classify_attempt_failure::{AttemptFailure, Cause};
#[doc(hidden)]
pub use deprecated_rust_aliases::{
    About, Choice, Learned, Lots, Notice, Outlook, Repeats, Standing, Turn, Whom, Wishes,
};
pub use difficulty::difficulty;
pub use failover_plan::{GiveUp, Plan, Policy, Step};
pub use latency_average::Latency;
pub use load_balancing_order::{TargetChoice, TargetStats};
pub use openrouter_provider_preferences::{Breadth, ProviderPreferences, Sort};
pub use retry_budget::RetryBudget;
pub use seeded_rng::SeededRng;
pub use session_affinity::Affinity;
pub use target_health::{CooldownNotice, FailureEffects, Health, NoticeSubject, TargetKey, TargetStatus};
