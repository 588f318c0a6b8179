//! Counts the usage counters that providers report and this release does not know, and keeps them for an alert.

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use quorate_catalog::ProviderSpec;
use quorate_dialect::chat::CostField;
use quorate_dialect::internal::UnknownCounters;
use quorate_domain::{Clock, MonoTime, Name};
use std::collections::BTreeMap;
use std::time::Duration;

/// The most counters of one provider that get a series and an alert of their own.
const NAMES_MAX: usize = 16;
/// The label that any further counters share.
const OTHER: &str = "other";
/// A counter deserves an alert for this long after it was reported.
const RECENT: Duration = Duration::from_hours(1);

/// The unknown counters that this node has seen.
#[derive(Debug, Default)]
pub(crate) struct UnknownUsage {
    responses: Family<[(&'static str, String); 2], Counter>,
    last_seen: Mutex<BTreeMap<Name, BTreeMap<String, MonoTime>>>,
}

impl UnknownUsage {
    pub(super) fn register(&self, registry: &mut Registry) {
        // A family without a series is not shown.
        drop(self.responses.get_or_create(&labels("", OTHER)));
        let help = "Responses with a usage counter that this release does not know, and so does not charge. \
                    After 16 counters of a provider, any further one is counted as other";
        registry.register("unknown_usage", help, self.responses.clone());
    }

    /// Counts the unknown counters of one response. They cannot change a bill that the vendor states itself.
    #[inline]
    pub(crate) fn record(&self, provider: &ProviderSpec, counters: &UnknownCounters, clock: &dyn Clock) {
        let states_cost =
            || provider.vendor.as_ref().and_then(|it| CostField::of_vendor(it.as_str())).is_some();
        if !counters.is_empty() && !states_cost() {
            counters.names().for_each(|counter| self.count(&provider.name, counter, clock.mono()));
        }
    }

    /// Returns the counters that were reported recently, each with its provider.
    pub(crate) fn recent(&self, now: MonoTime) -> Vec<(Name, String)> {
        let mut found = Vec::new();
        for (provider, counters) in self.last_seen.lock().iter() {
            let recent = counters.iter().filter(|(_, at)| now.since(**at) < RECENT);
            found.extend(recent.map(|(counter, _)| (provider.clone(), counter.clone())));
        }
        found
    }

    #[cold]
    fn count(&self, provider: &Name, counter: &str, now: MonoTime) {
        let mut last_seen = self.last_seen.lock();
        let seen = last_seen.entry(provider.clone()).or_default();
        let counter = if seen.len() < NAMES_MAX || seen.contains_key(counter) { counter } else { OTHER };
        let is_new = seen.insert(counter.to_owned(), now).is_none();
        drop(last_seen);
        self.responses.get_or_create(&labels(provider.as_str(), counter)).inc();
        if is_new {
            tracing::warn!(
                provider = provider.as_str(),
                counter,
                "the provider reported an unknown usage counter"
            );
        }
    }
}

fn labels(provider: &str, counter: &str) -> [(&'static str, String); 2] {
    [("provider", provider.to_owned()), ("counter", counter.to_owned())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_provider_has_few_names_and_hides_no_other() {
        let (usage, minute) = (UnknownUsage::default(), |it: u64| MonoTime::from_micros(it * 60_000_000));
        let [noisy, quiet] = ["noisy", "quiet"].map(|name| Name::parse(name).unwrap());
        (0..100).for_each(|number| usage.count(&noisy, &format!("n{number}"), minute(0)));
        usage.count(&quiet, "faxes", minute(30));
        assert_eq!(usage.recent(minute(59)).len(), NAMES_MAX + 2);
        assert_eq!(usage.responses.get_or_create(&labels("noisy", OTHER)).get(), 84);
        assert_eq!(usage.recent(minute(60)), [(quiet, "faxes".to_owned())]);
    }
}
