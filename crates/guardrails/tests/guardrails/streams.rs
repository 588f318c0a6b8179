//! However a text is cut into deltas, and their events into reads, a client assembles what the whole text becomes.

use crate::{filtered, rule, screen};
use proptest::prelude::*;
use quorate_dialect::content::{Filter, StreamRewriter, rewrite_response};
use quorate_dialect::{ClientApi, StreamEncoder};
use quorate_guardrails::{Restorer, Rule};
use serde_json::{Value, json};
use std::sync::LazyLock;

pub(crate) const APIS: [ClientApi; 5] = [
    ClientApi::OpenAi,
    ClientApi::Completions,
    ClientApi::Responses,
    ClientApi::Anthropic,
    ClientApi::Gemini,
];
/// Matches, near matches, and what decides between them.
const PIECES: [&str; 49] = [
    "4111 1111 1111 1111",
    "4111111111111111",
    "4111",
    "DE89 3704 0044 0532 0130 00",
    "DE89",
    "ann@example.com",
    "zoë",
    "@",
    "example.org",
    "203.0.113.7",
    "2001:db8::1",
    "+44 20 7946 0958",
    "(415) 555-0132",
    "555 0132",
    "call ",
    "\nid,phone\n1,",
    "PASSWORD=",
    "Bearer ",
    "%40",
    "sk-",
    "aB3dE5fG7haB3dE5fG7h",
    "://",
    "u:pw",
    "-----BEGIN PRIVATE KEY-----",
    "-----END PRIVATE KEY-----",
    "red",
    " fox",
    "Ärger",
    "机密",
    "EMP-",
    "12",
    "3",
    "<a>",
    "</a>",
    "[EMAIL_1]",
    "[EMAIL_",
    "]",
    " ",
    " ",
    ".",
    "-",
    "x",
    "\n",
    "\u{a0}",
    "\\n",
    "\"",
    "😀",
    ", and a few more words, so that the start is dropped from the tail ",
    "\0",
];

const JSON_PIECES: [&str; 13] = [
    "\"",
    "\"",
    "\", \"a\": \"",
    "5551234567",
    ", \"b\": [",
    "}\n{\"c\": \"",
    r"\u00e9",
    "\"}",
    r"\d",
    r"\/",
    r"\ud83d",
    r#""{\"a\": \""#,
    r#"\\u0040b.de\"}"#,
];

static RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| {
    let patterns = [r"\bEMP-\d{2,4}\b", "(?s)<a>.*?</a>", r"^x+", r"fox\.?$", r"(?i)ä\w+|3-|3-x"];
    vec![
        rule(json!({"kind": "pii"})),
        rule(json!({"kind": "secrets"})),
        rule(json!({"kind": "words", "words": ["red", "red fox", "ärger", "机密"], "label": "word"})),
        rule(json!({"kind": "patterns", "patterns": patterns})),
        rule(json!({"kind": "patterns", "patterns": [r"\d+x"], "action": "observe"})),
    ]
});

fn text() -> impl Strategy<Value = String> {
    prop::collection::vec(prop::sample::select(&PIECES[..]), 1..16).prop_map(|pieces| pieces.concat())
}

pub(crate) fn sizes() -> impl Strategy<Value = Vec<usize>> {
    prop::collection::vec(prop_oneof![1..4_usize, 1..40_usize], 1..8)
}

fn cut<'a>(mut text: &'a str, sizes: &[usize]) -> Vec<&'a str> {
    let mut chunks = Vec::new();
    for size in sizes.iter().cycle() {
        if text.is_empty() {
            break;
        }
        let (chunk, rest) = text.split_at(text.ceil_char_boundary(*size));
        chunks.push(chunk);
        text = rest;
    }
    chunks
}

