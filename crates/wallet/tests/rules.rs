//! The wallet's rules, each tested by one short sequence of calls.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "a test that finds something else has failed"
)]

mod background_turns;
mod direct_grants;
mod estimated_reservations;
mod excess_charges_after_session_end;
mod grants_and_watermarks;
mod grants_by_demand;
mod lost_grant_responses;
mod mass_window_rollover;
mod next_window_grants;
mod request_denials;
mod spending_during_grant_recall;
mod spending_without_quorum;
mod sync_messages;
mod tally_size;
pub(crate) mod wallet_fixture;

use super::HAS_DIRECT_GRANTS;
