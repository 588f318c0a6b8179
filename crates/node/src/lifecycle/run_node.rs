//! Runs a node: binds its ports, becomes a member, starts its services, serves, and shuts down in order.

use crate::background::record_store_and_exporters::RunningRecords;
use crate::background::{check_and_deliver_alerts, log_time_ticker};
use crate::bootstrap::await_init_or_join::WaitingRoom;
use crate::bootstrap::create_cluster::Foundation;
use crate::bootstrap::join_or_create::{Entrance, Member};
use crate::data_dir::copy_detection::{self, Home};
use crate::data_dir::write_watchdog::{Watchdog, Watched};
use crate::data_dir::{ballast_file, rejection_marker};
use crate::gateway_consensus_adapter::{BridgedJournal, BridgedReplica};
use crate::lifecycle::open_listeners::{self, ADMIN_LIMIT, spawn_server};
use crate::lifecycle::operator_drain::{Leaving, Left};
use crate::lifecycle::stop_signals::StopSignal;
use crate::security::bootstrap_secret;
use crate::security::encryption_at_rest::Encryption;
use crate::tasks::{ClientThreads, Ended, OnEnd, Tasks};
use crate::wallet_tally_file::TallyFile;
use crate::{Settings, SystemClock, dispatch_peer_calls, environment, logging, response_cache_peers};
use anyhow::{Context, Result, anyhow};
use futures_util::future::OptionFuture;
use prometheus_client::registry::Registry;
use quorate_cache::Cache;
use quorate_consensus::{Journal, JournalMetrics, Replica, Runner};
use quorate_domain::{Clock, ClusterId};
use quorate_gateway::admin::{Admin, Security};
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
const RETURN_LIMIT: Duration = Duration::from_secs(5);
/// The timeout for transferring leadership and closing files.
const CLOSE_LIMIT: Duration = Duration::from_secs(5);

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
    ballast_file::keep(&settings.data_dir, settings.reserve_bytes)?;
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

    let (door, room) = WaitingRoom::new(secret_file);
    let admin =
        Arc::new(Admin::new(Arc::clone(&clock), Arc::new(door), Arc::new(filter)).with_security(security));
    let operations = Arc::new(Operations::new(registry, Arc::clone(&clock)));
    let (client_listener, mut operators) =
        open_listeners::open(&settings, &operations, &admin, &clock).await?;
    if let Some(issuer) = &issuer {
        operators.spawn_until_stop("identity provider", Arc::clone(issuer).keep_fresh());
    }

    let entrance = Entrance { settings: &settings, clock: &clock, metrics: consensus_metrics };
    let member = tokio::select! {
        member = entrance.become_member(room) => member?,
        () = stop.told() => None,
    };
    let Some(member) = member else { return Ok(()) };
    let journal = copy_detection::journal(&settings.data_dir);
    if member.new_home.is_some() {
        Journal::note_copied(&journal).context("cannot record that the journal was copied")?;
    }
    let journal = Journal::open(&journal, journal_metrics).context("cannot open the journal")?;
    let data_dir = settings.data_dir.clone();
    let mut records = None;
    if let Some(wanted) = &settings.records {
        let started = RunningRecords::start(wanted, &data_dir, &member.replica, &clock, record_metrics).await;
        admin.attach_records(Arc::clone(&records.insert(started?).cluster));
    }
    let cache = response_cache_peers::create(settings.cache, &member.replica, &clock);
    let encryption = Encryption::new(&member.replica, &settings.security.keyring, &data_dir);
    admin.attach_peer_keys(encryption.clone());
    dispatch_peer_calls::serve(
        &member.replica,
        &cache,
        records.as_ref().map(|records| &records.cluster),
        &encryption,
    );
    let node =
        Node { settings, clock, metrics, admin, operations, operators, records, cache, issuer, encryption };
    let ended = node.live(member, journal, client_listener, stop).await;
    ended.inspect_err(|error| rejection_marker::note(&data_dir, error))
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
fn raft_of(runner: Runner, new_home: Option<Home>, replica: Replica) -> Tasks {
    let mut raft = Tasks::new(CancellationToken::new());
    let end = raft.stop();
    raft.spawn("raft", OnEnd::StopNode, async move { Ok(runner.run(end).await?) });
    if let Some(home) = new_home {
        let end = raft.stop();
        raft.spawn("home", OnEnd::Ignore, async move {
            let takes_part = end.run_until_cancelled(replica.takes_part()).await;
            takes_part.map_or(Ok(()), |()| home.settle())
        });
    }
    raft
}

