//! Makes a starting node a cluster member: it resumes, creates a cluster, joins one, or waits for an
//! operator.

use crate::auto_join::find_cluster::ClusterSearch;
use crate::bootstrap::founding::Founder;
use crate::bootstrap::setup_call_channel::{SetupCall, SetupCalls};
use crate::bootstrap_errors::TokenFileError;
use crate::bootstrap_secret_and_encryption::bootstrap_secret;
use crate::data_dir_guards::{copy_detection::DirLocation, rejection_marker};
use crate::{FirstStart, Settings, exit_advice};
use anyhow::Result;
use futures_util::future::OptionFuture;
use quorate_consensus::{Identity, Replica, Runner, Start, StartError, Timings};
use quorate_domain::{Clock, NodeId, Secret};
use quorate_gateway::admin::{Initialised, SetupError};
use quorate_membership::{JoinToken, Rejection};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The interval at which the join token file is polled.
const TOKEN_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A node that belongs to a cluster.
pub(crate) struct Member {
    pub(crate) replica: Replica,
    pub(crate) runner: Runner,
    /// Set if this node is the cluster's founder.
    pub(crate) founder: Option<Founder>,
    /// Whether this is its first start.
    pub(crate) is_new: bool,
    /// The data directory's new location, if it was copied or moved. It is recorded once the node takes part
    /// in the cluster.
    pub(crate) new_location: Option<DirLocation>,
}

impl Member {
    const fn new(replica: Replica, runner: Runner, founder: Option<Founder>) -> Self {
        Self { replica, runner, founder, is_new: true, new_location: None }
    }
}

/// The inputs for starting the replica and making it a member.
pub(crate) struct Bootstrap<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) clock: &'a Arc<dyn Clock>,
    pub(crate) metrics: quorate_consensus::Metrics,
    /// Set if the node joins automatically.
    pub(crate) search: Option<ClusterSearch>,
}

/// Checks whether a data directory belongs to a cluster, so that its node needs no join token.
#[must_use]
pub fn is_member(data_dir: &Path) -> bool {
    Identity::load(data_dir).is_ok_and(|identity| identity.is_some_and(|it| it.place.is_some()))
}

