//! Shrinks a failing plan by removing entries from its lists for as long as it still fails.

use std::ops::Range;

/// A plan with lists whose entries can be removed.
pub trait Shrinkable: Clone {
    /// Returns the length of each list, in the order in which the lists are shrunk.
    fn lengths(&self) -> Vec<usize>;

    /// Removes the entries `part` from the list with the index `list`.
    fn drop_part(&mut self, list: usize, part: Range<usize>);
}

/// The result of shrinking a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shrunk<P> {
    /// A plan from which no single entry can be removed.
    Smallest(P),
    /// A plan that may still have irrelevant entries, because time ran out.
    CutShort(P),
}

impl<P> Shrunk<P> {
    /// Returns the plan.
    pub const fn plan(&self) -> &P {
        match self {
            Self::Smallest(plan) | Self::CutShort(plan) => plan,
        }
    }
}

/// Removes halves of each list and then ever smaller chunks, until nothing can be removed or time runs out.
///
/// Source: Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input" (2002).
pub(crate) fn shrink<P: Shrinkable>(
    plan: P,
    mut still_fails: impl FnMut(&P) -> bool,
    mut has_time: impl FnMut() -> bool,
) -> Shrunk<P> {
    let mut smallest = plan;
    loop {
        let before = smallest.lengths();
        for list in 0..before.len() {
            let mut size = smallest.lengths()[list].div_ceil(2);
            while size > 0 {
                if !remove_chunks(&mut smallest, (list, size), (&mut still_fails, &mut has_time)) {
                    return Shrunk::CutShort(smallest);
                }
                size = if size == 1 { 0 } else { size.div_ceil(2) };
            }
        }
        if smallest.lengths() == before {
            return Shrunk::Smallest(smallest);
        }
    }
}

/// Tries to remove each chunk of `size` entries. Returns `false` if time ran out first.
fn remove_chunks<P: Shrinkable>(
    plan: &mut P,
    (list, size): (usize, usize),
    (still_fails, has_time): (&mut impl FnMut(&P) -> bool, &mut impl FnMut() -> bool),
) -> bool {
    let mut from = 0;
    while from < plan.lengths()[list] {
        if !has_time() {
            return false;
        }
        let to = (from + size).min(plan.lengths()[list]);
        let mut smaller = plan.clone();
        smaller.drop_part(list, from..to);
        if still_fails(&smaller) {
            *plan = smaller;
        } else {
            from = to;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Debug, PartialEq, Eq)]
    struct Numbers(Vec<u32>, Vec<u32>);

    impl Shrinkable for Numbers {
        fn lengths(&self) -> Vec<usize> {
            vec![self.0.len(), self.1.len()]
        }

        fn drop_part(&mut self, list: usize, part: Range<usize>) {
            [&mut self.0, &mut self.1][list].drain(part);
        }
    }

    fn many() -> Numbers {
        Numbers((0..50).collect(), (0..9).collect())
    }

    fn needs_three(plan: &Numbers) -> bool {
        plan.0.contains(&17) && plan.0.contains(&40) && plan.1.contains(&3)
    }

    #[test]
    fn only_the_entries_that_cause_the_failure_remain() {
        let shrunk = shrink(many(), needs_three, || true);
        assert_eq!(shrunk, Shrunk::Smallest(Numbers(vec![17, 40], vec![3])));
    }

    #[test]
    fn a_timeout_returns_a_plan_that_still_fails() {
        let mut tries = 0;
        let shrunk = shrink(many(), needs_three, || {
            tries += 1;
            tries <= 3
        });
        let Shrunk::CutShort(plan) = shrunk else { panic!("{shrunk:?}") };
        assert!(needs_three(&plan) && plan.0.len() < 50, "{plan:?}");
        assert_eq!(shrink(many(), needs_three, || false), Shrunk::CutShort(many()));
    }
}
