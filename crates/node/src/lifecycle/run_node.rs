//! Runs a node: binds its ports, becomes a member, starts its services, serves, and shuts down in order.

use super::open_listeners::{self, ADMIN_GRACE, spawn_server};
use super::operator_drain::{DrainOutcome, OperatorDrain};
use super::stop_pod;
use super::stop_signals::StopSignal;
use crate::auto_join::admit_nodes;
use crate::auto_join::find_cluster::ClusterSearch;
use crate::background::start_request_records::RunningRecords;
use crate::background::{
    apply_objects_file, check_and_deliver_alerts, check_bills_daily, log_time_ticker, save_prompt_overheads,
};
use crate::bootstrap::join_or_create::{Bootstrap, Member};
use crate::bootstrap::seed_admin_key_and_objects::ClusterInit;
use crate::bootstrap::setup_call_channel::SetupCalls;
use crate::bootstrap_secret_and_encryption::bootstrap_secret;
use crate::bootstrap_secret_and_encryption::encryption_key_check_and_scrub::Encryption;
use crate::data_dir_guards::copy_detection::{self, DirLocation};
use crate::data_dir_guards::write_watchdog::{Watchdog, WatchedDatabase};
use crate::data_dir_guards::{ballast_file, rejection_marker};
use crate::gateway_consensus_adapter::{JournalAdapter, ReplicaAdapter};
use crate::tasks::{ClientThreads, OnEnd, TaskExit, Tasks};
use crate::wallet_tally_file::TallyFile;
use crate::{
    ExitCode, Settings, SystemClock, dispatch_peer_calls, environment, exit_code, fetch_vendor_bills,
    logging, recover_admin_key, response_cache_wiring,
};
use anyhow::{Context, Result, anyhow};
use futures_util::future::OptionFuture;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_cache::Cache;
use quorate_consensus::{Journal, JournalMetrics, Replica, Runner};
use quorate_domain::{Clock, ClusterId};
use quorate_gateway::admin::{Admin, Security};
use quorate_gateway::replica::Replica as GatewayReplica;
use quorate_gateway::{CUT_LIMIT, Funds, Limits, Metrics, Operations, Proxy, server, time_zones};
use quorate_identity::{ClientTokens, Issuer};
use quorate_upstream::{Credentials, PoolSettings, Upstream};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How long a stopping node is unready before it stops accepting connections, unless it was drained before.
/// Load balancers usually probe once a second.
const UNREADY_BEFORE_CLOSING: Duration = Duration::from_millis(1_500);
/// The timeout for returning grants, which takes a few log entries. Without a quorum it cannot finish, and
/// the journal settles the grants instead.
const RETURN_GRANTS_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for transferring leadership and closing files.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs a node until SIGTERM or SIGINT, then drains it.
///
/// # Errors
/// The node cannot start, or an essential part of it has failed, such as its disk.
pub async fn serve(settings: Settings) -> Result<()> {
    let filter = logging::start(&settings.log_level)?;
    let mut stop = StopSignal::listen()?;
    settings.egress.clone().install();
    for problem in settings.beginning.unresolved_credentials() {
        tracing::warn!(problem, "a credential in the configuration file has no value on this node");
    }
    make_private(&settings.data_dir)?;
    ballast_file::maintain(&settings.data_dir, settings.reserve_bytes)?;
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::start());
    let secret_file = settings.security.bootstrap_secret_file.clone();
    secret_file.as_deref().map(bootstrap_secret::read_or_create).transpose()?;
    let issuer = settings.security.sso.clone().map(|sso| Issuer::new(sso, Arc::clone(&clock))).transpose()?;
    let security = Security { issuer: issuer.clone(), keyring: settings.security.keyring.clone() };

    let mut registry = Registry::with_prefix("quorate");
    let consensus_metrics = quorate_consensus::Metrics::register(&mut registry, Arc::clone(&clock));
    let journal_metrics = JournalMetrics::register(&mut registry, Arc::clone(&clock));
    let metrics = Arc::new(Metrics::new(&mut registry));
    let record_metrics = quorate_records::Metrics::register(&mut registry);
    let apply_failed = apply_objects_file::register_gauge(&mut registry);

    let (setup_handle, setup_calls) = SetupCalls::new(secret_file);
    let admin = Arc::new(
        Admin::new(Arc::clone(&clock), Arc::new(setup_handle), Arc::new(filter)).with_security(security),
    );
    admin.attach_bills(fetch_vendor_bills::connect(&settings.bills, settings.private_providers, &clock));
    let operations = Arc::new(Operations::new(registry, Arc::clone(&clock)));
    let (client_listener, mut admin_tasks) =
        open_listeners::open(&settings, &operations, &admin, &clock).await?;
    if let Some(issuer) = &issuer {
        admin_tasks.spawn_until_stop("identity provider", Arc::clone(issuer).keep_fresh());
    }

    let search = ClusterSearch::new(&settings, &clock)?;
    let bootstrap = Bootstrap { settings: &settings, clock: &clock, metrics: consensus_metrics, search };
    let member = tokio::select! {
        member = bootstrap.become_member(setup_calls) => member?,
        () = stop.received() => None,
    };
    let Some(member) = member else { return Ok(()) };
    let journal = open_journal(&settings.data_dir, &member, journal_metrics)?;
    let data_dir = settings.data_dir.clone();
    let mut records = None;
    if let Some(record_settings) = &settings.records {
        let started =
            RunningRecords::start(record_settings, &data_dir, &member.replica, &clock, record_metrics).await;
        admin.attach_records(Arc::clone(&records.insert(started?).cluster));
    }
    let cache = response_cache_wiring::create(settings.cache, &member.replica, &clock);
    let encryption = Encryption::new(&member.replica, &settings.security.keyring, &data_dir);
    admin.attach_peer_keys(encryption.clone());
    let cluster_records = records.as_ref().map(|records| &records.cluster);
    dispatch_peer_calls::serve(&member.replica, &cache, cluster_records, &encryption);
    let node = Node {
        settings,
        clock,
        metrics,
        admin,
        operations,
        admin_tasks,
        records,
        cache,
        issuer,
        encryption,
        apply_failed,
    };
    let ended = node.run(member, journal, client_listener, stop).await;
    ended.inspect_err(|error| rejection_marker::record(&data_dir, error))
}

