//! Waits until a key's revocation or rotation has taken effect on all nodes.

use crate::error::AdminError;
use crate::responses::Withdrawn;
use crate::state::Admin;
use quorate_domain::{KeyId, LogTime, Subject};
use quorate_gateway_replica::Unavailable;
use quorate_lease::RevocationStatus;
use std::collections::BTreeSet;

/// Waits until no node accepts the key's old secret, and returns the response's `withdrawn` field.
///
/// If the key works without a quorum, the result lists the nodes that may still accept it. This node must
/// already have applied the revocation or rotation.
pub(crate) async fn await_revocation(admin: &Admin, id: KeyId) -> Result<Withdrawn, AdminError> {
    let key = admin.replica()?.catalog().read().key(id);
    await_all_nodes(admin, key.filter(|key| key.may_serve_without_quorum()).map(|key| key.created_at)).await
}

/// The same for all keys and logins of some organisations, teams and users.
pub(crate) async fn await_tenants(admin: &Admin, tenants: &[Subject]) -> Result<Withdrawn, AdminError> {
    let oldest = {
        let catalog = admin.replica()?.catalog().read();
        let keys = catalog.keys().values().filter(|key| key.may_serve_without_quorum());
        let keys =
            keys.filter(|key| tenants.iter().any(|tenant| catalog.is_in_tenant(&key.spec.owner, tenant)));
        keys.map(|key| key.created_at).min()
    };
    await_all_nodes(admin, oldest).await
}

/// `without_quorum_since` is when the first of the keys that work without a quorum was created.
pub(crate) async fn await_all_nodes(
    admin: &Admin,
    without_quorum_since: Option<LogTime>,
) -> Result<Withdrawn, AdminError> {
    let since = admin.clock.mono();
    let replica = admin.replica()?;
    let standing = replica.everywhere(since).await;
    let waited_ms = u64::try_from(admin.clock.mono().since(since).as_millis()).unwrap_or(u64::MAX);
    let (is_acknowledged, mut silent) = match standing {
        RevocationStatus::Acknowledged => (true, BTreeSet::new()),
        RevocationStatus::WaitedOut(silent) => (false, silent),
        RevocationStatus::Open(_) => return Err(AdminError::Replica(Unavailable::TimedOut)),
    };
    // Lease expiry does not stop a key that works without a quorum. Nodes that were removed while
    // unreachable never receive the change either.
    if let Some(since) = without_quorum_since {
        silent.extend(replica.membership().read().removed_undrained(since));
    }
    let by = match without_quorum_since {
        Some(_) if !silent.is_empty() => "may_go_on",
        Some(_) | None if is_acknowledged => "acknowledged",
        Some(_) | None => "waited_out",
    };
    Ok(Withdrawn {
        by: by.to_owned(),
        waited_ms,
        silent_nodes: silent.iter().map(|node| node.get()).collect(),
    })
}
