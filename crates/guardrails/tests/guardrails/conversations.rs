//! Placeholders across the turns of a conversation.

use crate::rule;
use proptest::prelude::*;
use quorate_dialect::content::{rewrite_request, rewrite_value};
use quorate_dialect::internal::HashedRequest;
use quorate_dialect::wire::JsonBody;
use quorate_guardrails::internal::Memory;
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

#[test]
fn a_known_value_is_replaced_however_it_is_escaped() {
    let mut screen = Screen::new(RULES.to_vec(), Placeholders::keyed(&[1; 16]));
    let body = r#"{"input": ["DB_PASSWORD=xK4/8213qZ7v", "a xK4\/8213qZ7v", "b xK4/82\u00313qZ7v", "[\"xK4/\\u0038213qZ7v\"]"]}"#;
    let screened = rewrite_request(&body.into(), &mut screen);
    let sent = String::from_utf8(screen.placeholders.replace_known_values(&screened).into()).unwrap();
    assert_eq!(sent.matches(screen.placeholders.pairs().next().unwrap().0).count(), 4, "{sent}");
}

#[test]
fn a_message_is_remembered_only_for_its_owner_and_its_rules_and_until_the_memory_is_cleared() {
    let (memory, body) = (Memory::default(), json!({"messages": [{"content": TEXTS[0]}]}));
    let is_found = |rules: &[Rule], owner: &str, version: &str| {
        let (request, mut screen) =
            (hashed(&body, owner), Screen::new(rules.to_vec(), Placeholders::default()));
        screen.screen_parts(&request, Some((&memory, request.salt([version.as_bytes()])))).parts()
            != request.parts()
    };
    // Only a wrong version can show that a message was not scanned.
    let blind = [RULES[1].clone()];
    assert!(!is_found(&blind, "ann", "1") && !is_found(&*RULES, "ann", "1"));
    assert!(is_found(&*RULES, "bob", "1") && is_found(&*RULES, "ann", "2") && is_found(&blind, "ann", "2"));
    memory.clear();
    assert!(is_found(&*RULES, "ann", "1") && !is_found(&blind, "ann", "2"));
}

fn hashed(body: &Value, owner: &str) -> HashedRequest {
    HashedRequest::new(JsonBody::new(body.to_string().into()), [7; 4], owner.as_bytes())
}

proptest! {
    /// A conversation grows, its history is edited, its texts move between fields, and its rules change.
    #[test]
    fn the_provider_gets_the_same_bytes_with_and_without_remembered_parts(
        steps in prop::collection::vec((0..8_usize, 0..12_usize, 0..8_usize, 0..4_usize), 1..25),
    ) {
        static SETS: LazyLock<[Vec<Rule>; 4]> = LazyLock::new(|| {
            let observer = rule(json!({"kind": "pii", "action": "observe"}));
            [RULES.to_vec(), RULES[..1].to_vec(), vec![observer], vec![rule(json!({"kind": "secrets", "action": "mask"}))]]
        });
        static MEMORY: LazyLock<Memory> = LazyLock::new(Memory::default);
        let mut messages = Vec::new();
        for (at, text, form, set) in steps {
            let text = format!("{} {}", "Some ordinary words. ".repeat(4), TEXTS.get(text).unwrap_or(&"end"));
            let message = match form {
                0 => json!(text),
                1 => json!({"id": text}),
                2 => json!({"content": [{"input": {"id": text}}]}),
                3 => json!({"arguments": json!([text]).to_string()}),
                4 => json!({"content": [{"thinking": text, "signature": "s"}, {"text": TEXTS[at]}]}),
                5 => json!({"content": json!({"password": "xK48213qZ7v", "inner": json!([text]).to_string()}).to_string()}),
                _ => json!({"content": text}),
            };
            match messages.get_mut(at) {
                Some(earlier) => *earlier = message.clone(),
                None => messages.push(message.clone()),
            }
            let field = ["documents", "system", "tools"][at % 3];
            let request = hashed(&json!({"messages": messages, field: message}), "ann");
            let [mut plain, mut remembering] = [(); 2].map(|()| Screen::new(SETS[set].clone(), Placeholders::keyed(&[1; 16])));
            let expected = rewrite_request(request.body().bytes(), &mut plain);
            let screened = remembering.screen_parts(&request, Some((&MEMORY, request.salt([&[set as u8][..]]))));
            prop_assert_eq!(screened.body().bytes(), &expected);
            let expected = plain.placeholders.replace_known_values(&expected);
            let screened = remembering.placeholders.replace_known_values_in(screened, Some(&MEMORY));
            let screened = remembering.placeholders.discard_edited_reasoning_in(&request, screened);
            let expected = plain.placeholders.discard_edited_reasoning(request.body().bytes(), &expected);
            prop_assert_eq!(screened.body().bytes(), &expected);
            prop_assert_eq!(remembering.findings, plain.findings);
        }
    }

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
