//! How many more voters may fail. Plans, the autopilot, probes, metrics and commands look from different places, and all count by this.

use crate::{Membership, NodeState};
use quorate_domain::{NodeId, Span};

/// Of whom nothing was heard for so long is not counted on: a few elections.
pub const UNREACHABLE_AFTER: Span = Span::from_millis(5_000);

/// Whether a voter can be counted on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// Nobody reaches it.
    Missing,
    /// It drains or has drained: it is about to be stopped.
    Leaving,
    /// It is there, and stays.
    Staying,
}

/// Counted voters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VoterCount {
    /// All.
    pub voters: usize,
    /// Those that can be reached.
    pub reachable: usize,
    /// Those of them that stay.
    pub staying: usize,
}

impl Presence {
    /// Of a voter, by what it is for and by whether it is reached from where somebody looks. One that is no member any more is on its way
    /// out; the founder votes before the table has it.
    #[must_use]
    pub fn of(table: &Membership, node: NodeId, reaches: impl Fn(NodeId) -> bool) -> Self {
        match table.get(node).map(|record| &record.standing) {
            _ if !reaches(node) => Self::Missing,
            Some(NodeState::Serving) => Self::Staying,
            None if !table.is_gone(node) => Self::Staying,
            Some(NodeState::Draining(_) | NodeState::Drained { .. }) | None => Self::Leaving,
        }
    }
}

impl VoterCount {
    /// How many must agree.
    #[must_use]
    pub const fn quorum(self) -> usize {
        self.voters / 2 + 1
    }

    /// Whether enough can be reached now to agree on anything.
    #[must_use]
    pub const fn has_quorum(self) -> bool {
        self.reachable >= self.quorum()
    }

    /// What counts, for people; `found` says how it was looked: "heard", "answer".
    #[must_use]
    pub fn describe(self, found: &str) -> String {
        let leaving = match self.reachable - self.staying {
            0 => String::new(),
            leaving => format!(", {leaving} of them about to be stopped"),
        };
        let (reachable, voters, spare) = (self.reachable, self.voters, self.tolerance().max(0));
        format!("{reachable} of {voters} voters {found}{leaving}; {spare} more may fail")
    }

    /// How many more may fail at the same time. Who leaves counts as gone; below zero there is no quorum once it is.
    #[must_use]
    pub fn tolerance(self) -> i64 {
        let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        number(self.staying) - number(self.quorum())
    }
}

impl FromIterator<Presence> for VoterCount {
    fn from_iter<T: IntoIterator<Item = Presence>>(voters: T) -> Self {
        voters.into_iter().fold(Self::default(), |counted, voter| Self {
            voters: counted.voters + 1,
            reachable: counted.reachable + usize::from(voter != Presence::Missing),
            staying: counted.staying + usize::from(voter == Presence::Staying),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Presence::{Leaving, Missing, Staying};
    use super::*;

    fn of(voters: &[Presence]) -> (bool, i64) {
        let count: VoterCount = voters.iter().copied().collect();
        (count.has_quorum(), count.tolerance())
    }

    #[test]
    fn a_founder_that_is_not_in_the_table_yet_counts_as_staying() {
        let founder = Presence::of(&Membership::default(), NodeId::new(1), |_| true);
        assert_eq!(founder, Staying);
    }

    #[test]
    fn a_leaving_voter_counts_for_the_quorum_but_not_for_the_tolerance() {
        assert_eq!(of(&[Staying]), (true, 0));
        assert_eq!(of(&[Staying, Staying, Staying]), (true, 1));
        assert_eq!(of(&[Staying, Staying, Leaving]), (true, 0));
        assert_eq!(of(&[Staying, Leaving, Leaving]), (true, -1));
        assert_eq!(of(&[Staying, Leaving, Missing]), (true, -1));
        assert_eq!(of(&[Staying, Missing, Missing]), (false, -1));
        assert_eq!(of(&[Staying, Staying, Staying, Staying, Missing]), (true, 1));
    }
}
