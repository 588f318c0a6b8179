//! The parts of a node, and the start of each of its services.

use super::open_listeners::spawn_server;
use crate::auto_join::find_cluster::ClusterSearch;
use crate::auto_join::set_aside_data_dir;
use crate::background::alert_sender::Sender;
use crate::background::erase_people::Eraser;
use crate::background::own_file::OwnFile;
use crate::background::remove_absent_pods;
use crate::background::save_cache_calibrations::CalibrationFiles;
use crate::background::start_request_records::RunningRecords;
use crate::background::{
    apply_objects_file, check_and_deliver_alerts, check_bills_daily, log_time_ticker, save_prompt_overheads,
};
use crate::bootstrap::founding::{ClusterInit, Founder};
use crate::bootstrap_secret_and_encryption::encryption_key_check_and_scrub::Encryption;
use crate::config::initial_options::InitialOptions;
use crate::data_dir_guards::copy_detection::DirLocation;
use crate::data_dir_guards::write_watchdog::{Watchdog, WatchedDatabase};
use crate::gateway_consensus_adapter::JournalAdapter;
use crate::price_download::PriceClient;
use crate::tally_file::TallyFile;
use crate::tasks::{OnEnd, Tasks};
use crate::{Settings, environment, recover_admin_key};
use anyhow::{Context, Result};
use futures_util::TryFutureExt;
use prometheus_client::metrics::gauge::Gauge;
use quorate_cache::Cache;
use quorate_consensus::{Journal, Replica, Runner};
use quorate_domain::{Clock, ClusterId};
use quorate_gateway::admin::Admin;
use quorate_gateway::replica::Replica as GatewayReplica;
use quorate_gateway::{
    CUT_LIMIT, Funds, Limits, McpSettings, Metrics, Operations, Proxy, server, time_zones,
};
use quorate_identity::internal::Agents;
use quorate_identity::{ClientTokens, Issuer};
use quorate_upstream::{Credentials, PoolSettings, Upstream};
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::Signal;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// The timeout for returning grants, which takes a few log entries. Without a quorum it cannot finish, and
/// the journal settles the grants instead.
pub(super) const RETURN_GRANTS_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a restarted single node waits for the edits of its file before it serves.
const EDITS_WAIT: Duration = Duration::from_secs(10);

/// Starts the task that runs the replica.
///
/// A copied directory's new location is recorded only once the node takes part in the cluster. Until then,
/// each start treats it as a copy.
pub(super) fn start_raft(runner: Runner, new_location: Option<DirLocation>, replica: Replica) -> Tasks {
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

/// The task groups of a serving node.
pub(super) struct Services {
    pub(super) client: Tasks,
    pub(super) background: Tasks,
    /// Only the funds worker. It has its own group because an operator's drain stops it while the process
    /// keeps running.
    pub(super) funds_worker: Tasks,
    pub(super) raft: Tasks,
}

/// Starts the funds worker, which opens a ledger session and keeps the wallet synchronised.
pub(super) fn start_funds_worker(funds: &Funds) -> Tasks {
    let mut funds_worker = Tasks::new(CancellationToken::new());
    let (worker, end) = (funds.worker(), funds_worker.stop());
    funds_worker.spawn("treasurer", OnEnd::StopNode, async move {
        Ok(worker.run(end, RETURN_GRANTS_TIMEOUT).await?)
    });
    funds_worker
}

/// The parts of a node other than its replica and its journal.
pub(super) struct Node {
    pub(super) settings: Settings,
    pub(super) initial_options: InitialOptions,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) admin: Arc<Admin>,
    pub(super) operations: Arc<Operations>,
    pub(super) admin_tasks: Tasks,
    pub(super) records: Option<RunningRecords>,
    pub(super) cache: Arc<Cache>,
    pub(super) issuer: Option<Arc<Issuer>>,
    pub(super) agents: Option<Arc<Agents>>,
    pub(super) encryption: Arc<Encryption>,
    pub(super) apply_failed: Gauge,
}

impl Node {
    pub(super) fn serve_clients(
        &self,
        mut client: Tasks,
        listener: server::Listener,
        proxy: &Arc<Proxy>,
    ) -> Tasks {
        proxy.configure_mcp(McpSettings {
            origins: match &self.settings.mcp_origins {
                server::CorsOrigins::Any => vec!["*".to_owned()],
                server::CorsOrigins::Only(origins) => origins.to_vec(),
            },
            scopes: self.settings.mcp_scopes.clone(),
            client_url: self.settings.client_url.clone(),
            is_tls: listener.tls.is_some(),
            keyring: self.settings.security.keyring.clone(),
        });
        let (origins, grace) = (self.settings.cors_origins.clone(), self.settings.drain + CUT_LIMIT);
        let server =
            server::serve_clients(listener, self.client_routes(proxy), origins, client.stop(), grace);
        spawn_server(&mut client, "client server", server);
        client.spawn_until_stop("notices", Arc::clone(proxy).receive_gossip());
        client.spawn_until_stop("health checks", Arc::clone(proxy).check_providers());
        let reserve = quorate_domain::Span::from_millis(self.initial_options.node.limits.grant_reserve_ms);
        client.spawn_until_stop("standing reserves", Arc::clone(proxy).keep_reserves(reserve));
        client.spawn_until_stop("jobs", Arc::clone(proxy).settle_jobs());
        client.spawn_until_stop("learning reports", Arc::clone(proxy).share_learning());
        client.spawn_until_stop("cache", Arc::clone(&self.cache).run());
        tracing::info!(client = %self.settings.client_listen, admin = %self.settings.admin_listen, "serving");
        client
    }

