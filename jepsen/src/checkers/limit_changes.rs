//! Which limits of a budget may have counted when. Whoever changes one knows only that it happened between the call and its answer.

/// All limits that a budget ever had.
#[derive(Debug)]
pub(crate) struct Limits(Vec<Change>);

#[derive(Debug)]
struct Change {
    limit: u64,
    began: u64,
    /// `u64::MAX`: it may come into force at any time.
    ended: u64,
}

impl Limits {
    /// A budget that begins with a limit.
    pub(crate) fn new(limit: u64) -> Self {
        Self(vec![Change { limit, began: 0, ended: 0 }])
    }

    /// Adds a change, in the order of their beginnings.
    pub(crate) fn change(&mut self, limit: u64, began: u64, ended: u64) {
        self.0.push(Change { limit, began, ended });
    }

    /// Whether it was always the same.
    pub(crate) fn is_constant(&self) -> bool {
        self.0.len() == 1
    }

    /// The highest that may have counted at some time between two instants.
    pub(crate) fn highest(&self, from: u64, to: u64) -> u64 {
        self.between(from, to).max().unwrap_or(u64::MAX)
    }

    /// Whether this one may have counted then.
    pub(crate) fn may_be(&self, limit: u64, from: u64, to: u64) -> bool {
        self.between(from, to).any(|known| known == limit)
    }

    /// The lowest.
    pub(crate) fn lowest(&self, from: u64, to: u64) -> u64 {
        self.between(from, to).min().unwrap_or_default()
    }

    fn between(&self, from: u64, to: u64) -> impl Iterator<Item = u64> {
        let is_over = move |change: &Change| {
            self.0.iter().any(|later| later.began > change.ended && later.ended < from)
        };
        self.0.iter().filter(move |change| change.began <= to && !is_over(change)).map(|change| change.limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_counts_until_another_one_surely_does() {
        let mut limits = Limits::new(100);
        limits.change(50, 10, 20);
        limits.change(70, 30, u64::MAX);
        assert_eq!((limits.highest(0, 9), limits.lowest(0, 9)), (100, 100));
        assert_eq!((limits.highest(15, 16), limits.lowest(15, 16)), (100, 50));
        assert_eq!((limits.highest(21, 29), limits.lowest(21, 29)), (50, 50));
        assert!(limits.may_be(50, 15, 29) && !limits.may_be(100, 21, 29));
        // Nobody knows whether the last change was made, or when it will be.
        assert_eq!((limits.highest(99, 99), limits.lowest(99, 99)), (70, 50));
    }
}
