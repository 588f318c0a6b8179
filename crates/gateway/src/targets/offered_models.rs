//! Finds the model names that a key can call, and their limits.
//!
//! A name is offered only if a target completes under it, as it must for a request.

use super::provider_connections::Providers;
use super::server_lists::{ServedModels, ServerLists};
use super::wildcard_names::{ListedName, has_own_list, in_catalogue};
use crate::node_context::NodeContext;
use futures_util::future::join_all;
use quorate_catalog::{ApiKey, Catalog, Model, ModelRequirements, Provider, Route};
use quorate_domain::{LogTime, Name};
use quorate_prices::internal::PriceList;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The most names whose limits are remembered for one model. Clients and servers choose them.
const NAMES_MAX: usize = 8_192;

/// A name that a key can call.
pub(crate) struct Offer {
    pub(crate) id: String,
    pub(crate) created_seconds: u64,
    /// The smallest limits among the targets that serve the name.
    pub(crate) limits: Limits,
}

/// A context window and an output limit in tokens, where they are known.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) context: Option<u64>,
    pub(crate) output: Option<u64>,
}

/// The source of model lists.
pub(crate) struct Offers {
    node: Arc<NodeContext>,
    servers: ServerLists,
    /// Its lock lets one list be built at a time, so lists occupy at most one thread and repeat no work.
    known: Arc<tokio::sync::Mutex<KnownModels>>,
}

/// A route with those of its targets that a key may use.
struct UsableRoute {
    route: Arc<Route>,
    targets: Vec<Source>,
}

/// Everything from which a target's names and limits follow.
struct Source {
    model: Arc<Model>,
    provider: Arc<Provider>,
    prices: PriceList,
    /// The server's own list, if the model is a wildcard and its provider has returned one.
    served: Option<ServedModels>,
}

/// The results of earlier lists, by model. Completing all models of a large vendor takes too long to repeat.
#[derive(Default)]
struct KnownModels(HashMap<Name, Known>);

struct Known {
    model: Arc<Model>,
    provider: Arc<Provider>,
    prices_version: u64,
    listed: Option<Vec<ListedName>>,
    /// The limits by requested name, or `None` if the model does not complete under it.
    limits: HashMap<String, Option<Limits>>,
}

impl Offers {
    pub(super) fn new(node: &Arc<NodeContext>) -> Self {
        Self { node: Arc::clone(node), servers: ServerLists::default(), known: Arc::default() }
    }

    /// Returns all that a key can call, sorted by id. With a `name`, returns at most that one.
    pub(crate) async fn for_key(
        &self,
        providers: &Providers,
        key: &ApiKey,
        name: Option<&str>,
    ) -> Vec<Offer> {
        let mut routes = usable_routes(&self.node.catalog(), key, name);
        let mut calls = Vec::new();
        for source in wildcards_at_servers(&mut routes) {
            calls.push(async move {
                source.served = self.servers.get(&self.node, providers, &source.provider).await;
            });
        }
        join_all(calls).await;
        let (node, name) = (Arc::clone(&self.node), name.map(str::to_owned));
        let mut known = Arc::clone(&self.known).lock_owned().await;
        let build = tokio::task::spawn_blocking(move || known.offers(&node, &routes, name.as_deref()));
        // The task fails only when the process ends.
        build.await.unwrap_or_default()
    }
}

fn usable_routes(catalog: &Catalog, key: &ApiKey, name: Option<&str>) -> Vec<UsableRoute> {
    let needs = ModelRequirements::of_key(&key.spec);
    let source = |name: &Name| {
        let model = catalog.model(name.as_str()).filter(|model| needs.are_met_by(&model.spec))?;
        let provider = catalog.provider(model.spec.provider.as_str())?;
        Some(Source { model, provider, prices: PriceList::for_model(catalog, name), served: None })
    };
    let usable = |route: Arc<Route>| UsableRoute {
        targets: route.spec.targets.iter().filter_map(|target| source(&target.model)).collect(),
        route,
    };
    let routes: Vec<_> = match name {
        Some(name) => catalog.route_for(name).into_iter().collect(),
        None => catalog.routes().values().cloned().collect(),
    };
    routes
        .into_iter()
        .filter(|route| catalog.allows_route(key, route.spec.name.as_str()))
        .map(usable)
        .collect()
}

