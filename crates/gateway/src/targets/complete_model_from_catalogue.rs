//! Looks up models, and completes them from the price catalogue, which is searched once per version of a
//! model.

use crate::node_context::NodeContext;
use arc_swap::ArcSwap;
use parking_lot::RwLock;
use quorate_catalog::{Model, Provider};
use quorate_dialect::BillingRules;
use quorate_domain::{Clock, LogTime, Name, Tokens};
use quorate_prices::internal::{PriceList, identity, published_output_max};
use std::collections::HashMap;
use std::sync::Arc;

/// The most requested names that are cached for one wildcard model. Clients choose the names.
const NAMES_MAX: usize = 512;

/// The models of the configuration.
pub(crate) struct Models {
    node: Arc<NodeContext>,
    completed: CompletedModels,
}

impl Models {
    pub(super) fn new(node: &Arc<NodeContext>) -> Self {
        Self { node: Arc::clone(node), completed: CompletedModels::default() }
    }

    /// Returns a model as its operator wrote it.
    pub(crate) fn stored(&self, name: &Name) -> Option<Arc<Model>> {
        self.node.catalog().model(name.as_str())
    }

    /// Returns a stored model and its provider, from the same version of the configuration.
    pub(crate) fn with_provider(&self, name: &Name) -> Option<(Arc<Model>, Arc<Provider>)> {
        let catalog = self.node.catalog();
        let model = catalog.model(name.as_str())?;
        let provider = catalog.provider(model.spec.provider.as_str())?;
        Some((model, provider))
    }

    /// Returns a model with the fields that its operator omitted filled in. A wildcard model stands for
    /// `requested`.
    ///
    /// Returns `None` if the model has no price under that name. The caller must not hold the catalogue's
    /// lock.
    pub(crate) fn complete(&self, stored: &Arc<Model>, requested: &str) -> Option<Arc<Model>> {
        let provider = self.node.catalog().provider(stored.spec.provider.as_str())?;
        Some(self.complete_at(stored, &provider, requested)?.model)
    }

    /// Returns the model that a provider knows by this name: the operator's, or else the catalogue's.
    pub(crate) fn at_provider(&self, provider: &Arc<Provider>, name: &str) -> Option<Arc<Model>> {
        let stored = {
            let catalog = self.node.catalog();
            let own = || catalog.models().values().filter(|model| model.spec.provider == provider.spec.name);
            let named = own().find(|model| model.spec.upstream_model.as_str() == name);
            named.or_else(|| own().find(|model| model.spec.wildcard_part(name).is_some())).cloned()
        };
        if let Some(stored) = stored {
            let requested = stored.spec.wildcard_part(name).unwrap_or(name);
            return Some(self.complete_at(&stored, provider, requested)?.model);
        }
        // Records are totalled by model, so a client must not be able to make up its name.
        let own = &provider.spec.name;
        let spec = serde_json::json!({ "name": format!("{own}/passthrough"), "provider": own, "upstream_model": name });
        let Provider { revision, created_at, updated_at, .. } = **provider;
        let listed = Model { spec: serde_json::from_value(spec).ok()?, revision, created_at, updated_at };
        let list = PriceList::of(&self.node.catalog());
        Some(Completed::new(&list, (&listed, provider), name, &*self.node.clock)?.model)
    }

    /// Returns the field that keeps a listed model from being completed.
    pub(crate) fn missing_field(&self, stored: &Model, requested: &str) -> Option<&'static str> {
        let provider = self.node.catalog().provider(stored.spec.provider.as_str())?;
        let completed = self.price_list(stored).complete(
            &stored.spec,
            &provider.spec,
            Some(requested),
            self.node.clock.wall(),
        );
        completed.err()?.missing_from_entry()
    }

    fn price_list(&self, stored: &Model) -> PriceList {
        PriceList::for_model(&self.node.catalog(), &stored.spec.name)
    }

    /// Does the same as [`Self::complete`], for a given version of the provider.
    pub(super) fn complete_at(
        &self,
        stored: &Arc<Model>,
        provider: &Arc<Provider>,
        requested: &str,
    ) -> Option<Completed> {
        let clock = &*self.node.clock;
        self.completed.cached((stored, provider), requested, clock).or_else(|| {
            let completed = Completed::new(&self.price_list(stored), (stored, provider), requested, clock)?;
            let exists = |name: &Name| self.stored(name).is_some();
            self.completed.insert((stored, provider), requested, completed.clone(), exists);
            Some(completed)
        })
    }
}

/// The completed models of this node, by the names of the stored ones.
#[derive(Default)]
struct CompletedModels(ArcSwap<HashMap<Name, Arc<Entry>>>);

/// The completions of one version of a model at one version of its provider.
struct Entry {
    stored: Arc<Model>,
    provider: Arc<Provider>,
    completions: Completions,
}

enum Completions {
    Single(Completed),
    ByName(RwLock<HashMap<Box<str>, Completed>>),
}

/// A completed model and its billing rules.
#[derive(Clone)]
pub(super) struct Completed {
    pub(super) model: Arc<Model>,
    pub(super) billing_rules: BillingRules,
    valid_until: Option<LogTime>,
}

