//! Sends encrypted reasoning back to the account that produced it, without changing a byte of it.
//!
//! Only that account can decrypt it. A provider's Responses API is always called with its first credential,
//! so the provider identifies the account. Each node remembers which provider produced which item, shares
//! that with its peers, and tries that provider first. This memory is a hint: if it is missing, the wrong
//! account rejects the request free of charge and the route's other accounts are tried.

use super::recent_map::RecentMap;
use crate::node_context::NodeContext;
use crate::request::{Admitted, EncryptedInput, Preferences};
use parking_lot::Mutex;
use quorate_catalog::Route;
use quorate_dialect::ClientApi;
use quorate_dialect::operations::Fingerprint;
use quorate_domain::Name;
use quorate_routing::Cause;
use quorate_upstream::Provider;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Entries per generation of [`ReasoningOrigins`]. Two generations take about 6 MiB.
const GENERATION_MAX: usize = 50_000;

/// The providers that produced recent encrypted items.
#[derive(Debug, Default)]
pub(crate) struct ReasoningOrigins(Mutex<RecentMap<Fingerprint, Name, GENERATION_MAX>>);

/// The message that tells peers where an item came from.
#[derive(Serialize, Deserialize)]
pub(crate) struct OriginNotice {
    encrypted_item: Fingerprint,
    provider: Name,
}

impl ReasoningOrigins {
    fn insert(&self, item: Fingerprint, provider: Name) {
        self.0.lock().insert(item, provider);
    }

    /// Returns the provider of the last known item, and keeps that entry from being dropped.
    fn find(&self, items: &[Fingerprint]) -> Option<Name> {
        let (item, provider) =
            items.iter().rev().find_map(|item| Some((*item, self.0.lock().get(item)?.clone())))?;
        self.insert(item, provider.clone());
        Some(provider)
    }

    /// Records what a peer reported.
    pub(crate) fn apply(&self, notice: OriginNotice) {
        self.insert(notice.encrypted_item, notice.provider);
    }

    /// Makes a request with encrypted items prefer the provider that produced them.
    pub(crate) fn prefer_origin(
        &self,
        api: ClientApi,
        body: &[u8],
        route: &Route,
        preferences: &mut Option<Box<Preferences>>,
    ) {
        if api != ClientApi::Responses || !has_choice(route) {
            return;
        }
        let items = Fingerprint::all_in_request(body);
        let Some(&latest) = items.last() else { return };
        let (preferences, origin) = (preferences.get_or_insert_default(), self.find(&items));
        if let Some(origin) = &origin {
            preferences.providers.prefer(origin.clone());
        }
        preferences.encrypted_input = Some(EncryptedInput { latest, origin, was_rejected: false });
    }

    /// Returns a function that records the encrypted items in a provider's response, if the route has other
    /// targets.
    pub(crate) fn recorder(
        self: &Arc<Self>,
        node: &Arc<NodeContext>,
        request: &Admitted,
        provider: &Name,
    ) -> Option<impl Fn(&str) + Send + Sync + use<>> {
        has_choice(&request.route).then(|| {
            let origin = request.encrypted_input().and_then(|input| input.origin.as_ref());
            // Peers recognise a conversation by its earlier items, unless a compaction replaces those.
            let is_new_to_peers = origin != Some(provider) || request.is_compaction();
            let (origins, node, provider) = (Arc::clone(self), Arc::clone(node), provider.clone());
            move |content: &str| {
                let notice =
                    OriginNotice { encrypted_item: Fingerprint::of(content), provider: provider.clone() };
                if is_new_to_peers {
                    node.gossip(&notice);
                }
                origins.apply(notice);
            }
        })
    }

    /// Records whether a provider could decrypt the request's items. `result` holds the cause of a failure.
    pub(crate) fn record_attempt(
        &self,
        request: &mut Admitted,
        provider: &Provider,
        result: Result<(), Option<Cause>>,
    ) {
        let Some(input) = request.preferences.as_mut().and_then(|all| all.encrypted_input.as_mut()) else {
            return;
        };
        if result.is_ok() && provider.has_responses() {
            self.insert(input.latest, provider.name().clone());
        }
        input.was_rejected |= result == Err(Some(Cause::OtherAccount));
    }
}

fn has_choice(route: &Route) -> bool {
    route.spec.models().nth(1).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_known_item_decides_and_entries_in_use_outlive_the_others() {
        let (origins, [a, b]) =
            (ReasoningOrigins::default(), ["a", "b"].map(|name| Name::parse(name).unwrap()));
        let [idle, used, unknown] = ["idle", "used", "unknown"].map(Fingerprint::of);
        origins.insert(idle, a.clone());
        origins.insert(used, b.clone());
        assert_eq!(origins.find(&[idle, used, unknown]), Some(b.clone()));
        for n in 0..2 * GENERATION_MAX {
            origins.insert(Fingerprint::of(&n.to_string()), a.clone());
            if n % 1_000 == 0 {
                assert_eq!(origins.find(&[used]), Some(b.clone()));
            }
        }
        assert_eq!((origins.find(&[idle]), origins.find(&[used])), (None, Some(b)));
    }
}