fn open_journal(data_dir: &Path, member: &Member, metrics: JournalMetrics) -> Result<Journal> {
    let journal = copy_detection::journal_path(data_dir);
    if member.new_location.is_some() {
        Journal::note_copied(&journal).context("cannot record that the journal was copied")?;
    }
    Journal::open(&journal, metrics).context("cannot open the journal")
}

/// Creates the data directory with access for its owner only, because it holds the pepper and stored
/// credentials.
fn make_private(data_dir: &Path) -> Result<()> {
    let failed = || format!("cannot create the data directory {}", data_dir.display());
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(data_dir).with_context(failed)?;
    std::fs::set_permissions(data_dir, std::fs::Permissions::from_mode(0o700)).with_context(failed)
}

/// Starts the task that runs the replica.
///
/// A copied directory's new location is recorded only once the node takes part in the cluster. Until then,
/// each start treats it as a copy.
fn start_raft(runner: Runner, new_location: Option<DirLocation>, replica: Replica) -> Tasks {
    let mut raft = Tasks::new(CancellationToken::new());
    let end = raft.stop();
    raft.spawn("raft", OnEnd::StopNode, async move { Ok(runner.run(end).await?) });
    if let Some(location) = new_location {
        let end = raft.stop();
        raft.spawn("home", OnEnd::Ignore, async move {
            let takes_part = end.run_until_cancelled(replica.takes_part()).await;
            takes_part.map_or(Ok(()), |()| location.record())
        });
    }
    raft
}

/// The reason that a node stops.
enum StopReason {
    /// The process received SIGTERM or SIGINT.
    Signal,
    /// An essential task has ended.
    Failed(TaskExit),
    /// The Raft task has ended, so nothing more can be committed.
    RaftFailed(TaskExit),
}

impl StopReason {
    /// Returns how long to wait for grants to be returned. Without Raft they cannot be, and the journal
    /// settles them at the next start.
    const fn return_grants_timeout(&self) -> Duration {
        match self {
            Self::Signal | Self::Failed(_) => RETURN_GRANTS_TIMEOUT.saturating_mul(2),
            Self::RaftFailed(_) => Duration::ZERO,
        }
    }
}

