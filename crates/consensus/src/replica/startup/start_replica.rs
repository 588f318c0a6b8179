//! Starts a replica: binds the peer address, opens the log, establishes the identity and starts Raft.

use super::load_or_create_identity::{self, Bootstrap, Bootstrapped};
use crate::host::{Host, Socket};
use crate::metrics::Metrics;
use crate::raft_types::{Peer, Types};
use crate::replica::components::Components;
use crate::replica::copied_data_dir_quarantine::Quarantine;
use crate::replica::error::StartError;
use crate::replica::handle::Replica;
use crate::replica::health::disk_and_clock_health_of_nodes::Health;
use crate::replica::leadership::follower_progress::Leadership;
use crate::replica::lease::own_lease_and_peer_lease_bounds::LeaseState;
use crate::replica::lease::read_index::REQUESTS_MAX;
use crate::replica::members::register_start::Registration;
use crate::replica::members::sync_roots_renew_and_sign_certs::Certificates;
use crate::replica::peer_handler::PeerHandler;
use crate::replica::propose::batcher::GROUPS_MAX;
use crate::replica::propose::proposer::{PENDING_MAX, Proposer};
use crate::replica::settings::{Settings, Start};
use crate::replica::shared_raft_handles::LocalNode;
use crate::replica::start_and_stop_tasks::{Queues, Runner};
use crate::replica::storage_handles::Storage;
use crate::replicated_state::State;
use crate::store::{ClusterIdentity, LogStore, Snapshots, StateStore};
use crate::store_error::StoreError;
use crate::transport::{Credentials, Dialer, Links, Listener, Network, Rejections};
use crate::trust::{LocalIdentity, PeerRegistry};
use futures_util::future::BoxFuture;
use openraft::{Config, Raft};
use quorate_domain::{BootId, Clock, ClusterId};
use quorate_membership::Profile;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// Long enough to send the largest state over a slow link.
const SNAPSHOT_TIMEOUT_MS: u64 = 60_000;

impl Replica {
    /// Binds the peer address, opens the data directory and starts Raft. Peers get no response until
    /// [`Runner::run`] runs.
    ///
    /// # Errors
    /// Fails if the address is taken, the directory cannot be used or no cluster admits the node.
    pub async fn start(
        settings: Settings,
        clock: Arc<dyn Clock>,
        metrics: Metrics,
        start: Start,
    ) -> Result<(Self, Runner), StartError> {
        Self::start_on(Host::machine(), settings, (clock, metrics), start).await
    }

    /// Starts a replica like [`Replica::start`], but on the given host.
    ///
    /// # Errors
    /// The same as [`Replica::start`].
    pub async fn start_on(
        host: Host,
        settings: Settings,
        (clock, metrics): (Arc<dyn Clock>, Metrics),
        start: Start,
    ) -> Result<(Self, Runner), StartError> {
        Self::boxed_start(host, settings, (clock, metrics), start).await
    }

    #[inline(never)]
    fn boxed_start(
        host: Host,
        settings: Settings,
        (clock, metrics): (Arc<dyn Clock>, Metrics),
        start: Start,
    ) -> BoxFuture<'static, Result<(Self, Runner), StartError>> {
        Box::pin(async move {
            let (socket, address) = listen(&host, &settings).await?;
            // The log's lock also protects the identity file, because a second process fails here.
            host.disk
                .create_dir(&settings.dir)
                .map_err(|error| StoreError::from_io(&settings.dir, &error))?;
            let log = LogStore::open(&*host.disk, &settings.dir.join("raft"), metrics.log.clone())?;
            let profile = load_or_create_identity::profile(&settings, address);
            let bootstrapper =
                Bootstrap { host: &host, settings: &settings, clock: &clock, profile: &profile, log: &log };
            let bootstrapped = bootstrapper.run(start).await?;
            OpenedNode { host, settings, clock, metrics, socket, profile, log, bootstrapped }.run().await
        })
    }
}

async fn listen(host: &Host, settings: &Settings) -> Result<(Box<dyn Socket>, String), StartError> {
    let failed = |error: std::io::Error| StartError::Listen {
        address: settings.listen.to_string(),
        cause: error.to_string(),
    };
    let socket = host.network.listen(settings.listen).await.map_err(failed)?;
    let bound = socket.address().map_err(failed)?;
    if bound.ip().is_unspecified() && settings.advertise.is_none() {
        let problem = format!("peers cannot dial {bound}: set cluster.peer_address");
        return Err(StartError::Settings(problem));
    }
    let address = settings.advertise.clone().unwrap_or_else(|| bound.to_string());
    Ok((socket, address))
}

