//! Cloud authentication, tested against a provider and identity services on loopback.

#![expect(
    clippy::unwrap_used,
    clippy::needless_pass_by_value,
    reason = "a test that finds something else has failed, and reads better without references"
)]

mod aws_key_sources_and_roles;
mod entra;
mod fixture;
mod google;
mod token_renewal;
