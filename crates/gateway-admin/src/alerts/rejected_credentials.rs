//! Finds the providers that reject a credential. It uses the calls of all nodes, because the call that shows a
//! repair may pass through another node than the one that failed.

use crate::provider_health::collect_reports::ClusterHealth;
use quorate_alerts::Incident;

/// Returns the incidents that last, and those that cannot be ruled out. A node that restarts forgets a rejection,
/// so only a recent response or the provider's deletion ends one.
pub(super) fn incidents(health: &ClusterHealth) -> (Vec<Incident>, Vec<Incident>) {
    let (mut found, mut undecided) = (Vec::new(), Vec::new());
    for (provider, observed) in &health.providers {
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
    (found, undecided)
}
