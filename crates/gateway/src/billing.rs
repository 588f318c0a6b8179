//! Bounds, reserves and settles the cost of attempts.
//!
//! Every attempt has its own reservation. It is released if the provider did no work, charged by the usage
//! that the provider reports, and charged in full if the usage is unknown. Start with [`Reserver`], then
//! [`Settler`].

mod cost_bound;
mod estimates;
mod expected_usage;
mod fair_share;
mod price;
mod prompt_overheads;
pub(crate) mod provider_budgets;
mod provider_capacity;
mod provider_count;
mod queue;
mod reservation;
mod reserve;
mod settle;
mod settlement;
mod sizing;
mod token_counter;
mod unit_bounds;

pub(crate) use estimates::Estimates;
pub(crate) use expected_usage::Expected;
pub(crate) use price::chat_cost;
pub(crate) use prompt_overheads::PromptOverheads;
pub(crate) use provider_capacity::BUSY;
pub use queue::{BudgetQueue, NotReserved, Queued};
pub(crate) use reservation::AttemptReservation;
pub(crate) use reserve::Reserver;
pub(crate) use settle::{Settler, WithoutUsage};
pub use settlement::Settlement;
pub(crate) use token_counter::CountTimeout;
