//! Finds the providers that reject a credential. It uses the calls of all nodes, because the call that shows a
//! repair may pass through another node than the one that failed.

use crate::error::AdminError;
use crate::provider_health::collect_reports::collect;
use crate::state::Admin;
use quorate_alerts::Incident;
use std::time::Duration;

const PEER_TIMEOUT: Duration = Duration::from_millis(500);

/// Returns the incidents that last, and those that cannot be ruled out. A node that restarts forgets a rejection,
/// so only a recent response or the provider's deletion ends one.
pub(super) async fn incidents(admin: &Admin) -> Result<(Vec<Incident>, Vec<Incident>), AdminError> {
    let (mut found, mut undecided) = (Vec::new(), Vec::new());
    for (provider, observed) in collect(admin, PEER_TIMEOUT).await?.providers {
        let incident = |message| Incident {
            kind: "credentials_rejected",
            subject: format!("provider:{provider}"),
            message,
        };
        match observed.calls.rejected_credential() {
            Some(number) => found.push(incident(format!(
                "provider {provider} rejects its credential {number}: check the key, and the account's funds and permissions"
            ))),
            None if observed.calls.has_recovered() => {}
            None => undecided.push(incident(String::new())),
        }
    }
    Ok((found, undecided))
}