/// The reason that a node stops.
enum Why {
    /// The process received SIGTERM or SIGINT.
    Told,
    /// An essential task has ended.
    Failed(Ended),
    /// The Raft task has ended, so nothing more can be committed.
    RaftFailed(Ended),
}

impl Why {
    /// Returns how long to wait for grants to be returned. Without Raft they cannot be, and the journal
    /// settles them at the next start.
    const fn return_limit(&self) -> Duration {
        match self {
            Self::Told | Self::Failed(_) => RETURN_LIMIT.saturating_mul(2),
            Self::RaftFailed(_) => Duration::ZERO,
        }
    }
}

/// The task groups of a serving node.
struct Parts {
    edge: Tasks,
    money: Tasks,
    /// Only the funds worker. It has its own group because an operator's drain stops it while the process
    /// keeps running.
    treasury: Tasks,
    raft: Tasks,
}

/// Starts the funds worker, which opens a ledger session and keeps the wallet synchronised.
fn treasury_of(funds: &Funds) -> Tasks {
    let mut treasury = Tasks::new(CancellationToken::new());
    let (treasurer, end) = (funds.worker(), treasury.stop());
    treasury.spawn("treasurer", OnEnd::StopNode, async move { Ok(treasurer.run(end, RETURN_LIMIT).await?) });
    treasury
}

/// The parts of a node other than its replica and its journal.
struct Node {
    settings: Settings,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    admin: Arc<Admin>,
    operations: Arc<Operations>,
    operators: Tasks,
    records: Option<RunningRecords>,
    cache: Arc<Cache>,
    issuer: Option<Arc<Issuer>>,
    encryption: Arc<Encryption>,
}

impl Node {
    async fn live(
        mut self,
        member: Member,
        journal: Journal,
        client_listener: server::Listener,
        mut stop: StopSignal,
    ) -> Result<()> {
        let mut raft = raft_of(member.runner, member.new_home, member.replica.clone());
        let _watchdog = self.watch(&member.replica, &journal)?;
        let (cluster, peers) = (member.replica.cluster(), member.replica.clone());
        logging::name(member.replica.node());
        let replica: Arc<dyn quorate_gateway::replica::Replica> = Arc::new(BridgedReplica(member.replica));
        self.admin.attach(Arc::clone(&replica));
        self.operations.attach_replica(Arc::clone(&replica));

        let mut money = Tasks::new(CancellationToken::new());
        if let Some(founder) = member.founder {
            let foundation = self.foundation(&replica, cluster);
            if member.is_new {
                // A client that sees this node ready must find the objects of its configuration file.
                tokio::select! {
                    laid = foundation.lay(founder) => laid?,
                    // The next start completes the initialisation.
                    ended = raft.first_fatal() => return Err(failure(ended)),
                    () = stop.told() => return Ok(()),
                }
            } else {
                money.spawn("foundation", OnEnd::Ignore, foundation.keep_laid(founder));
            }
        } else if !self.settings.beginning.is_empty() {
            tracing::warn!(
                "ignoring the objects, keys and budgets in the configuration file: this node did not found \
                 the cluster"
            );
        }
        self.follow_encryption(&replica, &mut money);
        let funds = self.fund(&replica, journal, &mut money);
        let proxy = self.proxy(Arc::clone(&replica), funds.clone());
        self.operations.attach(&proxy);
        self.admin.attach_request_path(Arc::clone(&proxy));
        let work = Arc::downgrade(&proxy);
        peers.tell_requests(move || work.upgrade().map_or(0, |proxy| proxy.in_flight()));
        let client_threads = ClientThreads::start().context("cannot start the threads for clients")?;
        let mut edge = client_threads.tasks();
        let (origins, grace) = (self.settings.cors_origins.clone(), self.settings.drain + CUT_LIMIT);
        let client_server =
            server::serve_clients(client_listener, self.client_routes(&proxy), origins, edge.stop(), grace);
        spawn_server(&mut edge, "client server", client_server);
        edge.spawn_until_stop("notices", Arc::clone(&proxy).receive_gossip());
        edge.spawn_until_stop("health checks", Arc::clone(&proxy).check_providers());
        edge.spawn_until_stop("cache", Arc::clone(&self.cache).run());
        tracing::info!(client = %self.settings.client_listen, admin = %self.settings.admin_listen, "serving");

        let leaving = Leaving {
            replica,
            proxy: Arc::clone(&proxy),
            clock: Arc::clone(&self.clock),
            unready: self.settings.unready,
            drain: self.settings.drain,
        };
        let mut parts = Parts { edge, money, treasury: treasury_of(&funds), raft };
        let why = self.work_until_the_end(&leaving, &funds, &mut parts, &mut stop).await;
        self.drain(&proxy, parts, why).await
    }

