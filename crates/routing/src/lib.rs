//! Which target next, after which failure. Pure.
//!
//! The plan decides; the caller sends, waits, and tells it what happened. Start with [`Plan::next_step`].

mod attempt_failure;
mod circuit_breaker;
mod credential_pool;
mod deprecated_rust_aliases;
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
pub use credential_pool::CredentialChoice;
#[doc(hidden)]
pub use deprecated_rust_aliases::{
    About, Choice, Learned, Lots, Notice, Outlook, Repeats, Standing, Turn, Whom, Wishes,
};
pub use difficulty::difficulty;
pub use failover_plan::{GiveUp, Plan, Policy, Step};
pub use latency_average::Latency;
pub use provider_preferences::{Breadth, ProviderPreferences, Sort};
pub use retry_budget::RetryBudget;
pub use seeded_rng::SeededRng;
pub use session_affinity::Affinity;
pub use target_health::{CooldownNotice, FailureEffects, Health, NoticeSubject, TargetHealth, TargetKey};
pub use target_order::{TargetChoice, TargetStats};
