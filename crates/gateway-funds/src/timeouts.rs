//! Timeouts and retry delays of calls to the ledger.

use std::time::Duration;

/// How long one exchange with the ledger may take before it is tried anew.
pub(crate) const EXCHANGE_LIMIT: Duration = Duration::from_secs(2);
/// After so long without a lease it is known whether the ledger can be asked: the exchange that was under way has ended, and one
/// that began after it.
pub(crate) const KNOWN_AFTER: Duration =
    EXCHANGE_LIMIT.saturating_mul(2).saturating_add(SYNC_RETRY_DELAY).saturating_add(SYNC_RETRY_DELAY);
/// Between two exchanges that failed.
pub(crate) const SYNC_RETRY_DELAY: Duration = Duration::from_millis(50);
/// How long one attempt to open or close the session may take.
pub(crate) const ATTEMPT_LIMIT: Duration = Duration::from_secs(5);
/// Between two attempts while there is no quorum.
pub(crate) const SESSION_RETRY_DELAY: Duration = Duration::from_millis(200);
