//! Contacts the nodes that a recovery left behind, so that they stop even if they only talk to each other.
//! The handshake rejects them, because their lineage is older.

use crate::replica::shared_raft_handles::LocalNode;
use crate::transport::{Lane, Request};
use futures_util::future::join_all;
use quorate_domain::NodeId;
use quorate_membership::Membership;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Bounds how long fenced nodes could serve before they are found. Probing an unused address costs one
/// packet.
const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(3);

/// Runs until the replica stops.
pub(crate) async fn run(local: Arc<LocalNode>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if local.is_leader() {
            probe_fenced(&local).await;
        }
    }
}

async fn probe_fenced(local: &LocalNode) {
    let fenced = targets(&local.state.membership.read());
    let probes = fenced.into_iter().map(|(node, address)| async move {
        let link = local.links.to(node, &address);
        // The response does not matter. The handshake alone shows the peer the new lineage.
        let _ = link.request(Lane::Control, &Request::ReadIndex, TIMEOUT).await;
    });
    join_all(probes).await;
}

/// Returns the fenced nodes to probe, with their addresses. Skips an address that a member now uses.
fn targets(members: &Membership) -> Vec<(NodeId, String)> {
    let taken: BTreeSet<&str> = members.iter().map(|(_, record)| record.address()).collect();
    let fenced =
        members.fence().nodes().iter().filter(|(_, fenced)| !taken.contains(fenced.address.as_str()));
    fenced.map(|(node, fenced)| (*node, fenced.address.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::tests::profile_at;
    use quorate_domain::{BootId, ClusterId, LogTime, Secret};
    use quorate_membership::{
        Admission, Command, Founding, NewToken, PlanId, Recovery, Root, RootId, StorageId, TokenId,
    };

    const NOW: LogTime = LogTime::from_millis(1);

    fn token(id: u64) -> Command {
        let (token, until, root) = (TokenId::new(id), LogTime::from_millis(9), RootId::of(&[1]));
        Command::CreateToken(NewToken { token, digest: [0; 32], until, uses: 9, actor: String::new(), root })
    }

    fn admit(token: u64, storage: u64, address: &str) -> Command {
        let (token, storage) = (TokenId::new(token), StorageId::new(storage));
        Command::Admit(Admission { token, storage, profile: profile_at(address), key: [0; 32] })
    }

    #[test]
    fn a_fenced_node_is_probed_until_a_member_takes_its_address() {
        let (certificate, key) = (vec![1], Secret::new(vec![1; 32]));
        let root = Root { certificate, key, since: NOW, until: LogTime::from_millis(9) };
        let (cluster, storage, boot) = (ClusterId::new(1), StorageId::new(1), BootId::default());
        let founding = Founding { cluster, storage, profile: profile_at("a:1"), root, starts: 1, boot };
        let mut members = Membership::default();
        for command in [Command::Found(founding), token(1), admit(1, 2, "b:1"), admit(1, 3, "c:1")] {
            members.apply(NOW, command);
        }
        assert_eq!(targets(&members), []);
        let recovery = Recovery { keeper: NodeId::new(1), plan: PlanId::new(5) };
        members.apply(NOW, Command::Recover(recovery));
        let at = |node, address: &str| (NodeId::new(node), address.to_owned());
        assert_eq!(targets(&members), [at(2, "b:1"), at(3, "c:1")]);
        members.apply(NOW, token(2));
        members.apply(NOW, admit(2, 4, "b:1"));
        assert_eq!(targets(&members), [at(3, "c:1")]);
    }
}
