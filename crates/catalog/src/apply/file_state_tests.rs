//! Tests the declarations of files, and the secrets that files give to existing keys.

use crate::command::extra_changes::ExtraChanges;
use crate::tables::file_state::Declaration;
use crate::test_fixtures::*;
use crate::{AuthenticationFailure, Catalog, Change, Expected, KeySpec, ObjectId, Outcome, Rejection, Role};
use quorate_domain::{KeyId, Span};

fn write(catalog: &mut Catalog, changes: Vec<Change>, extra: ExtraChanges) -> Result<(), Rejection> {
    let before = catalog.clone();
    let Outcome::Rejected(rejection) = catalog.apply_extended(at(2_000), command(changes), extra).0 else {
        return Ok(());
    };
    assert_eq!(*catalog, before, "C5: a rejected command leaves the catalogue untouched");
    Err(rejection)
}

fn declared(source: char, fields: &[&str]) -> ExtraChanges {
    let fields = fields.iter().map(|it| ((*it).to_owned(), 1)).collect();
    let declaration =
        Declaration { source: source.into(), fields, is_listed: true, ..Declaration::default() };
    ExtraChanges { declarations: [("team a".to_owned(), declaration)].into(), ..ExtraChanges::default() }
}

fn sources(catalog: &Catalog) -> String {
    catalog.declarations()["team a"].iter().map(|it| it.source.as_str()).collect()
}

fn secret_id(id: u64, key: u64) -> ExtraChanges {
    ExtraChanges { secret_ids: [(KeyId::new(key), KeyId::new(id))].into(), ..declared('a', &["/name"]) }
}

fn with_keys() -> Catalog {
    let mut catalog = founded();
    apply(&mut catalog, [7, 8].map(|id| create_key(id, Role::Client, KeySpec::default()))).unwrap();
    catalog
}

#[test]
fn an_object_keeps_its_eight_newest_declarations_without_a_new_revision() {
    let mut catalog = founded();
    "abcdefghai"
        .chars()
        .for_each(|source| write(&mut catalog, vec![], declared(source, &["/name"])).unwrap());
    assert_eq!(sources(&catalog), "cdefghai");
    "abcdefghi".chars().for_each(|source| write(&mut catalog, vec![], declared(source, &[])).unwrap());
    assert_eq!(catalog, founded());
}

#[test]
fn a_declaration_outlives_its_object_but_not_a_rejection() {
    let mut catalog = founded();
    write(&mut catalog, vec![put_team("a", None)], declared('a', &["/name"])).unwrap();
    write(&mut catalog, vec![put_team("a", Some("missing"))], declared('b', &["/name"])).unwrap_err();
    apply(&mut catalog, [delete_team("a")]).unwrap();
    assert_eq!(sources(&catalog.deferred_copy()()), "a");
}

#[test]
fn a_secret_with_another_id_opens_its_key_until_it_is_replaced() {
    let (mut catalog, id) = (with_keys(), KeyId::new(7));
    let (own, first, last) = (key_text(7, 7), key_text(20, 1), key_text(21, 1));
    for pair in [own.expose(), first.expose(), "sk-imported", last.expose()].windows(2) {
        let (new_id, digest) = catalog.identify(pair[1]).unwrap();
        let rotation =
            Change::RotateKey { id, expected: Expected::Any, digest, overlap: Span::from_millis(0) };
        write(&mut catalog, vec![rotation], secret_id(new_id.get(), 7)).unwrap();
        assert_eq!(catalog.authenticate(pair[1], at(3_000)).unwrap().id, id);
        assert_eq!(catalog.authenticate(pair[0], at(3_000)), Err(AuthenticationFailure::WrongSecret));
    }
}

#[test]
fn an_id_never_stands_for_two_keys() {
    let mut catalog = with_keys();
    let taken = |id| Rejection::AlreadyExists { object: ObjectId::Key(KeyId::new(id)) };
    assert_eq!(write(&mut catalog, vec![rotate_key(7, 9, 0)], secret_id(8, 7)), Err(taken(8)));
    for (key, outcome) in [(7, Ok(())), (7, Ok(())), (8, Err(taken(20)))] {
        assert_eq!(write(&mut catalog, vec![], secret_id(20, key)), outcome);
    }
    assert!(matches!(write(&mut catalog, vec![], secret_id(21, 20)), Err(Rejection::Missing { .. })));
    apply(&mut catalog, [revoke_key(7)]).unwrap();
    assert_eq!(apply(&mut catalog, [create_key(20, Role::Client, KeySpec::default())]), Err(taken(20)));
}

#[test]
fn a_secrets_id_goes_only_with_the_rotation_of_its_key() {
    let extra = secret_id(20, 7);
    assert!(extra.of_written(&[revoke_key(7), rotate_key(8, 9, 0)]).is_empty());
    assert_eq!(extra.of_written(&[rotate_key(7, 9, 0)]).secret_ids, extra.secret_ids);
}
