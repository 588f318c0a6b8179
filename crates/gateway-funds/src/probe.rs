//! Finds out whether a node without a working log has lost its quorum (docs/adr/0021-overspend.md).

use crate::journal_error_type::JournalFailure;
use crate::ledger_timeouts::{SYNC_RETRY_DELAY, SYNC_TIMEOUT};
use crate::shared_state::Shared;
use quorate_domain::SessionId;
use std::convert::Infallible;
use std::sync::atomic::Ordering;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_millis(500);

/// Probes the ledger for as long as the log does not work.
pub(crate) async fn run(shared: &Shared) -> Result<Infallible, JournalFailure> {
    // A running node has its lease to get through an election. A starting one gets this time.
    let mut pause = SYNC_TIMEOUT;
    loop {
        tokio::time::sleep(pause).await;
        let (now, lease) = (shared.clock.mono(), shared.replica.lease());
        pause = lease.working_log_end().since(now).max(SYNC_RETRY_DELAY);
        if lease.has_working_log(now) {
            continue;
        }
        if shared.replica.read_barrier(TIMEOUT).await.is_ok() {
            shared.record_ledger_response();
            pause = TIMEOUT;
        } else {
            shared.record_ledger_failure(now, TIMEOUT);
            let is_starting = || shared.latest_wallet.load().is_none() && !shared.is_sessionless();
            // The session may open during the call.
            if is_starting() && shared.is_ledger_unreachable() && !has_leader(shared).await && is_starting() {
                serve_without_session(shared)?;
            }
        }
    }
}

/// Returns whether a leader with a majority responds. The probes of a node that is still catching up fail too.
async fn has_leader(shared: &Shared) -> bool {
    let Ok(view) = shared.replica.sight(TIMEOUT).await else { return false };
    2 * view.voters.iter().filter(|voter| view.reaches(**voter)).count() > view.voters.len()
}

/// Lets `open` keys overspend on a node that started without a quorum, if it knows every revocation that it has
/// confirmed.
///
/// A node that never had a session may have stopped halfway through the log. A copy of a directory may be old,
/// and a drained node may have been removed, after which no revocation names it.
fn serve_without_session(shared: &Shared) -> Result<(), JournalFailure> {
    let (replica, node) = (&shared.replica, shared.replica.node());
    let has_served = replica.ledger().read().latest_session(node) != SessionId::default();
    let is_member = replica.membership().read().get(node).is_some_and(|it| it.standing.is_serving());
    if has_served && is_member && !shared.journal.is_copied().map_err(JournalFailure)? {
        shared.load_overdrafts()?;
        let time = replica.ledger().read().time().max(shared.clock.wall());
        replica.lease().assume_log_time(time, shared.clock.mono());
        shared.is_sessionless.store(true, Ordering::Release);
    }
    Ok(())
}