    /// Serves until the node must stop. Meanwhile it carries out operators' drains, and resumes when one is
    /// cancelled.
    async fn work_until_the_end(
        &mut self,
        leaving: &Leaving,
        funds: &Funds,
        parts: &mut Parts,
        stop: &mut StopSignal,
    ) -> Why {
        loop {
            let asked = tokio::select! {
                why = self.end(parts, stop) => return why,
                asked = leaving.asked() => asked,
            };
            let left = tokio::select! {
                why = self.end(parts, stop) => return why,
                left = leaving.become_idle(asked) => left,
            };
            if let Left::Idle(cut) = left {
                leaving.tell_returning(cut).await;
                if let Some(why) = self.return_grants(leaving, funds, parts, stop).await {
                    return why;
                }
                let handover = self.records.as_ref().map(RunningRecords::hand_over);
                tokio::select! {
                    why = self.end(parts, stop) => return why,
                    () = leaving.rest(handover) => {}
                }
                parts.treasury = treasury_of(funds);
            }
            leaving.return_to_work();
        }
    }

    /// Closes the ledger session, so that removing the drained node leaves no amount in doubt.
    ///
    /// If the session cannot be closed for lack of a quorum, a new session settles it from the journal and is
    /// then closed in turn. Returns a reason if the node must stop meanwhile.
    async fn return_grants(
        &mut self,
        leaving: &Leaving,
        funds: &Funds,
        parts: &mut Parts,
        stop: &mut StopSignal,
    ) -> Option<Why> {
        loop {
            let treasury = std::mem::take(&mut parts.treasury);
            report(treasury.drain(RETURN_LIMIT.saturating_mul(2)).await);
            if !leaving.has_a_session().await {
                return None;
            }
            parts.treasury = treasury_of(funds);
            tokio::select! {
                why = self.end(parts, stop) => return Some(why),
                () = leaving.opened(funds) => {}
            }
        }
    }

    /// Waits for a stop signal or for the end of an essential task.
    async fn end(&mut self, parts: &mut Parts, stop: &mut StopSignal) -> Why {
        tokio::select! {
            () = stop.told() => Why::Told,
            ended = parts.edge.first_fatal() => Why::Failed(ended),
            ended = parts.money.first_fatal() => Why::Failed(ended),
            ended = parts.treasury.first_fatal() => Why::Failed(ended),
            ended = parts.raft.first_fatal() => Why::RaftFailed(ended),
            ended = self.operators.first_fatal() => Why::Failed(ended),
        }
    }

    fn client_routes(&self, proxy: &Arc<Proxy>) -> quorate_gateway::Router {
        if self.settings.litellm_api {
            quorate_litellm::api::client_port(&self.admin, proxy.router())
        } else {
            proxy.router()
        }
    }

    fn foundation(
        &self,
        replica: &Arc<dyn quorate_gateway::replica::Replica>,
        cluster: ClusterId,
    ) -> Foundation {
        Foundation {
            replica: Arc::clone(replica),
            cluster,
            clock: Arc::clone(&self.clock),
            data_dir: self.settings.data_dir.clone(),
            beginning: self.settings.beginning.clone(),
            keyring: self.settings.security.keyring.clone(),
        }
    }

    fn follow_encryption(&self, replica: &Arc<dyn quorate_gateway::replica::Replica>, tasks: &mut Tasks) {
        let (encryption, replica, stop) = (Arc::clone(&self.encryption), Arc::clone(replica), tasks.stop());
        tasks.spawn("decryption", OnEnd::Ignore, async move {
            Ok(stop.run_until_cancelled(encryption.follow(&*replica)).await.unwrap_or(Ok(()))?)
        });
    }

