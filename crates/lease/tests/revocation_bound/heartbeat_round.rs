//! Explores every order of a leader's heartbeat round and of the election that deposes it.
//!
//! `simulated_cluster` assumes that a majority confirms no deposed leader. This model shows that the assumption
//! holds although voters respond from memory, while their disks stall for any time and they crash.

use std::collections::BTreeSet;

/// A bug that is planted in the round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    /// A voter acknowledges a heartbeat whatever its vote is.
    IgnoresVote,
    /// A voter grants its vote before its heartbeat handler can see that vote.
    GrantsBeforePublishing,
    /// A voter publishes and grants its vote before the vote is synced.
    GrantsBeforeSyncing,
    /// A restarted voter acknowledges heartbeats before it has read its vote.
    ForgetsVote,
    /// The leader counts the late acknowledgement of an earlier heartbeat.
    CountsEarlierRound,
    /// The leader needs one acknowledgement too few.
    CountsMinority,
}

/// A voter other than the old leader. The first three fields follow its vote for the new leader.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Voter {
    is_synced: bool,
    is_published: bool,
    has_granted: bool,
    has_acknowledged: bool,
}

/// The old leader never learns of the election, and counts itself in its round.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    others: Vec<Voter>,
    /// Set once a renewal has arrived: whether the new leader could have committed a revocation by then.
    round_misses_revocation: Option<bool>,
}

impl Voter {
    /// Returns the voter after each step that it can take.
    fn steps(self, is_in_round: bool, mistake: Option<Mistake>) -> impl Iterator<Item = Self> {
        let has = |planted| mistake == Some(planted);
        let may_publish = self.is_synced || has(Mistake::GrantsBeforeSyncing);
        let may_grant = self.is_published || (self.is_synced && has(Mistake::GrantsBeforePublishing));
        let may_acknowledge = (is_in_round || has(Mistake::CountsEarlierRound))
            && (!self.is_published || has(Mistake::IgnoresVote));
        let restarted = Self { is_published: self.is_synced && !has(Mistake::ForgetsVote), ..self };
        let steps = [
            Some(Self { is_synced: true, ..self }),
            may_publish.then_some(Self { is_published: true, ..self }),
            may_grant.then_some(Self { has_granted: true, ..self }),
            may_acknowledge.then_some(Self { has_acknowledged: true, ..self }),
            Some(restarted),
        ];
        steps.into_iter().flatten()
    }
}

impl State {
    fn is_majority(&self, count: usize) -> bool {
        2 * count > self.others.len() + 1
    }

    fn is_confirmed(&self, mistake: Option<Mistake>) -> bool {
        let acknowledged = self.others.iter().filter(|it| it.has_acknowledged).count();
        self.is_majority(1 + acknowledged + usize::from(mistake == Some(Mistake::CountsMinority)))
    }

    fn successors(&self, mistake: Option<Mistake>) -> Vec<Self> {
        let is_deposed = self.is_majority(self.others.iter().filter(|it| it.has_granted).count());
        let round_misses_revocation = self.round_misses_revocation.or(Some(is_deposed));
        let mut successors = vec![Self { round_misses_revocation, ..self.clone() }];
        for (index, voter) in self.others.iter().enumerate() {
            for after in voter.steps(self.round_misses_revocation.is_some(), mistake) {
                let mut next = self.clone();
                next.others[index] = after;
                // Voters are interchangeable.
                next.others.sort_unstable();
                successors.push(next);
            }
        }
        successors
    }
}

/// Returns all reachable states in which the old leader renews the lease.
fn renewals(voters: usize, mistake: Option<Mistake>) -> Vec<State> {
    let mut open = vec![State { others: vec![Voter::default(); voters - 1], round_misses_revocation: None }];
    let mut seen = BTreeSet::new();
    while let Some(state) = open.pop() {
        open.extend(state.successors(mistake).into_iter().filter(|next| seen.insert(next.clone())));
    }
    seen.into_iter().filter(|it| it.round_misses_revocation.is_some() && it.is_confirmed(mistake)).collect()
}

fn misses_revocation(renewals: &[State]) -> bool {
    renewals.iter().any(|it| it.round_misses_revocation == Some(true))
}

#[test]
fn a_round_needs_no_sync_and_never_confirms_a_deposed_leader() {
    for voters in [3, 5] {
        let renewals = renewals(voters, None);
        assert!(!misses_revocation(&renewals), "G3: a deposed leader of {voters} voters renewed a lease");
        assert!(renewals.iter().any(|state| state.others.iter().all(|it| !it.is_synced)));
    }
}

#[test]
fn each_mistake_in_the_round_is_found() {
    for mistake in [
        Mistake::IgnoresVote,
        Mistake::GrantsBeforePublishing,
        Mistake::GrantsBeforeSyncing,
        Mistake::ForgetsVote,
        Mistake::CountsEarlierRound,
        Mistake::CountsMinority,
    ] {
        assert!(
            [3, 5].iter().all(|voters| misses_revocation(&renewals(*voters, Some(mistake)))),
            "{mistake:?}"
        );
    }
}
