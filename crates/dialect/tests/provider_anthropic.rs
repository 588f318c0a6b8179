//! Tests of Anthropic as a provider: encoded requests, decoded responses, and streams split at any byte.

use bytes::Bytes;
use expect_test::{Expect, expect, expect_file};
use quorate_dialect::chat::{StreamEnd, StreamReader, UsageChunk, read_response};
use quorate_dialect::{BodyFormat, Dialect, Operation, StreamDecoder, Untranslatable};
use quorate_domain::Tokens;

const CREATED: u64 = 1_700_000_000;

const STREAMS: &[(&str, &[u8])] = &[
    ("text", include_bytes!("golden/anthropic/text.sse")),
    ("thoughts_and_tools", include_bytes!("golden/anthropic/thoughts_and_tools.sse")),
    ("error_inside", include_bytes!("golden/anthropic/error_inside.sse")),
    ("cut", include_bytes!("golden/anthropic/cut.sse")),
    ("kinds_of_tomorrow", include_bytes!("golden/anthropic/kinds_of_tomorrow.sse")),
];

fn translated<'a>(fragments: impl IntoIterator<Item = &'a [u8]>) -> Bytes {
    let mut decoder = StreamDecoder::new(Dialect::Anthropic, BodyFormat::OpenAis, CREATED)
        .expect("there is much to translate");
    let actual = fragments.into_iter().map(|chunk| decoder.feed(chunk).expect("events are short"));
    actual.collect::<Vec<_>>().concat().into()
}

fn check_request(fields: &str, expected: &Expect) {
    let body = Bytes::from(format!(r#"{{"model":"claude-x","max_tokens":64,{fields}}}"#));
    let actual = match Dialect::Anthropic.encode_request(Operation::Chat, &body) {
        Ok(translation) => {
            format!("{}\nignored: {:?}\n", String::from_utf8_lossy(&translation.body), translation.ignored)
        }
        Err(refused) => format!("{refused}\n"),
    };
    expected.assert_eq(&actual);
}

#[test]
fn system_messages_are_separated_and_empty_texts_omitted() {
    check_request(
        r#""messages":[{"role":"system","content":"Be brief."},{"role":"user","content":[{"type":"text","text":""},
            {"type":"text","text":"Hi","cache_control":{"type":"ephemeral"}}]}],"temperature":1.7,"stop":"END","stream":true"#,
        &expect![[r#"
            {"model":"claude-x","max_tokens":64,"system":[{"type":"text","text":"Be brief."}],"messages":[{"role":"user","content":[{"type":"text","text":"Hi","cache_control":{"type":"ephemeral"}}]}],"stop_sequences":["END"],"temperature":1.0,"stream":true}
            ignored: []
        "#]],
    );
}

#[test]
fn tool_results_are_merged_into_one_user_turn() {
    check_request(
        r#""messages":[{"role":"user","content":"Weather?"},
            {"role":"assistant","content":null,"thinking_blocks":[{"type":"thinking","thinking":"Hm","signature":"S"}],
             "tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"city\":\"Paris\"}"}},
                           {"id":"b","type":"function","function":{"name":"now","arguments":""}}]},
            {"role":"tool","tool_call_id":"a","content":"rain"},{"role":"tool","tool_call_id":"b","content":[{"type":"text","text":"noon"}]},
            {"role":"user","content":"So?"}],
           "tools":[{"type":"function","function":{"name":"w","description":"d","parameters":{"z":1,"a":2}}},{"type":"function","function":{"name":"now"}}],
           "tool_choice":"required","parallel_tool_calls":false"#,
        &expect![[r#"
            {"model":"claude-x","max_tokens":64,"messages":[{"role":"user","content":[{"type":"text","text":"Weather?"}]},{"role":"assistant","content":[{"type":"thinking","thinking":"Hm","signature":"S"},{"type":"tool_use","id":"a","name":"w","input":{"city":"Paris"}},{"type":"tool_use","id":"b","name":"now","input":{}}]},{"role":"user","content":[{"type":"tool_result","tool_use_id":"a","content":[{"type":"text","text":"rain"}]},{"type":"tool_result","tool_use_id":"b","content":[{"type":"text","text":"noon"}]},{"type":"text","text":"So?"}]}],"tools":[{"name":"w","description":"d","input_schema":{"z":1,"a":2,"type":"object","properties":{}}},{"name":"now","input_schema":{"type":"object","properties":{}}}],"tool_choice":{"type":"any","disable_parallel_tool_use":true},"stream":false}
            ignored: []
        "#]],
    );
}

