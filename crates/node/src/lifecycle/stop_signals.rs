//! Listens for SIGTERM and SIGINT, which stop a node, and for SIGHUP.

use anyhow::{Context, Result};
use futures_util::future::BoxFuture;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The signal handlers. They exist for the node's whole run, so a signal is not lost while no task waits for
/// it.
pub(crate) struct StopSignal {
    terminate: Signal,
    interrupt: Signal,
    /// The requests to read the configuration file again. A node without a file does not handle SIGHUP.
    pub(super) hangups: Option<Signal>,
    is_received: bool,
    preparation: Option<BoxFuture<'static, ()>>,
}

impl StopSignal {
    pub(crate) fn listen(can_reload: bool) -> Result<Self> {
        let terminate = signal(SignalKind::terminate()).context("cannot listen for SIGTERM")?;
        let interrupt = signal(SignalKind::interrupt()).context("cannot listen for SIGINT")?;
        let hangups = can_reload
            .then(|| signal(SignalKind::hangup()))
            .transpose()
            .context("cannot listen for SIGHUP")?;
        Ok(Self { terminate, interrupt, hangups, is_received: false, preparation: None })
    }

    /// Sets work that runs after the signal, while the node still serves.
    pub(crate) fn prepare_with(&mut self, preparation: impl Future<Output = ()> + Send + 'static) {
        self.preparation = Some(Box::pin(preparation));
    }

    pub(crate) const fn is_received(&self) -> bool {
        self.is_received
    }

    /// Waits for SIGTERM or SIGINT, and then for the preparation. A cancelled call loses no progress.
    pub(crate) async fn received(&mut self) {
        if !self.is_received {
            tokio::select! {
                _ = self.terminate.recv() => {}
                _ = self.interrupt.recv() => {}
            }
            self.is_received = true;
        }
        if let Some(preparation) = &mut self.preparation {
            preparation.await;
            self.preparation = None;
        }
    }
}
