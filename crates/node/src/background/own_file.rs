//! Follows the objects in the node's own file, at a start and on SIGHUP (docs/apply.md#edit-a-nodes-file).

use crate::bootstrap_errors::InitialStateRejected;
use crate::config::initial_options::InitialOptions;
use crate::{ConfigFile, InitialState, seen_objects};
use anyhow::Result;
use quorate_domain::ClusterId;
use quorate_gateway::admin::internal::{FileError, create_missing, own_differences};
use quorate_gateway::admin::{Admin, AdminError};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::Signal;

const RETRY_DELAY: Duration = Duration::from_millis(200);

pub(crate) struct OwnFile {
    pub(crate) admin: Arc<Admin>,
    pub(crate) cluster: ClusterId,
    pub(crate) data_dir: PathBuf,
    pub(crate) is_founder: bool,
    pub(crate) options: InitialOptions,
    /// The objects of a node that has no file.
    pub(crate) fallback: InitialState,
    /// A note for each table of the node's own settings that was edited since its start.
    pub(crate) pending: Vec<String>,
}

impl OwnFile {
    /// Applies the file's edits. It waits for a quorum, without a deadline.
    pub(crate) async fn apply(&self) -> Result<()> {
        loop {
            match self.try_apply().await {
                Ok(()) => return Ok(()),
                Err(FileError::Failed(AdminError::Replica(_) | AdminError::NotInitialised)) => {
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                Err(FileError::Failed(error)) => return Err(error.into()),
                Err(FileError::Rejected(problem)) => {
                    let file = self.options.file.as_ref().and_then(|it| ConfigFile::read(it.path()).ok());
                    return Err(
                        InitialStateRejected(file.map(|it| it.locate(&problem)).unwrap_or(problem)).into()
                    );
                }
            }
        }
    }

    /// Reports the result of the start, and then reads the file again on each signal.
    pub(crate) async fn follow(mut self, started: Result<()>, hangups: Option<Signal>) {
        self.report(started).await;
        let Some(mut hangups) = hangups else { return };
        while hangups.recv().await.is_some() {
            let reloaded = self.reload().await;
            self.report(reloaded).await;
        }
    }

    async fn reload(&mut self) -> Result<()> {
        let Some(path) = self.options.file.as_ref().map(|it| it.path().to_owned()) else { return Ok(()) };
        let read = tokio::task::spawn_blocking(move || ConfigFile::read(&path)?.settings_to_serve());
        let (_, later) = read.await??;
        let changed = self.options.changed_tables(&later).into_iter();
        self.pending = changed.map(|table| format!("the edit of [{table}] needs a restart")).collect();
        self.options.file = later.file;
        self.apply().await
    }

    async fn try_apply(&self) -> Result<(), FileError> {
        let Some(file) = &self.options.file else { return self.create_fallback().await };
        let before = seen_objects::read(&self.data_dir, self.cluster);
        let seen = file.apply(&self.admin, before.clone(), self.is_founder).await?;
        if before.as_ref() != Some(&seen) {
            seen_objects::write(&self.data_dir, self.cluster, &seen)
                .map_err(|it| AdminError::Failed(format!("{it:#}")))?;
        }
        Ok(())
    }

    async fn create_fallback(&self) -> Result<(), FileError> {
        let state = self.fallback.clone();
        if self.is_founder {
            let (objects, budgets) = (state.changes.clone(), state.budgets.clone());
            create_missing(&self.admin, objects, Box::new(move |catalog| state.keys_in(catalog)), budgets)
                .await?;
        } else if !state.is_empty() {
            tracing::warn!(
                "ignoring the objects, keys and budgets in the settings: this node did not found the cluster"
            );
        }
        Ok(())
    }

    async fn report(&self, result: Result<()>) {
        let failure = result.err().map(|error| format!("{error:#}").replace("\n  -", ""));
        if let Some(file) = &self.options.file {
            let seen = seen_objects::read(&self.data_dir, self.cluster).unwrap_or_default();
            file.report_to(&self.admin, seen, failure.iter().chain(&self.pending).cloned().collect());
        }
        let differences = own_differences(&self.admin).await.into_iter().flat_map(|it| it.differences);
        for difference in differences.filter(|it| Some(it) != failure.as_ref()) {
            tracing::warn!(
                difference,
                next = "correct the file and reload, or see what `quorate apply --dry-run` would change",
                "the configuration file differs from the cluster"
            );
        }
        match failure {
            Some(error) => tracing::error!(error, "cannot apply the configuration file"),
            None => tracing::info!("read the objects of the configuration file"),
        }
    }
}
