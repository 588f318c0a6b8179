//! Asks every node for the results of its calls to providers. Nodes answer from memory, so this needs neither
//! records nor a quorum.

use crate::error::AdminError;
use crate::node_traits::call_results::CallResults;
use crate::node_traits::proxy_state::ModelHealth;
use crate::state::Admin;
use futures_util::future::join_all;
use quorate_domain::Name;
use quorate_records::MissingNode;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The observations of one or more nodes about a model or a provider.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Observed {
    pub(crate) calls: CallResults,
    /// The [`ModelHealth::state`] on each node that has used the provider.
    pub(super) routing_states: BTreeSet<String>,
}

/// The observations of all nodes that responded.
pub(crate) struct ClusterHealth {
    /// Every model, with its provider.
    pub(crate) models: BTreeMap<Name, (Name, Observed)>,
    /// Every provider.
    pub(crate) providers: BTreeMap<Name, Observed>,
    pub(crate) missing: Vec<MissingNode>,
}

/// One node's observations by model.
type Report = BTreeMap<Name, Observed>;

impl Observed {
    fn add(&mut self, other: &Self) {
        self.calls.add(&other.calls);
        self.routing_states.extend(other.routing_states.iter().cloned());
    }
}

impl Admin {
    /// The message with which another node asks for [`Self::provider_health_reply`].
    pub const PROVIDER_HEALTH_REQUEST: &'static [u8] = b"provider-health";

    /// Encodes this node's observations for another node.
    #[must_use]
    pub fn provider_health_reply(&self) -> Vec<u8> {
        serde_json::to_vec(&own_report(self)).unwrap_or_default()
    }
}

/// Adds up the reports that arrive within the timeout.
pub(crate) async fn collect(admin: &Admin, timeout: Duration) -> Result<ClusterHealth, AdminError> {
    let replica = admin.replica()?;
    let members: Vec<_> = replica.membership().read().iter().map(|(node, _)| node).collect();
    let calls = members.into_iter().filter(|node| *node != replica.node()).map(|node| async move {
        let reply = replica.call_peer(node, Admin::PROVIDER_HEALTH_REQUEST.to_vec(), timeout).await;
        let decode =
            |reply: Vec<u8>| serde_json::from_slice(&reply).map_err(|_| "it runs another release".to_owned());
        reply.and_then(decode).map_err(|reason| MissingNode { node: node.get(), reason })
    });
    let (mut reports, mut missing) = (vec![own_report(admin)], Vec::new());
    for reply in join_all(calls).await {
        match reply {
            Ok(report) => reports.push(report),
            Err(node) => missing.push(node),
        }
    }
    let (all_models, all_providers): (Vec<_>, Vec<_>) = {
        let catalog = replica.catalog().read();
        (catalog.models().values().cloned().collect(), catalog.providers().values().cloned().collect())
    };
    let (mut models, mut providers) = (BTreeMap::new(), BTreeMap::<Name, Observed>::new());
    for spec in all_models.iter().map(|model| &model.spec) {
        let mut observed = Observed::default();
        reports.iter().filter_map(|report| report.get(&spec.name)).for_each(|part| observed.add(part));
        providers.entry(spec.provider.clone()).or_default().add(&observed);
        models.insert(spec.name.clone(), (spec.provider.clone(), observed));
    }
    for spec in all_providers.iter().map(|provider| &provider.spec) {
        // A credential that was removed would never be accepted again.
        let n_credentials = spec.credential.as_ref().map_or(1, |pool| pool.iter().count());
        providers.entry(spec.name.clone()).or_default().calls.credentials.truncate(n_credentials);
    }
    Ok(ClusterHealth { models, providers, missing })
}

fn own_report(admin: &Admin) -> Report {
    let Some(path) = admin.request_path.get() else { return Report::new() };
    let observe = |ModelHealth { model, state, .. }| {
        let (calls, state) = (path.call_results(&model), (state != "unused").then(|| state.to_owned()));
        (calls.is_some() || state.is_some()).then(|| {
            (
                model,
                Observed { calls: calls.unwrap_or_default(), routing_states: state.into_iter().collect() },
            )
        })
    };
    path.model_health().into_iter().filter_map(observe).collect()
}