    /// Starts the tasks of a node that joins automatically.
    pub(super) fn start_auto_join(
        &self,
        replica: &Arc<dyn GatewayReplica>,
        cluster: ClusterId,
        tasks: &mut Tasks,
    ) -> Result<()> {
        let Some(search) = ClusterSearch::new(&self.settings, &self.clock)? else { return Ok(()) };
        let stop = tasks.stop();
        tasks.spawn("the check of the seeds", OnEnd::Ignore, async move {
            stop.run_until_cancelled(search.confirm_cluster(cluster)).await.unwrap_or(Ok(()))
        });
        let expiry =
            set_aside_data_dir::expire_periodically(self.settings.data_dir.clone(), Arc::clone(&self.clock));
        tasks.spawn_until_stop("old data", expiry);
        if let Some(pod) = self.settings.cluster.pod.clone() {
            tasks.spawn_until_stop("absent pods", remove_absent_pods::run(pod, Arc::clone(replica)));
        }
        Ok(())
    }

    /// Starts the tasks that act on files: the objects file, and an operator's request for an admin key.
    pub(super) fn watch_files(&self, replica: &Arc<dyn GatewayReplica>, tasks: &mut Tasks) {
        let requests = recover_admin_key::serve_requests(self.settings.data_dir.clone(), self.admin.clone());
        tasks.spawn_until_stop("admin key requests", requests);
        if let Some(settings) = self.settings.apply.clone() {
            let (admin, failed) = (Arc::clone(&self.admin), self.apply_failed.clone());
            let apply = apply_objects_file::run(settings, admin, Arc::clone(replica), failed);
            tasks.spawn_until_stop("objects file", apply);
        }
    }

    fn client_routes(&self, proxy: &Arc<Proxy>) -> quorate_gateway::Router {
        let logins = self.agents.iter().map(|agents| self.admin.agent_login_routes(agents));
        let routes = logins.fold(proxy.router(), quorate_gateway::Router::merge);
        if self.settings.litellm_api {
            quorate_litellm::api::client_port(&self.admin, routes)
        } else {
            routes
        }
    }

    /// Completes the founding of the cluster, and starts to follow the objects in the node's file.
    ///
    /// A new founder and a single node return once the objects are stored, so that no request meets an old limit or
    /// secret. Only a new founder fails if they are rejected.
    pub(super) fn load_objects(
        &self,
        (replica, cluster): (&Arc<dyn GatewayReplica>, ClusterId),
        (founder, is_new): (Option<Founder>, bool),
        hangups: Option<Signal>,
        tasks: &mut Tasks,
    ) -> impl Future<Output = Result<()>> + use<> {
        let data_dir = self.settings.data_dir.clone();
        let founding = ClusterInit {
            replica: Arc::clone(replica),
            cluster,
            clock: Arc::clone(&self.clock),
            data_dir: data_dir.clone(),
            admin_key_file: self.settings.cluster.admin_key_file.clone(),
            keyring: self.settings.security.keyring.clone(),
        };
        let (options, fallback) = (self.initial_options.clone(), self.settings.beginning.clone());
        let file = OwnFile {
            admin: Arc::clone(&self.admin),
            cluster,
            data_dir,
            is_founder: founder.is_some(),
            options,
            fallback,
            pending: Vec::new(),
        };
        let wait = match is_new {
            true if file.is_founder => Duration::MAX,
            false if replica.membership().read().iter().count() <= 1 => EDITS_WAIT,
            true | false => Duration::ZERO,
        };
        let (loaded, on_loaded) = oneshot::channel();
        let follow = async move {
            let applied = match founder {
                Some(founder) if is_new => {
                    if let Err(error) = founding.initialise(founder).and_then(|()| file.apply()).await {
                        return loaded.send(Err(error)).or_else(|unsent| unsent);
                    }
                    Ok(())
                }
                Some(founder) => {
                    founding.complete_after_restart(founder).await?;
                    file.apply().await
                }
                None => file.apply().await,
            };
            drop(loaded.send(Ok(())));
            file.follow(applied, hangups).await;
            Ok(())
        };
        let stop = tasks.stop();
        tasks.spawn("foundation", OnEnd::Ignore, async move {
            stop.run_until_cancelled(follow).await.unwrap_or(Ok(()))
        });
        async move { tokio::time::timeout(wait, on_loaded).await.ok().and_then(Result::ok).unwrap_or(Ok(())) }
    }

