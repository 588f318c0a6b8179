//! Creates the response cache, and connects it to the other nodes through the replica.

use quorate_cache::{BoxFuture, Cache, Peers, Settings};
use quorate_catalog::CacheOrigin;
use quorate_consensus::Replica;
use quorate_domain::{Clock, NodeId, Revision};
use quorate_membership::NodeState;
use std::sync::Arc;
use std::time::Duration;

pub(crate) fn create(settings: Settings, replica: &Replica, clock: &Arc<dyn Clock>) -> Arc<Cache> {
    Cache::new(replica.node().get(), settings, Arc::new(ReplicaPeers(replica.clone())), Arc::clone(clock))
}

struct ReplicaPeers(Replica);

impl Peers for ReplicaPeers {
    fn serving(&self) -> Vec<u64> {
        let members = self.0.state().membership.read();
        let serving = members.iter().filter(|(_, it)| it.standing == NodeState::Serving);
        serving.map(|(node, _)| node.get()).collect()
    }

    fn call(&self, node: u64, message: Vec<u8>, timeout: Duration) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(self.0.call(NodeId::new(node), message, timeout))
    }

    fn is_purged(&self, origin: &CacheOrigin) -> bool {
        self.0.state().catalog.read().is_purged(origin)
    }

    fn last_purge(&self) -> Revision {
        self.0.state().catalog.read().last_purge()
    }
}
