//! Tells the wallet which budgets need a standing reserve: those that `grant_only` keys spend from.

use super::provider_budget_lookup::of_subjects;
use crate::node_context::NodeContext;
use quorate_catalog::{ApiKey, Attribution, Catalog, EndUser, Role, WithoutQuorum};
use quorate_domain::{Name, Span, Subject, Tags};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);
/// With very many keys, the pause after a scan is this many times its duration.
const PAUSE_FACTOR: u32 = 100;

/// Keeps reserves that last for `span`, until the future is dropped.
pub(crate) async fn keep(node: &NodeContext, span: Span) {
    let (mut revision, mut keys) = (None, Vec::new());
    loop {
        let (started, current) = (node.now(), Some(node.catalog().revision()));
        if revision != current {
            (revision, keys) = (current, grant_only_keys(&node.catalog()));
        }
        let (mut budgets, mut routes) = (BTreeSet::new(), BTreeSet::new());
        for key in &keys {
            let subjects = subjects_of_key(&node.catalog(), key, &mut routes);
            budgets.extend(of_subjects(node, &subjects).iter().map(|charge| charge.budget));
            tokio::task::consume_budget().await;
        }
        let subjects = subjects_of_targets(&node.catalog(), &routes);
        budgets.extend(of_subjects(node, &subjects).iter().map(|charge| charge.budget));
        if let Some(wallet) = node.funds.wallet() {
            wallet.keep_reserves(budgets.into_iter().map(|budget| (budget, span)));
        }
        let pause = node.now().since(started).saturating_mul(PAUSE_FACTOR);
        tokio::time::sleep(pause.clamp(INTERVAL, INTERVAL * PAUSE_FACTOR)).await;
    }
}

fn grant_only_keys(catalog: &Catalog) -> Vec<Arc<ApiKey>> {
    let keys = catalog.keys().values().filter(|key| catalog.without_quorum(key) == WithoutQuorum::GrantOnly);
    keys.filter(|key| key.role == Role::Client && !key.is_revoked()).cloned().collect()
}

/// Returns the subjects that limit a key without tags or an end user, and adds the routes that it may use.
fn subjects_of_key(catalog: &Catalog, key: &ApiKey, routes: &mut BTreeSet<Name>) -> Vec<Subject> {
    let mut subjects = BTreeSet::new();
    for route in catalog.routes().keys().filter(|route| catalog.allows_route(key, route.as_str())) {
        let attribution =
            Attribution { route: route.clone(), tags: Tags::default(), end_user: EndUser::Unsaid };
        subjects.extend(catalog.subjects_of(key, &attribution));
        routes.insert(attribution.route);
    }
    subjects.into_iter().collect()
}

/// Returns the providers of these routes, with their models and credentials.
fn subjects_of_targets(catalog: &Catalog, routes: &BTreeSet<Name>) -> Vec<Subject> {
    let models = routes.iter().filter_map(|name| catalog.routes().get(name)).flat_map(|it| it.spec.models());
    let providers: BTreeSet<_> =
        models.filter_map(|name| Some(&catalog.models().get(name)?.spec.provider)).collect();
    providers.into_iter().flat_map(|provider| catalog.subjects_of_provider(provider)).collect()
}
