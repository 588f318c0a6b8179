//! Runs a node: binds its ports, becomes a member, starts its services, serves, and shuts down in order.

use super::node_services::{Node, RETURN_GRANTS_TIMEOUT, Services, start_funds_worker, start_raft};
use super::open_listeners;
use super::operator_drain::{DrainOutcome, OperatorDrain};
use super::shut_down::{StopReason, failure, log_failures};
use super::stop_pod;
use super::stop_signals::StopSignal;
use crate::auto_join::admit_nodes;
use crate::auto_join::find_cluster::ClusterSearch;
use crate::background::apply_objects_file;
use crate::background::start_request_records::RunningRecords;
use crate::bootstrap::join_or_create::{Bootstrap, Member};
use crate::bootstrap::setup_call_channel::SetupCalls;
use crate::bootstrap_secret_and_encryption::bootstrap_secret;
use crate::bootstrap_secret_and_encryption::encryption_key_check_and_scrub::Encryption;
use crate::config::initial_options::InitialOptions;
use crate::data_dir_guards::copy_detection;
use crate::data_dir_guards::{ballast_file, rejection_marker};
use crate::gateway_consensus_adapter::ReplicaAdapter;
use crate::tasks::{ClientThreads, Tasks};
use crate::{
    ExitCode, Settings, SystemClock, dispatch_peer_calls, exit_code, fetch_vendor_bills, logging,
    response_cache_wiring,
};
use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt as _};
use prometheus_client::registry::Registry;
use quorate_consensus::{Journal, JournalMetrics};
use quorate_domain::Clock;
use quorate_gateway::admin::{Admin, Security};
use quorate_gateway::replica::Replica as GatewayReplica;
use quorate_gateway::{Funds, Metrics, Operations, server};
use quorate_identity::Issuer;
use quorate_identity::internal::Agents;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Runs a node until SIGTERM or SIGINT, then drains it.
///
/// # Errors
/// The node cannot start, or an essential part of it has failed, such as its disk.
pub async fn serve(settings: Settings) -> Result<()> {
    serve_with_options(settings, InitialOptions::default()).await
}

/// Runs a node like [`serve`], with the options of its configuration file.
#[inline(never)]
pub fn serve_with_options(settings: Settings, options: InitialOptions) -> BoxFuture<'static, Result<()>> {
    Box::pin(start_and_run(settings, options).inspect(|_| logging::flush()))
}

async fn start_and_run(settings: Settings, initial_options: InitialOptions) -> Result<()> {
    let filter = logging::start(&settings.log_level)?;
    let mut stop = StopSignal::listen(initial_options.can_reload)?;
    settings.egress.clone().install();
    warn_of_unresolved_credentials(&settings);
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
    dispatch_peer_calls::serve(&member.replica, &cache, cluster_records, &encryption, &admin);
    let node = Node {
        agents: issuer.as_ref().and_then(|it| Agents::new(it, initial_options.agents.clone()?)),
        settings,
        initial_options,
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

fn warn_of_unresolved_credentials(settings: &Settings) {
    for problem in settings.beginning.unresolved_credentials() {
        tracing::warn!(problem, "a credential in the configuration file has no value on this node");
    }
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
        if self.initial_options.node.cluster.preferred_leader {
            member.replica.prefer_as_leader();
        }
        let (cluster, peers) = (member.replica.cluster(), member.replica.clone());
        logging::set_node_id(member.replica.node());
        let replica: Arc<dyn GatewayReplica> = Arc::new(ReplicaAdapter(member.replica));
        self.admin.attach_alert_sender(self.alert_sender(&replica));
        self.admin.attach(Arc::clone(&replica));
        self.operations.attach_replica(Arc::clone(&replica));
        admit_nodes::start(&self.settings, &peers, &replica)?;

        let mut background = Tasks::new(CancellationToken::new());
        let loading = self.load_objects(
            (&replica, cluster),
            (member.founder, member.is_new),
            stop.hangups.take(),
            &mut background,
        );
        tokio::select! {
            loaded = loading => loaded?,
            // The next start completes the initialisation.
            ended = raft.first_fatal() => return Err(failure(ended)),
            () = stop.received() => return Ok(()),
        }
        self.follow_encryption(&replica, &mut background);
        self.follow_erasures(&peers, &replica, &mut background);
        self.start_auto_join(&replica, cluster, &mut background)?;
        self.watch_files(&replica, &mut background);
        let funds = self.start_funds(&replica, journal, &mut background);
        let proxy = self.proxy(Arc::clone(&replica), funds.clone());
        self.keep_overheads(&proxy, &mut background);
        self.keep_calibrations(&mut background);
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
}