/// A node whose socket, log and identity are ready, but whose Raft has not started.
struct OpenedNode {
    host: Host,
    settings: Settings,
    clock: Arc<dyn Clock>,
    metrics: Metrics,
    socket: Box<dyn Socket>,
    profile: Profile,
    log: LogStore,
    bootstrapped: Bootstrapped,
}

impl OpenedNode {
    /// Opens the snapshots, and checks that they cover the purged part of the log.
    fn snapshots(&self) -> Result<Arc<Snapshots>, StartError> {
        let snapshots = Snapshots::open(self.host.disk.clone(), &self.settings.dir.join("snapshots"))?;
        snapshots.check_covers(self.log.purged())?;
        Ok(Arc::new(snapshots))
    }

    /// Returns the identity of this process.
    fn identity(&self, boot: BootId) -> LocalIdentity {
        let ClusterIdentity { cluster, lineage, node, founder: _ } = self.bootstrapped.place;
        let (storage, starts) = (self.bootstrapped.storage, self.bootstrapped.starts);
        LocalIdentity { cluster, lineage, node, storage, starts, boot, levels: self.settings.levels }
    }

    fn register(&self, boot: BootId, state: &Arc<State>) -> PeerRegistry {
        let address = self.profile.peer_address.clone();
        PeerRegistry::new(self.identity(boot), address, state.clone(), self.log.clone())
    }

    /// Creates an empty state machine and a receiver of its applied index.
    fn state_store(&self, snapshots: &Arc<Snapshots>) -> (StateStore, watch::Receiver<u64>) {
        let (metrics, levels) = (self.metrics.snapshot.clone(), self.settings.levels);
        let (sender, applied) = watch::channel(0);
        (StateStore::new(snapshots.clone(), sender, metrics, levels), applied)
    }

    /// Starts the transport and Raft, and builds the handle and the runner around them.
    async fn run(self) -> Result<(Replica, Runner), StartError> {
        let (boot, snapshots) = (BootId::new(load_or_create_identity::random()?), self.snapshots()?);
        let (store, applied) = self.state_store(&snapshots);
        let (state, storage) = (store.state().clone(), self.storage(&store));
        let registry = Arc::new(self.register(boot, &state));
        let (keyring, rejections) = (self.bootstrapped.keyring.clone(), Rejections::new(&self.metrics));
        let (credentials, network) =
            (Credentials::Member(keyring.clone(), registry.clone()), self.host.network.clone());
        let (links, link_tasks) = Links::new(Dialer { credentials, rejections: rejections.clone(), network });
        let takes_part = watch::Sender::new(!self.settings.from_elsewhere);
        let network = Network::new(&links, takes_part.subscribe(), self.settings.timings.election_max);
        let raft = self.start_raft(network, store, &registry, &snapshots).await?;
        let local = LocalNode {
            id: registry.identity.node,
            cluster: registry.identity.cluster,
            boot,
            raft: raft.clone(),
            state,
            applied,
            leader: watch::Sender::new(None),
            links,
            registry: registry.clone(),
            clock: self.clock.clone(),
            timings: self.settings.timings,
            metrics: self.metrics.clone(),
        };
        let (components, queues) = self.components(Arc::new(local), storage, takes_part);
        let handler = PeerHandler(components.clone());
        let listener = Listener { keyring, registry, rejections, raft, snapshots, handler };
        let replica = Replica(components.clone());
        Ok((replica, Runner { components, socket: self.socket, listener, links: link_tasks, queues }))
    }

    fn storage(&self, store: &StateStore) -> Storage {
        let (disk, dir, log) = (self.host.disk.clone(), self.settings.dir.clone(), self.log.clone());
        Storage { disk, dir, log, apply_error: store.apply_error(), overruled: store.overruled() }
    }

