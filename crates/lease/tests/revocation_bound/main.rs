//! Checks G3 and I10 in a simulated cluster that revokes a key. Clocks drift, nodes pause, deposed leaders
//! keep acting, and messages are delayed or lost.
//!
//! The checker does not rely on the lease arithmetic. It compares the real time of each admission with the
//! commit and the return of the revocation. It must detect every mistake that the arithmetic exists to
//! prevent.

mod heartbeat_round;
mod simulated_cluster;

use simulated_cluster::{Cluster, Findings, Mistake};

const SEEDS: u64 = 300;

fn run(mistake: Mistake) -> Findings {
    let mut all = Findings::default();
    for seed in 0..SEEDS {
        all.add(Cluster::run(seed, mistake));
    }
    all
}

#[test]
fn no_node_admits_a_revoked_key_after_the_bound_nor_after_the_revocation_has_returned() {
    let found = run(Mistake::None);
    assert_eq!(
        found.after_bound, 0,
        "I10: admitted after t_commit + T(1+2ρ), first by seed {:?}",
        found.seed
    );
    assert_eq!(
        found.after_return, 0,
        "G3: admitted after the revocation returned, first by seed {:?}",
        found.seed
    );
    assert!(found.after_commit > 1_000, "too few admissions test the bound: {found:?}");
    assert!(found.acknowledged > 50 && found.waited_out > 50, "{found:?}");
    assert!(found.latest_us > 1_990_000, "the bound is nearly reached: {found:?}");
}

#[test]
fn each_mistake_in_the_arithmetic_is_found() {
    for mistake in Mistake::EVERY {
        let found = run(mistake);
        assert!(found.after_bound + found.after_return > 0, "{mistake:?} was not found: {found:?}");
    }
}
