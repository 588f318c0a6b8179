//! All budgets, by id and by subject.
//!
//! Copies of the table share each budget until one of them changes it, so a snapshot does not stop the ledger.

use crate::budget::spec::Key;
use crate::{Budget, Kind, PackedBudgets};
use quorate_domain::{BudgetId, ChunkedMap, Name, Subject, Unit};
use serde::de::{MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, LazyLock};

/// No route's name sorts before this one.
pub(crate) static FIRST_ROUTE: LazyLock<Name> =
    LazyLock::new(|| Name::parse_route("(").expect("a route may begin with a bracket"));

/// The budgets of a ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BudgetTable {
    unpacked: ChunkedMap<BudgetId, Arc<Budget>>,
    /// Only commands pack and unpack a budget, so all replicas agree on these.
    packed: PackedBudgets,
    /// No list is empty, and each is sorted by id.
    by_subject: ChunkedMap<Subject, Ids>,
}

type Ids = SmallVec<BudgetId, 2>;

impl BudgetTable {
    pub(crate) fn get(&self, id: &BudgetId) -> Option<&Budget> {
        self.unpacked.get(id).map(Arc::as_ref).or_else(|| self.packed.get(id))
    }

    /// Returns a budget for a scan, which must not keep it decoded.
    pub(crate) fn peek(&self, id: &BudgetId) -> Option<Cow<'_, Budget>> {
        self.unpacked.get(id).map(|it| Cow::Borrowed(&**it)).or_else(|| self.packed.peek(id))
    }

    /// Unpacks a budget for a change. The caller must not change its subject.
    pub(crate) fn get_mut(&mut self, id: &BudgetId) -> Option<&mut Budget> {
        if self.unpacked.get(id).is_none() {
            self.unpacked.insert(*id, self.packed.remove(id)?);
        }
        self.unpacked.get_mut(id).map(Arc::make_mut)
    }

    /// Needs cluster level 4.
    pub(crate) fn pack_if_idle(&mut self, id: BudgetId) {
        let Some(budget) = self.unpacked.get(&id) else { return self.packed.clear_cache(&id) };
        if budget.may_be_packed() && self.packed.insert(id, budget) {
            self.unpacked.remove(&id);
        }
    }

    pub(crate) const fn packed(&self) -> &PackedBudgets {
        &self.packed
    }

    /// The caller must not add or remove budgets.
    pub(crate) const fn packed_mut(&mut self) -> &mut PackedBudgets {
        &mut self.packed
    }

    pub(crate) fn is_unpacked(&self, id: &BudgetId) -> bool {
        self.unpacked.get(id).is_some()
    }

    /// Removes the packed copies of a template, without decoding any.
    pub(crate) fn remove_packed_copies(&mut self, template: BudgetId, copies: &BTreeSet<BudgetId>) {
        self.packed.remove_copies(template, copies);
        self.by_subject.retain(|_, ids| {
            ids.retain(|id| !copies.contains(id));
            !ids.is_empty()
        });
    }

    /// Completes a table that was read from a snapshot.
    pub(crate) fn load_packed(&mut self, packed: PackedBudgets) {
        let subject_of = |id| Some((packed.peek(&id)?.spec().subject.clone(), id));
        self.index_all(packed.ids_from(BudgetId::default()).filter_map(subject_of));
        self.packed = packed;
    }

    pub(crate) fn unpacked_from(&self, first: BudgetId) -> impl Iterator<Item = (BudgetId, &Budget)> {
        self.unpacked.iter_from(&first).map(|(id, budget)| (*id, &**budget))
    }

    pub(crate) fn all_from(&self, first: BudgetId) -> impl Iterator<Item = (BudgetId, &Budget)> {
        let (mut unpacked, mut packed) =
            (self.unpacked_from(first).peekable(), self.packed.ids_from(first).peekable());
        std::iter::from_fn(move || match packed.next_if(|id| unpacked.peek().is_none_or(|it| *id < it.0)) {
            Some(id) => Some((id, self.packed.get(&id)?)),
            None => unpacked.next(),
        })
    }

    pub(crate) fn subjects(&self) -> impl Iterator<Item = (&Subject, &[BudgetId])> {
        self.by_subject.iter().map(|(subject, ids)| (subject, ids.as_slice()))
    }

    pub(crate) fn of_subject(&self, subject: &Subject) -> &[BudgetId] {
        self.by_subject.get(subject).map_or(&[], SmallVec::as_slice)
    }

    /// Returns a subject's budgets, followed by those that it has on single routes.
    pub(crate) fn on_any_route(&self, subject: &Subject) -> impl Iterator<Item = (BudgetId, &Budget)> {
        let mut ids = Ids::from(self.of_subject(subject));
        if let Some(first) = subject.on_route(&FIRST_ROUTE) {
            let on_routes =
                self.by_subject.iter_from(&first).take_while(|(it, _)| it.split_route().0 == *subject);
            ids.extend(on_routes.flat_map(|(_, ids)| ids.iter().copied()));
        }
        ids.into_iter().filter_map(|id| Some((id, self.get(&id)?)))
    }

    /// Returns the first subject from this one on that has a budget.
    pub(crate) fn first_subject_from(&self, first: &Subject) -> Option<&Subject> {
        self.by_subject.iter_from(first).next().map(|(subject, _)| subject)
    }

    pub(crate) fn find(&self, key: Key<'_>) -> Option<BudgetId> {
        self.of_subject(key.0)
            .iter()
            .copied()
            .find(|id| self.get(id).is_some_and(|it| it.spec().key() == key))
    }

    pub(crate) fn push(&mut self, id: BudgetId, budget: Budget) {
        self.index(budget.spec().subject.clone(), id);
        self.unpacked.insert(id, Arc::new(budget));
    }

    pub(crate) fn remove(&mut self, id: &BudgetId) -> Option<Arc<Budget>> {
        let budget = self.unpacked.remove(id).or_else(|| self.packed.remove(id))?;
        let mut siblings = self.by_subject.remove(&budget.spec().subject)?;
        siblings.retain(|sibling| sibling != id);
        if !siblings.is_empty() {
            self.by_subject.insert(budget.spec().subject.clone(), siblings);
        }
        Some(budget)
    }

    fn index(&mut self, subject: Subject, id: BudgetId) {
        let ids = self.by_subject.get_or_default(subject);
        ids.insert(ids.partition_point(|other| *other < id), id);
    }

    /// In sorted order, each insertion finds its place in the CPU's cache.
    fn index_all(&mut self, budgets: impl Iterator<Item = (Subject, BudgetId)>) {
        let mut sorted: Vec<_> = budgets.collect();
        sorted.sort_unstable();
        sorted.into_iter().for_each(|(subject, id)| self.index(subject, id));
    }

    /// Returns the part of the index that the frozen layout has.
    fn unpacked_by_subject(&self) -> impl Iterator<Item = (&Subject, Ids)> {
        self.subjects().filter_map(|(subject, ids)| {
            let is_unpacked = |id: &BudgetId| self.packed.count() == 0 || self.is_unpacked(id);
            let ids: Ids = ids.iter().copied().filter(is_unpacked).collect();
            (!ids.is_empty()).then_some((subject, ids))
        })
    }
}

