//! The wallet's rules, each tested by one short sequence of calls.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "a test that finds something else has failed"
)]

mod estimated_reservations;
mod grants_and_watermarks;
mod lost_grant_responses;
mod mass_window_rollover;
mod next_window_grants;
mod overrun_at_session_end;
mod overspend;
mod recalled_accounts;
mod request_denials;
mod sync_messages;
mod wallet_fixture;
