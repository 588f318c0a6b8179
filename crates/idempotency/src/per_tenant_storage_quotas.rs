//! Counts the records and bytes of each key, team and organisation, so that none of them can fill the table.

use quorate_domain::KeyId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The tenants whose shares a key's records count towards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyTenants {
    /// Identifies the key's organisation.
    pub organisation: Option<String>,
    /// Identifies its team, or else its user.
    pub team: Option<String>,
}

/// The tenants of each key that has records. Snapshots store them as a section, from cluster level 4.
pub type TenantsByKey = BTreeMap<KeyId, KeyTenants>;

/// The records and bytes that one key or tenant holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Share {
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    /// The sequence numbers of its stored responses.
    pub(crate) answers: BTreeSet<u64>,
}

/// The shares of tenants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TenantShares {
    pub(crate) by_key: TenantsByKey,
    shares: BTreeMap<String, Share>,
}

impl KeyTenants {
    /// Returns each tenant with its weight. A tenant may hold that many times as much as remains free.
    ///
    /// Alone, a team reaches half of the table and an organisation three quarters, so one team leaves room
    /// for the others of its organisation.
    fn weighted(&self) -> impl Iterator<Item = (&String, u64)> {
        self.team
            .iter()
            .map(|team| (team, 1))
            .chain(self.organisation.iter().map(|organisation| (organisation, 3)))
    }
}

impl Share {
    pub(crate) fn add(&mut self, more: &Self) {
        (self.records, self.bytes) = (self.records + more.records, self.bytes + more.bytes);
        self.answers.extend(&more.answers);
    }

    /// Subtracts `part` from the share of `key`, and removes that share once it is empty.
    pub(crate) fn subtract<K: Ord>(table: &mut BTreeMap<K, Self>, key: &K, part: &Self) {
        let Some(share) = table.get_mut(key) else { return };
        (share.records, share.bytes) = (share.records - part.records, share.bytes - part.bytes);
        part.answers.iter().for_each(|place| _ = share.answers.remove(place));
        if share.records == 0 {
            table.remove(key);
        }
    }
}

impl TenantShares {
    /// Counts a key's present share and its later records towards these tenants.
    pub(crate) fn assign(&mut self, key: KeyId, tenants: KeyTenants, share: Option<&Share>) {
        if self.by_key.get(&key).map_or(tenants == KeyTenants::default(), |old| *old == tenants) {
            return;
        }
        share.into_iter().for_each(|share| self.subtract(key, share));
        self.by_key.remove(&key);
        self.by_key.extend((tenants != KeyTenants::default()).then_some((key, tenants)));
        share.into_iter().for_each(|share| self.add(key, share));
    }

    pub(crate) fn add(&mut self, key: KeyId, part: &Share) {
        for (tenant, _) in self.by_key.get(&key).into_iter().flat_map(KeyTenants::weighted) {
            self.shares.entry(tenant.clone()).or_default().add(part);
        }
    }

    pub(crate) fn subtract(&mut self, key: KeyId, part: &Share) {
        for (tenant, _) in self.by_key.get(&key).into_iter().flat_map(KeyTenants::weighted) {
            Share::subtract(&mut self.shares, tenant, part);
        }
    }

    /// Returns whether these tenants may have one more record.
    pub(crate) fn has_room(&self, tenants: &KeyTenants, free: u64) -> bool {
        let held = |tenant| self.shares.get(tenant).map_or(0, |share: &Share| share.records);
        tenants.weighted().all(|(tenant, weight)| held(tenant) < free.saturating_mul(weight))
    }

    /// Returns the sequence number of the oldest response of a tenant of `key` that exceeds its share of
    /// bytes.
    pub(crate) fn oldest_excess(&self, key: KeyId, bytes_max: u64) -> Option<u64> {
        self.by_key.get(&key)?.weighted().find_map(|(tenant, weight)| {
            let share = self.shares.get(tenant)?;
            share.answers.first().copied().filter(|_| share.bytes > bytes_max.div_ceil(weight + 1) * weight)
        })
    }
}
