//! Bounds, reserves and settles the cost of attempts.
//!
//! Every attempt has its own reservation. It is released if the provider did no work, charged by the usage
//! that the provider reports, and charged the most that it can have cost if the usage is unknown. Start with
//! [`Reserver`], then [`Settler`].

mod allowances;
mod answer_lengths;
mod apply_settlement;
mod batch_bound;
mod batch_budgets;
mod budget_queue;
mod cached_prompt;
mod conversation_claim;
mod conversations;
mod cost_bound;
mod expected_usage;
pub(crate) mod jobs;
mod learned_prompt_overheads;
mod learned_usage_estimates;
mod margin;
mod meter;
mod preview_search_fee;
pub(crate) mod provider_budget_lookup;
mod provider_token_count;
mod reservation;
mod reserve;
mod reserve_provider_budgets;
mod settle_attempt;
mod share;
mod sizer;
pub(crate) mod standing_reserves;
mod token_counter;
mod unit_cost_bounds;
mod usage_to_cost;

pub use apply_settlement::Settlement;
pub(crate) use batch_bound::{BatchBound, LineBound, LineKind, LineRoute};
pub(crate) use batch_budgets::BatchBudgets;
pub use budget_queue::{BudgetQueue, NotReserved, Queued};
pub(crate) use conversation_claim::{Access, ConversationClaim};
pub(crate) use expected_usage::Expected;
pub(crate) use learned_usage_estimates::Estimates;
pub(crate) use reservation::AttemptReservation;
pub(crate) use reserve::Reserver;
pub(crate) use reserve_provider_budgets::{BUSY, NO_TURN_COOLDOWN, background_demand};
pub(crate) use settle_attempt::{Settler, WithoutUsage};
pub(crate) use token_counter::CountTimeout;
pub(crate) use usage_to_cost::{Pricing, by_class, chat_cost, with_unasked_search};
