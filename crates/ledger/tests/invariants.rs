//! Checks G1, G2, I1, I3, I4, I5 and I6 on random runs, and on all small runs, of correct nodes. Their
//! messages are repeated, delayed and lost.
//!
//! Each node tracks its true spending. The ledger sees only reports and journals.

#![expect(clippy::unwrap_used, clippy::panic, reason = "a test that finds something else has failed")]

mod exhaustive_model_check;
mod simulated_cluster;
mod simulated_node;

use proptest::prelude::*;
use quorate_domain::Period;
use quorate_ledger::Kind;
use simulated_cluster::{Cluster, Delivery, Step};

const NODES: usize = 3;

fn delivery() -> impl Strategy<Value = Delivery> {
    prop_oneof![4 => Just(Delivery::Answered), 1 => Just(Delivery::AnswerLost), 1 => Just(Delivery::AnswerLate), 1 => Just(Delivery::Late)]
}

fn step() -> impl Strategy<Value = Step> {
    let node = 0..NODES;
    prop_oneof![
        6 => (node.clone(), 1..40_u64).prop_map(|(node, need)| Step::Arrive { node, need }),
        8 => (node.clone(), 0..80_u64, delivery()).prop_map(|(node, extra, delivery)| Step::RequestGrant { node, extra, delivery }),
        1 => node.clone().prop_map(|node| Step::ToggleOverdue { node }),
        3 => node.clone().prop_map(|node| Step::LastCall { node }),
        1 => node.clone().prop_map(|node| Step::Leave { node }),
        6 => node.clone().prop_map(|node| Step::ReadReplica { node }),
        6 => node.clone().prop_map(|node| Step::Serve { node }),
        4 => (node.clone(), 1..40_u64, 0..9_u64)
            .prop_map(|(node, size, headroom)| Step::Reserve { node, size, headroom }),
        8 => (node.clone(), 0..40_u64).prop_map(|(node, spent)| Step::Settle { node, spent }),
        1 => (node.clone(), 1..30_u64).prop_map(|(node, size)| Step::Overrun { node, size }),
        1 => (node.clone(), 1..30_u64).prop_map(|(node, size)| Step::Overspend { node, size }),
        5 => (node.clone(), delivery()).prop_map(|(node, delivery)| Step::Report { node, delivery }),
        3 => (0..64_usize).prop_map(|which| Step::Redeliver { which }),
        3 => (0..16_usize).prop_map(|which| Step::DeliverResponse { which }),
        1 => (0..16_usize).prop_map(|which| Step::Reopen { which }),
        2 => node.clone().prop_map(|node| Step::Return { node }),
        1 => node.clone().prop_map(|node| Step::Restart { node }),
        1 => node.clone().prop_map(|node| Step::LoseDisk { node }),
        1 => node.prop_map(|node| Step::Expire { node }),
        1 => (1..30_000_u64).prop_map(|millis| Step::Pass { millis }),
        1 => (0..50_u64).prop_map(|by| Step::Raise { by }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn random_runs_never_overspend_lose_budget_or_deny_falsely(
        steps in prop::collection::vec(step(), 1..200),
        limit in 1..400_u64,
        lifetime in any::<bool>(),
    ) {
        let kind = if lifetime { Kind::Lifetime } else { Kind::Fixed(Period::Minute) };
        let mut cluster = Cluster::new(kind, limit, NODES);
        for step in &steps {
            cluster.take(step);
            prop_assert_eq!(cluster.check(), Ok(()));
        }
        prop_assert_eq!(cluster.check_quiescence(), Ok(()));
    }
}
