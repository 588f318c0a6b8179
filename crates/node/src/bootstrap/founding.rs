//! Initialises a new cluster with its pepper, its first admin key and its encryption key.

use crate::bootstrap_errors::{AdminKeyFileError, InitialStateRejected};
use crate::generate_api_keys_and_random_secrets::random_bytes;
use crate::{mint_key, seen_objects};
use anyhow::{Context, bail};
use quorate_catalog::{
    AccessChange, Actor, ApiKeyText, Apply, Change, Command, Founding, Keyring, Outcome, Pepper,
};
use quorate_domain::{Clock, ClusterId, Revision, Secret};
use quorate_gateway::admin::internal::FileDigests;
use quorate_gateway::admin::{AdminError, Initialised, SetupError};
use quorate_gateway::replica::{Replica, Unavailable};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The timeout of one proposal or read.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The polling interval for the first membership entry and the first lease.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The delay between two attempts to reach a leader.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The file in the data directory that receives the first admin key.
const TOKEN_FILE: &str = "admin-token";

/// The trigger for founding a cluster.
pub(crate) enum Founder {
    /// The configuration file asks for it, or an operator did at an earlier start. No caller waits for the
    /// admin key. If a crash prevented the key's creation, it is created now.
    Unattended,
    /// An operator called `cluster init`, and waits for the admin key.
    Caller(oneshot::Sender<Result<Initialised, SetupError>>),
}

/// The founder's initialisation of the cluster, once Raft runs. It is safe to repeat after a crash at any
/// point.
pub(crate) struct ClusterInit {
    pub(crate) replica: Arc<dyn Replica>,
    pub(crate) cluster: ClusterId,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) data_dir: PathBuf,
    pub(crate) admin_key_file: Option<PathBuf>,
    pub(crate) keyring: Keyring,
}

impl ClusterInit {
    /// Runs [`ClusterInit::initialise`] again when the founder restarts.
    ///
    /// Only a rejected configuration or admin key file stops the node. Other errors, such as a temporary loss of quorum,
    /// are logged.
    pub(crate) async fn complete_after_restart(self, founder: Founder) -> anyhow::Result<()> {
        match self.initialise(founder).await {
            Err(error) if error.is::<InitialStateRejected>() || error.is::<AdminKeyFileError>() => Err(error),
            Err(error) => {
                let error = format!("{error:#}");
                tracing::error!(error, "cannot complete the founding of the cluster");
                Ok(())
            }
            Ok(()) => Ok(()),
        }
    }

    /// Creates the first admin key and turns encryption on, unless that is done.
    pub(crate) async fn initialise(self, founder: Founder) -> anyhow::Result<()> {
        // There is no deadline, because a restarted founder must wait for a quorum like any other node.
        while let Err(unavailable) = self.replica.read_barrier(TIMEOUT).await {
            if unavailable == Unavailable::Stopped {
                return Ok(());
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        // The leader sets a new cluster's format level with its first membership entry. Until then, a setting
        // that needs a later level would be rejected.
        while self.replica.membership().read().cluster().is_none() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let is_new = self.replica.catalog().read().foundation().is_none();
        if is_new {
            // Every entry of the file is then an edit, even after a crash.
            seen_objects::write(&self.data_dir, self.cluster, &FileDigests::new())?;
        }
        match founder {
            Founder::Unattended if is_new => self.found_catalog(&self.first_admin_key()?).await?,
            Founder::Unattended => {}
            Founder::Caller(caller) => drop(caller.send(self.found_for_caller().await)),
        }
        self.encrypt_new_cluster().await
    }

    /// Returns the first admin key, which is in a file before it is committed. A key that is stored nowhere,
    /// or only sent to a caller who has disconnected, would lock operators out.
    fn first_admin_key(&self) -> anyhow::Result<Secret<String>> {
        let Some(file) = &self.admin_key_file else {
            return generate_admin_key(&self.data_dir.join(TOKEN_FILE));
        };
        let read = || {
            if !file.exists() {
                return generate_admin_key(file);
            }
            let key = Secret::new(quorate_input::text::read(file)?.trim().to_owned());
            ApiKeyText::parse(key.expose())?;
            Ok(key)
        };
        Ok(read().map_err(|error| AdminKeyFileError { file: file.clone(), cause: format!("{error:#}") })?)
    }

    /// Turns encryption on if this node has a key, and nothing has happened since it founded the cluster.
    async fn encrypt_new_cluster(&self) -> anyhow::Result<()> {
        let (level, is_alone) = {
            let members = self.replica.membership().read();
            (members.level(), members.iter().count() == 1)
        };
        let is_untouched = is_alone && self.replica.catalog().read().revision() == Revision::default().next();
        let Some(key) = self.keyring.ids().into_iter().next().filter(|_| is_untouched) else { return Ok(()) };
        let change = Change::from(AccessChange::RequireEncryption(key));
        if change.level() > level {
            let error = AdminError::Level { level, needs: change.level() };
            return Err(InitialStateRejected(format!("secrets.keys: {error}")).into());
        }
        let (actor, reason) = (Actor::Node(self.replica.node()), Some("configuration file".to_owned()));
        let command = Command::Apply(Apply { actor, reason, changes: vec![change] });
        match self.replica.propose_catalog(command, TIMEOUT).await? {
            Outcome::Applied { .. } => Ok(()),
            Outcome::Rejected(rejection) => Err(InitialStateRejected(rejection.to_string()).into()),
        }
    }

    async fn found_for_caller(&self) -> Result<Initialised, SetupError> {
        let failed = |error: anyhow::Error| SetupError::Failed(format!("{error:#}"));
        let token = self.first_admin_key().map_err(failed)?;
        self.found_catalog(&token).await.map_err(failed)?;
        self.encrypt_new_cluster().await.map_err(failed)?;
        // Until the first lease, `cluster status` would report a lost quorum.
        let leased = async {
            while self.replica.lease().left(self.clock.mono()).is_zero() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        drop(tokio::time::timeout(TIMEOUT, leased).await);
        Ok(Initialised { cluster: self.cluster, node: self.replica.node(), admin_token: token })
    }

    /// Generates the pepper, and founds the catalogue with it and with the given admin key.
    async fn found_catalog(&self, admin: &Secret<String>) -> anyhow::Result<()> {
        let pepper = Secret::new(random_bytes()?);
        let founding = Founding {
            cluster: self.cluster,
            admin: ApiKeyText::parse_id(admin.expose())?,
            admin_digest: Pepper::new(pepper.clone()).digest(admin.expose()),
            pepper,
        };
        let outcome = self.replica.propose_catalog(Command::Found(founding), TIMEOUT).await;
        match outcome.context("cannot found the cluster")? {
            Outcome::Applied { .. } => Ok(()),
            Outcome::Rejected(rejection) => bail!("cannot found the cluster: {rejection}"),
        }
    }
}

/// Generates the first admin key, and writes it to a file that only the node's user can read.
fn generate_admin_key(path: &Path) -> anyhow::Result<Secret<String>> {
    let token = mint_key()?;
    let mut options = std::fs::OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.open(path).with_context(|| format!("cannot write {}", path.display()))?;
    file.write_all(token.expose().as_bytes())?;
    file.sync_all()?;
    tracing::info!(path = %path.display(), "the first admin key is in this file: set QUORATE_TOKEN_FILE");
    Ok(token)
}
