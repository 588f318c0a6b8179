//! Tests of Responses API clients: decoded requests and encoded responses.

#![expect(clippy::unwrap_used, reason = "a test that finds something else has failed")]

use bytes::Bytes;
use expect_test::{Expect, expect, expect_file};
use quorate_dialect::chat::{
    ModelBounds, OutputLimitField, Rewrite, StreamReader, Unbounded, UsageChunk, UsageCoverage,
};
use quorate_dialect::{
    BodyFormat, ClientApi, Dialect, StreamDecoder, StreamEncoder, Untranslatable, UpstreamBody, UrlParams,
};
use quorate_domain::Tokens;

const STREAMS: &[(&str, &[u8])] = &[
    ("thoughts_text_tools", include_bytes!("golden/surface/thoughts_text_tools.sse")),
    ("calls_without_numbers", include_bytes!("golden/surface/calls_without_numbers.sse")),
    ("plain", include_bytes!("golden/openai/plain.sse")),
    ("error_inside", include_bytes!("golden/openai/error_inside.sse")),
    ("keep_alive_comments", include_bytes!("golden/openai/keep_alive_comments.sse")),
];

fn upstream_body_for(fields: &str) -> Result<UpstreamBody, Untranslatable> {
    let body = Bytes::from(format!(r#"{{"model":"m",{fields}}}"#));
    let (internal, native) =
        ClientApi::Responses.decode_request(&body, &UrlParams::default()).expect("it is a request");
    let changes = Rewrite { model: Some("big"), ..Rewrite::default() };
    let field = OutputLimitField::MaxCompletionTokens;
    native.expect("it is none of chat completions").upstream_body(Dialect::OpenAi, &internal, &changes, field)
}

fn check(fields: &str, expected: &Expect) {
    let encoded = match upstream_body_for(fields) {
        Ok(upstream) => {
            format!("{}\nignored: {:?}", String::from_utf8_lossy(&upstream.body), upstream.ignored)
        }
        Err(refused) => refused.to_string(),
    };
    expected.assert_eq(&format!("{encoded}\n"));
}

#[test]
fn the_input_may_be_a_string() {
    check(
        r#""input":"Hi","instructions":"Be brief.","max_output_tokens":9,"stream":true,"store":true,"reasoning":{"effort":"low","summary":"auto"},
           "text":{"format":{"type":"text"},"verbosity":"low"},"temperature":0.2,"include":["reasoning.encrypted_content"]"#,
        &expect![[r#"
            {"model":"big","max_completion_tokens":9,"messages":[{"role":"system","content":"Be brief."},{"role":"user","content":"Hi"}],"reasoning_effort":"low","temperature":0.2,"verbosity":"low","stream":true,"stream_options":{"include_usage":true}}
            ignored: ["store"]
        "#]],
    );
}

#[test]
fn items_become_messages_and_calls_join_the_preceding_message() {
    check(
        r#""input":[{"role":"developer","content":"Be brief."},{"role":"user","content":[{"type":"input_text","text":"Weather?"},
            {"type":"input_image","image_url":"https://a/b.png","detail":"low"},{"type":"input_file","filename":"a.pdf","file_data":"data:application/pdf;base64,aGk="}]},
            {"type":"reasoning","id":"rs_1","summary":[],"encrypted_content":"x"},
            {"type":"message","id":"msg_1","role":"assistant","status":"completed","content":[{"type":"output_text","text":"Let me see.","annotations":[]}]},
            {"type":"function_call","id":"fc_1","call_id":"a","name":"w","arguments":"{\"city\":\"Rome\"}","status":"completed"},
            {"type":"function_call","call_id":"b","name":"now","arguments":"{}"},
            {"type":"function_call_output","call_id":"a","output":"rain"},{"type":"function_call_output","call_id":"b","output":[{"type":"input_text","text":"noon"}]}],
           "tools":[{"type":"function","name":"w","description":"d","parameters":{"z":1,"a":2},"strict":true}],
           "tool_choice":{"type":"function","name":"w"},"parallel_tool_calls":false"#,
        &expect![[r#"
            {"model":"big","messages":[{"role":"system","content":"Be brief."},{"role":"user","content":[{"type":"text","text":"Weather?"},{"type":"image_url","image_url":{"url":"https://a/b.png","detail":"low"}},{"type":"file","file":{"filename":"a.pdf","file_data":"data:application/pdf;base64,aGk="}}]},{"role":"assistant","content":"Let me see.","tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"city\":\"Rome\"}"}},{"id":"b","type":"function","function":{"name":"now","arguments":"{}"}}]},{"role":"tool","content":"rain","tool_call_id":"a"},{"role":"tool","content":"noon","tool_call_id":"b"}],"tools":[{"type":"function","function":{"name":"w","description":"d","parameters":{"z":1,"a":2,"type":"object","properties":{}},"strict":true}}],"tool_choice":{"type":"function","function":{"name":"w"}},"parallel_tool_calls":false,"stream":false}
            ignored: ["input.reasoning"]
        "#]],
    );
}

