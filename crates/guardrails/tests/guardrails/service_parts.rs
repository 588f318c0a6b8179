//! A service that gets content in parts, in windows or with its structure decides as it would on the whole texts.

use crate::spec;
use crate::streams::{APIS, assemble, sizes, stream, visible};
use proptest::prelude::*;
use quorate_catalog::GuardrailSpec;
use quorate_dialect::ClientApi;
use quorate_dialect::content::ChatView;
use quorate_guardrails::Screen;
use quorate_guardrails::service::{Caller, Content, Decision, Direction, Inquiry, StreamWindows};
use serde_json::{Value, json};

/// No part of it is a finding.
const NAME: &str = "Zoë van der Berg";

fn guardrail(kind: &str) -> GuardrailSpec {
    spec(json!({"kind": kind, "bedrock_id": "g", "bedrock_version": "1", "stream_window_chars": 100}))
}

fn masked(text: &str) -> String {
    text.replace(NAME, "[NAME]")
}

/// Finds the name as each service would, and checks the service's limits.
fn serve(call: &Value) -> Value {
    let texts = |list: &str, pointer: &str| -> Option<Vec<&str>> {
        call[list].as_array()?.iter().map(|it| it.pointer(pointer)?.as_str()).collect()
    };
    if let Some(texts) = texts("texts", "") {
        json!({"action": "GUARDRAIL_INTERVENED", "texts": texts.into_iter().map(masked).collect::<Value>()})
    } else if let Some(inputs) = texts("input", "") {
        assert!(inputs.len() <= 32 && inputs.iter().all(|it| it.chars().count() <= 2_000));
        let result =
            |it: &str| json!({"flagged": it.contains(NAME), "categories": {}, "category_scores": {}});
        json!({"results": inputs.into_iter().map(result).collect::<Value>()})
    } else if let Some(texts) = texts("content", "/text/text") {
        assert!(texts.concat().encode_utf16().count() <= 25_000);
        let action = if texts.iter().any(|it| it.contains(NAME)) { "GUARDRAIL_INTERVENED" } else { "NONE" };
        let entities = json!([{"action": "ANONYMIZED", "match": NAME, "type": "NAME"}]);
        json!({"action": action, "assessments": [{"sensitiveInformationPolicy": {"piiEntities": entities}}]})
    } else {
        let text = call["text"].as_str().unwrap();
        assert!(text.chars().count() <= 1_000_000);
        let starts = text.match_indices(NAME).map(|(at, _)| text[..at].chars().count());
        starts
            .map(|at| json!({"entity_type": "NAME", "start": at, "end": at + NAME.chars().count()}))
            .collect()
    }
}

fn ask(spec: &GuardrailSpec, content: &Content, mut serve: impl FnMut(&Value) -> Value) -> (Decision, usize) {
    let (mut inquiry, mut number) = (Inquiry::new(spec, content), 0);
    while let Some(call) = inquiry.call(number, Direction::Output, &Caller::default()) {
        inquiry.read(number, serve(&call.body).to_string().as_bytes()).unwrap();
        number += 1;
    }
    let holdback = inquiry.holdback();
    (inquiry.into_verdict().decide(spec, &content.texts, &mut Screen::default()), holdback)
}

fn decide(kind: &str, texts: &[String]) -> Decision {
    ask(&guardrail(kind), &Content { texts: texts.to_vec(), ..Content::default() }, serve).0
}

/// Returns what the client gets of a stream that arrives in reads of this size.
fn windowed(
    kind: &str,
    api: ClientApi,
    (stream, size): (&[u8], usize),
    mut serve: impl FnMut(&Value) -> Value,
) -> Vec<u8> {
    let (mut windows, mut out) = (StreamWindows::new(&guardrail(kind), api).unwrap(), Vec::new());
    for read in stream.chunks(size).chain([&[][..]]) {
        let Some(window) = windows.feed(read, read.is_empty()) else { continue };
        let (decision, holdback) = ask(windows.spec(), &window, &mut serve);
        assert!(!matches!(decision, Decision::Block(_)));
        let new_texts = if let Decision::Replace(texts) = decision { texts } else { Vec::new() };
        out.extend(windows.release(&window, &new_texts, holdback));
    }
    out
}

fn windowed_reply(api: ClientApi, reply: &str, serve: impl FnMut(&Value) -> Value) -> String {
    let events = stream(api, &["a", reply, "b"].map(str::to_owned), &[20]);
    let [_, reply, _] = assemble(api, &windowed("webhook", api, (&events, 200), serve));
    reply
}

fn text() -> impl Strategy<Value = String> {
    let name = format!(" {NAME}.");
    let pieces = [
        &*name,
        "Zoë ",
        " van der ",
        "so so so so so ",
        "机密机密",
        "😀",
        "\n",
        "\"",
        "x",
        "[NAME]",
        ", and then ",
    ];
    prop::collection::vec(prop::sample::select(pieces.map(str::to_owned).to_vec()), 1..150)
        .prop_map(|it| it.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(50))]

    #[test]
    fn windows_mask_a_stream_as_its_whole_texts_would_be_masked(
        texts in [text(), text(), text()],
        api in prop::sample::select(&APIS[..]),
        kind in prop::sample::select(&["webhook", "bedrock", "presidio"][..]),
        sizes in sizes(),
        read_size in 1..2_000_usize,
    ) {
        let received = windowed(kind, api, (&stream(api, &texts, &sizes), read_size), serve);
        prop_assert_eq!(assemble(api, &received), visible(api, texts.map(|text| masked(&text))));
        prop_assert!(!str::from_utf8(&received).unwrap().contains("Berg"));
    }
}

