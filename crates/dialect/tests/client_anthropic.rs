//! Tests of Messages API clients: decoded requests and encoded responses, for any provider.

use bytes::Bytes;
use expect_test::{Expect, expect, expect_file};
use quorate_dialect::chat::{
    ChunkHead, MediaBounds, ModelBounds, OutputLimitField, Rewrite, StreamReader, Unbounded, UsageChunk,
    length_event,
};
use quorate_dialect::{
    BodyFormat, ClientApi, Dialect, NativeRequest, StreamDecoder, StreamEncoder, Untranslatable,
    UpstreamBody, UrlParams,
};
use quorate_domain::Tokens;

const OPENAIS: &[(&str, &[u8])] = &[
    ("thoughts_text_tools", include_bytes!("golden/surface/thoughts_text_tools.sse")),
    ("calls_without_numbers", include_bytes!("golden/surface/calls_without_numbers.sse")),
    ("plain", include_bytes!("golden/openai/plain.sse")),
    ("error_inside", include_bytes!("golden/openai/error_inside.sse")),
    ("keep_alive_comments", include_bytes!("golden/openai/keep_alive_comments.sse")),
    ("multi_line_data", include_bytes!("golden/openai/multi_line_data.sse")),
    ("usage_with_last_choice", include_bytes!("golden/openai/usage_with_last_choice.sse")),
];

const ANTHROPICS: &[(&str, &[u8])] = &[
    ("text", include_bytes!("golden/anthropic/text.sse")),
    ("thoughts_and_tools", include_bytes!("golden/anthropic/thoughts_and_tools.sse")),
    ("error_inside", include_bytes!("golden/anthropic/error_inside.sse")),
    ("kinds_of_tomorrow", include_bytes!("golden/anthropic/kinds_of_tomorrow.sse")),
];

fn encode_stream<'a>(chunks: impl IntoIterator<Item = &'a [u8]>) -> Bytes {
    let mut encoder = StreamEncoder::new(ClientApi::Anthropic).expect("there is much to tell");
    chunks.into_iter().map(|chunk| encoder.feed(chunk)).collect::<Vec<_>>().concat().into()
}

