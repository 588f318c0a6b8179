//! Ways to cut a cluster's network: from a shape to the links that are cut.

use crate::hosts::link_faults::Link;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The names of the usual ones are those that Jepsen gave them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Shape {
    /// A minority, and a majority that goes on.
    Halves,
    /// One node hears nobody, and nobody hears it.
    Alone,
    /// Each hears its neighbours, so that every node sees a majority and no two see the same.
    Ring,
    /// Two halves, and one node that hears both.
    Bridge,
    /// One half hears the other, which does not hear it.
    OneWay,
    /// Some links, each way by itself.
    Some,
}

impl Shape {
    /// As tables call it.
    pub(super) const fn kind(self) -> &'static str {
        match self {
            Self::Halves => "halves",
            Self::Alone => "one alone",
            Self::Ring => "ring",
            Self::Bridge => "bridge",
            Self::OneWay => "one way",
            Self::Some => "some links",
        }
    }
}

const SHAPES: [Shape; 6] =
    [Shape::Halves, Shape::Alone, Shape::Ring, Shape::Bridge, Shape::OneWay, Shape::Some];

/// Draws a shape, and where it cuts.
pub(super) fn choose(rng: &mut impl Rng, n_nodes: usize) -> (Shape, Vec<Link>) {
    let mut nodes: Vec<usize> = (0..n_nodes).collect();
    nodes.shuffle(rng);
    let shape = *SHAPES.choose(rng).expect("there are shapes");
    let links = match shape {
        Shape::Some => all(n_nodes).into_iter().filter(|_| rng.random_bool(0.3)).collect(),
        Shape::Halves | Shape::Alone | Shape::Ring | Shape::Bridge | Shape::OneWay => cut(shape, &nodes),
    };
    // A ring of three is whole, and lots may choose nothing.
    if links.is_empty() { (Shape::Alone, cut(Shape::Alone, &nodes)) } else { (shape, links) }
}

/// One node and all others, each way.
pub(super) fn alone(node: usize, n_nodes: usize) -> Vec<Link> {
    let others = (0..n_nodes).filter(|other| *other != node);
    others.flat_map(|other| [(node, other), (other, node)]).collect()
}

/// All links between nodes.
pub(super) fn all(n_nodes: usize) -> Vec<Link> {
    let pairs = (0..n_nodes).flat_map(|from| (0..n_nodes).map(move |to| (from, to)));
    pairs.filter(|(from, to)| from != to).collect()
}

/// The links that a shape cuts, of nodes in some order.
fn cut(shape: Shape, nodes: &[usize]) -> Vec<Link> {
    let (minority, last) = (nodes.len().saturating_sub(1) / 2, nodes.len().saturating_sub(1));
    let is_cut = |from: usize, to: usize| match shape {
        Shape::Halves => (from < minority) != (to < minority),
        Shape::Alone => from == 0 || to == 0,
        Shape::Ring => !matches!(from.abs_diff(to), 1) && from.abs_diff(to) != last,
        Shape::Bridge => from != last && to != last && (from < minority) != (to < minority),
        Shape::OneWay => from < minority && to >= minority,
        Shape::Some => false,
    };
    let cut: BTreeSet<Link> = all(nodes.len()).into_iter().filter(|(from, to)| is_cut(*from, *to)).collect();
    cut.into_iter().map(|(from, to)| (nodes[from], nodes[to])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    /// Whom each of five nodes hears, itself included.
    fn reachable(shape: Shape) -> Vec<usize> {
        let links = cut(shape, &[0, 1, 2, 3, 4]);
        (0..5).map(|node| 5 - links.iter().filter(|(_, to)| *to == node).count()).collect()
    }

    #[test]
    fn a_majority_survives_some_shapes_and_is_seen_by_all_in_a_ring() {
        assert_eq!(reachable(Shape::Halves), [2, 2, 3, 3, 3]);
        assert_eq!(reachable(Shape::Alone), [1, 4, 4, 4, 4]);
        assert_eq!(reachable(Shape::Ring), [3, 3, 3, 3, 3]);
        assert_eq!(reachable(Shape::Bridge), [3, 3, 3, 3, 5]);
        assert_eq!(reachable(Shape::OneWay), [5, 5, 3, 3, 3]);
    }

    #[test]
    fn something_is_always_cut() {
        for seed in 0..200 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            assert!(!choose(&mut rng, 3).1.is_empty(), "seed {seed}");
        }
    }

    #[test]
    fn an_isolated_node_is_cut_off_both_ways() {
        assert_eq!(alone(1, 3), [(1, 0), (0, 1), (1, 2), (2, 1)]);
    }
}
