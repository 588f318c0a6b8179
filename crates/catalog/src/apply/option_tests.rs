//! Tests writing, inheriting and removing options.

use crate::BoundMode::{self, Estimate, Strict};
use crate::options::{BoundOptions, Options, QuorumMode};
use crate::test_fixtures::*;
use crate::{Catalog, Change, Outcome, Role, WithoutQuorum};
use proptest::prelude::*;
use quorate_domain::KeyId;

fn write(catalog: &mut Catalog, changes: Vec<Change>, modes: &[(&str, Option<BoundMode>)]) -> bool {
    let options = modes.iter().map(|&(subject, mode)| {
        (subject.parse().unwrap(), Options { bounds: BoundOptions { mode }, ..Options::default() })
    });
    let (outcome, _) = catalog.apply_extended(at(2_000), command(changes), options.into());
    catalog.validate().unwrap();
    matches!(outcome, Outcome::Applied { .. })
}

fn with_key() -> Catalog {
    let mut catalog = populated();
    apply(&mut catalog, [create_key(7, Role::Client, owned_by(None, None, Some("ann")))]).unwrap();
    catalog
}

fn mode(catalog: &Catalog) -> BoundMode {
    catalog.bound_mode(&catalog.key(KeyId::new(7)).unwrap())
}

#[test]
fn the_nearest_mode_applies() {
    let mut catalog = with_key();
    let steps = [("cluster", Estimate), ("org:acme", Strict), ("team:red", Estimate), ("key:7", Strict)];
    for (subject, set) in steps {
        assert_ne!(mode(&catalog), set);
        assert!(write(&mut catalog, vec![], &[(subject, Some(set))]));
        assert_eq!(mode(&catalog), set);
    }
    assert!(write(&mut catalog, vec![], &steps.map(|(subject, _)| (subject, None))));
    assert!(catalog.options().is_empty());
}

#[test]
fn new_options_are_a_new_revision_of_their_object() {
    let mut catalog = with_key();
    let next = catalog.revision().next();
    assert!(write(&mut catalog, vec![], &[("team:red", Some(Strict)), ("key:7", Some(Strict))]));
    assert_eq!(
        [catalog.team("red").unwrap().revision, catalog.key(KeyId::new(7)).unwrap().revision],
        [next; 2]
    );
}

#[test]
fn a_rejection_of_either_part_undoes_both() {
    let mut catalog = with_key();
    for (organisation, subject) in [("missing", "key:7"), ("acme", "team:missing"), ("acme", "key:1")] {
        let modes = ["org:acme", "cluster", subject].map(|it| (it, Some(Estimate)));
        assert!(!write(&mut catalog, vec![put_team("blue", Some(organisation))], &modes));
        assert_eq!(catalog, with_key(), "C5: a rejected command leaves the catalogue untouched");
    }
}

#[test]
fn options_outlast_released_writes_and_end_with_their_object() {
    let mut catalog = with_key();
    let modes = ["team:a", "team:b", "key:7"].map(|it| (it, Some(Estimate)));
    assert!(write(&mut catalog, vec![put_team("a", None), put_team("b", None)], &modes));
    apply(&mut catalog, [rotate_key(7, 8, 0), put_team("a", Some("acme"))]).unwrap();
    assert_eq!(catalog.options().len(), 3);
    apply(&mut catalog, [revoke_key(7), delete_team("a"), delete_team("b"), put_team("b", None)]).unwrap();
    assert!(catalog.options().is_empty());
}

proptest! {
    #[test]
    fn a_key_remembers_the_loosest_mode_that_it_ever_inherited(steps in prop::collection::vec((0..7_usize, 0..4_usize), 0..12)) {
        const SUBJECTS: [&str; 5] = ["key:7", "team:red", "team:blue", "org:acme", "cluster"];
        let mut catalog = with_key();
        apply(&mut catalog, [put_team("blue", Some("acme")), put_user("ann", None, Some("red"))]).unwrap();
        let (mut set, mut team, mut is_in_acme, mut loosest) = ([None; 5], 1, [true; 3], WithoutQuorum::Closed);
        for (step, choice) in steps {
            if let Some(subject) = SUBJECTS.get(step) {
                let mode = [None, Some(QuorumMode::Closed), Some(QuorumMode::GrantOnly), Some(QuorumMode::Open)][choice];
                set[step] = if step == 0 { mode.and(Some(QuorumMode::AlwaysClosed)) } else { mode };
                let options = Options { without_quorum: set[step], ..Options::default() };
                catalog.apply_extended(at(2_000), command([]), [(subject.parse().unwrap(), options)].into());
            } else if step == 5 {
                team = 1 + choice % 2;
                apply(&mut catalog, [put_user("ann", None, SUBJECTS[team].strip_prefix("team:"))]).unwrap();
            } else {
                is_in_acme[2] = choice > 1;
                apply(&mut catalog, [put_team("blue", is_in_acme[2].then_some("acme"))]).unwrap();
            }
            let nearest = set[0].or(set[team]).or(set[3].filter(|_| is_in_acme[team])).or(set[4]);
            let (expected, key) = (nearest.map(WithoutQuorum::from).unwrap_or_default(), catalog.key(KeyId::new(7)).unwrap());
            loosest = loosest.max(expected);
            prop_assert_eq!((catalog.without_quorum(&key), key.loosest), (expected, loosest), "G3");
        }
    }
}
