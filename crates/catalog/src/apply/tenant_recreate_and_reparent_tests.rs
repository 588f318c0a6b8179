//! Tests deleting, recreating and moving tenants at cluster level 4.

use crate::test_fixtures::*;
use crate::{
    BudgetTransfer, Catalog, Change, Creator, CreatorId, KeySpec, OlderData, Outcome, Owner, PastChange, Role,
};
use quorate_domain::{KeyId, Subject};

fn at_level_4() -> Catalog {
    let mut catalog = populated();
    apply(&mut catalog, [put_organisation("beta"), put_team("blue", Some("acme"))]).unwrap();
    catalog.begin_tenancy(at(1_000), [].into_iter(), [].into_iter());
    catalog
}

fn subject(text: &str) -> Subject {
    text.parse().unwrap()
}

fn lineage(catalog: &Catalog, text: &str) -> String {
    catalog.tenants_of(&catalog.owner_of(&subject(text)).unwrap()).lineage()
}

fn transfer(catalog: &mut Catalog, change: Change, of: &str) -> Option<BudgetTransfer> {
    let (outcome, transfers) = catalog.apply_with_transfers(at(1_000), command([change]));
    assert!(matches!(outcome, Outcome::Applied { .. }), "{outcome:?}");
    transfers.of(&subject(of))
}

#[test]
fn a_team_that_is_created_again_is_another_tenant_even_in_the_same_millisecond() {
    let mut catalog = at_level_4();
    let mut seen = vec![lineage(&catalog, "team:blue")];
    for _ in 0..3 {
        apply(&mut catalog, [delete_team("blue")]).unwrap();
        apply(&mut catalog, [put_team("blue", Some("acme"))]).unwrap();
        let now = lineage(&catalog, "team:blue");
        assert!(!seen.contains(&now), "{now} was used before");
        seen.push(now);
    }
    apply(&mut catalog, [put_team("blue", Some("acme"))]).unwrap();
    assert_eq!(seen.last(), Some(&lineage(&catalog, "team:blue")), "an update keeps the identity");
}

#[test]
fn budgets_apply_again_only_in_the_same_organisation() {
    for (organisation, expected) in [
        (Some("acme"), None),
        (Some("beta"), Some(BudgetTransfer::Delete)),
        (None, Some(BudgetTransfer::Delete)),
    ] {
        let mut catalog = at_level_4();
        assert_eq!(transfer(&mut catalog, delete_team("blue"), "team:blue"), None);
        assert_eq!(transfer(&mut catalog, put_team("blue", organisation), "team:blue"), expected);
    }
}

#[test]
fn a_move_restarts_the_budgets_of_everything_that_moves_along() {
    for moved in ["team:red", "user:ann", "key:2"] {
        let mut catalog = at_level_4();
        apply(&mut catalog, [create_key(2, Role::Client, owned_by(None, None, Some("ann")))]).unwrap();
        assert_eq!(transfer(&mut catalog, put_team("red", None), moved), None);
        let restart = Some(BudgetTransfer::Restart);
        assert_eq!(transfer(&mut catalog, put_team("red", Some("beta")), moved), restart, "{moved}");
    }
}

#[test]
fn a_revoked_key_blocks_no_deletion_from_level_4_and_stays_with_its_organisation() {
    let key = || [create_key(2, Role::Client, owned_by(None, Some("blue"), None)), revoke_key(2)];
    let mut before = populated();
    apply(&mut before, [put_team("blue", Some("acme"))].into_iter().chain(key())).unwrap();
    apply(&mut before, [delete_team("blue")]).unwrap_err();

    let mut catalog = at_level_4();
    apply(&mut catalog, key()).unwrap();
    apply(&mut catalog, [delete_team("blue")]).unwrap();
    apply(&mut catalog, [put_team("blue", Some("beta"))]).unwrap();
    let owner = &catalog.key(KeyId::new(2)).unwrap().spec.owner;
    assert_eq!(*owner, Owner { organisation: Some(name("acme")), ..Owner::default() });
}

#[test]
fn revoking_a_key_revokes_the_keys_with_a_role_that_depend_on_it_and_no_client_key() {
    let made = |id, role, creator| {
        let creator = Creator { id: CreatorId::Key(KeyId::new(creator)), role: Role::TeamAdmin };
        let spec = KeySpec { created_by: Some(creator.into()), ..owned_by(None, Some("red"), None) };
        create_key(id, role, spec)
    };
    let mut catalog = at_level_4();
    let first = create_key(2, Role::TeamAdmin, owned_by(None, Some("red"), None));
    apply(
        &mut catalog,
        [first, made(3, Role::TeamAdmin, 2), made(4, Role::Viewer, 3), made(5, Role::Client, 3)],
    )
    .unwrap();
    assert_eq!(catalog.stopped_by(&catalog.key(KeyId::new(4)).unwrap(), at(1_000)), None);
    apply(&mut catalog, [revoke_key(2)]).unwrap();
    assert_eq!([3, 4, 5].map(|id| catalog.key(KeyId::new(id)).unwrap().is_revoked()), [true, true, false]);
}

#[test]
fn the_upgrade_gives_older_totals_only_to_names_that_were_not_reused() {
    let mut catalog = populated();
    apply(&mut catalog, [put_team("blue", Some("acme"))]).unwrap();
    let before = r#"{"name":"blue","organisation":"acme"}"#;
    let deletion =
        PastChange { at: at(1_000), actor: "key:1", action: "delete", object: "team blue", before };
    catalog.begin_tenancy(at(1_000), [deletion].into_iter(), [].into_iter());
    apply(&mut catalog, [put_team("green", Some("acme"))]).unwrap();
    let older = ["red", "blue", "green"].map(|team| {
        let owner = Owner { team: Some(name(team)), ..Owner::default() };
        catalog.older_data_of(&Subject::Team(name(team)), catalog.tenants_of(&owner).team.unwrap().created_at)
    });
    assert_eq!(older, [OlderData::All, OlderData::AfterCreation, OlderData::None]);
}
