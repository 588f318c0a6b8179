//! Which target next, after which failure. Pure.
//!
//! The plan decides; the caller sends, waits, and tells it what happened. Start with [`Plan::next_step`].

mod affinity;
mod breaker;
mod choice;
mod difficulty;
mod failure;
mod health;
mod latency;
mod lots;
mod plan;
mod pool;
mod repeats;
mod wishes;

pub use affinity::Affinity;
pub use breaker::{CoolDown, StreamPart};
pub use choice::{Choice, Outlook};
pub use difficulty::difficulty;
pub use failure::{AttemptFailure, Cause};
pub use health::{About, Health, Learned, Notice, Standing, Whom};
pub use latency::Latency;
pub use lots::Lots;
pub use plan::{GiveUp, Plan, Policy, Step};
pub use pool::Turn;
pub use repeats::Repeats;
pub use wishes::{Breadth, Sort, Wishes};
