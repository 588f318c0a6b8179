//! Timeouts and retry delays of calls to the ledger.

use std::time::Duration;

/// The timeout of one sync with the ledger, after which it is retried.
pub(crate) const SYNC_TIMEOUT: Duration = Duration::from_secs(2);
/// The time without a lease after which the node knows whether the ledger is reachable. It covers the sync
/// that was in flight when the lease expired, and one that began afterwards.
pub(crate) const REACHABILITY_KNOWN_AFTER: Duration =
    SYNC_TIMEOUT.saturating_mul(2).saturating_add(SYNC_RETRY_DELAY).saturating_add(SYNC_RETRY_DELAY);
/// The delay after a failed sync.
pub(crate) const SYNC_RETRY_DELAY: Duration = Duration::from_millis(50);
/// The timeout of each call that opens or closes a session.
pub(crate) const SESSION_CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay between attempts to open or close a session while there is no quorum.
pub(crate) const SESSION_RETRY_DELAY: Duration = Duration::from_millis(200);
/// The timeout of a message that requests direct grants. It is longer than an election.
pub(crate) const DIRECT_GRANT_TIMEOUT: Duration = Duration::from_secs(2);