fn decode_fields(fields: &str) -> (Bytes, NativeRequest) {
    let body = Bytes::from(format!(r#"{{"model":"m","max_tokens":64,{fields}}}"#));
    let (internal, native) =
        ClientApi::Anthropic.decode_request(&body, &UrlParams::default()).expect("it is a request");
    (internal.body().clone(), native.expect("it is not in OpenAI's dialect"))
}

fn upstream_body_for(fields: &str, dialect: Dialect) -> Result<UpstreamBody, Untranslatable> {
    let body = Bytes::from(format!(r#"{{"model":"m","max_tokens":64,{fields}}}"#));
    let (internal, native) =
        ClientApi::Anthropic.decode_request(&body, &UrlParams::default()).expect("it is a request");
    let field = OutputLimitField::MaxCompletionTokens;
    let output_limit = Some((field, Tokens::new(9)));
    let changes = Rewrite { model: Some("big"), output_limit, include_usage: true };
    native.expect("it is not in OpenAI's dialect").upstream_body(dialect, &internal, &changes, field)
}

fn check(fields: &str, expected: &Expect) {
    let (internal, _) = decode_fields(fields);
    let openai_body = match upstream_body_for(fields, Dialect::OpenAi) {
        Ok(upstream) => {
            format!("{}\nignored: {:?}", String::from_utf8_lossy(&upstream.body), upstream.ignored)
        }
        Err(refused) => refused.to_string(),
    };
    expected.assert_eq(&format!("{}\n{openai_body}\n", String::from_utf8_lossy(&internal)));
}

#[test]
fn text_and_hints_are_decoded_and_openai_gets_the_supported_fields() {
    check(
        r#""system":[{"type":"text","text":"Be brief.","cache_control":{"type":"ephemeral"}}],"stream":true,
           "messages":[{"role":"user","content":"Hi"}],"top_k":5,"temperature":0.5,"stop_sequences":["END"],
           "thinking":{"type":"adaptive"},"output_config":{"effort":"low"},"metadata":{"user_id":"ann"}"#,
        &expect![[r#"
            {"model":"m","max_tokens":64,"messages":[{"role":"system","content":[{"type":"text","text":"Be brief.","cache_control":{"type":"ephemeral"}}]},{"role":"user","content":"Hi"}],"user":"ann","thinking":{"type":"adaptive"},"reasoning_effort":"low","stop":["END"],"temperature":0.5,"top_k":5,"stream":true,"stream_options":{"include_usage":true}}
            {"model":"big","max_completion_tokens":9,"messages":[{"role":"system","content":"Be brief."},{"role":"user","content":"Hi"}],"user":"ann","reasoning_effort":"low","stop":["END"],"temperature":0.5,"stream":true,"stream_options":{"include_usage":true}}
            ignored: ["cache_control", "thinking", "top_k"]
        "#]],
    );
}

#[test]
fn tools_calls_and_results_are_translated_to_openai() {
    check(
        r#""messages":[{"role":"user","content":[{"type":"text","text":"Weather?"}]},
            {"role":"assistant","content":[{"type":"thinking","thinking":"Hm","signature":"S"},{"type":"text","text":"Let me see."},
              {"type":"tool_use","id":"a","name":"w","input":{"city": "Paris"}},{"type":"tool_use","id":"b","name":"now","input":{}}]},
            {"role":"user","content":[{"type":"tool_result","tool_use_id":"a","content":[{"type":"text","text":"rain"},
              {"type":"image","source":{"type":"base64","media_type":"image/png","data":"aGk="}}]},
              {"type":"tool_result","tool_use_id":"b","is_error":true},{"type":"text","text":"So?"}]}],
           "tools":[{"name":"w","description":"d","input_schema":{"z":1,"a":2}},{"type":"custom","name":"now","input_schema":{}}],
           "tool_choice":{"type":"tool","name":"w","disable_parallel_tool_use":true}"#,
        &expect![[r#"
            {"model":"m","max_tokens":64,"messages":[{"role":"user","content":"Weather?"},{"role":"assistant","content":"Let me see.","thinking_blocks":[{"type":"thinking","thinking":"Hm","signature":"S"}],"tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"city\": \"Paris\"}"}},{"id":"b","type":"function","function":{"name":"now","arguments":"{}"}}]},{"role":"tool","content":[{"type":"text","text":"rain"},{"type":"image_url","image_url":{"url":"data:image/png;base64,aGk="}}],"tool_call_id":"a"},{"role":"tool","content":"","tool_call_id":"b","is_error":true},{"role":"user","content":"So?"}],"tools":[{"type":"function","function":{"name":"w","description":"d","parameters":{"z":1,"a":2}}},{"type":"function","function":{"name":"now","parameters":{}}}],"tool_choice":{"type":"function","function":{"name":"w"}},"parallel_tool_calls":false,"stream":false}
            {"model":"big","max_completion_tokens":9,"messages":[{"role":"user","content":"Weather?"},{"role":"assistant","content":"Let me see.","tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"city\": \"Paris\"}"}},{"id":"b","type":"function","function":{"name":"now","arguments":"{}"}}]},{"role":"tool","content":"rain","tool_call_id":"a"},{"role":"tool","content":"","tool_call_id":"b"},{"role":"user","content":[{"type":"image_url","image_url":{"url":"data:image/png;base64,aGk="}},{"type":"text","text":"So?"}]}],"tools":[{"type":"function","function":{"name":"w","description":"d","parameters":{"z":1,"a":2,"type":"object","properties":{}}}},{"type":"function","function":{"name":"now","parameters":{"type":"object","properties":{}}}}],"tool_choice":{"type":"function","function":{"name":"w"}},"parallel_tool_calls":false,"stream":false}
            ignored: ["is_error", "messages.content.thinking"]
        "#]],
    );
}

#[test]
fn images_files_and_schemas_are_translated_to_openai() {
    check(
        r#""messages":[{"role":"user","content":[{"type":"image","source":{"type":"url","url":"https://a/b.png"}},
            {"type":"document","title":"a.pdf","source":{"type":"base64","media_type":"application/pdf","data":"aGk="}},
            {"type":"document","source":{"type":"text","media_type":"text/plain","data":"plain"}}]}],
           "output_config":{"format":{"type":"json_schema","schema":{"type":"object"}}}"#,
        &expect![[r#"
            {"model":"m","max_tokens":64,"messages":[{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://a/b.png"}},{"type":"file","file":{"filename":"a.pdf","file_data":"data:application/pdf;base64,aGk="}},{"type":"text","text":"plain"}]}],"response_format":{"type":"json_schema","json_schema":{"name":"answer","strict":true,"schema":{"type":"object"}}},"stream":false}
            {"model":"big","max_completion_tokens":9,"messages":[{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://a/b.png"}},{"type":"file","file":{"filename":"a.pdf","file_data":"data:application/pdf;base64,aGk="}},{"type":"text","text":"plain"}]}],"response_format":{"type":"json_schema","json_schema":{"name":"answer","strict":true,"schema":{"type":"object"}}},"stream":false}
            ignored: []
        "#]],
    );
}

#[test]
fn anthropic_only_features_are_rejected_for_other_providers() {
    for (fields, field) in [
        (r#""messages":[],"tools":[{"type":"web_search_20250305","name":"web_search"}]"#, "tools"),
        (r#""messages":[{"role":"user","content":[{"type":"search_result"}]}]"#, "messages.content"),
        (r#""messages":[],"inference_geo":"us""#, "inference_geo"),
    ] {
        assert_eq!(upstream_body_for(fields, Dialect::OpenAi), Err(Untranslatable::Unsupported { field }));
        assert_eq!(
            upstream_body_for(fields, Dialect::Anthropic).expect("it is its own").format(),
            BodyFormat::Providers
        );
    }
}

#[test]
fn anthropic_gets_the_native_body_with_model_and_limit_replaced() {
    let own = upstream_body_for(
        r#""messages" : [ {"role":"user","content":"Hi"}],"new_field":1e0"#,
        Dialect::Anthropic,
    );
    let own = own.expect("it is its own");
    assert_eq!(
        own.body,
        r#"{"model":"big","max_tokens":9,"messages" : [ {"role":"user","content":"Hi"}],"new_field":1e0}"#
    );
    assert!(own.ignored.is_empty());
}

#[test]
fn separately_priced_features_have_no_bound() {
    let image = Some(Tokens::new(100));
    let model =
        ModelBounds { media: MediaBounds { image, ..MediaBounds::default() }, ..ModelBounds::default() };
    let bound = |fields: &str| {
        let body = Bytes::from(format!(r#"{{"model":"m","max_tokens":64,{fields}}}"#));
        let (internal, _) =
            ClientApi::Anthropic.decode_request(&body, &UrlParams::default()).expect("it is a request");
        internal.prompt_bound(&model).map(Tokens::get)
    };
    assert_eq!(bound(r#""messages":[],"container":"container_1""#), Err(Unbounded::PaidExtras));
    assert_eq!(
        bound(r#""messages":[],"tools":[{"type":"web_search_20250305","name":"web_search"}]"#),
        Err(Unbounded::UnlimitedCalls)
    );
    let text =
        r#""messages":[{"role":"user","content":[{"type":"text","text":"What is it that I see here?"}"#;
    let with_image = format!(
        r#"{text},{{"type":"image","source":{{"type":"base64","media_type":"image/png","data":"{}"}}}}]}}]"#,
        "aGk=".repeat(1_000)
    );
    let (plain, seen) = (bound(&format!("{text}]}}]")).unwrap(), bound(&with_image).unwrap());
    assert!(plain < seen && seen < plain + 200, "an image counts by its bound: {plain}, {seen}");
}

#[test]
fn native_only_content_counts_towards_the_bound() {
    let hidden = "of which OpenAI's dialect knows nothing ".repeat(50);
    let block = format!(
        r#"{{"type":"document","source":{{"type":"text","media_type":"text/plain","data":"a"}},"context":"{hidden}"}}"#
    );
    let fields =
        format!(r#"{{"model":"m","max_tokens":64,"messages":[{{"role":"user","content":[{block}]}}]}}"#);
    let body = Bytes::from(fields);
    let (mut internal, native) =
        ClientApi::Anthropic.decode_request(&body, &UrlParams::default()).expect("it is a request");
    let native = native.expect("it is not in OpenAI's dialect");
    let mut bound_at = |dialect| {
        internal.set_target_dialect(dialect, native.native_len(dialect));
        let model = ModelBounds::default();
        let counted =
            internal.tokenized_prompt_bound(&model, &|text| Tokens::new(text.len() as u64)).map(Tokens::get);
        assert!(counted.unwrap() <= internal.prompt_bound(&model).unwrap().get());
        counted.unwrap()
    };
    assert!(bound_at(Dialect::Anthropic) > hidden.len() as u64);
    assert!(bound_at(Dialect::OpenAi) < 200);
    let twice = r#"{"model":"m","messages":[],"system":"long","system":"short"}"#;
    assert!(
        ClientApi::Anthropic
            .decode_request(&Bytes::from_static(twice.as_bytes()), &UrlParams::default())
            .is_err()
    );
}

#[test]
fn openai_streams_are_encoded_at_any_split() {
    for (name, stream) in OPENAIS {
        let whole = encode_stream([*stream]);
        expect_file![format!("golden/surface/{name}.anthropic")].assert_eq(&String::from_utf8_lossy(&whole));
        for at in 0..stream.len() {
            assert_eq!(encode_stream([&stream[..at], &stream[at..]]), whole, "{name} cut at {at}");
        }
    }
}

/// Relays a stream as the gateway does: decodes, reads and encodes it.
fn relay_native<'a>(chunks: impl IntoIterator<Item = &'a [u8]>) -> Bytes {
    let mut decoder =
        StreamDecoder::new(Dialect::Anthropic, BodyFormat::Providers, 0).expect("it is translated");
    let mut reader = StreamReader::new(UsageChunk::Show, 1, 1 << 20);
    let mut relayed = Vec::new();
    for chunk in chunks {
        let read = reader.feed(&decoder.feed(chunk).expect("events are short")).expect("events are short");
        relayed.extend([read.forward, read.last]);
    }
    encode_stream(relayed.iter().map(|chunk| &chunk[..]))
}

#[test]
fn native_streams_pass_through_at_any_split() {
    for (name, stream) in ANTHROPICS {
        // Line endings are normalised to LF, which does not change an event's meaning.
        let words = Bytes::from(String::from_utf8_lossy(stream).replace('\r', ""));
        assert_eq!(relay_native([*stream]), words, "{name}");
        for at in 0..stream.len() {
            assert_eq!(relay_native([&stream[..at], &stream[at..]]), words, "{name} cut at {at}");
        }
    }
}

#[test]
fn a_gateway_ending_closes_the_providers_open_blocks() {
    let (_, stream) = ANTHROPICS[1];
    let until = memchr::memmem::find(stream, b"\n\nevent: content_block_stop").expect("a block ends") + 2;
    let mut decoder =
        StreamDecoder::new(Dialect::Anthropic, BodyFormat::Providers, 0).expect("it is translated");
    let begun = decoder.feed(&stream[..until]).expect("events are short");
    let end = length_event(&ChunkHead::default(), 1);
    let all = encode_stream([&begun[..], &end]);
    expect![[r#"
        event: content_block_stop
        data: {"type":"content_block_stop","index":0}

        event: message_delta
        data: {"type":"message_delta","delta":{"stop_reason":"max_tokens","stop_sequence":null},"usage":{"input_tokens":0,"cache_creation_input_tokens":0,"cache_read_input_tokens":0,"output_tokens":0}}

        event: message_stop
        data: {"type":"message_stop"}

    "#]].assert_eq(&String::from_utf8_lossy(&all[until..]));
}

#[test]
fn a_buffered_response_is_encoded_or_passed_through() {
    let encode_response =
        |body: &'static str| ClientApi::Anthropic.encode_response(200, Bytes::from_static(body.as_bytes()));
    let text = |response: Bytes| String::from_utf8(response.to_vec()).unwrap();
    expect![[r#"{"id":"c","type":"message","role":"assistant","model":"m","content":[{"type":"thinking","thinking":"Hm","signature":""},{"type":"text","text":"It rains."},{"type":"tool_use","id":"a","name":"w","input":{"z":1}},{"type":"tool_use","id":"b","name":"v","input":{"INVALID_JSON":"{\"cut"}}],"stop_reason":"max_tokens","stop_sequence":null,"usage":{"input_tokens":4,"cache_creation_input_tokens":0,"cache_read_input_tokens":5,"output_tokens":4}}"#]].assert_eq(&text(encode_response(
        r#"{"id":"c","model":"m","choices":[{"message":{"role":"assistant","reasoning_content":"Hm","content":"It rains.","tool_calls":[
            {"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\":1}"}},{"id":"b","function":{"name":"v","arguments":"{\"cut"}}]},
            "finish_reason":"length"}],"usage":{"prompt_tokens":9,"completion_tokens":4,"prompt_tokens_details":{"cached_tokens":5}}}"#,
    )));
    assert_eq!(
        encode_response(r#"{"choices":[],"original":{"type" : "message"}}"#),
        r#"{"type" : "message"}"#
    );
    assert_eq!(encode_response("<html>"), "<html>");
}

#[test]
fn an_error_gets_the_anthropic_type_of_its_status() {
    let encode_error = |status, kind: &str| {
        let body = format!(r#"{{"error":{{"message":"No.","type":"{kind}","param":null,"code":"why"}}}}"#);
        String::from_utf8(ClientApi::Anthropic.encode_response(status, body.into()).to_vec()).unwrap()
    };
    for (status, kind) in [
        (400, "invalid_request_error"),
        (401, "authentication_error"),
        (403, "permission_error"),
        (404, "not_found_error"),
        (413, "request_too_large"),
        (429, "rate_limit_error"),
        (500, "api_error"),
        (503, "overloaded_error"),
        (504, "timeout_error"),
    ] {
        let encoded =
            format!(r#"{{"type":"error","error":{{"type":"{kind}","message":"No.","code":"why"}}}}"#);
        assert_eq!(encode_error(status, "server_error"), encoded);
    }
}
