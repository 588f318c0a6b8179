//! Placeholders across the turns of a conversation.

use crate::rule;
use proptest::prelude::*;
use quorate_dialect::content::{rewrite_request, rewrite_value};
use quorate_guardrails::{Placeholders, Restorer, Rule, Screen};
use serde_json::{Value, json};
use std::sync::LazyLock;

static RULES: LazyLock<[Rule; 2]> =
    LazyLock::new(|| ["pii", "secrets"].map(|kind| rule(json!({"kind": kind, "action": "pseudonymize"}))));
const TEXTS: [&str; 8] = [
    "ann@mail.test",
    "bob@mail.test",
    "phone: 4155550123",
    "4155550123",
    "redis://app:xK48213qZ7v@db",
    "-pxK48213qZ7v",
    "[EMAIL_1]",
    "[EMAIL_KQZTBWHDRMXCFN]",
];

/// Returns the turns as the provider gets them.
fn pseudonymize(key: u8, turns: &[impl serde::Serialize]) -> (Vec<String>, Placeholders) {
    let mut screen = Screen::new(RULES.to_vec(), Placeholders::keyed(&[key; 16]));
    let body = rewrite_request(&json!({"input": turns}).to_string().into(), &mut screen);
    let mut body: Value = serde_json::from_slice(&screen.placeholders.replace_known_values(&body)).unwrap();
    (serde_json::from_value(body["input"].take()).unwrap(), screen.placeholders)
}

/// Conversations outlive a release, so the hash must not change.
#[test]
fn a_placeholder_depends_only_on_its_key_and_value() {
    assert_eq!(pseudonymize(1, &TEXTS[..2]).0[1], "[EMAIL_DFPGLBMJRGWTQZ]");
    assert_eq!(pseudonymize(1, &TEXTS[1..2]).0[0], "[EMAIL_DFPGLBMJRGWTQZ]");
    assert_eq!(pseudonymize(2, &TEXTS[1..2]).0[0], "[EMAIL_FJMLCDMNWNWBTC]");
}

#[test]
fn a_value_is_replaced_without_its_context_once_it_was_found() {
    let (sent, placeholders) = pseudonymize(1, &["4155550123", TEXTS[2], "dial4155550123.", "41555501234"]);
    let placeholder = placeholders.pairs().next().unwrap().0;
    assert_eq!(sent.join(" ").replace(placeholder, "X"), "4155550123 phone: X dialX. 41555501234");
}

#[test]
fn a_password_that_is_a_word_is_replaced_unless_that_word_is_in_ordinary_use() {
    let (url, later) = ("redis://app:swordfish@db", r"a\nswordfish -pswordfish _swordfish_ swordfishes");
    let (sent, placeholders) = pseudonymize(1, &[url, later]);
    assert_eq!(sent[1].replace(placeholders.pairs().next().unwrap().0, "X"), r"a\nX -pX _X_ swordfishes");
    assert_eq!(pseudonymize(1, &["We sell swordfish.", url, later]).0[2], later);
    assert_eq!(pseudonymize(1, &["amqp://app:postgres@db", "image: postgres"]).0[1], "image: postgres");
}

proptest! {
    #[test]
    fn a_new_turn_changes_no_earlier_one_and_all_are_restored(
        turns in prop::collection::vec(prop::collection::vec(prop::sample::select(&TEXTS[..]), 1..4), 2..6),
    ) {
        let turns: Vec<_> = turns.iter().map(|texts| texts.join(" and ")).collect();
        let (sent, placeholders) = pseudonymize(1, &turns);
        prop_assert!(sent.starts_with(&pseudonymize(1, &turns[..turns.len() - 1]).0));
        let restored = rewrite_value(&json!(sent).to_string().into(), &mut Restorer(&placeholders)).unwrap();
        prop_assert_eq!(restored, json!(turns).to_string());
    }
}