impl Bootstrap<'_> {
    /// Resumes, creates a cluster, joins one, or waits for an operator's call.
    ///
    /// Returns `None` if the admin API ends while the node waits.
    pub(crate) async fn become_member(&self, setup_calls: SetupCalls) -> Result<Option<Member>> {
        let mut token = None;
        if let Some(search) = &self.search {
            search.check_data_dir().await?;
            token = search.token_for_expired_certificate().await?;
        }
        let first = match &self.settings.cluster.first_start {
            FirstStart::Found => Start::Found,
            FirstStart::Join(file) => read_token(file)?.map_or(Start::Resume, Start::Join),
            FirstStart::Wait => token.map_or(Start::Resume, Start::Join),
        };
        let founds = first == Start::Found;
        let cluster = Identity::load(&self.settings.data_dir)?.and_then(|identity| identity.place);
        let is_new = cluster.is_none();
        let new_location = self.detect_copy(is_new).await?;
        match self.start_replica(first, new_location.is_some()).await {
            Ok((replica, runner)) => {
                let is_founder = cluster.map_or(founds, |cluster| cluster.founder);
                let founder = is_founder.then_some(Founder::Unattended);
                Ok(Some(Member { replica, runner, founder, is_new, new_location }))
            }
            Err(StartError::NoIdentity) => self.wait_for_setup(setup_calls).await,
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the data directory's new location if a member's directory was copied or moved. Such a node
    /// must check with its peers before it takes part.
    ///
    /// Fails if the cluster has rejected the directory before.
    async fn detect_copy(&self, is_new: bool) -> Result<Option<DirLocation>> {
        let dir = &self.settings.data_dir;
        rejection_marker::check(dir)?;
        let location = DirLocation::read(dir)?;
        if !is_new {
            location.wait_out_lease(self.settings.revocation_bound).await;
        }
        if location.is_copy() {
            if !is_new {
                return Ok(Some(location));
            }
            Identity::forget(dir)?;
        }
        location.record()?;
        Ok(None)
    }

    async fn wait_for_setup(&self, mut setup_calls: SetupCalls) -> Result<Option<Member>> {
        if self.search.is_none() {
            tracing::info!(
                "this node belongs to no cluster; run `quorate cluster init`, or give it a join token"
            );
        }
        bootstrap_secret::announce(
            self.settings.security.bootstrap_secret_file.as_deref(),
            self.settings.admin_listen,
        );
        loop {
            let call = tokio::select! {
                call = setup_calls.next() => call,
                token = self.wait_for_token() => return self.join(token?).await.map(Some),
                Some(start) = OptionFuture::from(self.search.as_ref().map(ClusterSearch::wait_for_cluster)) => {
                    match self.start_automatically(start?).await? {
                        Some(member) => return Ok(Some(member)),
                        None => continue,
                    }
                }
            };
            match call {
                None => return Ok(None),
                Some(SetupCall::Init(caller)) => return self.init(caller).await.map(Some),
                Some(SetupCall::Join(token, caller)) => match self.start(Start::Join(token)).await {
                    Ok((replica, runner)) => {
                        drop(caller.send(Ok::<NodeId, _>(replica.node())));
                        return Ok(Some(Member::new(replica, runner, None)));
                    }
                    // The operator may have sent an outdated token, so keep waiting for another call.
                    Err(error) => {
                        let next = exit_advice::start_advice(&error);
                        drop(caller.send(Err(SetupError::NoAnswer { cause: error.to_string(), next })));
                    }
                },
            }
        }
    }

    /// Founds or joins the cluster that the search has chosen. Returns `None` if the search must go on, because
    /// the cluster has changed since it issued the token.
    async fn start_automatically(&self, start: Start) -> Result<Option<Member>> {
        let founder = (start == Start::Found).then_some(Founder::Unattended);
        match self.start(start).await {
            Ok((replica, runner)) => Ok(Some(Member::new(replica, runner, founder))),
            Err(
                error @ (StartError::NotJoined { .. }
                | StartError::NotAdmitted {
                    rejection: Rejection::NameTaken(_) | Rejection::AddressTaken(_) | Rejection::TokenExpired,
                    ..
                }),
            ) => {
                tracing::warn!(%error, "joining failed; asking the seeds again");
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Polls the join token file until it holds a token. Never returns if no file is configured.
    async fn wait_for_token(&self) -> Result<JoinToken> {
        let FirstStart::Join(file) = &self.settings.cluster.first_start else {
            return std::future::pending().await;
        };
        loop {
            tokio::time::sleep(TOKEN_POLL_INTERVAL).await;
            if let Some(token) = read_token(file)? {
                return Ok(token);
            }
        }
    }

    async fn join(&self, token: JoinToken) -> Result<Member> {
        let (replica, runner) = self.start(Start::Join(token)).await?;
        Ok(Member::new(replica, runner, None))
    }

    async fn init(&self, caller: oneshot::Sender<Result<Initialised, SetupError>>) -> Result<Member> {
        match self.start(Start::Found).await {
            Ok((replica, runner)) => Ok(Member::new(replica, runner, Some(Founder::Caller(caller)))),
            Err(error) => {
                drop(caller.send(Err(SetupError::Failed(error.to_string()))));
                Err(error.into())
            }
        }
    }

    async fn start(&self, start: Start) -> Result<(Replica, Runner), StartError> {
        self.start_replica(start, false).await
    }

    async fn start_replica(
        &self,
        start: Start,
        from_elsewhere: bool,
    ) -> Result<(Replica, Runner), StartError> {
        if let Start::Join(token) = &start {
            tracing::info!(seeds = ?token.seeds, cluster = format!("{:016x}", token.cluster.get()), "asking to join a cluster");
        }
        let cluster = &self.settings.cluster;
        let settings = quorate_consensus::Settings {
            dir: self.settings.data_dir.clone(),
            from_elsewhere,
            listen: cluster.peer_listen,
            advertise: cluster.peer_address.clone(),
            seeds: cluster.seeds.clone(),
            name: self.settings.name.clone(),
            zone: self.settings.zone.clone(),
            admin_address: self.settings.admin_address.clone(),
            certificates: cluster.certificates,
            levels: self.settings.levels,
            revocation_bound: self.settings.revocation_bound,
            timings: Timings {
                heartbeat: cluster.heartbeat,
                // This timeout starts only after the silent leader's lease has run out. Its sole purpose is
                // to keep two followers from starting an election at the same time.
                election_min: cluster.election / 2,
                election_max: cluster.election * 5 / 4,
            },
            snapshots: cluster.snapshots,
            machine: self.settings.machine,
        };
        Replica::start(settings, Arc::clone(self.clock), self.metrics.clone(), start).await
    }
}

/// Reads the join token from a file. Returns `None` if the file is missing or empty.
fn read_token(file: &Path) -> Result<Option<JoinToken>, TokenFileError> {
    let failed = |cause: String| TokenFileError { file: file.to_owned(), cause };
    let text = match quorate_input::text::read(file) {
        Ok(text) => Secret::new(text),
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(error.to_string())),
    };
    if text.expose().trim().is_empty() {
        return Ok(None);
    }
    JoinToken::parse(text.expose()).map(Some).map_err(|error| failed(error.to_string()))
}
