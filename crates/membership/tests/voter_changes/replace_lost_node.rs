//! Tests of nodes that join by themselves after losing their data directory.

use crate::cluster_fixture::{Cluster, NOW, id, set};
use quorate_membership::{
    Admission, Applicant, Command, JoinStep, Mode, Outcome, StorageId, TokenId, join_step,
};

/// Returns a node with the address of node 3, and a new data directory.
fn applicant(storage: u64) -> Applicant {
    Applicant { storage: StorageId::new(storage), name: None, peer_address: "10.0.0.3:7000".to_owned() }
}

/// Follows the steps until the cluster has admitted the node, which then never responds.
fn join(cluster: &mut Cluster, applicant: &Applicant) -> Outcome {
    for _ in 0..3 {
        if let JoinStep::Apply(request) = join_step(&cluster.table, &cluster.view, applicant) {
            let plan = cluster.plan(&request).unwrap();
            assert_eq!(plan.refusals().next(), None);
            assert_eq!(cluster.change(plan.change.unwrap()), Outcome::Done);
        }
    }
    assert_eq!(join_step(&cluster.table, &cluster.view, applicant), JoinStep::Admit);
    let mut profile = cluster.table.get(id(2)).unwrap().profile.clone();
    profile.peer_address.clone_from(&applicant.peer_address);
    let admission = Admission { token: TokenId::new(1), storage: applicant.storage, profile, key: [0; 32] };
    cluster.table.apply(NOW, Command::Admit(admission))
}

#[test]
fn a_member_that_responds_is_not_replaced() {
    let cluster = Cluster::of(3, 3);
    assert_eq!(join_step(&cluster.table, &cluster.view, &applicant(90)), JoinStep::InUse(id(3)));
    let namesake =
        Applicant { name: Some("node-2".parse().unwrap()), peer_address: "b:1".to_owned(), ..applicant(90) };
    assert_eq!(join_step(&cluster.table, &cluster.view, &namesake), JoinStep::InUse(id(2)));
}

#[test]
fn a_paused_autopilot_leaves_the_replacement_to_an_operator() {
    let mut cluster = Cluster::of(3, 3);
    cluster.silence(3, 1);
    cluster.set_autopilot(|settings| settings.mode = Mode::Paused);
    assert_eq!(join_step(&cluster.table, &cluster.view, &applicant(90)), JoinStep::Paused(id(3)));
}

#[test]
fn a_node_that_loses_its_directory_again_and_again_never_changes_the_voters() {
    let mut cluster = Cluster::of(3, 3);
    cluster.silence(3, 1);
    for node in 4..8 {
        assert_eq!(join(&mut cluster, &applicant(90 + node)), Outcome::Admitted(id(node)));
        assert_eq!(join(&mut cluster, &applicant(90 + node)), Outcome::Admitted(id(node)), "a retry");
        assert_eq!(cluster.table.successor(id(3)), Some(id(node)));
        assert_eq!((cluster.table.iter().count(), cluster.table.voters()), (4, &set([1, 2, 3])));
    }
}