/// The frozen layout has three maps: budgets by id, ids by key, and ids by subject. Older releases need all
/// of them. It leaves out the packed budgets.
impl Serialize for BudgetTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.unpacked, IdsByKey(self), IdsBySubject(self)).serialize(serializer)
    }
}

struct IdsByKey<'a>(&'a BudgetTable);

impl Serialize for IdsByKey<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.0.unpacked.len()))?;
        for (_, ids) in self.0.unpacked_by_subject() {
            let mut entries: Vec<_> =
                ids.iter().filter_map(|id| Some((self.0.get(id)?.spec().key(), id))).collect();
            entries.sort_unstable();
            entries.iter().try_for_each(|(key, id)| map.serialize_entry(key, id))?;
        }
        map.end()
    }
}

struct IdsBySubject<'a>(&'a BudgetTable);

impl Serialize for IdsBySubject<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.0.unpacked_by_subject().count()))?;
        self.0
            .unpacked_by_subject()
            .try_for_each(|(subject, ids)| map.serialize_entry(subject, ids.as_slice()))?;
        map.end()
    }
}

impl<'de> Deserialize<'de> for BudgetTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        type Stored = (
            ChunkedMap<BudgetId, Arc<Budget>>,
            SkippedMap<(Subject, Unit, Kind), BudgetId>,
            SkippedMap<Subject, Vec<BudgetId>>,
        );
        let ((unpacked, ..), mut table) = (Stored::deserialize(deserializer)?, Self::default());
        table.index_all(unpacked.iter().map(|(id, budget)| (budget.spec().subject.clone(), *id)));
        Ok(Self { unpacked, ..table })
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