/// The task groups of a serving node.
struct Services {
    client: Tasks,
    background: Tasks,
    /// Only the funds worker. It has its own group because an operator's drain stops it while the process
    /// keeps running.
    funds_worker: Tasks,
    raft: Tasks,
}

/// Starts the funds worker, which opens a ledger session and keeps the wallet synchronised.
fn start_funds_worker(funds: &Funds) -> Tasks {
    let mut funds_worker = Tasks::new(CancellationToken::new());
    let (worker, end) = (funds.worker(), funds_worker.stop());
    funds_worker.spawn("treasurer", OnEnd::StopNode, async move {
        Ok(worker.run(end, RETURN_GRANTS_TIMEOUT).await?)
    });
    funds_worker
}

/// The parts of a node other than its replica and its journal.
struct Node {
    settings: Settings,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    admin: Arc<Admin>,
    operations: Arc<Operations>,
    admin_tasks: Tasks,
    records: Option<RunningRecords>,
    cache: Arc<Cache>,
    issuer: Option<Arc<Issuer>>,
    encryption: Arc<Encryption>,
    apply_failed: Gauge,
}

impl Node {
    async fn run(
        mut self,
        member: Member,
        journal: Journal,
        client_listener: server::Listener,
        mut stop: StopSignal,
    ) -> Result<()> {
        let mut raft = start_raft(member.runner, member.new_location, member.replica.clone());
        let _watchdog = self.start_watchdog(&member.replica, &journal)?;
        let (cluster, peers) = (member.replica.cluster(), member.replica.clone());
        logging::set_node_id(member.replica.node());
        let replica: Arc<dyn GatewayReplica> = Arc::new(ReplicaAdapter(member.replica));
        self.admin.attach(Arc::clone(&replica));
        self.operations.attach_replica(Arc::clone(&replica));
        admit_nodes::start(&self.settings, &peers, &replica)?;

        let mut background = Tasks::new(CancellationToken::new());
        if let Some(founder) = member.founder {
            let cluster_init = self.cluster_init(&replica, cluster);
            if member.is_new {
                // A client that sees this node ready must find the objects of its configuration file.
                tokio::select! {
                    initialised = cluster_init.initialise(founder) => initialised?,
                    // The next start completes the initialisation.
                    ended = raft.first_fatal() => return Err(failure(ended)),
                    () = stop.received() => return Ok(()),
                }
            } else {
                background.spawn("foundation", OnEnd::Ignore, cluster_init.complete_after_restart(founder));
            }
        } else if !self.settings.beginning.is_empty() {
            tracing::warn!(
                "ignoring the objects, keys and budgets in the configuration file: this node did not found \
                 the cluster"
            );
        }
        self.follow_encryption(&replica, &mut background);
        self.watch_files(&replica, &mut background);
        let funds = self.start_funds(&replica, journal, &mut background);
        let proxy = self.proxy(Arc::clone(&replica), funds.clone());
        self.keep_overheads(&proxy, &mut background);
        self.operations.attach(&proxy);
        self.admin.attach_request_path(Arc::clone(&proxy));
        let work = Arc::downgrade(&proxy);
        peers.set_request_counter(move || work.upgrade().map_or(0, |proxy| proxy.in_flight()));
        let client_threads = ClientThreads::start().context("cannot start the threads for clients")?;
        let client = self.serve_clients(client_threads.tasks(), client_listener, &proxy);
        if let Some(pod) = self.settings.cluster.pod.clone() {
            let within = self.settings.unready + self.settings.drain;
            stop.prepare_with(stop_pod::prepare_stop(pod, Arc::clone(&replica), within));
        }

        let operator_drain = OperatorDrain {
            replica,
            proxy: Arc::clone(&proxy),
            clock: Arc::clone(&self.clock),
            unready: self.settings.unready,
            drain: self.settings.drain,
        };
        let mut services = Services { client, background, funds_worker: start_funds_worker(&funds), raft };
        let reason = self.serve_until_stopped(&operator_drain, &funds, &mut services, &mut stop).await;
        match self.drain(&proxy, services, reason).await {
            // The pod was scaled down, and has removed itself.
            Err(error) if stop.is_received() && exit_code(&error) == ExitCode::Removed => Ok(()),
            ended => ended,
        }
    }