#[test]
fn images_and_files_are_sent_inline_or_by_reference() {
    check_request(
        r#""messages":[{"role":"user","content":[
            {"type":"image_url","image_url":{"url":"data:image/png;base64,aGk=","detail":"low"}},
            {"type":"image_url","image_url":{"url":"https:\/\/a\/b.png"}},
            {"type":"file","file":{"filename":"a.pdf","file_data":"data:application/pdf;base64,aGk="}}]}]"#,
        &expect![[r#"
            {"model":"claude-x","max_tokens":64,"messages":[{"role":"user","content":[{"type":"image","source":{"type":"base64","media_type":"image/png","data":"aGk="}},{"type":"image","source":{"type":"url","url":"https://a/b.png"}},{"type":"document","source":{"type":"base64","media_type":"application/pdf","data":"aGk="},"title":"a.pdf"}]}],"stream":false}
            ignored: ["messages.content.image_url.detail"]
        "#]],
    );
}

#[test]
fn schemas_keep_their_order_and_ignored_fields_are_reported() {
    check_request(
        r#""messages":[{"role":"user","content":"x"}],"seed":7,"logit_bias":null,"frequency_penalty":0.5,"service_tier":"auto",
           "reasoning_effort":"high","safety_identifier":"ann","user":"old",
           "response_format":{"type":"json_schema","json_schema":{"name":"n","schema":{"z":1,"a":2}}}"#,
        &expect![[r#"
            {"model":"claude-x","max_tokens":64,"messages":[{"role":"user","content":[{"type":"text","text":"x"}]}],"thinking":{"type":"adaptive","display":"summarized"},"output_config":{"effort":"high","format":{"type":"json_schema","schema":{"z":1,"a":2}}},"metadata":{"user_id":"ann"},"stream":false}
            ignored: ["frequency_penalty", "seed"]
        "#]],
    );
    check_request(
        r#""messages":[{"role":"user","content":"x"}],"response_format":{"type":"json_object"},"thinking":{"type":"enabled","budget_tokens":32}"#,
        &expect![[r#"
            {"model":"claude-x","max_tokens":64,"messages":[{"role":"user","content":[{"type":"text","text":"x"}]}],"stream":false}
            ignored: ["response_format", "thinking"]
        "#]],
    );
}

#[test]
fn unsupported_fields_that_affect_the_response_are_rejected_by_name() {
    let refused = |fields: &str| {
        let body = Bytes::from(format!(r#"{{"model":"m","max_tokens":1,{fields}}}"#));
        Dialect::Anthropic
            .encode_request(Operation::Chat, &body)
            .expect_err("it has no such thing")
            .to_string()
    };
    let message = |part: &str| refused(&format!(r#""messages":[{{"role":"user","content":[{part}]}}]"#));
    for (actual, field) in [
        (refused(r#""messages":[],"n":2"#), "n"),
        (refused(r#""messages":[],"logprobs":true"#), "logprobs"),
        (refused(r#""messages":[],"functions":[{"name":"f"}]"#), "functions"),
        (refused(r#""messages":[],"tools":[{"type":"custom","custom":{"name":"f"}}]"#), "tools"),
        (
            message(r#"{"type":"input_audio","input_audio":{"data":"aGk=","format":"wav"}}"#),
            "messages.content.input_audio",
        ),
        (message(r#"{"type":"hologram"}"#), "messages.content"),
    ] {
        assert_eq!(actual, format!("the provider has nothing like '{field}'"));
    }
    assert_eq!(
        Dialect::Anthropic.encode_request(Operation::Embeddings, &Bytes::new()),
        Err(Untranslatable::Unsupported { field: "embeddings" })
    );
}

#[test]
fn recorded_streams_are_translated_as_expected() {
    for (name, stream) in STREAMS {
        let actual = translated([*stream]);
        expect_file![format!("golden/anthropic/{name}.expected")]
            .assert_eq(&String::from_utf8_lossy(&actual));
    }
}

#[test]
fn decoding_is_independent_of_chunk_boundaries() {
    for (name, stream) in STREAMS {
        let whole = translated([*stream]);
        for at in 0..stream.len() {
            assert_eq!(translated([&stream[..at], &stream[at..]]), whole, "{name} cut at {at}");
        }
        assert_eq!(translated(stream.chunks(1)), whole, "{name} byte by byte");
    }
}

#[test]
fn the_stream_reader_accepts_decoded_streams() {
    let read = |name: &str| {
        let (_, stream) = STREAMS.iter().find(|(other, _)| *other == name).expect("a stream");
        let mut reader = StreamReader::new(UsageChunk::Hide, 1, 4_096);
        reader.feed(&translated([*stream])).expect("events are short");
        reader.close();
        (reader.end(), reader.progress().usage.found(), reader.progress().error.clone())
    };
    let (end, usage, _) = read("text");
    let usage = usage.expect("it was said");
    assert_eq!(end, StreamEnd::Done);
    assert_eq!(
        [usage.prompt, usage.cached, usage.written, usage.completion].map(Tokens::get),
        [1_120, 1_000, 100, 7]
    );
    let (end, usage, _) = read("thoughts_and_tools");
    assert_eq!((end, usage.map(|usage| usage.total())), (StreamEnd::Done, Some(Tokens::new(389))));
    let (end, usage, error) = read("error_inside");
    assert_eq!((end, usage), (StreamEnd::Failed, None));
    assert_eq!(error.map(|error| error.message).as_deref(), Some("Overloaded"));
    assert_eq!(read("cut").0, StreamEnd::Cut);
}

#[test]
fn a_buffered_response_keeps_the_state_for_the_next_request() {
    let body = br#"{"id":"msg_1","type":"message","role":"assistant","model":"claude-x","content":[
        {"type":"thinking","thinking":"Hm","signature":"S"},{"type":"text","text":"It "},{"type":"text","text":"rains."},
        {"type":"tool_use","id":"a","name":"w","input":{"z":1,"a":2}}],
        "stop_reason":"tool_use","usage":{"input_tokens":10,"cache_read_input_tokens":5,"output_tokens":4}}"#;
    let response = Dialect::Anthropic.decode_response(Bytes::from_static(body), BodyFormat::OpenAis, CREATED);
    assert_eq!(read_response(&response).usage.found().expect("it was said").total(), Tokens::new(19));
    expect![[r#"{"id":"msg_1","object":"chat.completion","created":1700000000,"model":"claude-x","choices":[{"index":0,"message":{"role":"assistant","content":"It rains.","reasoning_content":"Hm","thinking_blocks":[{"type":"thinking","thinking":"Hm","signature":"S"}],"tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\":1,\"a\":2}"}}]},"finish_reason":"tool_calls"}],"usage":{"prompt_tokens":15,"completion_tokens":4,"total_tokens":19,"prompt_tokens_details":{"cached_tokens":5,"cache_write_tokens":0}}}"#]].assert_eq(&String::from_utf8_lossy(&response));
}

#[test]
fn errors_are_translated_and_other_bodies_are_unchanged() {
    let error_body = |body: &'static str| {
        Dialect::Anthropic.decode_error(400, Bytes::from_static(body.as_bytes()), BodyFormat::OpenAis)
    };
    let translation = error_body(
        r#"{"type":"error","error":{"type":"rate_limit_error","message":"Slow down"},"request_id":"r"}"#,
    );
    assert_eq!(
        translation,
        r#"{"error":{"message":"Slow down","type":"rate_limit_exceeded","param":null,"code":"rate_limit_error"}}"#
    );
    assert_eq!(error_body("<html>"), "<html>");
}