/// Returns a stream with reasoning, a reply, and a tool call whose arguments hold a text, in the client's format.
pub(crate) fn stream(api: ClientApi, [reasoning, reply, argument]: &[String; 3], sizes: &[usize]) -> Vec<u8> {
    let arguments =
        json!({"text": argument}).to_string().replace('@', r"\u0040").replace('😀', r"\ud83d\ude00");
    let call = |fields: Value| json!({"tool_calls": [fields]});
    let mut deltas = vec![json!({"role": "assistant"})];
    deltas.extend(cut(reasoning, sizes).into_iter().map(|chunk| json!({"reasoning_content": chunk})));
    deltas.extend(cut(reply, sizes).into_iter().map(|chunk| json!({"content": chunk})));
    deltas.push(call(
        json!({"index": 0, "id": "c", "type": "function", "function": {"name": "f", "arguments": ""}}),
    ));
    deltas.extend(
        cut(&arguments, sizes).into_iter().map(|it| call(json!({"index": 0, "function": {"arguments": it}}))),
    );
    let choices = deltas.into_iter().map(|delta| json!({"index": 0, "delta": delta, "finish_reason": null}));
    let choices = choices.chain([json!({"index": 0, "delta": {}, "finish_reason": "tool_calls"})]);
    let events = choices.map(|choice| json!({"id": "r", "object": "chat.completion.chunk", "created": 1, "model": "m", "choices": [choice]}));
    let chat = events.map(|event| format!("data: {event}\n\n")).collect::<String>() + "data: [DONE]\n\n";
    StreamEncoder::new(api)
        .map_or_else(|| chat.clone().into(), |mut encoder| encoder.feed(chat.as_bytes()).into())
}

fn rewrite<F: Filter>(api: ClientApi, filter: &mut F, stream: &[u8], read_size: usize) -> Vec<u8> {
    let mut rewriter = StreamRewriter::new(api);
    let mut out: Vec<u8> = stream.chunks(read_size).flat_map(|read| rewriter.feed(filter, read)).collect();
    out.extend(rewriter.close(filter));
    out
}

/// Assembles the three texts as a client does, and checks that nothing follows the end of a text.
pub(crate) fn assemble(api: ClientApi, stream: &[u8]) -> [String; 3] {
    let lines = str::from_utf8(stream).unwrap().lines().filter_map(|line| line.strip_prefix("data: "));
    let (mut texts, mut is_open) = <([String; 3], bool)>::default();
    is_open |= !matches!(api, ClientApi::Anthropic | ClientApi::Responses);
    for (number, event) in lines.filter_map(|data| serde_json::from_str::<Value>(data).ok()).enumerate() {
        let (kind, choice, candidate) =
            (event["type"].as_str().unwrap_or_default(), &event["choices"][0], &event["candidates"][0]);
        let mut deltas = vec![
            (0, choice["delta"]["reasoning_content"].clone()),
            (1, choice["delta"]["content"].clone()),
            (1, choice["text"].clone()),
            (2, choice["delta"]["tool_calls"][0]["function"]["arguments"].clone()),
        ];
        deltas.extend(
            ["thinking", "text", "partial_json"].iter().map(|name| event["delta"][name].clone()).enumerate(),
        );
        for (index, name) in
            ["reasoning_summary_text", "output_text", "function_call_arguments"].iter().enumerate()
        {
            deltas
                .extend((kind == format!("response.{name}.delta")).then(|| (index, event["delta"].clone())));
            if kind == format!("response.{name}.done") {
                assert_eq!(event[if index == 2 { "arguments" } else { "text" }], texts[index]);
            }
        }
        for part in candidate["content"]["parts"].as_array().into_iter().flatten() {
            deltas.push((usize::from(part["thought"] != true), part["text"].clone()));
            deltas.extend(part.get("functionCall").map(|call| (2, call["args"].to_string().into())));
        }
        for (index, delta) in deltas.iter().filter_map(|(index, delta)| Some((*index, delta.as_str()?))) {
            assert!(is_open || delta.is_empty(), "{event} follows the end of its text");
            texts[index].push_str(delta);
        }
        is_open |= kind == "content_block_start" || kind.ends_with(".added");
        is_open &= kind != "content_block_stop" && !kind.ends_with(".done");
        is_open &= choice["finish_reason"].is_null() && candidate["finishReason"].is_null();
        assert!(api != ClientApi::Responses || event["sequence_number"] == number);
    }
    if api != ClientApi::Completions {
        texts[2] = serde_json::from_str::<Value>(&texts[2]).unwrap()["text"].as_str().unwrap().to_owned();
    }
    texts
}