    fn serve_clients(&self, mut client: Tasks, listener: server::Listener, proxy: &Arc<Proxy>) -> Tasks {
        let (origins, grace) = (self.settings.cors_origins.clone(), self.settings.drain + CUT_LIMIT);
        let server =
            server::serve_clients(listener, self.client_routes(proxy), origins, client.stop(), grace);
        spawn_server(&mut client, "client server", server);
        client.spawn_until_stop("notices", Arc::clone(proxy).receive_gossip());
        client.spawn_until_stop("health checks", Arc::clone(proxy).check_providers());
        client.spawn_until_stop("jobs", Arc::clone(proxy).settle_jobs());
        client.spawn_until_stop("cache", Arc::clone(&self.cache).run());
        tracing::info!(client = %self.settings.client_listen, admin = %self.settings.admin_listen, "serving");
        client
    }

    /// Starts the tasks that act on files: the objects file, and an operator's request for an admin key.
    fn watch_files(&self, replica: &Arc<dyn GatewayReplica>, tasks: &mut Tasks) {
        let requests = recover_admin_key::serve_requests(self.settings.data_dir.clone(), self.admin.clone());
        tasks.spawn_until_stop("admin key requests", requests);
        if let Some(settings) = self.settings.apply.clone() {
            let (admin, failed) = (Arc::clone(&self.admin), self.apply_failed.clone());
            let apply = apply_objects_file::run(settings, admin, Arc::clone(replica), failed);
            tasks.spawn_until_stop("objects file", apply);
        }
    }

    /// Serves until the node must stop. Meanwhile it carries out operators' drains, and resumes when one is
    /// cancelled.
    async fn serve_until_stopped(
        &mut self,
        operator_drain: &OperatorDrain,
        funds: &Funds,
        services: &mut Services,
        stop: &mut StopSignal,
    ) -> StopReason {
        loop {
            let order = tokio::select! {
                reason = self.wait_for_stop(services, stop) => return reason,
                order = operator_drain.wait_for_order() => order,
            };
            let outcome = tokio::select! {
                reason = self.wait_for_stop(services, stop) => return reason,
                outcome = operator_drain.stop_serving(order) => outcome,
            };
            if let DrainOutcome::Idle(cut) = outcome {
                operator_drain.report_returning_grants(cut).await;
                if let Some(reason) = self.return_grants(operator_drain, funds, services, stop).await {
                    return reason;
                }
                let handover = self.records.as_ref().map(RunningRecords::hand_over);
                tokio::select! {
                    reason = self.wait_for_stop(services, stop) => return reason,
                    () = operator_drain.stay_drained(handover) => {}
                }
                services.funds_worker = start_funds_worker(funds);
            }
            operator_drain.resume_serving();
        }
    }

    /// Closes the ledger session, so that removing the drained node leaves no amount in doubt.
    ///
    /// If the session cannot be closed for lack of a quorum, a new session settles it from the journal and is
    /// then closed in turn. Returns a reason if the node must stop meanwhile.
    async fn return_grants(
        &mut self,
        operator_drain: &OperatorDrain,
        funds: &Funds,
        services: &mut Services,
        stop: &mut StopSignal,
    ) -> Option<StopReason> {
        loop {
            let funds_worker = std::mem::take(&mut services.funds_worker);
            log_failures(funds_worker.drain(RETURN_GRANTS_TIMEOUT.saturating_mul(2)).await);
            if !operator_drain.has_live_session().await {
                return None;
            }
            services.funds_worker = start_funds_worker(funds);
            tokio::select! {
                reason = self.wait_for_stop(services, stop) => return Some(reason),
                () = operator_drain.wait_for_session(funds) => {}
            }
        }
    }

    /// Waits for a stop signal or for the end of an essential task.
    async fn wait_for_stop(&mut self, services: &mut Services, stop: &mut StopSignal) -> StopReason {
        tokio::select! {
            () = stop.received() => StopReason::Signal,
            ended = services.client.first_fatal() => StopReason::Failed(ended),
            ended = services.background.first_fatal() => StopReason::Failed(ended),
            ended = services.funds_worker.first_fatal() => StopReason::Failed(ended),
            ended = services.raft.first_fatal() => StopReason::RaftFailed(ended),
            ended = self.admin_tasks.first_fatal() => StopReason::Failed(ended),
        }
    }

