//! The models that the operator's own servers list. A server is asked only while clients list models.

use super::connection_test::list_models;
use super::provider_connections::Providers;
use crate::node_context::NodeContext;
use parking_lot::Mutex;
use quorate_catalog::Provider;
use quorate_domain::{MonoTime, Name, Revision};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The shortest time between two calls to a server.
const PAUSE: Duration = Duration::from_secs(2);
/// How long after its start clients wait for a call. The call itself goes on.
const WAIT: Duration = Duration::from_millis(500);
/// The most models that are kept of one server.
const MODELS_MAX: usize = 2_000;

/// A server's models, each with its context window if the server states that.
pub(super) type ServedModels = Arc<BTreeMap<String, Option<u64>>>;

/// The last list of each server, for one revision of its provider.
#[derive(Default)]
pub(super) struct ServerLists(Mutex<HashMap<Name, (Revision, watch::Sender<Server>)>>);

#[derive(Default)]
struct Server {
    /// The last list that the server returned. It outlasts failures, so that a restart empties no client's menu.
    models: Option<ServedModels>,
    /// The start of the call that is under way.
    began: Option<MonoTime>,
    /// The end of the last call.
    ended: Option<MonoTime>,
    /// Whether the last call took longer than [`WAIT`]. No client then waits for the next.
    is_slow: bool,
    is_failing: bool,
}

impl ServerLists {
    /// Returns a server's models, after asking it again if that is due and quick. Returns `None` until it
    /// has listed them once.
    pub(super) async fn get(
        &self,
        node: &Arc<NodeContext>,
        providers: &Providers,
        config: &Arc<Provider>,
    ) -> Option<ServedModels> {
        let (server, now) = (self.server(node, config), node.now());
        if server.send_if_modified(|server| server.begin_if_due(now)) {
            let provider = providers.prepare(config).map_err(|error| error.to_string());
            node.drain.spawn(ask(Arc::clone(node), Arc::clone(config), provider, server.clone()));
        }
        let wait = server.borrow().wait_left(now);
        if let Some(wait) = wait {
            let mut changes = server.subscribe();
            drop(tokio::time::timeout(wait, changes.wait_for(|server| server.began.is_none())).await);
        }
        server.borrow().models.clone()
    }

    fn server(&self, node: &NodeContext, config: &Provider) -> watch::Sender<Server> {
        let mut servers = self.0.lock();
        let known = servers.get(&config.spec.name).filter(|(revision, _)| *revision == config.revision);
        if let Some((_, server)) = known {
            return server.clone();
        }
        servers.retain(|name, _| node.catalog().providers().contains_key(name));
        let server = watch::Sender::new(Server::default());
        servers.insert(config.spec.name.clone(), (config.revision, server.clone()));
        server
    }
}

impl Server {
    fn begin_if_due(&mut self, now: MonoTime) -> bool {
        let is_due = self.began.is_none() && self.ended.is_none_or(|ended| now.since(ended) >= PAUSE);
        if is_due {
            self.began = Some(now);
        }
        is_due
    }

    fn wait_left(&self, now: MonoTime) -> Option<Duration> {
        WAIT.checked_sub(now.since(self.began.filter(|_| !self.is_slow)?))
    }

    fn end(&mut self, now: MonoTime) {
        self.is_slow = self.began.take().is_some_and(|began| now.since(began) > WAIT);
        self.ended = Some(now);
    }
}

/// Asks a server for its list, and stores the result. A drain does not wait for the response.
async fn ask(
    node: Arc<NodeContext>,
    config: Arc<Provider>,
    provider: Result<Arc<quorate_upstream::Provider>, String>,
    server: watch::Sender<Server>,
) {
    let call = async {
        let provider = provider?;
        Box::pin(list_models(&node, &provider, &config.spec)).await
    };
    let result = node.drain.stop_waiting().run_until_cancelled(call).await;
    server.send_modify(|server| {
        server.end(node.now());
        let Some(result) = result else { return };
        let was_failing = std::mem::replace(&mut server.is_failing, result.is_err());
        match result {
            Ok(models) => {
                let models = models.into_iter().take(MODELS_MAX);
                server.models =
                    Some(Arc::new(models.map(|model| (model.id, model.context_tokens)).collect()));
            }
            Err(_) if was_failing => {}
            Err(why) => {
                tracing::warn!(provider = %config.spec.name, %why, "cannot list the provider's models");
            }
        }
    });
}
