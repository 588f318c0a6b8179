//! Tests of Bedrock as a provider: encoded requests, decoded responses, and streams split at any byte.

use crate::aws_event_stream;
use bytes::Bytes;
use expect_test::{Expect, expect};
use quorate_dialect::chat::{StreamEnd, StreamReader, UsageChunk, read_response};
use quorate_dialect::{
    BodyFormat, Dialect, Operation, ResponseMetadata, StreamDecoder, TranslatedRequest, Untranslatable,
};
use quorate_domain::Tokens;

fn chat(fields: &str) -> Result<TranslatedRequest, Untranslatable> {
    let body =
        Bytes::from(format!(r#"{{"model":"us.anthropic.claude-sonnet-4-6-v1:0","max_tokens":64,{fields}}}"#));
    Dialect::Bedrock.encode_request(Operation::Chat, &body)
}

fn render(translation: Result<TranslatedRequest, Untranslatable>) -> String {
    match translation {
        Ok(translation) => {
            let body = String::from_utf8_lossy(&translation.body);
            format!("{}\n{body}\nignored: {:?}\n", translation.path, translation.ignored)
        }
        Err(refused) => format!("{refused}\n"),
    }
}

fn check_request(fields: &str, expected: &Expect) {
    expected.assert_eq(&render(chat(fields)));
}

/// Returns the encoded request without its single message.
fn encoded_params(fields: &str) -> String {
    let translation = chat(&format!(r#""messages":[{{"role":"user","content":"x"}}],{fields}"#))
        .expect("it has a word for it");
    let body = String::from_utf8_lossy(&translation.body).into_owned();
    let body = body.replace(r#""messages":[{"role":"user","content":[{"text":"x"}]}],"#, "");
    format!("{body} {}", translation.ignored.join(" ")).trim_end().to_owned()
}

#[test]
fn only_the_ttl_field_selects_the_one_hour_cache() {
    for (mark, is_long) in [
        (r#"{"ttl":"1h"}"#, true),
        (r#"{"ttl":"\u0031h"}"#, true),
        (r#"{"duration":"1h"}"#, false),
        (r#""1h""#, false),
    ] {
        let tool = format!(r#"{{"type":"function","function":{{"name":"f"}},"cache_control":{mark}}}"#);
        assert_eq!(encoded_params(&format!(r#""tools":[{tool}]"#)).contains("1h"), is_long, "{mark}");
    }
}

#[test]
fn system_messages_are_separated_turns_alternate_and_cache_points_follow_their_content() {
    check_request(
        r#""messages":[{"role":"system","content":[{"type":"text","text":"Be brief.","cache_control":{"type":"ephemeral","ttl":"1h"}}]},
            {"role":"user","content":[{"type":"text","text":" \n"},{"type":"text","text":"Hi","cache_control":{"type":"ephemeral"}}]},
            {"role":"developer","content":"And kind."},{"role":"user","content":"You?"},{"role":"assistant","content":""},
            {"role":"user","content":"There?"}],"stream":true,
           "tools":[{"type":"function","function":{"name":"f"},"cache_control":{"type":"ephemeral"}}]"#,
        &expect![[r#"
            model/us.anthropic.claude-sonnet-4-6-v1%3A0/converse-stream
            {"system":[{"text":"Be brief."},{"cachePoint":{"type":"default","ttl":"1h"}},{"text":"And kind."}],"messages":[{"role":"user","content":[{"text":"Hi"},{"cachePoint":{"type":"default"}},{"text":"You?"},{"text":"There?"}]}],"inferenceConfig":{"maxTokens":64},"toolConfig":{"tools":[{"toolSpec":{"name":"f","inputSchema":{"json":{"type":"object","properties":{}}}}},{"cachePoint":{"type":"default"}}]}}
            ignored: []
        "#]],
    );
    check_request(
        r#""messages":[{"role":"system","content":"Say hello."}]"#,
        &expect![[r#"
        model/us.anthropic.claude-sonnet-4-6-v1%3A0/converse
        {"messages":[{"role":"user","content":[{"text":"Say hello."}]}],"inferenceConfig":{"maxTokens":64}}
        ignored: []
    "#]],
    );
}

#[test]
fn tool_calls_results_and_signed_reasoning_are_preserved() {
    check_request(
        r#""messages":[{"role":"user","content":"Weather?"},
            {"role":"assistant","content":"I look.","thinking_blocks":[{"type":"thinking","thinking":"Hm","signature":"S"},
                {"type":"redacted_thinking","data":"R"},{"type":"thinking","thinking":"unsigned"}],"tool_calls":[
                {"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\":1,\"a\":\"Paris\"}"}},
                {"id":"b","type":"function","function":{"name":"now","arguments":""}}]},
            {"role":"tool","tool_call_id":"a","content":"rain"},
            {"role":"tool","tool_call_id":"b","content":[{"type":"text","text":"see","cache_control":{"type":"ephemeral"}},
                {"type":"image_url","image_url":{"url":"data:image/jpg;base64,aGk="}}]},
            {"role":"user","content":"So?"}],
           "tools":[{"type":"function","function":{"name":"w","description":"d","parameters":{"z":1,"a":2},"strict":true}},
                {"type":"function","function":{"name":"now","description":"","strict":false}}]"#,
        &expect![[r#"
            model/us.anthropic.claude-sonnet-4-6-v1%3A0/converse
            {"messages":[{"role":"user","content":[{"text":"Weather?"}]},{"role":"assistant","content":[{"reasoningContent":{"reasoningText":{"text":"Hm","signature":"S"}}},{"reasoningContent":{"redactedContent":"R"}},{"text":"I look."},{"toolUse":{"toolUseId":"a","name":"w","input":{"z":1,"a":"Paris"}}},{"toolUse":{"toolUseId":"b","name":"now","input":{}}}]},{"role":"user","content":[{"toolResult":{"toolUseId":"a","content":[{"text":"rain"}]}},{"toolResult":{"toolUseId":"b","content":[{"text":"see"},{"image":{"format":"jpeg","source":{"bytes":"aGk="}}}]}},{"cachePoint":{"type":"default"}},{"text":"So?"}]}],"inferenceConfig":{"maxTokens":64},"toolConfig":{"tools":[{"toolSpec":{"name":"w","description":"d","inputSchema":{"json":{"z":1,"a":2,"type":"object","properties":{},"additionalProperties":false}},"strict":true}},{"toolSpec":{"name":"now","inputSchema":{"json":{"type":"object","properties":{}}}}}]}}
            ignored: ["messages.thinking_blocks"]
        "#]],
    );
}

#[test]
fn images_audio_and_files_are_sent_inline() {
    check_request(
        r#""messages":[{"role":"user","content":[
            {"type":"image_url","image_url":{"url":"data:image/png;base64,aGk=","detail":"low"}},
            {"type":"input_audio","input_audio":{"data":"aGk=","format":"wav"}},
            {"type":"file","file":{"filename":"a b.pdf","file_data":"data:application/pdf;base64,aGk="}},
            {"type":"file","file":{"filename":"a b.pdf","file_data":"data:text/plain;base64,aGk="}}]}]"#,
        &expect![[r#"
            model/us.anthropic.claude-sonnet-4-6-v1%3A0/converse
            {"messages":[{"role":"user","content":[{"image":{"format":"png","source":{"bytes":"aGk="}}},{"audio":{"format":"wav","source":{"bytes":"aGk="}}},{"text":"a-b-pdf"},{"document":{"format":"pdf","name":"a-b-pdf","source":{"bytes":"aGk="}}},{"document":{"format":"txt","name":"a-b-pdf (2)","source":{"bytes":"aGk="}}}]}],"inferenceConfig":{"maxTokens":64}}
            ignored: ["messages.content.image_url.detail"]
        "#]],
    );
}

#[test]
fn generation_parameters_are_mapped() {
    let actual = [
        r#""temperature":1.7,"top_p":0.5,"top_k":40"#,
        r#""stop":"END""#,
        r#""response_format":{"type":"json_object"}"#,
        r#""response_format":{"type":"json_schema","json_schema":{"name":"n","schema":{"z":1,"a":"b"}}}"#,
        r#""reasoning_effort":"none""#,
        r#""reasoning_effort":"minimal""#,
        r#""reasoning_effort":"high""#,
        r#""reasoning_effort":"high","thinking":{"type":"enabled","budget_tokens":1024}"#,
        r#""service_tier":"flex","seed":7,"user":"ann","metadata":null"#,
        r#""service_tier":"auto","parallel_tool_calls":false,"stream_options":{"include_usage":true}"#,
    ];
    let lines = actual.map(|fields| format!("{fields}\n    {}\n", encoded_params(fields)));
    expect![[r#"
        "temperature":1.7,"top_p":0.5,"top_k":40
            {"inferenceConfig":{"maxTokens":64,"temperature":1.0},"additionalModelRequestFields":{"top_k":40}} top_p
        "stop":"END"
            {"inferenceConfig":{"maxTokens":64,"stopSequences":["END"]}}
        "response_format":{"type":"json_object"}
            {"inferenceConfig":{"maxTokens":64}} response_format
        "response_format":{"type":"json_schema","json_schema":{"name":"n","schema":{"z":1,"a":"b"}}}
            {"inferenceConfig":{"maxTokens":64},"outputConfig":{"textFormat":{"type":"json_schema","structure":{"jsonSchema":{"schema":"{\"z\":1,\"a\":\"b\"}"}}}}}
        "reasoning_effort":"none"
            {"inferenceConfig":{"maxTokens":64},"additionalModelRequestFields":{"thinking":{"type":"disabled"}}}
        "reasoning_effort":"minimal"
            {"inferenceConfig":{"maxTokens":64},"additionalModelRequestFields":{"thinking":{"type":"adaptive","display":"summarized"},"output_config":{"effort":"low"}}}
        "reasoning_effort":"high"
            {"inferenceConfig":{"maxTokens":64},"additionalModelRequestFields":{"thinking":{"type":"adaptive","display":"summarized"},"output_config":{"effort":"high"}}}
        "reasoning_effort":"high","thinking":{"type":"enabled","budget_tokens":1024}
            {"inferenceConfig":{"maxTokens":64},"additionalModelRequestFields":{"output_config":{"effort":"high"}}} thinking
        "service_tier":"flex","seed":7,"user":"ann","metadata":null
            {"inferenceConfig":{"maxTokens":64},"serviceTier":{"type":"flex"}} seed user
        "service_tier":"auto","parallel_tool_calls":false,"stream_options":{"include_usage":true}
            {"inferenceConfig":{"maxTokens":64}}
    "#]].assert_eq(&lines.concat());
    let body = Bytes::from_static(br#"{"model":"amazon.nova-2-lite-v1:0","messages":[{"role":"user","content":"x"}],"reasoning_effort":"high","top_k":4}"#);
    expect![[r#"
        model/amazon.nova-2-lite-v1%3A0/converse
        {"messages":[{"role":"user","content":[{"text":"x"}]}],"inferenceConfig":{}}
        ignored: ["reasoning_effort", "top_k"]
    "#]]
    .assert_eq(&render(Dialect::Bedrock.encode_request(Operation::Chat, &body)));
}

#[test]
fn tool_choice_is_mapped() {
    let tool = r#"{"type":"function","function":{"name":"f"}}"#;
    let choices = ["null", r#""auto""#, r#""none""#, r#""required""#, tool];
    let lines = choices.map(|choice| {
        encoded_params(&format!(r#""tools":[{tool}],"tool_choice":{choice},"parallel_tool_calls":false"#))
    });
    expect![[r#"
        {"inferenceConfig":{"maxTokens":64},"toolConfig":{"tools":[{"toolSpec":{"name":"f","inputSchema":{"json":{"type":"object","properties":{}}}}}]}} parallel_tool_calls
        {"inferenceConfig":{"maxTokens":64},"toolConfig":{"tools":[{"toolSpec":{"name":"f","inputSchema":{"json":{"type":"object","properties":{}}}}}]}} parallel_tool_calls
        {"inferenceConfig":{"maxTokens":64}}
        {"inferenceConfig":{"maxTokens":64},"toolConfig":{"tools":[{"toolSpec":{"name":"f","inputSchema":{"json":{"type":"object","properties":{}}}}}],"toolChoice":{"any":{}}}} parallel_tool_calls
        {"inferenceConfig":{"maxTokens":64},"toolConfig":{"tools":[{"toolSpec":{"name":"f","inputSchema":{"json":{"type":"object","properties":{}}}}}],"toolChoice":{"tool":{"name":"f"}}}} parallel_tool_calls"#]].assert_eq(&lines.join("\n"));
}

#[test]
fn unsupported_fields_that_affect_the_response_are_rejected_by_name() {
    let refused = |fields: &str| chat(fields).expect_err("it has no such thing").to_string();
    let message = |part: &str| refused(&format!(r#""messages":[{{"role":"user","content":[{part}]}}]"#));
    for (actual, field) in [
        (refused(r#""messages":[],"n":2"#), "n"),
        (
            message(r#"{"type":"image_url","image_url":{"url":"https://a/b.png"}}"#),
            "messages.content.image_url",
        ),
    ] {
        assert_eq!(actual, format!("the provider has nothing like '{field}'"));
    }
    let embeddings = Dialect::Bedrock.encode_request(Operation::Embeddings, &Bytes::from_static(b"{}"));
    assert_eq!(embeddings, Err(Untranslatable::Unsupported { field: "embeddings" }));
}

fn stream(events: &[(&str, &str)]) -> Vec<u8> {
    let lines: Vec<_> = events.iter().map(|(name, actual)| format!("{name} {actual}\n")).collect();
    aws_event_stream::stream(&lines.concat())
}

const TEXT: &[(&str, &str)] = &[
    ("messageStart", r#"{"p":"abcdefgh","role":"assistant"}"#),
    ("contentBlockDelta", r#"{"contentBlockIndex":0,"delta":{"text":"Hi "},"p":"abc"}"#),
    ("contentBlockDelta", r#"{"contentBlockIndex":0,"delta":{"text":"\"you\""},"p":"ab"}"#),
    ("contentBlockStop", r#"{"contentBlockIndex":0}"#),
    ("messageStop", r#"{"stopReason":"end_turn"}"#),
    (
        "metadata",
        r#"{"metrics":{"latencyMs":9},"serviceTier":{"type":"priority"},"usage":{"cacheDetails":[],"cacheReadInputTokens":1000,"cacheWriteInputTokens":100,"inputTokens":20,"outputTokens":7,"totalTokens":1127}}"#,
    ),
];

const THOUGHTS_AND_TOOLS: &[(&str, &str)] = &[
    ("messageStart", r#"{"role":"assistant"}"#),
    ("contentBlockDelta", r#"{"contentBlockIndex":0,"delta":{"reasoningContent":{"text":"Hm"}}}"#),
    ("contentBlockDelta", r#"{"contentBlockIndex":0,"delta":{"reasoningContent":{"signature":"EqQB"}}}"#),
    (
        "contentBlockDelta",
        r#"{"contentBlockIndex":1,"delta":{"reasoningContent":{"redactedContent":"aGk="}}}"#,
    ),
    (
        "contentBlockStart",
        r#"{"contentBlockIndex":2,"start":{"toolUse":{"name":"w","toolUseId":"tooluse_a"}}}"#,
    ),
    ("contentBlockDelta", r#"{"contentBlockIndex":2,"delta":{"toolUse":{"input":"{\"z\":"}}}"#),
    ("contentBlockDelta", r#"{"contentBlockIndex":2,"delta":{"toolUse":{"input":"1}"}}}"#),
    ("contentBlockStop", r#"{"contentBlockIndex":2}"#),
    (
        "contentBlockStart",
        r#"{"contentBlockIndex":3,"start":{"toolUse":{"name":"now","toolUseId":"tooluse_b"}}}"#,
    ),
    ("contentBlockDelta", r#"{"contentBlockIndex":3,"delta":{"hologram":{}}}"#),
    ("somethingNew", r#"{}"#),
    ("messageStop", r#"{"stopReason":"tool_use"}"#),
    ("metadata", r#"{"usage":{"inputTokens":20,"outputTokens":7,"totalTokens":27}}"#),
];

/// Returns the test streams, each with a description.
fn streams() -> Vec<(&'static str, Vec<u8>)> {
    let begun = stream(&TEXT[..3]);
    let broken =
        |name: &str, actual: &str| [&begun[..], &stream(&[(name, actual)]), &stream(&TEXT[3..])].concat();
    let mut changed = stream(TEXT);
    changed[begun.len() - 9] ^= 1;
    vec![
        ("text", stream(TEXT)),
        ("thoughts and tools", stream(THOUGHTS_AND_TOOLS)),
        (
            "throttled",
            broken(
                "throttlingException",
                r#"{"message":"Too many tokens, please wait before trying again."}"#,
            ),
        ),
        ("failed", broken("modelStreamErrorException", r#"{"message":"No","originalStatusCode":500}"#)),
        ("cut", begun.clone()),
        ("changed on its way", changed),
        ("unreadable", [&begun[..], &stream(&[("contentBlockDelta", "{}")]), &stream(&TEXT[3..])].concat()),
        ("no messages at all", b"<html><body>Bad Gateway</body></html>".repeat(3)),
    ]
}

fn translated<'a>(fragments: impl IntoIterator<Item = &'a [u8]>) -> Bytes {
    let heading = ResponseMetadata { id: "c".to_owned(), model: "m".to_owned(), created: 1_700_000_000 };
    let mut decoder = StreamDecoder::new(Dialect::Bedrock, BodyFormat::OpenAis, heading)
        .expect("there is much to translate");
    let actual = fragments.into_iter().map(|chunk| decoder.feed(chunk).expect("events are short"));
    actual.collect::<Vec<_>>().concat().into()
}

#[test]
fn streams_are_translated_message_by_message() {
    let decode_stream = |name: &str| {
        let stream = streams().into_iter().find(|(other, _)| *other == name).expect("a stream").1;
        let actual = String::from_utf8_lossy(&translated([&stream[..]])).into_owned();
        // Omit the fields that all chunks share.
        actual.replace(r#""id":"c","object":"chat.completion.chunk","created":1700000000,"model":"m","#, "")
    };
    expect![[r#"
        data: {"choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"content":"Hi "},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"content":"\"you\""},"finish_reason":null}]}

        : waiting

        data: {"choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}

        data: {"choices":[],"usage":{"prompt_tokens":1120,"completion_tokens":7,"total_tokens":1127,"prompt_tokens_details":{"cached_tokens":1000,"cache_write_tokens":100}},"service_tier":"priority"}

        data: [DONE]

    "#]].assert_eq(&decode_stream("text"));
    expect![[r#"
        data: {"choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"reasoning_content":"Hm","thinking_blocks":[{"type":"thinking","thinking":"Hm"}]},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"thinking_blocks":[{"type":"thinking","thinking":"","signature":"EqQB"}]},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"thinking_blocks":[{"type":"redacted_thinking","data":"aGk="}]},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"tool_calls":[{"index":0,"id":"tooluse_a","type":"function","function":{"name":"w","arguments":""}}]},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"tool_calls":[{"index":0,"function":{"arguments":"{\"z\":"}}]},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"tool_calls":[{"index":0,"function":{"arguments":"1}"}}]},"finish_reason":null}]}

        : waiting

        data: {"choices":[{"index":0,"delta":{"tool_calls":[{"index":1,"id":"tooluse_b","type":"function","function":{"name":"now","arguments":""}}]},"finish_reason":null}]}

        : waiting

        : waiting

        data: {"choices":[{"index":0,"delta":{},"finish_reason":"tool_calls"}]}

        data: {"choices":[],"usage":{"prompt_tokens":20,"completion_tokens":7,"total_tokens":27,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}

        data: [DONE]

    "#]].assert_eq(&decode_stream("thoughts and tools"));
    expect![[r#"
        data: {"choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"content":"Hi "},"finish_reason":null}]}

        data: {"choices":[{"index":0,"delta":{"content":"\"you\""},"finish_reason":null}]}

        data: {"error":{"message":"Too many tokens, please wait before trying again.","type":"rate_limit_exceeded","param":null,"code":"throttlingException"}}

    "#]].assert_eq(&decode_stream("throttled"));
    expect![[r#"
        data: {"error":{"message":"the provider sent an event that cannot be read","type":"server_error","param":null,"code":null}}

    "#]].assert_eq(&decode_stream("no messages at all"));
}

#[test]
fn decoding_is_independent_of_chunk_boundaries() {
    for (name, stream) in streams() {
        let whole = translated([&stream[..]]);
        for at in 0..stream.len() {
            assert_eq!(translated([&stream[..at], &stream[at..]]), whole, "{name} cut at {at}");
        }
        assert_eq!(translated(stream.chunks(1)), whole, "{name} byte by byte");
    }
}

#[test]
fn the_stream_reader_accepts_decoded_streams() {
    let read = |name: &str| {
        let stream = streams().into_iter().find(|(other, _)| *other == name).expect("a stream").1;
        let mut reader = StreamReader::new(UsageChunk::Hide, 1, 4_096);
        reader.feed(&translated([&stream[..]])).expect("events are short");
        reader.close();
        let error = reader.progress().error.clone().map(|error| error.message);
        (reader.end(), reader.progress().usage.found(), error)
    };
    let (end, usage, _) = read("text");
    let usage = usage.expect("it was said");
    let classes =
        [usage.prompt, usage.cached_text(), usage.cache_write_text(), usage.uncached(), usage.completion];
    assert_eq!((end, classes.map(Tokens::get)), (StreamEnd::Done, [1_120, 1_000, 100, 20, 7]));
    assert_eq!(read("thoughts and tools").0, StreamEnd::Done);
    assert_eq!(read("cut").0, StreamEnd::Cut);
    let (end, _, error) = read("throttled");
    assert_eq!(
        (end, error.as_deref()),
        (StreamEnd::Failed, Some("Too many tokens, please wait before trying again."))
    );
    for name in ["failed", "changed on its way", "unreadable", "no messages at all"] {
        assert_eq!(read(name).0, StreamEnd::Failed, "{name} is not passed off as whole");
    }
}

fn decode_response(body: &str) -> String {
    let heading = ResponseMetadata { id: "c".to_owned(), model: "m".to_owned(), created: 1_700_000_000 };
    let response =
        Dialect::Bedrock.decode_response(Bytes::from(body.to_owned()), BodyFormat::OpenAis, heading);
    String::from_utf8_lossy(&response).into_owned()
}

#[test]
fn a_buffered_response_keeps_the_state_for_the_next_request() {
    let response = decode_response(
        r#"{"metrics":{"latencyMs":1},"output":{"message":{"content":[{"reasoningContent":{"reasoningText":{"signature":"S","text":"Hm"}}},
            {"reasoningContent":{"redactedContent":"R"}},{"text":"It "},{"text":"rains."},{"toolUse":{"input":{"z": 1,"a":2},"name":"w","toolUseId":"a"}}],
            "role":"assistant"}},"stopReason":"tool_use","usage":{"inputTokens":10,"outputTokens":9,"totalTokens":19}}"#,
    );
    expect![[r#"{"id":"c","object":"chat.completion","created":1700000000,"model":"m","choices":[{"index":0,"message":{"role":"assistant","content":"It rains.","reasoning_content":"Hm","thinking_blocks":[{"type":"thinking","thinking":"Hm","signature":"S"},{"type":"redacted_thinking","data":"R"}],"tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\": 1,\"a\":2}"}}]},"finish_reason":"tool_calls"}],"usage":{"prompt_tokens":10,"completion_tokens":9,"total_tokens":19,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}"#]].assert_eq(&response);
    let completion: serde_json::Value = serde_json::from_str(&response).expect("it is JSON");
    let message = &completion["choices"][0]["message"];
    let more = r#"{"role":"tool","tool_call_id":"a","content":"ok"}],"tools":[{"type":"function","function":{"name":"w"}}]"#;
    check_request(
        &format!(r#""messages":[{message},{more}"#),
        &expect![[r#"
            model/us.anthropic.claude-sonnet-4-6-v1%3A0/converse
            {"messages":[{"role":"user","content":[{"text":"Continue."}]},{"role":"assistant","content":[{"reasoningContent":{"reasoningText":{"text":"Hm","signature":"S"}}},{"reasoningContent":{"redactedContent":"R"}},{"text":"It rains."},{"toolUse":{"toolUseId":"a","name":"w","input":{"z": 1,"a":2}}}]},{"role":"user","content":[{"toolResult":{"toolUseId":"a","content":[{"text":"ok"}]}}]}],"inferenceConfig":{"maxTokens":64},"toolConfig":{"tools":[{"toolSpec":{"name":"w","inputSchema":{"json":{"type":"object","properties":{}}}}}]}}
            ignored: []
        "#]],
    );
}

#[test]
fn finish_reasons_are_mapped() {
    let ended = |reason: &str| {
        let output = r#""output":{"message":{"role":"assistant","content":[{"text":"a"}]}}"#;
        let response = decode_response(&format!(r#"{{{output},"stopReason":"{reason}"}}"#));
        let response: serde_json::Value = serde_json::from_str(&response).expect("it is JSON");
        format!("{reason}: {}\n", response["choices"][0]["finish_reason"])
    };
    let reasons = [
        "end_turn",
        "stop_sequence",
        "max_tokens",
        "model_context_window_exceeded",
        "guardrail_intervened",
        "content_filtered",
        "malformed_tool_use",
        "new",
    ];
    expect![[r#"
        end_turn: "stop"
        stop_sequence: "stop"
        max_tokens: "length"
        model_context_window_exceeded: "length"
        guardrail_intervened: "content_filter"
        content_filtered: "content_filter"
        malformed_tool_use: "stop"
        new: "length"
    "#]]
    .assert_eq(&reasons.map(ended).concat());
    assert_eq!(decode_response("<html>"), "<html>");
}

#[test]
fn the_error_type_follows_the_status() {
    let translate = |status, body: &'static str| {
        let translation =
            Dialect::Bedrock.decode_error(status, Bytes::from_static(body.as_bytes()), BodyFormat::OpenAis);
        String::from_utf8_lossy(&translation).into_owned() + "\n"
    };
    let lines = [
        translate(400, r#"{"message":"Input is too long for requested model."}"#),
        translate(403, r#"{"Message":"Authentication failed"}"#),
        translate(408, r#"{"message":"a"}"#),
        translate(424, r#"{"message":"a","originalStatusCode":500}"#),
        translate(429, r#"{"message":"a"}"#),
        translate(503, r#"{"message":"a"}"#),
        translate(502, "<html>"),
    ];
    expect![[r#"
        {"error":{"message":"Input is too long for requested model.","type":"invalid_request_error","param":null,"code":null}}
        {"error":{"message":"Authentication failed","type":"invalid_request_error","param":null,"code":null}}
        {"error":{"message":"a","type":"timeout_error","param":null,"code":null}}
        {"error":{"message":"a","type":"server_error","param":null,"code":null}}
        {"error":{"message":"a","type":"rate_limit_exceeded","param":null,"code":null}}
        {"error":{"message":"a","type":"server_error","param":null,"code":null}}
        <html>
    "#]].assert_eq(&lines.concat());
    assert!(read_response(lines[0].as_bytes()).error.expect("it is one").rejection_reason().is_some());
}
