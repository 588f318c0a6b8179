//! The starting node's side: it asks its seeds for a cluster, and responds to other nodes that do the same.

use super::choose_cluster::{self, Choice, Probe};
use super::messages::{ADMIT_TIMEOUT, Admission, Request, Status};
use super::set_aside_data_dir::set_aside;
use crate::bootstrap_errors::SeedsOfOtherCluster;
use crate::bootstrap_secret_and_encryption::bootstrap_secret;
use crate::data_dir_guards::{ballast_file, rejection_marker};
use crate::{Pod, Settings};
use anyhow::{Context, Result};
use futures_util::future::join_all;
use quorate_consensus::discovery::{self, Responder};
use quorate_consensus::host::BoxedFuture;
use quorate_consensus::{Identity, Start, StartError, recovery};
use quorate_domain::{Clock, ClusterId, Secret};
use quorate_membership::{Applicant, JoinToken, StorageId};
use serde::de::DeserializeOwned;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::timeout;

/// The time limit for resolving a seed, and again for its status. A member's start waits for both.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(500);
const CONFIRM_INTERVAL: Duration = Duration::from_secs(2);

/// A starting node's search for its cluster.
pub(crate) struct ClusterSearch {
    settings: Settings,
    secret_file: PathBuf,
    clock: Arc<dyn Clock>,
    has_met_member: AtomicBool,
}

impl ClusterSearch {
    /// Returns `None` unless the node joins automatically. Generates the secret if its file is missing.
    pub(crate) fn new(settings: &Settings, clock: &Arc<dyn Clock>) -> Result<Option<Self>> {
        let Some(secret_file) = settings.cluster.auto_join_secret_file.clone() else { return Ok(None) };
        if !secret_file.exists() {
            tracing::warn!(file = %secret_file.display(), "generating a new secret: all nodes need this file");
        }
        bootstrap_secret::read_or_create(&secret_file)?;
        let (settings, clock) = (settings.clone(), Arc::clone(clock));
        Ok(Some(Self { settings, secret_file, clock, has_met_member: AtomicBool::new(false) }))
    }

    /// Asks the seeds about the data directory before the node uses it. Sets the directory of a removed node
    /// aside, and fails for that of another cluster. If no seed responds, the node starts as usual.
    pub(crate) async fn check_data_dir(&self) -> Result<()> {
        let (dir, security) = (&self.settings.data_dir, &self.settings.security);
        let Some(Identity { storage, place, .. }) = Identity::load(dir)? else { return Ok(()) };
        // A rejected directory may have the only copy of some writes, so it stays where it is.
        rejection_marker::check(dir)?;
        let probes = self.probe_seeds(storage).await;
        if let Some(own) = place.map(|place| place.cluster)
            && let Some(other) = choose_cluster::other_cluster(own, &probes)
        {
            return Err(SeedsOfOtherCluster { own, other }.into());
        }
        if choose_cluster::was_removed(place.map(|place| (place.cluster, place.lineage)), &probes) {
            let others = [&security.bootstrap_secret_file, &self.settings.cluster.admin_key_file];
            let keep: Vec<_> =
                others.into_iter().flatten().chain([&self.secret_file]).map(|it| &**it).collect();
            let kept = set_aside(dir, storage, &keep).context("cannot set the removed node's data aside")?;
            ballast_file::maintain(dir, self.settings.reserve_bytes)?;
            tracing::warn!(old_data = %kept.display(), "this node was removed, and joins as a new node");
        }
        Ok(())
    }

    /// Completes the check of a member's directory, whose seeds may have been starting too. Returns once another
    /// seed is in the same cluster.
    pub(crate) async fn confirm_cluster(&self, own: ClusterId) -> Result<()> {
        let storage = self.storage()?;
        loop {
            tokio::time::sleep(CONFIRM_INTERVAL).await;
            let others = choose_cluster::other_members(storage, self.probe_seeds(storage).await);
            if let Some(other) = choose_cluster::other_cluster(own, &others) {
                return Err(SeedsOfOtherCluster { own, other }.into());
            }
            if choose_cluster::has_member_of(own, &others) {
                return Ok(());
            }
        }
    }

    /// Asks for a join token if the node's certificate expired while it was off. With the token, the node gets a
    /// new certificate and keeps its id.
    pub(crate) async fn token_for_expired_certificate(&self) -> Result<Option<JoinToken>> {
        if !recovery::has_certificate_expired(&self.settings.data_dir, &self.clock) {
            return Ok(None);
        }
        let storage = self.storage()?;
        let Choice::Join(members) = choose_cluster::choose(storage, &self.probe_seeds(storage).await) else {
            return Ok(None);
        };
        let token = self.request_token(storage, &members).await;
        Ok(token.inspect_err(|reason| tracing::warn!(reason, "cannot replace the expired certificate")).ok())
    }

    /// Waits until the node may join a cluster or found one. Meanwhile it holds the peer address.
    pub(crate) async fn wait_for_cluster(&self) -> Result<Start> {
        let address = self.settings.cluster.peer_listen;
        tokio::select! {
            biased;
            Err(error) = discovery::listen(address, self, &self.clock) => {
                Err(StartError::Listen { address: address.to_string(), cause: error.to_string() }.into())
            }
            start = self.ask_until_decided() => start,
        }
    }