#[test]
fn the_tools_that_a_hosted_item_lists_are_not_offered() {
    check(
        r#""input":[{"type":"mcp_list_tools","server_label":"s","tools":[{"name":"a","input_schema":{}}]},
            {"type":"reasoning","tools":[{"type":"custom","name":"b"}]},{"role":"user","content":"Hi"}]"#,
        &expect![[r#"
            {"model":"big","messages":[{"role":"user","content":"Hi"}],"stream":false}
            ignored: ["input.mcp_list_tools", "input.reasoning"]
        "#]],
    );
}

#[test]
fn a_response_schema_is_translated() {
    check(
        r#""input":"Hi","text":{"format":{"type":"json_schema","name":"n","strict":true,"schema":{"type":"object"}}}"#,
        &expect![[r#"
            {"model":"big","messages":[{"role":"user","content":"Hi"}],"response_format":{"type":"json_schema","json_schema":{"name":"n","strict":true,"schema":{"type":"object"}}},"stream":false}
            ignored: []
        "#]],
    );
    check(
        r#""input":"Hi","text":{"format":{"type":"json_object"}}"#,
        &expect![[r#"
        {"model":"big","messages":[{"role":"user","content":"Hi"}],"response_format":{"type":"json_object"},"stream":false}
        ignored: []
    "#]],
    );
}

#[test]
fn responses_only_features_are_rejected_elsewhere_and_not_bounded_by_bytes() {
    for fields in [
        r#""input":"Hi","conversation":"conv_1""#,
        r#""input":"Hi","tools":[{"type":"web_search"}]"#,
        r#""input":[{"type":"item_reference","id":"msg_1"}]"#,
    ] {
        assert!(matches!(upstream_body_for(fields), Err(Untranslatable::Unsupported { .. })), "{fields}");
        let (internal, _) = ClientApi::Responses
            .decode_request(&Bytes::from(format!(r#"{{"model":"m",{fields}}}"#)), &UrlParams::default())
            .unwrap();
        let bound = internal.prompt_bound(&ModelBounds::default());
        assert!(
            matches!(bound, Err(Unbounded::UnlimitedCalls | Unbounded::UnknownPart)),
            "{fields}: {bound:?}"
        );
    }
    let refused = ClientApi::Responses
        .decode_request(&Bytes::from_static(br#"{"model":"m"}"#), &UrlParams::default())
        .unwrap_err();
    assert_eq!(refused.param(), Some("input"));
}

/// Builds the request for a provider that supports the Responses API natively.
fn native_body_and_bound(fields: &str, limit: Option<u64>) -> (String, Result<u64, Unbounded>) {
    let body = Bytes::from(format!(r#"{{"model":"m",{fields}}}"#));
    let (mut internal, native) = ClientApi::Responses.decode_request(&body, &UrlParams::default()).unwrap();
    let mut native = native.unwrap();
    native.set_has_responses_api(true);
    internal.set_target_dialect(Dialect::OpenAi, native.native_len(Dialect::OpenAi));
    let field = OutputLimitField::MaxTokens;
    let output_limit = limit.map(|limit| (field, Tokens::new(limit)));
    let changes = Rewrite { model: Some("big"), output_limit, ..Rewrite::default() };
    let upstream = native.upstream_body(Dialect::OpenAi, &internal, &changes, field).unwrap();
    assert_eq!(upstream.own_path.as_deref(), Some("responses"));
    let bounds = ModelBounds { context: Tokens::new(100_000), ..ModelBounds::default() };
    let bound = internal.prompt_bound(&bounds).map(Tokens::get);
    (String::from_utf8(upstream.body.to_vec()).unwrap(), bound)
}

#[test]
fn a_responses_provider_gets_the_native_body() {
    let client_fields = r#""input":"Hi","store" : true,"x":1e0"#;
    let (encoded, bound) = native_body_and_bound(client_fields, None);
    assert_eq!(encoded, format!(r#"{{"model":"big",{client_fields}}}"#));
    assert!(bound.unwrap() < 200, "an unknown field costs its bytes");
    assert!(native_body_and_bound(r#""input":"Hi","store":true"#, None).1.unwrap() < 200);
    assert_eq!(
        native_body_and_bound(client_fields, Some(9)).0,
        format!(r#"{{"max_output_tokens":9,"model":"big",{client_fields}}}"#)
    );
    let limited = native_body_and_bound(r#""input":"Hi","max_output_tokens":99"#, Some(9)).0;
    assert_eq!(limited, r#"{"model":"big","input":"Hi","max_output_tokens":9}"#);
}

#[test]
fn stored_context_is_bounded_by_the_context_window() {
    for fields in [
        r#""input":"Hi","previous_response_id":"resp_1""#,
        r#""input":[{"role":"user","content":"Hi"},{"type":"reasoning","id":"rs_1","summary":[]}]"#,
    ] {
        assert!((100_000..100_100).contains(&native_body_and_bound(fields, None).1.unwrap()), "{fields}");
    }
    let refused = upstream_body_for(r#""input":"Hi","previous_response_id":"resp_1""#).unwrap_err();
    assert_eq!(refused, Untranslatable::Unsupported { field: "previous_response_id" });
    assert_eq!(upstream_body_for(r#""input":"Hi","background":true"#).unwrap_err().field(), "background");
}

#[test]
fn a_native_stream_passes_through_and_its_usage_is_read() {
    let stream = "event: response.created\ndata: {\"type\":\"response.created\",\"response\":{\"id\":\"resp_1\"}}\n\n\
        event: response.output_text.delta\ndata: {\"type\":\"response.output_text.delta\",\"delta\":\"Hi\"}\n\n\
        event: response.completed\ndata: {\"type\":\"response.completed\",\"response\":{\"usage\":{\"input_tokens\":3,\"output_tokens\":1}}}\n\n";
    let mut decoder = StreamDecoder::new(Dialect::OpenAi, BodyFormat::Providers, 0).unwrap();
    let internal = decoder.feed(stream.as_bytes()).unwrap();
    let mut reader = StreamReader::new(UsageChunk::Hide, 1, 1 << 20);
    let relayed = reader.feed(&internal).unwrap();
    let seen = reader.progress();
    assert_eq!(
        (seen.usage.found().unwrap().total(), seen.done, seen.usage_covers),
        (Tokens::new(4), true, UsageCoverage::All)
    );
    for client_api in [ClientApi::Responses, ClientApi::OpenAiEvents] {
        let mut encoder = StreamEncoder::new(client_api).unwrap();
        let encoded = [encoder.feed(&relayed.forward), encoder.feed(&relayed.last)].concat();
        assert_eq!(String::from_utf8(encoded).unwrap(), stream, "{client_api:?}");
    }
}

#[test]
fn streams_are_encoded_at_any_split() {
    let encode_stream = |chunks: &[&[u8]]| {
        let mut encoder = StreamEncoder::new(ClientApi::Responses).expect("there is much to tell");
        chunks.iter().map(|chunk| encoder.feed(chunk)).collect::<Vec<_>>().concat()
    };
    for (name, stream) in STREAMS {
        let whole = encode_stream(&[stream]);
        expect_file![format!("golden/surface/{name}.responses")].assert_eq(&String::from_utf8_lossy(&whole));
        for at in 0..stream.len() {
            assert_eq!(encode_stream(&[&stream[..at], &stream[at..]]), whole, "{name} cut at {at}");
        }
    }
}

#[test]
fn a_buffered_response_is_encoded_and_an_error_is_unchanged() {
    let encode_response = |status, body: &'static str| {
        let encoded = ClientApi::Responses.encode_response(status, Bytes::from_static(body.as_bytes()));
        String::from_utf8(encoded.to_vec()).unwrap()
    };
    expect![[r#"{"id":"c","object":"response","created_at":7,"status":"incomplete","error":null,"incomplete_details":{"reason":"max_output_tokens"},"model":"m","output":[{"type":"reasoning","id":"rs_c","summary":[{"type":"summary_text","text":"Hm"}],"status":"incomplete"},{"type":"message","id":"msg_c","role":"assistant","content":[{"type":"output_text","text":"It rains.","annotations":[]}],"status":"incomplete"},{"type":"function_call","id":"fc_a","call_id":"a","name":"w","arguments":"{}","status":"incomplete"}],"usage":{"input_tokens":9,"input_tokens_details":{"cached_tokens":0},"output_tokens":4,"output_tokens_details":{"reasoning_tokens":1},"total_tokens":13},"tools":[],"tool_choice":"auto","parallel_tool_calls":true,"metadata":null,"store":false}"#]].assert_eq(&encode_response(
        200,
        r#"{"id":"c","created":7,"model":"m","choices":[{"message":{"role":"assistant","reasoning":"Hm","content":"It rains.","tool_calls":[
            {"id":"a","type":"function","function":{"name":"w","arguments":"{}"}}]},"finish_reason":"length"}],
            "usage":{"prompt_tokens":9,"completion_tokens":4,"completion_tokens_details":{"reasoning_tokens":1}}}"#,
    ));
    let rejection = r#"{"error":{"message":"No.","type":"server_error","param":null,"code":"why"}}"#;
    assert_eq!(encode_response(503, rejection), rejection);
}