#[test]
fn the_work_on_a_stream_is_linear_even_if_no_window_can_pass() {
    for reply in [format!("Ask {NAME} now. ").repeat(1_000), "x".repeat(25_000)] {
        let mut n_asked = 0;
        let received = windowed_reply(ClientApi::Responses, &reply, |call| {
            n_asked += call["texts"].to_string().len();
            serve(call)
        });
        assert_eq!(received, masked(&reply));
        assert!(n_asked < 7 * reply.len(), "{n_asked}");
    }
}

#[test]
fn a_webhook_can_hold_back_more_for_a_long_finding() {
    let (filler, secret) = ("word ".repeat(300), format!("BEGIN {}END", "key ".repeat(200)));
    let received = windowed_reply(ClientApi::OpenAi, &format!("{filler}{secret} {filler}"), |call| {
        let texts: Value = call["texts"].to_string().replace(&secret, "*").parse().unwrap();
        json!({"action": "NONE", "texts": texts, "stream_holdback_chars": [900, null]})
    });
    assert_eq!(received, format!("{filler}* {filler}"));
}

#[test]
fn a_late_change_to_the_context_neither_repeats_nor_drops_text() {
    let reply: String = (0..400).map(|number| format!("w{number} ")).collect();
    let received = windowed_reply(ClientApi::Responses, &reply, |call| {
        let texts: Value = call["texts"].to_string().replace("\"w1", "\"a longer word ").parse().unwrap();
        json!({"action": "NONE", "texts": texts})
    });
    assert_eq!(received, reply);
}

#[test]
fn no_finding_is_lost_at_a_cut() {
    for (filler, shift) in
        ["a ", "😀", "机密"].into_iter().flat_map(|it| (0..10).map(move |shift| (it, shift)))
    {
        let across = |cut: usize| format!("{}{NAME} {}", filler.repeat(cut / 2 - shift), filler.repeat(cut));
        // The first piece ends at one position, and the second begins at the other.
        for text in [25_000, 24_000].map(across) {
            assert_eq!(Decision::Replace(vec![masked(&text)]), decide("bedrock", &[text]));
        }
        assert_eq!(decide("openai_moderation", &[across(2_000)]), Decision::Block(None));
    }
    let text = format!("{}{NAME} ", "a ".repeat(249_997)).repeat(3);
    assert!(Decision::Replace(vec![masked(&text)]) == decide("presidio", &[text]));
}

#[test]
fn many_texts_stay_within_the_limits_of_a_call() {
    for lengths in [[1, 1], [1, 1_999], [700, 700], [999, 1_001], [30, 9_000]] {
        let mut texts: Vec<_> = (0..100).map(|number| "x".repeat(lengths[number % 2])).collect();
        assert_eq!(decide("openai_moderation", &texts), Decision::Pass);
        texts.push(NAME.to_owned());
        assert_eq!(decide("openai_moderation", &texts), Decision::Block(None));
        assert_eq!(decide("bedrock", &texts), Decision::Replace(texts.iter().map(|it| masked(it)).collect()));
    }
}

#[test]
fn a_change_to_the_structure_is_applied_or_blocks() {
    let request = json!({"tools": [{"name": "f", "description": "f"}, {"name": "g"}], "messages": [
        {"role": "user", "content": "hi"},
        {"role": "assistant", "content": [{"type": "tool_use", "name": "f", "input": {"pin": 12}}]},
    ]});
    let view = ChatView::of_request(request.to_string().as_bytes());
    let content = Content { texts: ["f", "hi", "pin", "12"].map(str::to_owned).into(), view };
    let edited = |edits: &[(&str, Value)]| {
        let echo = |call: &Value| {
            let mut response = call.clone();
            response["action"] = json!("GUARDRAIL_INTERVENED");
            edits.iter().for_each(|(pointer, new)| *response.pointer_mut(pointer).unwrap() = new.clone());
            response
        };
        ask(&guardrail("webhook"), &content, echo).0
    };
    let (arguments, message) = ("/tool_calls/0/function/arguments", "/structured_messages/0/content");
    let with_null = ("/structured_messages/0", json!({"role": "user", "content": "hi", "name": null}));
    assert_eq!(edited(&[with_null, (arguments, json!(r#"{ "pin": 12 }"#))]), Decision::Pass);
    let changes = [
        ("/tools/0/function/description", json!("d")),
        (message, json!("ho")),
        (arguments, json!(r#"{"pin":"*"}"#)),
    ];
    assert_eq!(edited(&changes), Decision::Replace(["d", "ho", "pin", "*"].map(str::to_owned).into()));
    for edits in [
        &[("/tools/0/function/name", json!("h"))][..],
        &[("/tools", json!([content.view.tools[0]]))],
        &[("/tools", json!([]))],
        &[("/structured_messages/0/role", json!("system"))],
        &[(arguments, json!("{}"))],
        &[(message, json!("ho")), ("/texts/1", json!("ha"))],
    ] {
        assert!(matches!(edited(edits), Decision::Block(_)), "{edits:?}");
    }
}