    /// Starts Raft. At a founder's first start, also makes it the only member.
    async fn start_raft(
        &self,
        network: Network,
        store: StateStore,
        registry: &PeerRegistry,
        snapshots: &Snapshots,
    ) -> Result<Raft<Types, StateStore>, StartError> {
        let (place, apply_error) = (self.bootstrapped.place, store.apply_error());
        let config = Arc::new(raft_config(&self.settings, place.cluster)?);
        let raft = Raft::new(place.node.get(), config, network, self.log.clone(), store).await;
        let raft = raft.map_err(|fatal| start_error(apply_error.get(), snapshots, &fatal))?;
        registry.attach(raft.clone());
        let failed = |error: &dyn std::fmt::Display| StartError::Raft(error.to_string());
        if place.founder && !raft.is_initialized().await.map_err(|error| failed(&error))? {
            let peer = Peer { address: self.profile.peer_address.clone() };
            raft.initialize(BTreeMap::from([(place.node.get(), peer)]))
                .await
                .map_err(|error| failed(&error))?;
        }
        Ok(raft)
    }

    /// Builds each component from those that it uses.
    fn components(
        &self,
        local: Arc<LocalNode>,
        storage: Storage,
        takes_part: watch::Sender<bool>,
    ) -> (Arc<Components>, Queues) {
        let (pending, pending_queue) = mpsc::channel(PENDING_MAX);
        let (groups, group_queue) = mpsc::channel(GROUPS_MAX);
        let (index_requests, index_queue) = mpsc::channel(REQUESTS_MAX);
        let quarantine = Arc::new(Quarantine::new(local.clone(), takes_part));
        let proposer = Arc::new(Proposer::new(local.clone(), pending, groups));
        let health = Arc::new(Health::new(local.clone(), self.settings.machine));
        let components = Components {
            leases: Arc::new(LeaseState::new(self.settings.revocation_bound, index_requests)),
            leadership: Arc::new(Leadership::new(local.clone(), health.clone())),
            certificates: Arc::new(Certificates {
                local: local.clone(),
                proposer: proposer.clone(),
                keyring: self.bootstrapped.keyring.clone(),
                disk: storage.disk.clone(),
                lifetime: self.settings.certificates,
            }),
            registration: Arc::new(Registration {
                local: local.clone(),
                quarantine: quarantine.clone(),
                proposer: proposer.clone(),
                keyring: self.bootstrapped.keyring.clone(),
                profile: self.profile.clone(),
                seeds: self.settings.seeds.clone(),
            }),
            gossip: Arc::default(),
            call_handler: OnceLock::new(),
            discovery: OnceLock::new(),
            storage: Arc::new(storage),
            local,
            quarantine,
            proposer,
            health,
        };
        let queues = Queues { pending: pending_queue, groups: group_queue, read_index: index_queue };
        (Arc::new(components), queues)
    }
}

/// Finds the cause of a failed start. openraft reports only that a read failed.
fn start_error(
    apply_error: Option<&StoreError>,
    snapshots: &Snapshots,
    fatal: &dyn std::fmt::Display,
) -> StartError {
    let unreadable = || snapshots.verify().err();
    let cause = apply_error.cloned().or_else(unreadable);
    cause.map_or_else(|| StartError::Raft(fatal.to_string()), StartError::Store)
}

fn raft_config(settings: &Settings, cluster: ClusterId) -> Result<Config, StartError> {
    let millis = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
    let timings = settings.timings;
    let config = Config {
        cluster_name: cluster.to_string(),
        heartbeat_interval: millis(timings.heartbeat),
        election_timeout_min: millis(timings.election_min),
        election_timeout_max: millis(timings.election_max),
        // Without this, two nodes that reach each other but not their leader would wait for it forever.
        quorum_loss_probe_interval: Some(4 * millis(timings.election_max)),
        enable_pre_vote: Some(true),
        enable_elect: !settings.from_elsewhere,
        // A leader may have committed entries on a quorum of followers, and crashed before its own disk held
        // them. If it resumed its old term, it would write different entries at those indexes.
        enable_leader_restore: Some(false),
        install_snapshot_timeout: SNAPSHOT_TIMEOUT_MS,
        snapshot_policy: openraft::SnapshotPolicy::LogsSinceLast(settings.snapshots.every),
        max_in_snapshot_log_to_keep: settings.snapshots.keep,
        replication_lag_threshold: settings.snapshots.keep.max(1),
        purge_batch_size: (settings.snapshots.every / 8).clamp(1, 4_096),
        max_payload_entries: 1_024,
        ..Config::default()
    };
    config.validate().map_err(|error| StartError::Settings(error.to_string()))
}
