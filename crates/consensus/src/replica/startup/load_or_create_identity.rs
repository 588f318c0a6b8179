//! Establishes the node's identity at start: loads it from disk, founds a cluster or joins one.

use super::join_cluster::{self, JoiningNode};
use crate::host::{self, Host};
use crate::replica::error::StartError;
use crate::replica::settings::{Settings, Start};
use crate::store::{ClusterIdentity, Identity, LogStore, RESTORE_MARKER};
use crate::store_error::StoreError;
use crate::transport::{Certified, Joined};
use crate::trust::{self, KeyMaterial, Keyring, Lifetime};
use quorate_domain::{Clock, ClusterId, NodeId};
use quorate_membership::{FIRST_LINEAGE, JoinToken, Profile, STARTS_PER_MOVE, StorageId};
use std::sync::Arc;

/// The id of a cluster's first node.
const FOUNDER: NodeId = NodeId::new(1);

/// The node's identity, and the keys that prove it.
pub(crate) struct Bootstrapped {
    pub(crate) storage: StorageId,
    pub(crate) starts: u64,
    pub(crate) place: ClusterIdentity,
    pub(crate) keyring: Arc<Keyring>,
}

/// The inputs for establishing the node's identity.
pub(crate) struct Bootstrap<'a> {
    pub(crate) host: &'a Host,
    pub(crate) settings: &'a Settings,
    pub(crate) clock: &'a Arc<dyn Clock>,
    pub(crate) profile: &'a Profile,
    pub(crate) log: &'a LogStore,
}

