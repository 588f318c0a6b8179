//! All budgets, by id and by subject.
//!
//! Copies share each budget until one of them changes it. A snapshot therefore stops the ledger only to copy
//! pointers.

use crate::budget::spec::Key;
use crate::{Budget, Kind};
use quorate_domain::{BudgetId, Subject, Unit};
use serde::de::{MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::ops::RangeBounds;
use std::sync::Arc;

/// The budgets of a ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BudgetTable {
    by_id: BTreeMap<BudgetId, Arc<Budget>>,
    /// No list is empty, and each is sorted by id.
    by_subject: BTreeMap<Subject, SmallVec<[BudgetId; 2]>>,
}

impl BudgetTable {
    pub(crate) fn get(&self, id: &BudgetId) -> Option<&Budget> {
        self.by_id.get(id).map(Arc::as_ref)
    }

    /// The caller must not change the budget's subject.
    pub(crate) fn get_mut(&mut self, id: &BudgetId) -> Option<&mut Budget> {
        self.by_id.get_mut(id).map(Arc::make_mut)
    }

    pub(crate) fn range(&self, ids: impl RangeBounds<BudgetId>) -> impl Iterator<Item = (BudgetId, &Budget)> {
        self.by_id.range(ids).map(|(id, budget)| (*id, &**budget))
    }

    pub(crate) fn of_subject(&self, subject: &Subject) -> &[BudgetId] {
        self.by_subject.get(subject).map_or(&[], SmallVec::as_slice)
    }

    /// Returns the first subject from this one on that has a budget.
    pub(crate) fn first_subject_from(&self, first: &Subject) -> Option<&Subject> {
        self.by_subject.range(first..).next().map(|(subject, _)| subject)
    }

    pub(crate) fn find(&self, key: Key<'_>) -> Option<BudgetId> {
        self.of_subject(key.0).iter().copied().find(|id| self.by_id[id].spec().key() == key)
    }

    /// Adds a budget, whose id must be the highest so far.
    pub(crate) fn push(&mut self, id: BudgetId, budget: Budget) {
        self.by_subject.entry(budget.spec().subject.clone()).or_default().push(id);
        self.by_id.insert(id, Arc::new(budget));
    }

    pub(crate) fn remove(&mut self, id: &BudgetId) -> Option<Arc<Budget>> {
        let budget = self.by_id.remove(id)?;
        let siblings = self.by_subject.get_mut(&budget.spec().subject)?;
        siblings.retain(|sibling| sibling != id);
        if siblings.is_empty() {
            self.by_subject.remove(&budget.spec().subject);
        }
        Some(budget)
    }
}

/// The frozen layout has three maps: budgets by id, ids by key, and ids by subject. Older releases need all
/// of them.
impl Serialize for BudgetTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.by_id, IdsByKey(self), IdsBySubject(self)).serialize(serializer)
    }
}

struct IdsByKey<'a>(&'a BudgetTable);

impl Serialize for IdsByKey<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let BudgetTable { by_id, by_subject } = self.0;
        let mut map = serializer.serialize_map(Some(by_id.len()))?;
        for ids in by_subject.values() {
            let mut entries: Vec<_> = ids.iter().map(|id| (by_id[id].spec().key(), id)).collect();
            entries.sort_unstable();
            entries.iter().try_for_each(|(key, id)| map.serialize_entry(key, id))?;
        }
        map.end()
    }
}

struct IdsBySubject<'a>(&'a BudgetTable);

impl Serialize for IdsBySubject<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.by_subject.iter().map(|(subject, ids)| (subject, ids.as_slice())))
    }
}

impl<'de> Deserialize<'de> for BudgetTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        type Stored = (
            BTreeMap<BudgetId, Arc<Budget>>,
            SkippedMap<(Subject, Unit, Kind), BudgetId>,
            SkippedMap<Subject, Vec<BudgetId>>,
        );
        let (by_id, ..) = Stored::deserialize(deserializer)?;
        let mut by_subject = BTreeMap::<_, SmallVec<_>>::new();
        for (id, budget) in &by_id {
            by_subject.entry(budget.spec().subject.clone()).or_default().push(*id);
        }
        Ok(Self { by_id, by_subject })
    }
}

/// A stored map that is read and dropped entry by entry. The format cannot skip a value without its type.
struct SkippedMap<K, V>(PhantomData<(K, V)>);

impl<'de, K: Deserialize<'de>, V: Deserialize<'de>> Deserialize<'de> for SkippedMap<K, V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(PhantomData))
    }
}

impl<'de, K: Deserialize<'de>, V: Deserialize<'de>> Visitor<'de> for SkippedMap<K, V> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Self, M::Error> {
        while map.next_entry::<K, V>()?.is_some() {}
        Ok(self)
    }
}
