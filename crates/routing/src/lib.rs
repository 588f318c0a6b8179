//! Which target next, after which failure. Pure.
//!
//! The plan decides; the caller sends, waits, and tells it what happened. Start with [`Plan::next_step`].

mod attempt_failure;
mod circuit_breaker;
mod credential_pool;
mod difficulty;
mod failover_plan;
mod latency_average;
mod provider_preferences;
mod retry_budget;
mod seeded_rng;
mod session_affinity;
mod target_health;
mod target_order;

pub use attempt_failure::{AttemptFailure, Cause};
pub use circuit_breaker::{CoolDown, StreamPart};
pub use credential_pool::Turn;
pub use difficulty::difficulty;
pub use failover_plan::{GiveUp, Plan, Policy, Step};
pub use latency_average::Latency;
pub use provider_preferences::{Breadth, Sort, Wishes};
pub use retry_budget::Repeats;
pub use seeded_rng::Lots;
pub use session_affinity::Affinity;
pub use target_health::{About, Health, Learned, Notice, Standing, Whom};
pub use target_order::{Choice, Outlook};
