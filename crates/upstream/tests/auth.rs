//! How this node proves to providers who it is: against a provider and issuers of proofs on this machine.

#![expect(
    clippy::unwrap_used,
    clippy::needless_pass_by_value,
    reason = "a test that finds something else has failed, and reads better without references"
)]

mod auth {
    mod aws;
    mod entra;
    mod fixture;
    mod google;
    mod token_renewal;
}