    async fn ask_until_decided(&self) -> Result<Start> {
        let storage = self.storage()?;
        let mut logged = String::new();
        loop {
            tokio::time::sleep(RETRY_DELAY).await;
            let reason = match choose_cluster::choose(storage, &self.probe_seeds(storage).await) {
                Choice::Found { nodes } => match self.check_all_pods_responded(nodes).await {
                    Ok(()) => {
                        tracing::info!("all seeds are empty, so this node founds a cluster");
                        return Ok(Start::Found);
                    }
                    Err(reason) => reason,
                },
                Choice::Join(members) => match self.request_token(storage, &members).await {
                    Ok(token) => return Ok(Start::Join(token)),
                    Err(reason) => reason,
                },
                Choice::Wait(reason) => reason,
            };
            if reason != logged {
                tracing::warn!(reason, "this node cannot join a cluster yet");
                logged = reason;
            }
        }
    }

    /// Fails if the node's StatefulSet has more pods or volumes than nodes have responded. A pod that was added by
    /// scaling is no seed, and may be pending or scaled away, but its volume may have the cluster.
    async fn check_all_pods_responded(&self, responded: usize) -> Result<(), String> {
        let Some(Pod { stateful_set: set, .. }) = &self.settings.cluster.pod else { return Ok(()) };
        let unreadable = |error| format!("cannot ask Kubernetes for the pods and volumes: {error:#}");
        let last_claim = quorate_kubernetes::last_claim_ordinal(set).await.map_err(unreadable)?;
        let replicas = quorate_kubernetes::desired_replicas(set).await.map_err(unreadable)?;
        match (replicas, last_claim) {
            (None, _) => Err(format!("the StatefulSet {set} is gone, or this pod's Role may not read it")),
            (Some(pods), _) if pods > responded as u64 => {
                Err(format!("a new cluster needs all {pods} pods, and only {responded} respond"))
            }
            (Some(pods), Some(last)) if last >= pods => Err(format!(
                "the volume claim data-{set}-{last} may have an earlier cluster: run `kubectl scale statefulset \
                 {set} --replicas {}`, or delete the claim",
                last + 1
            )),
            (Some(_), _) => Ok(()),
        }
    }

    async fn request_token(&self, storage: StorageId, members: &[String]) -> Result<JoinToken, String> {
        let cluster = &self.settings.cluster;
        let peer_address = cluster.peer_address.clone().unwrap_or_else(|| cluster.peer_listen.to_string());
        let request = Request::Join(Applicant { storage, name: self.settings.name.clone(), peer_address });
        let mut reason = String::new();
        for member in members {
            match self.call::<Admission>(member, &request, ADMIT_TIMEOUT + PROBE_TIMEOUT).await.flatten() {
                Ok(token) => return JoinToken::parse(token.expose()).map_err(|error| error.to_string()),
                Err(cause) => reason = cause,
            }
        }
        Err(reason)
    }

    /// Asks every address of every seed. A headless Kubernetes Service has one address for each pod.
    async fn probe_seeds(&self, storage: StorageId) -> Vec<Probe> {
        let seeds = self.settings.cluster.seeds.iter().map(|seed| self.probe_seed(seed, storage));
        let probes = join_all(seeds).await.concat();
        let has_member = probes.iter().any(|probe| matches!(probe.status, Ok(Status::Member { .. })));
        self.has_met_member.fetch_or(has_member, Ordering::Relaxed);
        probes
    }

    async fn probe_seed(&self, seed: &str, storage: StorageId) -> Vec<Probe> {
        let probe = |address, status| Probe { seed: seed.to_owned(), address, status };
        let resolved = timeout(PROBE_TIMEOUT, tokio::net::lookup_host(seed)).await;
        let mut addresses: Vec<_> = match resolved.map_err(io::Error::from).flatten() {
            Ok(addresses) => addresses.map(|address| address.to_string()).collect(),
            Err(error) => return vec![probe(seed.to_owned(), Err(error.to_string()))],
        };
        // A stable order keeps the logged reason from changing in every round.
        addresses.sort();
        let calls = addresses.into_iter().map(|address| async move {
            let status = self.call(&address, &Request::Status(storage), PROBE_TIMEOUT).await;
            probe(address, status)
        });
        join_all(calls).await
    }

    async fn call<T: DeserializeOwned>(
        &self,
        address: &str,
        request: &Request,
        limit: Duration,
    ) -> Result<T, String> {
        let called = async {
            let (secret, request) = (self.secret()?, serde_json::to_vec(request)?);
            let response = timeout(limit, discovery::call(address, &secret, &self.clock, &request)).await??;
            io::Result::Ok(serde_json::from_slice(&response)?)
        };
        called.await.map_err(|error| error.to_string())
    }

    fn storage(&self) -> Result<StorageId> {
        Ok(Identity::load(&self.settings.data_dir)?.context("the data directory has no identity")?.storage)
    }
}

impl Responder for ClusterSearch {
    fn secret(&self) -> io::Result<Secret<String>> {
        bootstrap_secret::read_or_create(&self.secret_file).map_err(io::Error::other)
    }

    fn respond(&self, request: Vec<u8>) -> BoxedFuture<'_, Option<Vec<u8>>> {
        Box::pin(async move {
            let Request::Status(_) = serde_json::from_slice(&request).ok()? else { return None };
            let has_met_member = self.has_met_member.load(Ordering::Relaxed);
            serde_json::to_vec(&Status::Empty { storage: self.storage().ok()?, has_met_member }).ok()
        })
    }
}
