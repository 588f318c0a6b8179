//! Chooses the best of several surviving directories, and determines how much of its log is known to be
//! committed.

use crate::raft_types;
use quorate_domain::NodeId;
use std::collections::BTreeSet;

/// The voters of one membership. A quorum needs a majority of each set, and there are several sets during a
/// change of voters.
pub(super) type Voters = Vec<BTreeSet<u64>>;

/// The facts by which directories are compared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CopySummary {
    pub(super) node: NodeId,
    pub(super) last: raft_types::LogId,
    pub(super) committed: Option<raft_types::LogId>,
}

/// The result of the comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Choice {
    /// The index of the best directory in the list.
    pub(super) best: usize,
    pub(super) why: &'static str,
    /// The last entry that any directory knows to be committed.
    pub(super) proven: Option<raft_types::LogId>,
    /// Whether the unread nodes could have committed more by themselves.
    pub(super) others_decide: bool,
}

/// The error that the given directories form a majority, and so need no recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MajorityAvailable {
    pub(super) given: usize,
    pub(super) voters: usize,
}

/// Compares `copies`, which must not be empty.
///
/// `voters` returns a copy's memberships: the last one known to be committed and all later ones, in order. A
/// node stands for election under its latest membership. The unread nodes may never have received that one,
/// so they may have continued under any of them.
///
/// The best copy has the most recent log, as in an election: by term, and then by index. It contains every
/// entry up to that term that any of the copies knows to be committed. That is because the later term's
/// leader had those entries, and its log agrees with every copy's up to them.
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

    fn id(term: u64, index: u64) -> raft_types::LogId {
        raft_types::LogId::new(raft_types::LeaderId { term, node_id: 1 }, index)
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
        // A leader wrote a change that makes it the only voter, and was then partitioned.
        let one = [summary(1, (1, 9), (1, 5))];
        let known = [voters(&[&[1, 2, 3]]), voters(&[&[1, 2, 3], &[1]])];
        assert!(choose(&one, |_| known.to_vec()).unwrap().others_decide);
        assert!(!choose(&one, |_| known[1..].to_vec()).unwrap().others_decide);
    }
}