    fn client_routes(&self, proxy: &Arc<Proxy>) -> quorate_gateway::Router {
        if self.settings.litellm_api {
            quorate_litellm::api::client_port(&self.admin, proxy.router())
        } else {
            proxy.router()
        }
    }

    fn cluster_init(&self, replica: &Arc<dyn GatewayReplica>, cluster: ClusterId) -> ClusterInit {
        ClusterInit {
            replica: Arc::clone(replica),
            cluster,
            clock: Arc::clone(&self.clock),
            data_dir: self.settings.data_dir.clone(),
            admin_key_file: self.settings.cluster.admin_key_file.clone(),
            initial_state: self.settings.beginning.clone(),
            keyring: self.settings.security.keyring.clone(),
        }
    }

    fn follow_encryption(&self, replica: &Arc<dyn GatewayReplica>, tasks: &mut Tasks) {
        let (encryption, replica, stop) = (Arc::clone(&self.encryption), Arc::clone(replica), tasks.stop());
        tasks.spawn("decryption", OnEnd::Ignore, async move {
            Ok(stop.run_until_cancelled(encryption.follow(&*replica)).await.unwrap_or(Ok(()))?)
        });
    }

    /// Starts the watchdog for writes to the log and the journal.
    fn start_watchdog(&self, replica: &Replica, journal: &Journal) -> Result<Watchdog> {
        let log = WatchedDatabase { what: "log", underway: replica.write_timer() };
        let marks = WatchedDatabase { what: "journal", underway: journal.write_timer() };
        let replica = replica.clone();
        let watchdog =
            Watchdog::start(Arc::clone(&self.clock), vec![log, marks], move || replica.note_stall());
        watchdog.context("cannot start the disk watchdog")
    }

    /// Creates this node's funds. Also starts the tasks that refresh time zones, check alerts and advance log
    /// time.
    fn start_funds(
        &self,
        replica: &Arc<dyn GatewayReplica>,
        journal: Journal,
        background: &mut Tasks,
    ) -> Funds {
        let journal = Arc::new(JournalAdapter(journal));
        let (funds, _worker) = Funds::new(Arc::clone(replica), journal, Arc::clone(&self.clock));
        let dir = &self.settings.runtime_dir;
        match TallyFile::new(dir, replica.status().cluster, replica.node()) {
            Ok(tally) => funds.keep_tally_in(Arc::new(tally)),
            Err(error) => tracing::warn!(
                %error, dir = %dir.display(),
                "node.runtime_dir is unusable: a crash would charge budgets up to the watermarks"
            ),
        }
        self.admin.attach_funds(funds.clone());
        background.spawn_until_stop(
            "time zones",
            time_zones::refresh(Arc::clone(replica), Arc::clone(&self.clock)),
        );
        if let Some(settings) = &self.settings.alerts {
            check_and_deliver_alerts::start(settings, &self.admin, replica, &self.clock, background);
            check_bills_daily::start(settings, &self.admin, replica, &self.clock, background);
        }
        let ticker =
            log_time_ticker::run_log_ticker(Arc::clone(replica), Arc::clone(&self.clock), background.stop());
        background.spawn("ticker", OnEnd::Ignore, async {
            ticker.await;
            Ok(())
        });
        funds
    }

    /// Restores the prompt overheads that the node learned before, and saves those that it learns from now on.
    fn keep_overheads(&self, proxy: &Arc<Proxy>, background: &mut Tasks) {
        let data_dir = self.settings.data_dir.clone();
        save_prompt_overheads::restore(proxy, &data_dir);
        let saver = save_prompt_overheads::run(Arc::clone(proxy), data_dir, background.stop());
        background.spawn("prompt overheads", OnEnd::Ignore, saver);
    }

