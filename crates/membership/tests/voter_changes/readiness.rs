//! Tests of a node's readiness, as node 1 of three voters.

use crate::cluster_fixture::{id, set};
use quorate_domain::Span;
use quorate_membership::internal::Readiness::{NoLease, NoQuorum, Ready, StalledDisk};
use quorate_membership::internal::{Condition, PeerPolls, Readiness, readiness};

fn serving(write_ms: u64) -> Condition {
    Condition { has_lease: true, is_serving: true, write_delay: Span::from_millis(write_ms), ..lapsed() }
}

fn lapsed() -> Condition {
    Condition::default()
}

/// Makes `N` polls, to which at most node 2 responds. Returns the readiness after each.
fn poll<const N: usize>(polls: &mut PeerPolls, own: &Condition, peer: Option<&Condition>) -> [Readiness; N] {
    std::array::from_fn(|_| {
        polls.begin(&set([2, 3]), own);
        if let Some(peer) = peer {
            polls.record_response(id(2), peer.clone(), own, Span::default());
        }
        readiness(id(1), own, polls, &set([1, 2, 3]))
    })
}

fn healthy() -> PeerPolls {
    let mut polls = PeerPolls::default();
    assert_eq!(poll(&mut polls, &serving(0), Some(&serving(0))), [Ready]);
    polls
}

#[test]
fn a_stall_of_all_nodes_leaves_them_ready_for_ten_seconds() {
    let mut polls = healthy();
    assert_eq!(poll(&mut polls, &lapsed(), Some(&lapsed())), [Ready; 19]);
    assert_eq!(poll(&mut polls, &lapsed(), Some(&lapsed())), [NoQuorum]);
}

#[test]
fn a_node_that_alone_is_ill_is_unready_until_it_recovers() {
    for (own, verdict) in [(lapsed(), NoLease(id(2))), (serving(1_250), StalledDisk(id(2)))] {
        let mut polls = healthy();
        assert_eq!(poll(&mut polls, &own, Some(&serving(0))), [Ready, verdict]);
        assert_eq!(readiness(id(1), &serving(0), &polls, &set([1, 2, 3])), Ready);
    }
}

#[test]
fn a_stalled_disk_leaves_a_node_ready_if_no_peer_would_do_better() {
    let draining = Condition { is_serving: false, ..serving(0) };
    for peer in [serving(750), lapsed(), draining] {
        assert_eq!(poll(&mut healthy(), &serving(2_000), Some(&peer)), [Ready; 30]);
    }
}

#[test]
fn a_partitioned_node_is_unready_until_it_has_a_lease_again() {
    let mut polls = healthy();
    assert_eq!(poll(&mut polls, &lapsed(), None), [Ready, Ready, Ready, NoQuorum]);
    assert_eq!(poll(&mut polls, &lapsed(), Some(&serving(0))), [NoLease(id(2))]);
}

#[test]
fn a_peer_that_cannot_be_dialled_is_silent_at_once() {
    let mut polls = healthy();
    polls.record_unreachable(id(2));
    assert_eq!(poll(&mut polls, &lapsed(), None), [NoQuorum]);
}

#[test]
fn a_single_node_is_ready_after_a_pause_but_not_before_its_first_lease() {
    let mut polls = PeerPolls::default();
    polls.begin(&set([]), &lapsed());
    assert_eq!(readiness(id(1), &lapsed(), &polls, &set([1])), NoQuorum);
    polls.begin(&set([]), &serving(0));
    assert_eq!(readiness(id(1), &lapsed(), &polls, &set([1])), Ready);
}
