//! Tests writing, inheriting and removing options.

use crate::BoundMode::{self, Estimate, Strict};
use crate::options::{BoundOptions, Options};
use crate::test_fixtures::*;
use crate::{Catalog, Change, Outcome, Role};
use quorate_domain::KeyId;

fn write(catalog: &mut Catalog, changes: Vec<Change>, modes: &[(&str, Option<BoundMode>)]) -> bool {
    let options = modes
        .iter()
        .map(|&(subject, mode)| (subject.parse().unwrap(), Options { bounds: BoundOptions { mode } }));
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