    /// Starts the watchdog for writes to the log and the journal.
    fn watch(&self, replica: &Replica, journal: &Journal) -> Result<Watchdog> {
        let log = Watched { what: "log", underway: replica.underway() };
        let marks = Watched { what: "journal", underway: journal.underway() };
        let told = replica.clone();
        let dog = Watchdog::start(Arc::clone(&self.clock), vec![log, marks], move || told.note_stall());
        dog.context("cannot start the disk watchdog")
    }

    /// Creates this node's funds. Also starts the tasks that refresh time zones, check alerts and advance log
    /// time.
    fn fund(
        &self,
        replica: &Arc<dyn quorate_gateway::replica::Replica>,
        journal: Journal,
        money: &mut Tasks,
    ) -> Funds {
        let journal = Arc::new(BridgedJournal(journal));
        let (funds, _treasurer) = Funds::new(Arc::clone(replica), journal, Arc::clone(&self.clock));
        let dir = &self.settings.runtime_dir;
        match TallyFile::new(dir, replica.status().cluster, replica.node()) {
            Ok(tally) => funds.keep_tally_in(Arc::new(tally)),
            Err(error) => tracing::warn!(
                %error, dir = %dir.display(),
                "node.runtime_dir is unusable: a crash would charge budgets up to the watermarks"
            ),
        }
        self.admin.attach_funds(funds.clone());
        money.spawn_until_stop(
            "time zones",
            time_zones::refresh(Arc::clone(replica), Arc::clone(&self.clock)),
        );
        if let Some(settings) = &self.settings.alerts {
            check_and_deliver_alerts::start(settings, &self.admin, replica, &self.clock, money);
        }
        let beat = log_time_ticker::keep_time(Arc::clone(replica), Arc::clone(&self.clock), money.stop());
        money.spawn("ticker", OnEnd::Ignore, async {
            beat.await;
            Ok(())
        });
        funds
    }

    fn proxy(&self, replica: Arc<dyn quorate_gateway::replica::Replica>, funds: Funds) -> Arc<Proxy> {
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
    async fn drain(self, proxy: &Proxy, parts: Parts, why: Why) -> Result<()> {
        let Parts { edge, money, treasury, raft } = parts;
        tracing::info!("draining");
        // A node that an operator drained has been unready for long enough.
        if let (Why::Told, false) = (&why, proxy.is_draining()) {
            proxy.begin_drain();
            tokio::time::sleep(UNREADY_BEFORE_CLOSING.min(self.settings.unready)).await;
        }
        proxy.begin_drain();
        proxy.reject_queued();
        // Connections end with their requests. A request whose client has left has no connection, and gets
        // the same deadline.
        let (connections, cut) =
            tokio::join!(edge.drain(self.settings.drain + CUT_LIMIT), proxy.finish(self.settings.drain));
        report(connections);
        if cut > 0 {
            tracing::warn!(cut, "requests did not end in time, and were cut off");
        }
        let records = OptionFuture::from(self.records.map(RunningRecords::stop));
        report(tokio::join!(treasury.drain(why.return_limit()), records).0);
        report(money.drain(ADMIN_LIMIT).await);
        report(raft.drain(CLOSE_LIMIT).await);
        report(self.operators.drain(ADMIN_LIMIT * 2).await);
        match why {
            Why::Told => {
                tracing::info!("stopped");
                Ok(())
            }
            Why::Failed(ended) | Why::RaftFailed(ended) => Err(failure(ended)),
        }
    }
}

fn report((failed, aborted): (Vec<Ended>, usize)) {
    for ended in failed {
        let error = ended.error.map(|error| format!("{error:#}"));
        tracing::error!(task = ended.name, error, "a task failed");
    }
    if aborted > 0 {
        tracing::warn!(aborted, "tasks did not end in time");
    }
}

fn failure(ended: Ended) -> anyhow::Error {
    let name = ended.name;
    match ended.error {
        Some(error) => error.context(format!("{name} failed, and the node cannot continue without it")),
        None => anyhow!("{name} ended, and the node cannot continue without it"),
    }
}