impl Completed {
    fn new(
        list: &PriceList,
        (stored, provider): (&Model, &Provider),
        requested: &str,
        clock: &dyn Clock,
    ) -> Option<Self> {
        let mut done = list.complete(&stored.spec, &provider.spec, Some(requested), clock.wall()).ok()?;
        done.spec.price.factor = provider.spec.price_factor;
        let Model { revision, created_at, updated_at, .. } = *stored;
        let model = Arc::new(Model { spec: done.spec, revision, created_at, updated_at });
        let vendor = provider.spec.vendor.as_ref().map(Name::as_str);
        let mut billing_rules = BillingRules::of(vendor, identity(&model.spec));
        // A suffix of the name that is sent can turn on searches.
        billing_rules.searches_without_limit |=
            BillingRules::of(None, model.spec.upstream_model.as_str()).searches_without_limit;
        let listed =
            done.listing.and_then(|listing| published_output_max(&listing).or(listing.context_tokens));
        let vendors_max = listed.map_or(model.spec.context_tokens, |max| max.min(model.spec.context_tokens));
        billing_rules.lacks_output_max |=
            (Tokens::new(1)..vendors_max).contains(&model.spec.output_tokens_max);
        Some(Self { model, billing_rules, valid_until: done.valid_until })
    }

    fn if_valid(&self, clock: &dyn Clock) -> Option<Self> {
        self.valid_until.is_none_or(|until| clock.wall() < until).then(|| self.clone())
    }
}

impl CompletedModels {
    /// Returns the cached completion, if it is for these versions and still valid.
    fn cached(
        &self,
        (stored, provider): Versions<'_>,
        requested: &str,
        clock: &dyn Clock,
    ) -> Option<Completed> {
        let entries = self.0.load();
        match &entries.get(&stored.spec.name).filter(|entry| entry.is_for((stored, provider)))?.completions {
            Completions::Single(completed) => completed.if_valid(clock),
            Completions::ByName(names) => names.read().get(requested)?.if_valid(clock),
        }
    }

    /// Caches a completion, and drops the entries of models that no longer exist.
    fn insert(
        &self,
        versions: Versions<'_>,
        requested: &str,
        completed: Completed,
        exists: impl Fn(&Name) -> bool,
    ) {
        let (stored, provider) = versions;
        if let Some(entry) = self.0.load().get(&stored.spec.name).filter(|entry| entry.is_for(versions))
            && let Completions::ByName(names) = &entry.completions
        {
            let mut names = names.write();
            if names.len() >= NAMES_MAX {
                names.clear();
            }
            names.insert(requested.into(), completed);
            return;
        }
        let completions = if stored.spec.is_wildcard() {
            Completions::ByName(RwLock::new([(requested.into(), completed)].into()))
        } else {
            Completions::Single(completed)
        };
        let entry =
            Arc::new(Entry { stored: Arc::clone(stored), provider: Arc::clone(provider), completions });
        self.0.rcu(|entries| {
            let mut entries = HashMap::clone(entries);
            entries.retain(|name, _| exists(name));
            entries.insert(stored.spec.name.clone(), Arc::clone(&entry));
            entries
        });
    }
}

type Versions<'a> = (&'a Arc<Model>, &'a Arc<Provider>);

impl Entry {
    fn is_for(&self, (stored, provider): Versions<'_>) -> bool {
        Arc::ptr_eq(&self.stored, stored) && Arc::ptr_eq(&self.provider, provider)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::{MonoTime, Revision};
    use serde_json::json;

    struct FixedClock(LogTime);

    impl Clock for FixedClock {
        fn mono(&self) -> MonoTime {
            MonoTime::default()
        }

        fn wall(&self) -> LogTime {
            self.0
        }
    }

    const START: FixedClock = FixedClock(LogTime::from_millis(0));

    fn object<S>(spec: S) -> Arc<quorate_catalog::Object<S>> {
        Arc::new(quorate_catalog::Object {
            spec,
            revision: Revision::new(1),
            created_at: START.0,
            updated_at: START.0,
        })
    }

    fn wildcard() -> (Arc<Model>, Arc<Provider>) {
        let model = json!({ "name": "m", "provider": "p", "upstream_model": "*", "context_tokens": 9,
            "price": { "input": "1", "output": "2" } });
        let provider = json!({ "name": "p", "base_url": "http://localhost/v1" });
        (object(serde_json::from_value(model).unwrap()), object(serde_json::from_value(provider).unwrap()))
    }

    #[test]
    fn a_wildcard_model_keeps_a_bounded_number_of_names() {
        let (cache, (model, provider)) = (CompletedModels::default(), wildcard());
        let names: Vec<_> = (0..=NAMES_MAX).map(|number| format!("m{number}")).collect();
        for name in &names {
            cache.insert(
                (&model, &provider),
                name,
                Completed::new(&PriceList::default(), (&model, &provider), name, &START).unwrap(),
                |_| true,
            );
            assert_eq!(
                cache.cached((&model, &provider), name, &START).unwrap().model.spec.upstream_model.as_str(),
                name
            );
        }
        assert!(
            names.iter().filter_map(|name| cache.cached((&model, &provider), name, &START)).count()
                <= NAMES_MAX
        );
    }

    #[test]
    fn a_completion_ends_with_a_price_change_or_a_new_version() {
        let (cache, (model, provider)) = (CompletedModels::default(), wildcard());
        let change = LogTime::from_millis(5);
        let completed = Completed {
            valid_until: Some(change),
            ..Completed::new(&PriceList::default(), (&model, &provider), "a", &START).unwrap()
        };
        cache.insert((&model, &provider), "a", completed, |_| true);
        assert!(cache.cached((&model, &provider), "a", &START).is_some());
        assert!(cache.cached((&model, &provider), "a", &FixedClock(change)).is_none());
        assert!(cache.cached((&wildcard().0, &provider), "a", &START).is_none());
        assert!(cache.cached((&model, &wildcard().1), "a", &START).is_none());
    }
}
