//! Tests of the moves of leadership to a better placed voter.

use crate::cluster_fixture::{Cluster, id};
use quorate_domain::Span;
use quorate_membership::internal::Advantage::{Preferred, Reach};
use quorate_membership::internal::{Advantage, Condition, PeerPolls, better_leader};

/// Returns the leader's choice. For each pair in `cut`, the first node's polls of the second fail.
fn choice(cluster: &Cluster, cut: &[(u64, u64)], preferred: &[u64]) -> Option<(u64, Advantage)> {
    let others = |node| cluster.view.nodes.keys().map(|it| it.get()).filter(move |other| *other != node);
    let condition = |node| Condition {
        has_lease: true,
        is_serving: true,
        write_delay: Span::default(),
        linked: others(node)
            .filter(|to| !cut.contains(&(node, *to)) && !cut.contains(&(*to, node)))
            .map(id)
            .collect(),
        is_preferred: preferred.contains(&node),
        unanswered: others(node).map(|to| (id(to), if cut.contains(&(node, to)) { 9 } else { 0 })).collect(),
    };
    let leader = cluster.view.leader.get();
    let (own, mut polls) = (condition(leader), PeerPolls::default());
    polls.begin(&others(leader).map(id).collect(), &own);
    for peer in others(leader).filter(|peer| !cut.contains(&(leader, *peer))) {
        polls.record_response(id(peer), condition(peer), &own, Span::default());
    }
    better_leader(&cluster.table, &cluster.view, &own, &polls).map(|(node, why)| (node.get(), why))
}

#[test]
fn leadership_moves_to_the_voter_that_reaches_both_ends_of_a_cut_link() {
    let cluster = Cluster::of(4, 3);
    for cut in [&[(1, 2), (2, 1)][..], &[(1, 2)], &[(2, 1)]] {
        assert_eq!(choice(&cluster, cut, &[1]), Some((3, Reach)), "{cut:?}");
    }
    assert_eq!(choice(&cluster, &[(1, 4), (4, 1)], &[]), Some((2, Reach)), "a learner counts");
    assert_eq!(choice(&cluster, &[(2, 3), (3, 2)], &[]), None);
    assert_eq!(choice(&cluster, &[(1, 2), (3, 2), (4, 2)], &[]), None, "node 2 is dead");
}

#[test]
fn a_preferred_voter_takes_over_only_if_it_is_as_good_as_the_leader() {
    let mut cluster = Cluster::of(4, 3);
    assert_eq!(choice(&cluster, &[], &[3]), Some((3, Preferred)));
    assert_eq!(choice(&cluster, &[], &[1, 3]), None);
    assert_eq!(choice(&cluster, &[], &[4]), None, "a learner cannot lead");
    assert_eq!(choice(&cluster, &[(3, 2)], &[3]), None);
    cluster.mark_catching_up(2);
    cluster.drain(3);
    assert_eq!(choice(&cluster, &[], &[2, 3]), None);
}

#[test]
fn leadership_comes_to_rest_whichever_directions_of_links_are_cut() {
    let links: Vec<_> =
        (1..=4).flat_map(|from| (1..=4).map(move |to| (from, to))).filter(|it| it.0 != it.1).collect();
    let mut cluster = Cluster::of(4, 3);
    for mask in 0..1_u32 << links.len() {
        let cut: Vec<_> =
            (0..links.len()).filter(|bit| (mask >> bit) & 1 == 1).map(|bit| links[bit]).collect();
        let leaders = std::iter::successors(Some(1), |leader| {
            cluster.view.leader = id(*leader);
            Some(choice(&cluster, &cut, &[2])?.0)
        });
        assert!(leaders.take(4).count() < 4, "{cut:?}");
    }
}
