//! Tracks which voters last reported the same applied-log digest as this node (I9). Does no I/O.

use crate::replicated_state::Fingerprint;
use quorate_domain::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// The digests received in one comparison. Voters that did not respond or had no digest are absent.
pub(crate) type Responses = BTreeMap<NodeId, Fingerprint>;

/// The result of comparing a voter's digest with this node's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    /// The digests were equal at index `at`.
    Equal { at: u64 },
    /// The digests differ, and will until one of the nodes replays its log. They were last equal at
    /// `equal_at`.
    Different { equal_at: Option<u64> },
}

/// The latest result for each voter that has ever responded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PeerDigests(BTreeMap<NodeId, Comparison>);

impl PeerDigests {
    /// Records one comparison. A silent voter keeps its previous result. Nodes that no longer vote are
    /// dropped.
    pub(crate) fn record(&mut self, voters: &BTreeSet<NodeId>, ours: Fingerprint, responses: &Responses) {
        self.0.retain(|voter, _| voters.contains(voter));
        for (voter, theirs) in responses {
            let result = if *theirs == ours {
                Comparison::Equal { at: ours.applied }
            } else {
                Comparison::Different { equal_at: self.equal_at(*voter) }
            };
            self.0.insert(*voter, result);
        }
    }

    /// Returns the voters whose latest digest differed.
    pub(crate) fn differing(&self) -> BTreeSet<NodeId> {
        let differing = self.0.iter().filter(|(_, result)| matches!(result, Comparison::Different { .. }));
        differing.map(|(voter, _)| *voter).collect()
    }

    /// Returns the index at which `voter` last had an equal digest, or `None` if it never had one.
    pub(crate) fn equal_at(&self, voter: NodeId) -> Option<u64> {
        match self.0.get(&voter)? {
            Comparison::Equal { at } => Some(*at),
            Comparison::Different { equal_at } => *equal_at,
        }
    }
}

/// Returns the voters that reported a different digest for the same index.
pub(crate) fn different(ours: Fingerprint, responses: &Responses) -> BTreeSet<NodeId> {
    responses.iter().filter(|(_, theirs)| **theirs != ours).map(|(voter, _)| *voter).collect()
}

/// Returns whether `different` is a majority of the voters. If so, this node is taken to be the faulty one.
pub(crate) fn is_majority(different: &BTreeSet<NodeId>, voters: &BTreeSet<NodeId>) -> bool {
    2 * different.len() > voters.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId::new).collect()
    }

    fn at(applied: u64, byte: u8) -> Fingerprint {
        Fingerprint { applied, sha256: [byte; 32] }
    }

    fn responses(all: &[(u64, Fingerprint)]) -> Responses {
        all.iter().map(|(id, theirs)| (NodeId::new(*id), *theirs)).collect()
    }

    #[test]
    fn a_differing_voter_is_remembered_until_it_matches_or_stops_voting() {
        let (mut known, voters) = (PeerDigests::default(), nodes(&[1, 2, 3]));
        known.record(&voters, at(5, 0), &responses(&[(2, at(5, 1)), (3, at(5, 1))]));
        assert_eq!(known.differing(), nodes(&[2, 3]));
        known.record(&voters, at(6, 0), &responses(&[]));
        assert_eq!(known.differing(), nodes(&[2, 3]), "silence changes nothing");
        known.record(&voters, at(7, 0), &responses(&[(2, at(7, 0))]));
        assert_eq!(known.differing(), nodes(&[3]));
        known.record(&nodes(&[1, 2]), at(8, 0), &responses(&[]));
        assert_eq!(known.differing(), nodes(&[]));
    }

    #[test]
    fn a_voter_that_was_never_compared_has_no_equal_index() {
        let (mut known, voters) = (PeerDigests::default(), nodes(&[1, 2, 3]));
        known.record(&voters, at(5, 0), &responses(&[(2, at(5, 0))]));
        known.record(&voters, at(6, 0), &responses(&[]));
        let equal_at = |known: &PeerDigests| [2, 3].map(|id| known.equal_at(NodeId::new(id)));
        assert_eq!((known.differing(), equal_at(&known)), (nodes(&[]), [Some(5), None]));
        known.record(&voters, at(7, 0), &responses(&[(2, at(7, 1)), (3, at(7, 1))]));
        known.record(&voters, at(8, 0), &responses(&[(2, at(8, 1))]));
        assert_eq!((known.differing(), equal_at(&known)), (nodes(&[2, 3]), [Some(5), None]));
    }

    #[test]
    fn a_stopped_node_does_not_count_towards_a_differing_majority() {
        let (mut known, voters) = (PeerDigests::default(), nodes(&[1, 2, 3]));
        known.record(&voters, at(5, 0), &responses(&[(2, at(5, 1)), (3, at(5, 0))]));
        let from_node_3 = responses(&[(3, at(9, 1))]);
        known.record(&voters, at(9, 0), &from_node_3);
        assert_eq!(known.differing(), nodes(&[2, 3]));
        assert!(!is_majority(&different(at(9, 0), &from_node_3), &voters), "either 1 or 3 may be wrong");
    }

    #[test]
    fn a_replica_is_wrong_if_most_voters_differ_from_it() {
        let is_majority = |different, voters| is_majority(&nodes(different), &nodes(voters));
        assert!(is_majority(&[2, 3], &[1, 2, 3]));
        assert!(!is_majority(&[2], &[1, 2, 3]), "one of three is wrong itself");
        assert!(!is_majority(&[2], &[1, 2]), "either of two may be wrong");
        assert!(is_majority(&[2], &[2]), "a learner follows the only voter");
        assert!(!is_majority(&[], &[1]));
    }
}