impl Bootstrap<'_> {
    /// Counts this start, and then resumes, founds or joins a cluster.
    pub(crate) async fn run(self, start: Start) -> Result<Bootstrapped, StartError> {
        let identity = self.count_start()?;
        let Identity { storage, place, starts } = identity;
        let (place, keyring) = match (place, start) {
            (Some(place), Start::Join(token)) if token.cluster != place.cluster => {
                let (own, other) = (place.cluster, token.cluster);
                return Err(StartError::OtherCluster { own, other });
            }
            (Some(place), Start::Join(token)) => self.resume_with(place, storage, &token).await?,
            (Some(place), Start::Found | Start::Resume) => (place, self.keyring()?),
            (None, Start::Resume) => return Err(StartError::NoIdentity),
            (None, Start::Found) => self.found()?,
            (None, Start::Join(token)) => self.join(storage, generate_key()?, &token).await?,
        };
        self.store_identity(&Identity { storage, place: Some(place), starts })?;
        Ok(Bootstrapped { storage, starts, place, keyring: Arc::new(keyring) })
    }

    /// Durably increments the directory's start count, before any peer can see it (M2). Creates the identity
    /// of a new directory.
    fn count_start(&self) -> Result<Identity, StartError> {
        let known = Identity::load_from(&*self.host.disk, &self.settings.dir)?;
        let mut identity = match known {
            Some(identity) => {
                self.log.require_existing()?;
                identity
            }
            None => {
                self.require_new()?;
                Identity { storage: StorageId::new(random()?), place: None, starts: 0 }
            }
        };
        identity.starts += if self.settings.from_elsewhere { STARTS_PER_MOVE } else { 1 };
        self.store_identity(&identity)?;
        Ok(identity)
    }

    /// Checks that a directory without an identity holds neither a log nor an unfinished restore.
    fn require_new(&self) -> Result<(), StoreError> {
        let dir = &self.settings.dir;
        if self.host.disk.open(&dir.join(RESTORE_MARKER)).is_ok() {
            let cause = "`quorate snapshot restore` did not finish: run it again".to_owned();
            return Err(StoreError::Corrupt { dir: dir.clone(), cause });
        }
        self.log.require_empty()
    }

    fn store_identity(&self, identity: &Identity) -> Result<(), StartError> {
        Ok(identity.store(&*self.host.disk, &self.settings.dir)?)
    }

    fn keyring(&self) -> Result<Keyring, StartError> {
        let dir = &self.settings.dir;
        let missing =
            || StoreError::Corrupt { dir: dir.clone(), cause: "its certificate is missing".to_owned() };
        Ok(Keyring::load(&self.host.disk, dir, self.clock)?.ok_or_else(missing)?)
    }

    /// Resumes with the stored certificate. If that has expired, uses the token to get a new one for the same
    /// key, by which the cluster recognises the node.
    async fn resume_with(
        &self,
        place: ClusterIdentity,
        storage: StorageId,
        token: &JoinToken,
    ) -> Result<(ClusterIdentity, Keyring), StartError> {
        let keyring = self.keyring()?;
        let keys = keyring.keys();
        // The token is often still the one from the first start, and may name a root that has been replaced.
        // It is therefore not used while the certificate is valid.
        if keys.until > self.clock.wall() {
            return Ok((place, keyring));
        }
        // A token with one seed was made while the founder was the only node. If it still is, it signs its
        // own certificate once it leads.
        if place.founder && token.seeds.len() == 1 {
            tracing::warn!(
                "this node's certificate has expired, so other members will reject it; restart it with a \
                 new join token, or run `quorate recover certificate`"
            );
            return Ok((place, keyring));
        }
        let (joined, keyring) = self.join(storage, keys.key, token).await?;
        Ok((ClusterIdentity { founder: place.founder, ..joined }, keyring))
    }

    fn found(&self) -> Result<(ClusterIdentity, Keyring), StartError> {
        let now = self.clock.wall();
        let cluster = ClusterId::new(random()?);
        let root = trust::root(cluster, &generate_key()?, now)?;
        let key = generate_key()?;
        let lifetime = Lifetime { since: now, until: now.plus(self.settings.certificates) };
        let keys = KeyMaterial::issue(&root, (cluster, FOUNDER), key, lifetime)?;
        let keys = KeyMaterial { founding: Some(root), ..keys };
        let place = ClusterIdentity { cluster, node: FOUNDER, founder: true, lineage: FIRST_LINEAGE };
        Ok((place, self.store_keys(keys)?))
    }

    async fn join(
        &self,
        storage: StorageId,
        key: trust::KeySeed,
        token: &JoinToken,
    ) -> Result<(ClusterIdentity, Keyring), StartError> {
        let joining = JoiningNode { storage, profile: self.profile.clone(), key: trust::public(&key)? };
        let network = Arc::clone(&self.host.network);
        let (clock, max) = (self.clock, self.settings.machine.clock_skew_max);
        let joined = join_cluster::join(network, token, joining, (clock, max)).await?;
        let Joined { node, certified, roots, wall: _, lineage } = joined;
        let Certified { certificate, issuer, since, until } = certified;
        let keys = KeyMaterial { key, certificate, issuer, since, until, roots, founding: None };
        let place = ClusterIdentity { cluster: token.cluster, node, founder: false, lineage };
        Ok((place, self.store_keys(keys)?))
    }

    fn store_keys(&self, keys: KeyMaterial) -> Result<Keyring, StartError> {
        Ok(Keyring::create(keys, (&self.host.disk, &self.settings.dir, self.clock))?)
    }
}

/// Builds the profile that the node reports to the cluster.
pub(crate) fn profile(settings: &Settings, address: String) -> Profile {
    Profile {
        name: settings.name.clone(),
        zone: settings.zone.clone(),
        peer_address: address,
        admin_address: settings.admin_address.clone(),
        release: env!("CARGO_PKG_VERSION").to_owned(),
        levels: settings.levels,
    }
}

fn generate_key() -> Result<trust::KeySeed, StartError> {
    trust::generate_key().map_err(|error| StartError::Random(error.to_string()))
}

pub(super) fn random() -> Result<u64, StartError> {
    host::random().map_err(|error| StartError::Random(error.to_string()))
}