    fn proxy(&self, replica: Arc<dyn GatewayReplica>, funds: Funds) -> Arc<Proxy> {
        let keyring = self.settings.security.keyring.clone();
        let credentials = Credentials::new(|name| environment(name).ok()).with_decryption(move |text| {
            let (key, data) = text.split_once(':')?;
            keyring.decrypt(&key.parse().ok()?, data).ok()
        });
        let pool =
            PoolSettings { private_addresses: self.settings.private_providers, ..PoolSettings::default() };
        let proxy = Proxy::new(quorate_gateway::Parts {
            replica,
            funds,
            upstream: Upstream::new(pool, credentials, Arc::clone(&self.clock)),
            clock: Arc::clone(&self.clock),
            limits: Limits {
                body_bytes_max: self.settings.body_bytes_max,
                budget_wait: self.settings.budget_wait,
                output_tokens_min: self.settings.output_tokens_min,
                keep_alive: self.settings.keep_alive,
                request_time: self.settings.request_time,
                attempts_max: self.settings.attempts_max,
                retry_within: self.settings.retry_within,
                realtime: self.settings.realtime,
                idempotency: self.settings.idempotency,
            },
            metrics: Arc::clone(&self.metrics),
            answer_details: self.settings.answer_details,
        });
        proxy.limit_jobs(self.settings.jobs);
        if let (Some(records), Some(settings)) = (&self.records, &self.settings.records) {
            proxy.record_to(Arc::clone(records.cluster.store()), settings.sampled_share);
            proxy.report_spend_from(Arc::clone(&records.cluster));
        }
        if let Some(tokens) = self.issuer.as_ref().and_then(ClientTokens::new) {
            proxy.accept_tokens(tokens);
        }
        proxy.limit_memory(self.settings.capacity.in_flight_bytes);
        proxy.cache_in(Arc::clone(&self.cache));
        proxy
    }

    /// Shuts the node down, in an order that matters.
    ///
    /// The node turns unready, rejects queued requests, stops accepting connections and lets requests finish.
    /// It then settles and returns its grants, transfers leadership and closes its files. After a failure, it
    /// skips the steps that have become pointless.
    async fn drain(self, proxy: &Proxy, services: Services, reason: StopReason) -> Result<()> {
        let Services { client, background, funds_worker, raft } = services;
        tracing::info!("draining");
        // A node that an operator drained has been unready for long enough.
        if let (StopReason::Signal, false) = (&reason, proxy.is_draining()) {
            proxy.begin_drain();
            // Kubernetes needs the whole time to take a pod out of its Service.
            let is_pod = self.settings.cluster.pod.is_some();
            let limit = if is_pod { Duration::MAX } else { UNREADY_BEFORE_CLOSING };
            tokio::time::sleep(self.settings.unready.min(limit)).await;
        }
        proxy.begin_drain();
        proxy.reject_queued();
        // Connections end with their requests. A request whose client has left has no connection, and gets
        // the same deadline.
        let (connections, cut) =
            tokio::join!(client.drain(self.settings.drain + CUT_LIMIT), proxy.finish(self.settings.drain));
        log_failures(connections);
        if cut > 0 {
            tracing::warn!(cut, "requests did not end in time, and were cut off");
        }
        let records = OptionFuture::from(self.records.map(RunningRecords::stop));
        log_failures(tokio::join!(funds_worker.drain(reason.return_grants_timeout()), records).0);
        log_failures(background.drain(ADMIN_GRACE).await);
        log_failures(raft.drain(CLOSE_TIMEOUT).await);
        log_failures(self.admin_tasks.drain(ADMIN_GRACE * 2).await);
        match reason {
            StopReason::Signal => {
                tracing::info!("stopped");
                Ok(())
            }
            StopReason::Failed(ended) | StopReason::RaftFailed(ended) => Err(failure(ended)),
        }
    }
}

fn log_failures((failed, aborted): (Vec<TaskExit>, usize)) {
    for ended in failed {
        let error = ended.error.map(|error| format!("{error:#}"));
        tracing::error!(task = ended.name, error, "a task failed");
    }
    if aborted > 0 {
        tracing::warn!(aborted, "tasks did not end in time");
    }
}

fn failure(ended: TaskExit) -> anyhow::Error {
    let name = ended.name;
    match ended.error {
        Some(error) => error.context(format!("{name} failed, and the node cannot continue without it")),
        None => anyhow!("{name} ended, and the node cannot continue without it"),
    }
}