fn wildcards_at_servers(routes: &mut [UsableRoute]) -> Vec<&mut Source> {
    let sources = routes.iter_mut().flat_map(|route| &mut route.targets);
    sources.filter(|it| it.model.spec.is_wildcard() && has_own_list(&it.provider.spec)).collect()
}

impl KnownModels {
    fn offers(&mut self, node: &NodeContext, routes: &[UsableRoute], name: Option<&str>) -> Vec<Offer> {
        let now = node.clock.wall();
        if self.0.len() > node.catalog().models().len() {
            self.0.retain(|name, _| node.catalog().models().contains_key(name));
        }
        let mut offers = BTreeMap::new();
        for UsableRoute { route, targets } in routes {
            let mut ids: BTreeSet<String> = match name {
                Some(name) => [name.to_owned()].into(),
                None if route.spec.prefix => self.ids_below(route, targets, now),
                None => [route.spec.name.to_string()].into(),
            };
            if route.spec.prefix {
                // A route of its own, or a longer prefix, takes a name away from this route.
                ids.retain(|id| {
                    node.catalog().route_for(id).is_some_and(|it| it.spec.name == route.spec.name)
                });
            }
            let created_seconds = route.created_at.millis() / 1_000;
            for id in ids {
                let requested = route.spec.without_prefix(&id).unwrap_or_default();
                let limits = targets.iter().filter_map(|it| self.of(it).limits(it, requested, now));
                if let Some(limits) = limits.reduce(Limits::within) {
                    offers.insert(id.clone(), Offer { id, created_seconds, limits });
                }
            }
        }
        offers.into_values().collect()
    }

    /// Returns the ids that a prefix route's wildcard models offer.
    fn ids_below(&mut self, route: &Route, targets: &[Source], now: LogTime) -> BTreeSet<String> {
        let prefix =
            Some(route.spec.name.as_str()).filter(|it| *it != Name::CATCH_ALL_ROUTE).unwrap_or_default();
        let mut ids = BTreeSet::new();
        for source in targets.iter().filter(|it| it.model.spec.is_wildcard()) {
            let id = |name: &String| Some([prefix, source.model.spec.wildcard_part(name)?].concat());
            if let Some(served) = &source.served {
                ids.extend(served.keys().filter_map(id));
                continue;
            }
            let decode = || in_catalogue(&source.prices, &source.provider.spec, now);
            let listed = self.of(source).listed.get_or_insert_with(decode).iter();
            ids.extend(
                listed.filter(|it| it.retires.is_none_or(|at| now < at)).filter_map(|it| id(&it.name)),
            );
        }
        ids
    }

    /// Returns what is known for these versions of a model, its provider and the prices.
    fn of(&mut self, source: &Source) -> &mut Known {
        let new = || Known {
            model: Arc::clone(&source.model),
            provider: Arc::clone(&source.provider),
            prices_version: source.prices.version(),
            listed: None,
            limits: HashMap::new(),
        };
        let known = self.0.entry(source.model.spec.name.clone()).or_insert_with(new);
        let is_current = Arc::ptr_eq(&known.model, &source.model)
            && Arc::ptr_eq(&known.provider, &source.provider)
            && known.prices_version == source.prices.version();
        if !is_current {
            *known = new();
        }
        known
    }
}

impl Known {
    /// Returns the model's limits under a requested name, or `None` if it cannot serve that name.
    fn limits(&mut self, source: &Source, requested: &str, now: LogTime) -> Option<Limits> {
        let model = &source.model.spec;
        let requested = if model.is_wildcard() { requested } else { "" };
        if self.limits.len() >= NAMES_MAX {
            self.limits.clear();
        }
        let limits = (*self.limits.entry(requested.to_owned()).or_insert_with(|| {
            let spec = source.prices.complete(model, &source.provider.spec, Some(requested), now).ok()?.spec;
            let [context, output] =
                [spec.context_tokens, spec.output_tokens_max].map(|it| Some(it.get()).filter(|it| *it > 0));
            Some(Limits { context, output })
        }))?;
        let name = || [model.upstream_model.as_str().trim_end_matches('*'), requested].concat();
        let context = source.served.as_ref().and_then(|served| *served.get(&name())?);
        Some(limits.within(Limits { context, output: limits.output.and(context) }))
    }
}

impl Limits {
    /// Returns the smaller of each limit.
    fn within(self, other: Self) -> Self {
        let least = |one: Option<u64>, other: Option<u64>| one.into_iter().chain(other).min();
        Self { context: least(self.context, other.context), output: least(self.output, other.output) }
    }
}
