//! The questions of an index, in groups that have equivalent answers.
//!
//! A group is only evidence for the error model: the response that is served is always that of the nearest
//! question. Verdicts are kept with the questions, so they end with an expiry or a purge.

use super::advice::Lesson;
use super::probe::Probe;
use crate::entry::Key;
use quorate_catalog::CacheOrigin;
use quorate_domain::MonoTime;
use std::collections::{BTreeMap, VecDeque};

/// A search compares every vector, which takes about a millisecond for this many of 384 dimensions.
const ITEMS_MAX: usize = 20_000;
/// One verdict merges a group of up to this size into another. Larger groups need a majority of two, because
/// judges make mistakes.
const SMALL_GROUP_MAX: usize = 4;

/// The id of a group, which is the hash of one of its answers.
pub(super) type Group = u64;

/// A question whose response is cached.
pub(super) struct Item {
    pub(super) probe: Probe,
    pub(super) key: Key,
    pub(super) origin: CacheOrigin,
    expires: MonoTime,
    answer: u64,
    pub(super) group: Group,
    /// The groups that its answer was compared with when it arrived, and whether they agreed.
    verdicts: [Option<(Group, bool)>; 2],
    /// The comparisons that it took part in, and those of them that disagreed.
    pub(super) checks: u32,
    pub(super) failures: u32,
}

/// The questions, oldest first.
#[derive(Default)]
pub(super) struct Questions {
    items: VecDeque<Item>,
    item_bytes: usize,
}

impl Item {
    fn count_check(&mut self, agrees: bool) {
        self.checks = self.checks.saturating_add(1);
        self.failures = self.failures.saturating_add((!agrees).into());
    }

    const fn bytes(&self) -> usize {
        // The constant covers the allocations and the origin's names.
        self.probe.bytes() + 256
    }
}

impl Questions {
    /// Returns the nearest questions with their similarities, nearest first.
    pub(super) fn nearest(&self, probe: &Probe, count: usize, now: MonoTime) -> Vec<(f32, &Item)> {
        let live = self.items.iter().filter(|item| now < item.expires);
        let mut nearest: Vec<_> = live.map(|item| (probe.similarity(&item.probe), item)).collect();
        let by_similarity = |one: &(f32, _), other: &(f32, _)| other.0.total_cmp(&one.0);
        if nearest.len() > count {
            nearest.select_nth_unstable_by(count, by_similarity);
            nearest.truncate(count);
        }
        nearest.sort_unstable_by(by_similarity);
        nearest
    }

    /// Returns the agreeing less the disagreeing verdicts between this group and each other.
    pub(super) fn votes(&self, group: Group) -> BTreeMap<Group, i32> {
        let mut votes = BTreeMap::new();
        for item in &self.items {
            let verdicts = item.verdicts.iter().flatten();
            for (compared, agrees) in verdicts.filter(|it| (item.group == group) != (it.0 == group)) {
                let other = if item.group == group { *compared } else { item.group };
                *votes.entry(other).or_default() += if *agrees { 1 } else { -1 };
            }
        }
        votes
    }

    /// Adds a question with the verdicts on its answer, and merges the groups that they show to be
    /// equivalent.
    pub(super) fn add(&mut self, lesson: Lesson, verdicts: &[(Key, bool)], now: MonoTime) {
        let Lesson { probe, key, origin, ttl, answer, evicted, .. } = lesson;
        let group = self.items.iter().find(|item| item.answer == answer).map_or(answer, |item| item.group);
        let expires = now.plus(ttl);
        let mut new =
            Item { probe, key, origin, expires, answer, group, verdicts: [None; 2], checks: 0, failures: 0 };
        for (at, (key, agrees)) in verdicts.iter().enumerate() {
            let Some(compared) = self.items.iter_mut().find(|item| item.key == *key) else { continue };
            compared.count_check(*agrees);
            new.count_check(*agrees);
            new.verdicts[at] = Some((compared.group, *agrees));
        }
        // The same question has another key after a change of its route.
        let is_replaced = |item: &Item| item.key == key || item.probe == new.probe;
        self.retain(|item| now < item.expires && !is_replaced(item) && Some(item.key) != evicted);
        let agreeing = new.verdicts.into_iter().flatten().filter(|(_, agrees)| *agrees);
        self.item_bytes += new.bytes();
        self.items.push_back(new);
        agreeing.for_each(|(other, _)| self.merge_if_proven(group, other));
    }

    /// Moves the questions of `other` into `group`, if enough verdicts say that their answers agree.
    fn merge_if_proven(&mut self, group: Group, other: Group) {
        let size = |group| self.items.iter().filter(|item| item.group == group).count();
        let needed = if size(group).min(size(other)) <= SMALL_GROUP_MAX { 1 } else { 2 };
        if self.votes(group).get(&other).is_none_or(|votes| *votes < needed) {
            return;
        }
        for item in &mut self.items {
            let compared = item.verdicts.iter_mut().flatten().map(|(compared, _)| compared);
            compared.chain([&mut item.group]).filter(|it| **it == other).for_each(|it| *it = group);
        }
    }

    /// Removes the oldest questions until the rest fit.
    pub(super) fn shrink_to(&mut self, bytes_max: usize) {
        while (self.items.len() > ITEMS_MAX || self.bytes() > bytes_max)
            && let Some(oldest) = self.items.pop_front()
        {
            self.item_bytes -= oldest.bytes();
        }
    }

    pub(super) fn retain(&mut self, keeps: impl Fn(&Item) -> bool) {
        self.items.retain(|item| {
            let is_kept = keeps(item);
            self.item_bytes -= if is_kept { 0 } else { item.bytes() };
            is_kept
        });
    }

    pub(super) fn bytes(&self) -> usize {
        self.item_bytes + self.items.capacity() * size_of::<Item>()
    }
}