/// Legacy completions have only the reply.
pub(crate) fn visible(api: ClientApi, [reasoning, reply, argument]: [String; 3]) -> [String; 3] {
    if api == ClientApi::Completions {
        [String::new(), reply, String::new()]
    } else {
        [reasoning, reply, argument]
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn every_chunking_of_a_text_masks_and_finds_the_same(text in text(), sizes in sizes(), first in 0..5_usize, n in 1..6_usize) {
        let rules = &RULES[first..RULES.len().min(first + n)];
        let (mut whole, mut chunked, mut progress, mut out) = (screen(rules), screen(rules), Default::default(), String::new());
        cut(&text, &sizes).into_iter().for_each(|chunk| chunked.push(&mut progress, chunk, false, &mut out));
        chunked.push(&mut progress, "", true, &mut out);
        prop_assert_eq!(out, filtered(&mut whole, &text));
        prop_assert_eq!(chunked.findings.0.len(), whole.findings.0.len());
        prop_assert!(chunked.findings.0.iter().all(|finding| whole.findings.0.contains(finding)));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn every_chunking_in_every_api_masks_as_the_whole_text(
        texts in [text(), text(), text()], sizes in sizes(), api in prop::sample::select(&APIS[..]), read_size in 1..600_usize,
    ) {
        let rewritten = rewrite(api, &mut screen(&RULES), &stream(api, &texts, &sizes), read_size);
        let mut expected = texts.each_ref().map(|text| filtered(&mut screen(&RULES), text));
        // The detectors also see the name of an argument.
        let (mut whole, mut argument) = (screen(&RULES), String::new());
        let mut named = whole.begin_value("text");
        whole.push(&mut named, &texts[2], true, &mut argument);
        expected[2] = argument;
        prop_assert_eq!(assemble(api, &rewritten), visible(api, expected));
    }

    #[test]
    fn every_chunking_of_a_reply_that_begins_like_json_masks_the_same(
        parts in prop::collection::vec((prop::sample::select(&JSON_PIECES[..]), prop::option::of(text())), 1..6),
        sizes in sizes(), api in prop::sample::select(&APIS[..]),
    ) {
        let parts = parts.into_iter().map(|(piece, text)| piece.to_owned() + &text.unwrap_or_default());
        let texts = ["a".to_owned(), r#"{"phone": "#.to_owned() + &parts.collect::<String>(), "a".to_owned()];
        let streamed = |rules: &[Rule]| assemble(api, &rewrite(api, &mut screen(rules), &stream(api, &texts, &sizes), 512));
        let buffered = rewrite_response(&json!({"content": texts[1]}).to_string().into(), &mut screen(&RULES)).unwrap();
        prop_assert_eq!(json!({"content": streamed(&RULES)[1]}), serde_json::from_slice::<Value>(&buffered).unwrap());
        let never_completed = rule(json!({"kind": "words", "words": ["é never", "red never"]}));
        prop_assert_eq!(&streamed(&[never_completed])[1], &texts[1]);
    }

    #[test]
    fn every_chunking_in_every_api_restores_the_original(
        texts in [text(), text(), text()], sizes in sizes(), api in prop::sample::select(&APIS[..]),
    ) {
        let action = quorate_catalog::GuardrailAction::Pseudonymize;
        let rules = RULES.iter().map(|rule| Rule { action, ..rule.clone() }).collect();
        let placeholders = quorate_guardrails::Placeholders::for_request(texts.concat().as_bytes());
        let mut screen = quorate_guardrails::Screen::new(rules, placeholders);
        let sent = texts.each_ref().map(|text| filtered(&mut screen, text));
        let restored = rewrite(api, &mut Restorer(&screen.placeholders), &stream(api, &sent, &sizes), 512);
        prop_assert_eq!(assemble(api, &restored), visible(api, texts));
    }
}

#[test]
fn a_long_undecided_tail_is_still_masked_exactly() {
    let text = format!("before <a>{}</a> after ann@example.com", "filler ".repeat(2_000));
    let (mut screen, mut progress, mut out) = (screen(&RULES), Default::default(), String::new());
    cut(&text, &[5]).into_iter().for_each(|chunk| screen.push(&mut progress, chunk, false, &mut out));
    screen.push(&mut progress, "", true, &mut out);
    assert_eq!(out, "before [REDACTED] after [EMAIL]");
}
