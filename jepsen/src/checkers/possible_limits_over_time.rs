//! Tracks which limits of a budget may have been in force at a given time. A change takes effect at an
//! unknown instant between its invocation and its completion.

/// All limits that a budget has had.
#[derive(Debug)]
pub(crate) struct Limits(Vec<Change>);

#[derive(Debug)]
struct Change {
    limit: u64,
    began: u64,
    /// `u64::MAX` if the outcome is unknown, so that the change may take effect at any later time.
    ended: u64,
}

impl Limits {
    pub(crate) fn new(limit: u64) -> Self {
        Self(vec![Change { limit, began: 0, ended: 0 }])
    }

    /// Adds a change. Callers add changes in order of invocation.
    pub(crate) fn change(&mut self, limit: u64, began: u64, ended: u64) {
        self.0.push(Change { limit, began, ended });
    }

    pub(crate) fn is_constant(&self) -> bool {
        self.0.len() == 1
    }

    /// Returns the highest limit that may have been in force between `from` and `to`.
    pub(crate) fn highest(&self, from: u64, to: u64) -> u64 {
        self.between(from, to).max().unwrap_or(u64::MAX)
    }

    /// Returns whether `limit` may have been in force between `from` and `to`.
    pub(crate) fn may_be(&self, limit: u64, from: u64, to: u64) -> bool {
        self.between(from, to).any(|known| known == limit)
    }

    /// Returns the lowest limit that may have been in force between `from` and `to`.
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
        // The outcome of the last change is unknown, so either limit may be in force.
        assert_eq!((limits.highest(99, 99), limits.lowest(99, 99)), (70, 50));
    }
}