    pub(super) fn follow_encryption(&self, replica: &Arc<dyn GatewayReplica>, tasks: &mut Tasks) {
        let (encryption, replica, stop) = (Arc::clone(&self.encryption), Arc::clone(replica), tasks.stop());
        tasks.spawn("decryption", OnEnd::Ignore, async move {
            Ok(stop.run_until_cancelled(encryption.follow(&*replica)).await.unwrap_or(Ok(()))?)
        });
    }

    pub(super) fn follow_erasures(
        &self,
        replica: &Replica,
        adapter: &Arc<dyn GatewayReplica>,
        tasks: &mut Tasks,
    ) {
        let eraser = Eraser {
            replica: replica.clone(),
            adapter: Arc::clone(adapter),
            store: self.records.as_ref().map(|records| Arc::clone(records.cluster.store())),
            admin: Arc::clone(&self.admin),
            data_dir: self.settings.data_dir.clone(),
        };
        tasks.spawn_until_stop("erasures", eraser.run());
    }

    /// Starts the watchdog for writes to the log and the journal.
    pub(super) fn start_watchdog(&self, replica: &Replica, journal: &Journal) -> Result<Watchdog> {
        let log = WatchedDatabase { what: "log", underway: replica.write_timer() };
        let marks = WatchedDatabase { what: "journal", underway: journal.write_timer() };
        let watchdog = Watchdog::start(Arc::clone(&self.clock), vec![log, marks], replica.clone());
        watchdog.context("cannot start the disk watchdog")
    }

    pub(super) fn alert_sender(&self, replica: &Arc<dyn GatewayReplica>) -> Arc<Sender> {
        let variables = Credentials::new(|name| environment(name).ok());
        Arc::new(Sender {
            upstream: Upstream::new(PoolSettings::default(), variables, Arc::clone(&self.clock)),
            settings: self.settings.alerts.clone(),
            replica: Arc::clone(replica),
            clock: Arc::clone(&self.clock),
            keyring: self.settings.security.keyring.clone(),
        })
    }

    /// Creates this node's funds. Also starts the tasks that refresh time zones, fit routers, load prices, check alerts and
    /// advance log time.
    pub(super) fn start_funds(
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
        background.spawn_until_stop("learned routes", Arc::clone(&self.admin).maintain_learned_routes());
        let prices = Arc::new(PriceClient::new(self.settings.private_providers, &self.clock));
        background.spawn_until_stop("price source", Arc::clone(&self.admin).load_prices_on_schedule(prices));
        if let Some(settings) = &self.settings.alerts {
            check_and_deliver_alerts::start(settings, self.alert_sender(replica), &self.admin, background);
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
    pub(super) fn keep_overheads(&self, proxy: &Arc<Proxy>, background: &mut Tasks) {
        let data_dir = self.settings.data_dir.clone();
        save_prompt_overheads::restore(proxy, &data_dir);
        let saver = save_prompt_overheads::run(Arc::clone(proxy), data_dir, background.stop());
        background.spawn("prompt overheads", OnEnd::Ignore, saver);
    }

    /// Restores the calibrations of the semantic cache, and saves them from now on.
    pub(super) fn keep_calibrations(&self, background: &mut Tasks) {
        let files = CalibrationFiles::restore(self.cache.cluster(), &self.settings.data_dir);
        background.spawn("cache calibrations", OnEnd::Ignore, files.run(background.stop()));
    }

    pub(super) fn proxy(&self, replica: Arc<dyn GatewayReplica>, funds: Funds) -> Arc<Proxy> {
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
        proxy.limit_outage_wait(Duration::from_millis(self.initial_options.node.limits.outage_wait_ms));
        proxy.spool_in(self.settings.data_dir.clone());
        proxy.limit_jobs(self.settings.jobs);
        if let (Some(records), Some(settings)) = (&self.records, &self.settings.records) {
            proxy.record_to(Arc::clone(records.cluster.store()), settings.sampled_share);
            proxy.report_spend_from(Arc::clone(&records.cluster));
        }
        if let Some(tokens) = self.issuer.as_ref().and_then(ClientTokens::new) {
            proxy.accept_tokens(tokens);
        }
        if let Some(agents) = &self.agents {
            proxy.accept_agents(Arc::clone(agents));
        }
        proxy.limit_memory(self.settings.capacity.in_flight_bytes);
        proxy.allow_background_waits(self.settings.background_wait, self.settings.capacity.connections / 4);
        proxy.cache_in(Arc::clone(&self.cache));
        proxy
    }
}
