//! The node's place in a cluster: found again on its disk, made, or asked for.

use super::join_cluster::{self, JoiningNode};
use crate::host::{self, Host};
use crate::replica::error::StartError;
use crate::replica::settings::{Settings, Start};
use crate::store::{ClusterIdentity, Identity, LogStore, RESTORE_MARKER};
use crate::store_error::StoreError;
use crate::transport::{Certified, Joined};
use crate::trust::{self, KeyMaterial, Keyring, Lifetime};
use quorate_domain::{Clock, ClusterId, NodeId};
use quorate_membership::{FIRST_LINEAGE, JoinToken, MOVED, Profile, StorageId};
use std::sync::Arc;

/// The first node of a cluster.
const FOUNDER: NodeId = NodeId::new(1);

/// Where a node belongs, and what proves it.
pub(crate) struct Bootstrapped {
    pub(crate) storage: StorageId,
    pub(crate) starts: u64,
    pub(crate) place: ClusterIdentity,
    pub(crate) keyring: Arc<Keyring>,
}

/// Who enters.
pub(crate) struct Bootstrap<'a> {
    pub(crate) host: &'a Host,
    pub(crate) settings: &'a Settings,
    pub(crate) clock: &'a Arc<dyn Clock>,
    pub(crate) profile: &'a Profile,
    pub(crate) log: &'a LogStore,
}

impl Bootstrap<'_> {
    /// Finds or makes the node's place in a cluster, and counts this start.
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

    /// Counts the start of a directory, also of one that is used for the first time.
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
        identity.starts += if self.settings.from_elsewhere { MOVED } else { 1 };
        self.store_identity(&identity)?;
        Ok(identity)
    }

    /// Without an identity, a directory is that of a new node only if nothing is in it.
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

    /// Goes on with what the node holds, unless that has run out while it was away: then the token gets it another certificate for
    /// the key that it has, by which the cluster knows that it is this node.
    async fn resume_with(
        &self,
        place: ClusterIdentity,
        storage: StorageId,
        token: &JoinToken,
    ) -> Result<(ClusterIdentity, Keyring), StartError> {
        let keyring = self.keyring()?;
        let keys = keyring.keys();
        // The token stays where it was at the first start, and may name a root that was replaced since.
        if keys.until > self.clock.wall() {
            return Ok((place, keyring));
        }
        // The founder was a cluster by itself when the token was made that names one seed. If it still is, it signs for itself once it leads.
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
        Ok((
            ClusterIdentity { cluster, node: FOUNDER, founder: true, lineage: FIRST_LINEAGE },
            self.store_keys(keys)?,
        ))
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
        Ok((
            ClusterIdentity { cluster: token.cluster, node, founder: false, lineage },
            self.store_keys(keys)?,
        ))
    }

    fn store_keys(&self, keys: KeyMaterial) -> Result<Keyring, StartError> {
        Ok(Keyring::create(keys, (&self.host.disk, &self.settings.dir, self.clock))?)
    }
}

/// What the node says of itself.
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

fn random() -> Result<u64, StartError> {
    host::random().map_err(|error| StartError::Random(error.to_string()))
}
