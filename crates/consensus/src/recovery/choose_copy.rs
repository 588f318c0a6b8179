//! Which of some copies is the best one, and what is known of what it holds. Pure.

use crate::raft;
use quorate_domain::NodeId;
use std::collections::BTreeSet;

/// Who decides by one membership: majorities of all these sets at once, of which there are two while voters change.
pub(super) type Voters = Vec<BTreeSet<u64>>;

/// A copy as it is compared with others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CopySummary {
    pub(super) node: NodeId,
    pub(super) last: raft::LogId,
    pub(super) committed: Option<raft::LogId>,
}

/// What comes of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Choice {
    /// Which one is the best, by its place in the list.
    pub(super) best: usize,
    pub(super) why: &'static str,
    /// A majority had everything up to here.
    pub(super) proven: Option<raft::LogId>,
    /// Whether the others can have agreed on more by themselves.
    pub(super) others_decide: bool,
}

/// Why a cluster is not recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MajorityAvailable {
    pub(super) given: usize,
    pub(super) voters: usize,
}

/// Compares copies, of which there is at least one; `voters` says of a copy who may decide by its log: by the last membership that is known
/// to be committed, and by each after it, the latest last.
///
/// Nodes stand for election by the latest they have. Others may never have had it, and go on by any of them.
///
/// The best one ends furthest, as in an election: by term first, then by index. Whatever a majority had of terms up to that is in it, as far
/// as one of the copies knows of it: who led the later term had it, and its log agrees with every copy's up to there.
pub(super) fn choose(
    copies: &[CopySummary],
    voters: impl Fn(usize) -> Vec<Voters>,
) -> Result<Choice, MajorityAvailable> {
    let furthest = |(_, one): &(usize, &CopySummary), (_, other): &(usize, &CopySummary)| {
        let order = (one.last, one.committed).cmp(&(other.last, other.committed));
        order.then(other.node.cmp(&one.node))
    };
    let (best, winner) = copies.iter().enumerate().max_by(furthest).expect("there is at least one copy");
    let given: BTreeSet<u64> = copies.iter().map(|copy| copy.node.get()).collect();
    let memberships = voters(best);
    let is_majority = |part: usize, of: usize| 2 * part > of;
    let had = |set: &BTreeSet<u64>| set.intersection(&given).count();
    let latest = memberships.last().filter(|sets| !sets.is_empty());
    if let Some(sets) = latest.filter(|sets| sets.iter().all(|set| is_majority(had(set), set.len()))) {
        let all: BTreeSet<&u64> = sets.iter().flatten().collect();
        let given = all.iter().filter(|id| given.contains(id)).count();
        return Err(MajorityAvailable { given, voters: all.len() });
    }
    let others_decide = |sets: &Voters| sets.iter().all(|set| is_majority(set.len() - had(set), set.len()));
    Ok(Choice {
        best,
        why: reason(copies, winner),
        proven: copies.iter().filter_map(|copy| copy.committed).max(),
        others_decide: memberships.iter().any(others_decide),
    })
}

fn reason(copies: &[CopySummary], winner: &CopySummary) -> &'static str {
    let others = || copies.iter().filter(|copy| *copy != winner);
    if others().next().is_none() {
        "the only one"
    } else if others().all(|copy| copy.last < winner.last) {
        "it has the most recent log"
    } else if others().all(|copy| (copy.last, copy.committed) < (winner.last, winner.committed)) {
        "no other log is more recent, and it has the most committed entries"
    } else {
        "no other log is more recent or has more committed entries; it has the lowest node id"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(term: u64, index: u64) -> raft::LogId {
        raft::LogId::new(raft::LeaderId { term, node_id: 1 }, index)
    }

    fn summary(node: u64, last: (u64, u64), committed: (u64, u64)) -> CopySummary {
        let committed = (committed.1 > 0).then(|| id(committed.0, committed.1));
        CopySummary { node: NodeId::new(node), last: id(last.0, last.1), committed }
    }

    fn voters(sets: &[&[u64]]) -> Voters {
        sets.iter().map(|set| set.iter().copied().collect()).collect()
    }

    fn of(copies: &[CopySummary], sets: &[&[u64]]) -> Result<Choice, MajorityAvailable> {
        choose(copies, |_| vec![voters(sets)])
    }

    #[test]
    fn the_best_copy_ends_with_the_latest_term_and_then_furthest() {
        let voters: &[&[u64]] = &[&[1, 2, 3, 4, 5]];
        let later = of(&[summary(1, (2, 90), (2, 80)), summary(2, (3, 50), (3, 40))], voters).unwrap();
        assert_eq!((later.best, later.why), (1, "it has the most recent log"));
        let longer = of(&[summary(1, (3, 51), (3, 10)), summary(2, (3, 50), (3, 40))], voters).unwrap();
        assert_eq!(
            (longer.best, longer.proven),
            (0, Some(id(3, 40))),
            "what another copy knows is proven, too"
        );
        let informed = of(&[summary(1, (3, 50), (3, 10)), summary(2, (3, 50), (3, 40))], voters).unwrap();
        assert_eq!(informed.best, 1);
        let alike = of(&[summary(2, (3, 50), (3, 40)), summary(1, (3, 50), (3, 40))], voters).unwrap();
        assert_eq!(alike.best, 1, "the lower number, whatever the order");
        assert_eq!(of(&[summary(1, (1, 5), (0, 0))], voters).unwrap().why, "the only one");
    }

    #[test]
    fn copies_of_a_majority_need_no_recovery() {
        let both = [summary(1, (1, 5), (1, 5)), summary(2, (1, 5), (1, 5))];
        assert_eq!(of(&both, &[&[1, 2, 3]]), Err(MajorityAvailable { given: 2, voters: 3 }));
        assert!(of(&both, &[&[1, 2, 3, 4]]).is_ok(), "half is no majority");
        assert!(of(&both, &[&[1, 2, 3], &[3, 4, 5]]).is_ok(), "both sets of a change must agree");
        assert!(of(&[summary(9, (1, 5), (1, 5))], &[&[1, 2, 3]]).is_ok(), "a learner is no voter");
    }

    #[test]
    fn the_other_nodes_can_have_committed_only_as_a_majority_of_each_set() {
        let one = [summary(1, (1, 5), (1, 5))];
        let decide = |copies: &[CopySummary], voters: &[&[u64]]| of(copies, voters).unwrap().others_decide;
        assert!(decide(&one, &[&[1, 2, 3]]));
        assert!(!decide(&one, &[&[1, 2]]), "one of two is no majority");
        let two = [summary(1, (1, 5), (1, 5)), summary(2, (1, 5), (1, 5))];
        assert!(!decide(&two, &[&[1, 2, 3, 4]]));
        assert!(!decide(&one, &[&[1, 2, 3], &[1, 2]]), "that the change had begun is committed");
    }

    #[test]
    fn the_other_nodes_can_have_committed_without_a_change_that_they_never_received() {
        // A leader wrote that it votes alone from now on, and was cut off.
        let one = [summary(1, (1, 9), (1, 5))];
        let known = [voters(&[&[1, 2, 3]]), voters(&[&[1, 2, 3], &[1]])];
        assert!(choose(&one, |_| known.to_vec()).unwrap().others_decide);
        assert!(!choose(&one, |_| known[1..].to_vec()).unwrap().others_decide);
    }
}
