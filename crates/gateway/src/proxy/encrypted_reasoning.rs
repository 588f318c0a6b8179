//! Sends encrypted reasoning back to the account that produced it, without changing a byte of it.
//!
//! Only that account can decrypt it. A provider's Responses API is always called with its first credential, so
//! the provider identifies the account. Each node remembers which provider produced which item, shares that with
//! its peers, and tries that provider first. This memory is a hint: if it is missing, the wrong account rejects
//! the request free of charge and the route's other accounts are tried.

use super::Proxy;
use super::admit::Admitted;
use super::attempt::{Target, Tried};
use super::preferences::Preferences;
use parking_lot::Mutex;
use quorate_catalog::Route;
use quorate_dialect::{Fingerprint, Surface};
use quorate_domain::Name;
use quorate_gateway_replica::Replica;
use quorate_routing::Cause;
use quorate_upstream::Provider;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;

/// Entries per generation of [`Origins`]. Two generations take about 6 MiB.
const GENERATION_MAX: usize = 50_000;

/// The providers that produced recent encrypted items.
#[derive(Debug, Default)]
pub(super) struct Origins(Mutex<Generations>);

/// When `current` is full it replaces `previous`, which drops the entries that were not used for longest.
#[derive(Debug, Default)]
struct Generations {
    current: HashMap<Fingerprint, Name>,
    previous: HashMap<Fingerprint, Name>,
}

/// The encrypted items in a request.
#[derive(Clone, Debug)]
pub(super) struct EncryptedInput {
    latest: Fingerprint,
    origin: Option<Name>,
    /// Whether an account failed to decrypt them.
    was_rejected: bool,
}

/// The message that tells peers where an item came from.
#[derive(Serialize, Deserialize)]
pub(super) struct OriginNotice {
    encrypted_item: Fingerprint,
    provider: Name,
}

/// Records the encrypted items in one provider's response.
pub(super) struct Recorder {
    origins: Arc<Origins>,
    provider: Name,
    /// Set if peers cannot already recognise the conversation by its earlier items.
    peers: Option<Arc<dyn Replica>>,
}

impl Origins {
    fn insert(&self, item: Fingerprint, provider: Name) {
        let mut table = self.0.lock();
        if table.current.len() >= GENERATION_MAX {
            table.previous = std::mem::take(&mut table.current);
        }
        table.current.insert(item, provider);
    }

    /// Returns the provider of the last known item, and keeps that entry from being dropped.
    fn find(&self, items: &[Fingerprint]) -> Option<Name> {
        let (item, provider) = items.iter().rev().find_map(|item| {
            let table = self.0.lock();
            Some((*item, table.current.get(item).or_else(|| table.previous.get(item))?.clone()))
        })?;
        self.insert(item, provider.clone());
        Some(provider)
    }

    /// Records what a peer reported.
    pub(super) fn apply(&self, notice: OriginNotice) {
        self.insert(notice.encrypted_item, notice.provider);
    }
}

impl Recorder {
    pub(super) fn record(&self, encrypted_content: &str) {
        let notice = OriginNotice {
            encrypted_item: Fingerprint::of(encrypted_content),
            provider: self.provider.clone(),
        };
        if let Some(peers) = &self.peers
            && let Ok(message) = serde_json::to_vec(&notice)
        {
            peers.tell(message);
        }
        self.origins.apply(notice);
    }
}

impl Admitted {
    fn encrypted_input(&self) -> Option<&EncryptedInput> {
        self.preferences.as_ref()?.encrypted_input.as_ref()
    }

    /// Whether to skip this provider while looking for the account that can decrypt the request. A provider
    /// without the Responses API would drop the reasoning and take over the conversation unnoticed.
    pub(super) fn skips_for_reasoning(&self, provider: &Provider) -> bool {
        self.encrypted_input().is_some_and(|input| input.was_rejected) && !provider.has_responses()
    }
}

impl Proxy {
    /// Makes a request with encrypted items prefer the provider that produced them.
    pub(super) fn prefer_origin(
        &self,
        (surface, body): (Surface, &[u8]),
        route: &Route,
        preferences: &mut Option<Box<Preferences>>,
    ) {
        if surface != Surface::Responses || !has_choice(route) {
            return;
        }
        let items = Fingerprint::all_in_request(body);
        let Some(&latest) = items.last() else { return };
        let (preferences, origin) =
            (preferences.get_or_insert_default(), self.reasoning_origins.find(&items));
        if let Some(origin) = &origin {
            preferences.wishes.prefer(origin.clone());
        }
        preferences.encrypted_input = Some(EncryptedInput { latest, origin, was_rejected: false });
    }

    /// Returns the recorder for a target's response, if the route has other targets to choose from.
    pub(super) fn reasoning_recorder(&self, admitted: &Admitted, target: &Target) -> Option<Recorder> {
        has_choice(&admitted.route).then(|| {
            let provider = target.provider.name().clone();
            let origin = admitted.encrypted_input().and_then(|input| input.origin.as_ref());
            // A compaction replaces the items by which peers know the conversation.
            let is_news = origin != Some(&provider) || admitted.is_compaction();
            let peers = is_news.then(|| Arc::clone(&self.parts.replica));
            Recorder { origins: Arc::clone(&self.reasoning_origins), provider, peers }
        })
    }

    /// Notes whether a provider could decrypt the request's items.
    pub(super) fn note_decryption(&self, admitted: &mut Admitted, provider: &Provider, tried: &Tried) {
        let Some(input) = admitted.preferences.as_mut().and_then(|wishes| wishes.encrypted_input.as_mut())
        else {
            return;
        };
        if matches!(tried, Tried::Answered(_)) && provider.has_responses() {
            self.reasoning_origins.insert(input.latest, provider.name().clone());
        }
        input.was_rejected |=
            matches!(tried, Tried::Failed { failure, .. } if failure.cause == Cause::OtherAccount);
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
        let (origins, [a, b]) = (Origins::default(), ["a", "b"].map(|name| Name::parse(name).unwrap()));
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
