//! Tests that turns are recognised, against a provider that bills a token for each byte of text.

use super::*;
use crate::UrlParams;
use proptest::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The usage of earlier turns, by their digests.
#[derive(Default)]
struct Turns(BTreeMap<[u8; 32], u64>);

impl Turns {
    /// Returns the request's bound by an earlier turn, and remembers its bill.
    fn send(&mut self, api: ClientApi, body: &Value, billed: u64) -> Option<u64> {
        let (request, _) = api.decode_request(&body.to_string().into(), &UrlParams::default()).unwrap();
        let conversation = Conversation::of(&request)?;
        let digests = conversation.digests();
        let known = digests.iter().rev().find_map(|(part, digest)| Some((*part, *self.0.get(digest)?)));
        self.0.insert(digests.last()?.1, billed);
        let (part, tokens) = known?;
        Some(tokens + conversation.added_to(part, &ModelBounds::default())?.get())
    }
}

/// Writes a request as Claude Code does: with a new billing line, and a cache mark on the last message.
fn agent_request(number: usize, system: &str, texts: &[String]) -> Value {
    let message = |(at, text): (usize, &String)| {
        let marked = json!([{"type": "text", "text": text, "cache_control": {"type": "ephemeral"}}]);
        let role = ["user", "assistant"][at % 2];
        json!({"role": role, "content": if at + 1 == texts.len() { marked } else { json!(text) }})
    };
    let system = [format!("x-anthropic-billing-header: {number}"), system.to_owned()];
    let messages: Vec<_> = texts.iter().enumerate().map(message).collect();
    let system = system.map(|text| json!({"type": "text", "text": text}));
    json!({"model": "m", "max_tokens": number + 1, "system": system, "messages": messages})
}

#[test]
fn a_turn_that_adds_content_of_unknown_size_has_no_such_bound() {
    let first = agent_request(0, "", &["Hello".to_owned()]);
    for (block, has_bound) in [
        (json!({"type": "text", "text": "More"}), true),
        (
            json!({"type": "tool_result", "tool_use_id": "a", "content": [{"type": "tool_reference", "tool_name": "t"}]}),
            false,
        ),
        (json!({"type": "image", "source": {"type": "url", "url": "https://example.com/a.png"}}), false),
        (
            json!({"type": "document", "source": {"type": "base64", "media_type": "application/pdf", "data": "AAAA"}}),
            false,
        ),
        (json!({"type": "novel"}), false),
    ] {
        let (mut turns, mut next) = (Turns::default(), first.clone());
        turns.send(ClientApi::Anthropic, &first, 5);
        next["messages"].as_array_mut().unwrap().push(json!({"role": "user", "content": [block]}));
        assert_eq!(turns.send(ClientApi::Anthropic, &next, 9).is_some(), has_bound, "{block}");
    }
}

#[test]
fn the_usage_of_a_trimmed_prefill_does_not_bound_the_next_turn() {
    let (mut turns, texts) = (Turns::default(), ["Hello", &"a \t".repeat(999), "More"].map(str::to_owned));
    turns.send(ClientApi::Anthropic, &agent_request(0, "", &texts[..2]), 6);
    assert_eq!(turns.send(ClientApi::Anthropic, &agent_request(1, "", &texts), 3_006), None);
}

proptest! {
    #[test]
    fn the_bound_covers_the_bill_whatever_is_edited_and_is_tight_where_nothing_is(
        steps in prop::collection::vec((0..7_u8, any::<usize>(), 1..5_000_usize), 1..20),
    ) {
        let (mut turns, mut system, mut texts) = (Turns::default(), String::new(), vec!["Hello".to_owned()]);
        turns.send(ClientApi::Anthropic, &agent_request(99, &system, &texts), 5);
        for (number, (action, at, length)) in steps.into_iter().enumerate() {
            let (text, at) = ("x".repeat(length), at % texts.len());
            match action {
                0 => system = text,
                1 => texts[at] = text,
                2 => texts.truncate(at | 1),
                _ => texts.extend(["Yes".to_owned(), text]),
            }
            let billed = (system.len() + texts.concat().len()) as u64;
            let bound = turns.send(ClientApi::Anthropic, &agent_request(number, &system, &texts), billed);
            prop_assert!(bound.is_none_or(|bound| bound >= billed), "{bound:?} for {billed}");
            prop_assert!(action < 3 || bound.is_some_and(|bound| bound < billed + 700), "{bound:?} for {billed}");
        }
    }
}
