//! The shapes of network partitions, and the links that each one cuts.

use crate::hosts::frame_drop_delay_duplicate::Link;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The shape of a partition. The common ones have Jepsen's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Shape {
    /// A minority is separated from the majority.
    Halves,
    /// One node is isolated in both directions.
    Alone,
    /// Each node reaches only its two neighbours. With five nodes, each sees a different majority.
    Ring,
    /// Two halves are separated, but one node reaches both.
    Bridge,
    /// The minority receives from the majority but cannot send to it.
    OneWay,
    /// Random links are cut, each direction independently.
    Some,
}

impl Shape {
    /// Returns the shape's name for reports.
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

/// Chooses a random shape and the links that it cuts.
pub(super) fn choose(rng: &mut impl Rng, n_nodes: usize) -> (Shape, Vec<Link>) {
    let mut nodes: Vec<usize> = (0..n_nodes).collect();
    nodes.shuffle(rng);
    let shape = *SHAPES.choose(rng).expect("there are shapes");
    let links = match shape {
        Shape::Some => all(n_nodes).into_iter().filter(|_| rng.random_bool(0.3)).collect(),
        Shape::Halves | Shape::Alone | Shape::Ring | Shape::Bridge | Shape::OneWay => cut(shape, &nodes),
    };
    // A ring of three cuts nothing, and the random shape may select no link.
    if links.is_empty() { (Shape::Alone, cut(Shape::Alone, &nodes)) } else { (shape, links) }
}

/// Returns the links between `node` and all others, in both directions.
pub(super) fn alone(node: usize, n_nodes: usize) -> Vec<Link> {
    let others = (0..n_nodes).filter(|other| *other != node);
    others.flat_map(|other| [(node, other), (other, node)]).collect()
}

/// Returns all links between nodes.
pub(super) fn all(n_nodes: usize) -> Vec<Link> {
    let pairs = (0..n_nodes).flat_map(|from| (0..n_nodes).map(move |to| (from, to)));
    pairs.filter(|(from, to)| from != to).collect()
}

/// Returns the links that `shape` cuts. The order of `nodes` assigns their roles.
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

    /// Returns for each of five nodes the number of nodes that can reach it, including itself.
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
