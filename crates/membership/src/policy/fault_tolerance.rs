//! Computes how many more voters may fail. Plans, the autopilot, probes, metrics and the CLI all use this
//! arithmetic, each with its own view of reachability.

use crate::{Membership, NodeState};
use quorate_domain::{NodeId, Span};

/// The silence after which a node counts as unreachable. It is long enough for a few elections.
pub const UNREACHABLE_AFTER: Span = Span::from_millis(5_000);

/// The availability of a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The voter is unreachable.
    Missing,
    /// The voter is reachable, but is draining, drained or removed, and so is about to be stopped.
    Leaving,
    /// The voter is reachable and serving.
    Staying,
}

/// The number of voters, by availability.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VoterCount {
    /// All voters.
    pub voters: usize,
    /// The reachable voters.
    pub reachable: usize,
    /// The reachable voters that are not leaving.
    pub staying: usize,
}

impl Presence {
    /// Classifies a voter by its state in the table, and by whether the caller `reaches` it.
    ///
    /// A removed node is leaving. A node that the table does not have yet is staying, because the founder
    /// votes before it is in the table.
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
    /// Returns the size of a majority.
    #[must_use]
    pub const fn quorum(self) -> usize {
        self.voters / 2 + 1
    }

    /// Returns whether a majority is reachable.
    #[must_use]
    pub const fn has_quorum(self) -> bool {
        self.reachable >= self.quorum()
    }

    /// Describes the count for an operator. `found` is the verb for the reachable voters, such as "respond".
    #[must_use]
    pub fn describe(self, found: &str) -> String {
        let leaving = match self.reachable - self.staying {
            0 => String::new(),
            leaving => format!(", {leaving} of them about to be stopped"),
        };
        let (reachable, voters, spare) = (self.reachable, self.voters, self.tolerance().max(0));
        format!("{reachable} of {voters} voters {found}{leaving}; {spare} more may fail")
    }

    /// Returns how many more voters may fail at once. Leaving voters count as failed, so a negative result
    /// means that no quorum remains once they are stopped.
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
