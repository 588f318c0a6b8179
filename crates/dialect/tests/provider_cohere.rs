//! Tests of Cohere as a provider: encoded requests, decoded responses, and streams split at any byte.

use bytes::Bytes;
use expect_test::{Expect, expect};
use quorate_dialect::chat::{StreamEnd, StreamReader, UsageChunk, read_response};
use quorate_dialect::{
    BodyFormat, Dialect, Operation, ResponseMetadata, StreamDecoder, TranslatedRequest, Untranslatable,
};
use quorate_domain::Tokens;

fn chat(fields: &str) -> Result<TranslatedRequest, Untranslatable> {
    let body = Bytes::from(format!(r#"{{"model":"command-x","max_tokens":64,{fields}}}"#));
    Dialect::Cohere.encode_request(Operation::Chat, &body)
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
    let common =
        r#""model":"command-x","messages":[{"role":"user","content":[{"type":"text","text":"x"}]}],"#;
    format!("{} {}", body.replace(common, ""), translation.ignored.join(" ")).trim_end().to_owned()
}

#[test]
fn messages_are_unchanged_except_for_tool_plans() {
    check_request(
        r#""messages":[{"role":"developer","content":"Be brief."},{"role":"user","content":[{"type":"text","text":""},
            {"type":"text","text":"See","cache_control":{"type":"ephemeral"}},{"type":"image_url","image_url":{"url":"data:image/png;base64,aGk="}},
            {"type":"image_url","image_url":{"url":"https://a/b.png"}}]},{"role":"assistant","content":""},
            {"role":"assistant","content":"I look.","thinking_blocks":[{"type":"thinking","thinking":"Hm","signature":"S"}],"tool_calls":[
                {"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\":1}"}}]},
            {"role":"tool","tool_call_id":"a","content":[{"type":"text","text":"ra"},{"type":"text","text":"in"}]},
            {"role":"assistant","content":"It rains."}],"stream":true"#,
        &expect![[r#"
            chat
            {"model":"command-x","messages":[{"role":"system","content":[{"type":"text","text":"Be brief."}]},{"role":"user","content":[{"type":"text","text":"See"},{"type":"image_url","image_url":{"url":"data:image/png;base64,aGk="}},{"type":"image_url","image_url":{"url":"https://a/b.png"}}]},{"role":"assistant","tool_plan":"I look.","tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\":1}"}}]},{"role":"tool","tool_call_id":"a","content":"rain"},{"role":"assistant","content":[{"type":"text","text":"It rains."}]}],"max_tokens":64,"stream":true}
            ignored: ["messages.content.cache_control", "messages.thinking_blocks"]
        "#]],
    );
}

#[test]
fn generation_parameters_are_mapped() {
    let actual = [
        r#""temperature":1.7,"top_p":1,"top_k":40,"seed":-1"#,
        r#""top_p":0.5,"stop":["a","b"]"#,
        r#""frequency_penalty":0.5,"presence_penalty":2"#,
        r#""frequency_penalty":-0.5,"presence_penalty":0"#,
        r#""response_format":{"type":"json_object"}"#,
        r#""response_format":{"type":"json_schema","json_schema":{"name":"n","schema":{"z":1,"a":2}}}"#,
        r#""reasoning_effort":"none""#,
        r#""reasoning_effort":"low""#,
        r#""reasoning_effort":"high""#,
        r#""logit_bias":{"1":2},"user":"ann","service_tier":"flex","parallel_tool_calls":false"#,
    ];
    let lines = actual.map(|fields| format!("{fields}\n    {}\n", encoded_params(fields)));
    expect![[r#"
        "temperature":1.7,"top_p":1,"top_k":40,"seed":-1
            {"max_tokens":64,"temperature":1.0,"p":0.99,"k":40,"seed":18446744073709551615,"stream":false}
        "top_p":0.5,"stop":["a","b"]
            {"max_tokens":64,"stop_sequences":["a","b"],"p":0.5,"stream":false}
        "frequency_penalty":0.5,"presence_penalty":2
            {"max_tokens":64,"frequency_penalty":0.5,"presence_penalty":1.0,"stream":false}
        "frequency_penalty":-0.5,"presence_penalty":0
            {"max_tokens":64,"stream":false} frequency_penalty
        "response_format":{"type":"json_object"}
            {"response_format":{"type":"json_object"},"max_tokens":64,"stream":false}
        "response_format":{"type":"json_schema","json_schema":{"name":"n","schema":{"z":1,"a":2}}}
            {"response_format":{"type":"json_object","json_schema":{"z":1,"a":2}},"max_tokens":64,"stream":false}
        "reasoning_effort":"none"
            {"thinking":{"type":"disabled"},"max_tokens":64,"stream":false}
        "reasoning_effort":"low"
            {"max_tokens":64,"stream":false} reasoning_effort
        "reasoning_effort":"high"
            {"max_tokens":64,"stream":false}
        "logit_bias":{"1":2},"user":"ann","service_tier":"flex","parallel_tool_calls":false
            {"max_tokens":64,"stream":false} logit_bias parallel_tool_calls service_tier user
    "#]].assert_eq(&lines.concat());
}

#[test]
fn strictness_covers_all_tools_and_a_forced_tool_is_sent_alone() {
    let tool =
        |name: &str, more: &str| format!(r#"{{"type":"function","function":{{"name":"{name}"{more}}}}}"#);
    let strict = r#","parameters":{"required":["a"]},"strict":true"#;
    let choose = |tools: &[String], choice: &str| {
        encoded_params(&format!(r#""tools":[{}],"tool_choice":{choice}"#, tools.join(",")))
    };
    let lines = [
        choose(&[tool("f", "")], "null"),
        choose(&[tool("f", "")], r#""none""#),
        choose(&[tool("f", ""), tool("g", "")], r#""required""#),
        choose(&[tool("f", ""), tool("g", "")], &tool("g", "")),
        choose(&[tool("f", strict), tool("g", strict)], r#""auto""#),
        choose(&[tool("f", strict), tool("g", r#","strict":true"#)], r#""auto""#),
    ];
    expect![[r#"
        {"tools":[{"type":"function","function":{"name":"f","parameters":{"type":"object","properties":{}}}}],"max_tokens":64,"stream":false}
        {"tools":[{"type":"function","function":{"name":"f","parameters":{"type":"object","properties":{}}}}],"tool_choice":"NONE","max_tokens":64,"stream":false}
        {"tools":[{"type":"function","function":{"name":"f","parameters":{"type":"object","properties":{}}}},{"type":"function","function":{"name":"g","parameters":{"type":"object","properties":{}}}}],"tool_choice":"REQUIRED","max_tokens":64,"stream":false}
        {"tools":[{"type":"function","function":{"name":"g","parameters":{"type":"object","properties":{}}}}],"tool_choice":"REQUIRED","max_tokens":64,"stream":false}
        {"tools":[{"type":"function","function":{"name":"f","parameters":{"required":["a"],"type":"object","properties":{}}}},{"type":"function","function":{"name":"g","parameters":{"required":["a"],"type":"object","properties":{}}}}],"strict_tools":true,"max_tokens":64,"stream":false}
        {"tools":[{"type":"function","function":{"name":"f","parameters":{"required":["a"],"type":"object","properties":{}}}},{"type":"function","function":{"name":"g","parameters":{"type":"object","properties":{}}}}],"max_tokens":64,"stream":false} tools.function.strict"#]].assert_eq(&lines.join("\n"));
}

#[test]
fn unsupported_fields_that_affect_the_response_are_rejected_by_name() {
    let refused = |part: &str| {
        let fields = format!(r#""messages":[{{"role":"user","content":[{part}]}}]"#);
        chat(&fields).expect_err("it has no such thing").field()
    };
    let file = r#"{"type":"file","file":{"file_data":"data:application/pdf;base64,aGk="}}"#;
    assert_eq!(refused(file), "messages.content.file");
    let audio = r#"{"type":"input_audio","input_audio":{"data":"aGk=","format":"wav"}}"#;
    assert_eq!(refused(audio), "messages.content.input_audio");
    assert_eq!(
        chat(r#""messages":[],"logprobs":true"#).expect_err("it is no such thing").field(),
        "logprobs"
    );
}

const TEXT: &str = concat!(
    r#"event: message-start
data: {"type":"message-start","id":"29f14a5a","delta":{"message":{"role":"assistant","content":[],"tool_plan":"","tool_calls":[],"citations":[]}}}

event: content-start
data: {"type":"content-start","index":0,"delta":{"message":{"content":{"type":"thinking","thinking":""}}}}

event: content-delta
data: {"type":"content-delta","index":0,"delta":{"message":{"content":{"thinking":"Hm"}}}}

event: content-end
data: {"type":"content-end","index":0}

event: content-delta
data: {"type":"content-delta","index":1,"delta":{"message":{"content":{"text":"Hi"}}},"logprobs":null}

"#,
    r#"event: citation-start
data: {"type":"citation-start","index":0,"delta":{"message":{"citations":{"start":0,"end":2,"text":"Hi","sources":[]}}}}

event: message-end
data: {"type":"message-end","delta":{"finish_reason":"COMPLETE","usage":{"billed_units":{"input_tokens":20,"output_tokens":7.0},"tokens":{"input_tokens":700,"output_tokens":30},"cached_tokens":688}}}

data: [DONE]

"#
);

const TOOLS: &str = r#"data: {"type":"message-start","id":"i"}

data: {"type":"tool-plan-delta","delta":{"message":{"tool_plan":"I look."}}}

data: {"type":"tool-call-start","index":0,"delta":{"message":{"tool_calls":{"id":"w_1","type":"function","function":{"name":"w","arguments":""}}}}}

data: {"type":"tool-call-delta","index":0,"delta":{"message":{"tool_calls":{"function":{"arguments":"{\"z\":1}"}}}}}

data: {"type":"tool-call-end","index":0}

data: {"type":"tool-call-start","index":1,"delta":{"message":{"tool_calls":{"id":"now_2","type":"function","function":{"name":"now","arguments":"{}"}}}}}

data: {"type":"message-end","delta":{"finish_reason":"TOOL_CALL","usage":{"billed_units":null,"tokens":{"input_tokens":700,"output_tokens":30}}}}

"#;

const FAILED: &str = r#"data: {"type":"message-start","id":"i"}

data: {"type":"content-delta","index":0,"delta":{"message":{"content":{"text":"Hi"}}}}

data: {"type":"message-end","delta":{"finish_reason":"ERROR","error":"out of order","usage":{"billed_units":{"input_tokens":20,"output_tokens":1}}}}

"#;

const UNREADABLE: &str = r#"data: {"type":"message-start","id":"i"}

data: {"type":"content-delta","index":0,"delta":{"message":{}}}

data: {"type":"message-end","delta":{"finish_reason":"COMPLETE"}}

"#;

const STREAMS: [(&str, &str); 4] =
    [("text", TEXT), ("tools", TOOLS), ("failed", FAILED), ("unreadable", UNREADABLE)];

fn heading() -> ResponseMetadata {
    ResponseMetadata { id: "c".to_owned(), model: "m".to_owned(), created: 1_700_000_000 }
}

fn translated<'a>(fragments: impl IntoIterator<Item = &'a [u8]>) -> Bytes {
    let mut decoder = StreamDecoder::new(Dialect::Cohere, BodyFormat::OpenAis, heading())
        .expect("there is much to translate");
    let actual = fragments.into_iter().map(|chunk| decoder.feed(chunk).expect("events are short"));
    actual.collect::<Vec<_>>().concat().into()
}

#[test]
fn streams_are_translated_event_by_event() {
    let actual = STREAMS.map(|(name, stream)| {
        let actual = String::from_utf8_lossy(&translated([stream.as_bytes()])).into_owned();
        format!("== {name}\n{actual}")
    });
    let actual =
        actual.concat().replace(r#""object":"chat.completion.chunk","created":1700000000,"model":"m","#, "");
    expect![[r#"
        == text
        data: {"id":"29f14a5a","choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}

        : waiting

        data: {"id":"29f14a5a","choices":[{"index":0,"delta":{"reasoning_content":"Hm"},"finish_reason":null}]}

        : waiting

        data: {"id":"29f14a5a","choices":[{"index":0,"delta":{"content":"Hi"},"finish_reason":null}]}

        : waiting

        data: {"id":"29f14a5a","choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}

        data: {"id":"29f14a5a","choices":[],"usage":{"prompt_tokens":20,"completion_tokens":7,"total_tokens":27,"prompt_tokens_details":{"cached_tokens":8,"cache_write_tokens":0}}}

        data: [DONE]

        == tools
        data: {"id":"i","choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}

        data: {"id":"i","choices":[{"index":0,"delta":{"content":"I look."},"finish_reason":null}]}

        data: {"id":"i","choices":[{"index":0,"delta":{"tool_calls":[{"index":0,"id":"w_1","type":"function","function":{"name":"w","arguments":""}}]},"finish_reason":null}]}

        data: {"id":"i","choices":[{"index":0,"delta":{"tool_calls":[{"index":0,"function":{"arguments":"{\"z\":1}"}}]},"finish_reason":null}]}

        : waiting

        data: {"id":"i","choices":[{"index":0,"delta":{"tool_calls":[{"index":1,"id":"now_2","type":"function","function":{"name":"now","arguments":""}}]},"finish_reason":null}]}

        data: {"id":"i","choices":[{"index":0,"delta":{"tool_calls":[{"index":1,"function":{"arguments":"{}"}}]},"finish_reason":null}]}

        data: {"id":"i","choices":[{"index":0,"delta":{},"finish_reason":"tool_calls"}]}

        data: {"id":"i","choices":[]}

        data: [DONE]

        == failed
        data: {"id":"i","choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}

        data: {"id":"i","choices":[{"index":0,"delta":{"content":"Hi"},"finish_reason":null}]}

        data: {"error":{"message":"out of order","type":"server_error","param":null,"code":"ERROR"},"usage":{"prompt_tokens":20,"completion_tokens":1,"total_tokens":21,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}

        == unreadable
        data: {"id":"i","choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}

        data: {"error":{"message":"the provider sent an event that cannot be read","type":"server_error","param":null,"code":null}}

    "#]].assert_eq(&actual);
}

#[test]
fn decoding_is_independent_of_chunk_boundaries() {
    for (name, stream) in STREAMS {
        let (stream, whole) = (stream.as_bytes(), translated([stream.as_bytes()]));
        for at in 0..stream.len() {
            assert_eq!(translated([&stream[..at], &stream[at..]]), whole, "{name} cut at {at}");
        }
        assert_eq!(translated(stream.chunks(1)), whole, "{name} byte by byte");
    }
}

#[test]
fn the_stream_reader_accepts_decoded_streams() {
    let read = |stream: &str| {
        let mut reader = StreamReader::new(UsageChunk::Hide, 1, 4_096);
        reader.feed(&translated([stream.as_bytes()])).expect("events are short");
        reader.close();
        let usage = reader.progress().usage.found();
        (reader.end(), usage.map(|usage| [usage.prompt, usage.cached, usage.completion].map(Tokens::get)))
    };
    // Twelve tokens were uncached and may all be billed, so at least eight of the twenty came from the cache.
    assert_eq!(read(TEXT), (StreamEnd::Done, Some([20, 8, 7])));
    assert_eq!(read(TOOLS), (StreamEnd::Done, None), "what was read is not what is billed");
    assert_eq!(read(FAILED), (StreamEnd::Failed, Some([20, 0, 1])), "it costs what it says");
    assert_eq!(read(UNREADABLE), (StreamEnd::Failed, None), "it is not passed off as whole");
    assert_eq!(read(&TEXT[..600]).0, StreamEnd::Cut);
}

fn decode_response(body: &str) -> String {
    let response =
        Dialect::Cohere.decode_response(Bytes::from(body.to_owned()), BodyFormat::OpenAis, heading());
    String::from_utf8_lossy(&response).into_owned()
}

#[test]
fn a_buffered_response_is_translated() {
    let usage = r#""usage":{"billed_units":{"input_tokens":10,"output_tokens":9}}"#;
    let actual = [
        r#""finish_reason":"COMPLETE","message":{"role":"assistant","content":[{"type":"thinking","thinking":"Hm"},{"type":"text","text":"Hi"}]}"#,
        r#""finish_reason":"TOOL_CALL","message":{"role":"assistant","tool_plan":"I look.","tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\": 1}"}}]}"#,
        r#""finish_reason":"MAX_TOKENS","message":{"role":"assistant","content":null}"#,
        r#""finish_reason":"TIMEOUT","message":{"role":"assistant"}"#,
    ];
    let lines = actual.map(|fields| decode_response(&format!(r#"{{"id":"r",{fields},{usage}}}"#)) + "\n");
    expect![[r#"
        {"id":"r","object":"chat.completion","created":1700000000,"model":"m","choices":[{"index":0,"message":{"role":"assistant","content":"Hi","reasoning_content":"Hm"},"finish_reason":"stop"}],"usage":{"prompt_tokens":10,"completion_tokens":9,"total_tokens":19,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}
        {"id":"r","object":"chat.completion","created":1700000000,"model":"m","choices":[{"index":0,"message":{"role":"assistant","content":"I look.","tool_calls":[{"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\": 1}"}}]},"finish_reason":"tool_calls"}],"usage":{"prompt_tokens":10,"completion_tokens":9,"total_tokens":19,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}
        {"id":"r","object":"chat.completion","created":1700000000,"model":"m","choices":[{"index":0,"message":{"role":"assistant","content":null},"finish_reason":"length"}],"usage":{"prompt_tokens":10,"completion_tokens":9,"total_tokens":19,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}
        {"error":{"message":"the provider broke its answer off","type":"timeout_error","param":null,"code":"TIMEOUT"},"usage":{"prompt_tokens":10,"completion_tokens":9,"total_tokens":19,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}
    "#]].assert_eq(&lines.concat());
    let broken = read_response(lines[3].as_bytes());
    assert!(broken.error.is_some() && broken.usage.found().is_some(), "it costs what it says");
    assert_eq!(decode_response("<html>"), "<html>");
}

#[test]
fn the_error_type_follows_the_status() {
    let translate = |status, body: &'static str| {
        let translation =
            Dialect::Cohere.decode_error(status, Bytes::from_static(body.as_bytes()), BodyFormat::OpenAis);
        String::from_utf8_lossy(&translation).into_owned() + "\n"
    };
    let lines = [
        translate(
            400,
            r#"{"id":"x","message":"too many tokens: total number of tokens in the prompt cannot exceed 4081 - received 4292."}"#,
        ),
        translate(429, r#"{"message":"a"}"#),
        translate(500, r#"{"message":"a"}"#),
    ];
    expect![[r#"
        {"error":{"message":"too many tokens: total number of tokens in the prompt cannot exceed 4081 - received 4292.","type":"invalid_request_error","param":null,"code":null}}
        {"error":{"message":"a","type":"rate_limit_exceeded","param":null,"code":null}}
        {"error":{"message":"a","type":"server_error","param":null,"code":null}}
    "#]].assert_eq(&lines.concat());
    assert!(read_response(lines[0].as_bytes()).error.expect("it is one").rejection_reason().is_some());
}

fn encode_operation(operation: Operation, fields: &str) -> (String, Bytes) {
    let body = Bytes::from(format!(r#"{{"model":"e",{fields}}}"#));
    (render(Dialect::Cohere.encode_request(operation, &body)), body)
}

#[test]
fn embeddings_default_to_documents_and_are_never_truncated() {
    let (one, numbers) = encode_operation(Operation::Embeddings, r#""input":"a\"b","user":"ann""#);
    let own = r#""input":["a","b"],"dimensions":256,"encoding_format":"base64","input_type":"search_query","truncate":"END""#;
    let (several, packed) = encode_operation(Operation::Embeddings, own);
    let (tokens, _) = encode_operation(Operation::Embeddings, r#""input":[[1,2],[3]]"#);
    let (many, _) =
        encode_operation(Operation::Embeddings, &format!(r#""input":[{}"b"]"#, r#""a","#.repeat(96)));
    expect![[r#"
        embed
        {"model":"e","texts":["a\"b"],"input_type":"search_document","embedding_types":["float"],"truncate":"NONE"}
        ignored: ["user"]
        embed
        {"model":"e","texts":["a","b"],"input_type":"search_query","embedding_types":["float"],"output_dimension":256,"truncate":"END"}
        ignored: []
        the provider has nothing like 'input'
        the provider has nothing like 'input'
    "#]].assert_eq(&(one + &several + &tokens + &many));
    let body = r#"{"id":"i","embeddings":{"float":[[0.5,-1]]},"texts":["a"],"meta":{"api_version":{"version":"2"},"billed_units":{"input_tokens":3}}}"#;
    let translate = |request: &Bytes, body: &'static str| {
        let translation =
            Dialect::Cohere.decode_embeddings(request, Bytes::from_static(body.as_bytes()), None);
        String::from_utf8_lossy(&translation).into_owned() + "\n"
    };
    expect![[r#"
        {"object":"list","data":[{"object":"embedding","index":0,"embedding":[0.5,-1]}],"model":"e","usage":{"prompt_tokens":3,"completion_tokens":0,"total_tokens":3,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}
        {"object":"list","data":[{"object":"embedding","index":0,"embedding":"AAAAPwAAgL8="}],"model":"e","usage":{"prompt_tokens":3,"completion_tokens":0,"total_tokens":3,"prompt_tokens_details":{"cached_tokens":0,"cache_write_tokens":0}}}
        {}
    "#]].assert_eq(&(translate(&numbers, body) + &translate(&packed, body) + &translate(&packed, "{}")));
}

#[test]
fn a_rerank_response_includes_documents_on_request() {
    let documents = r#""query":"q","documents":["a",{"text":"b\"c"}],"top_n":2"#;
    let (plain, without) = encode_operation(Operation::Rerank, documents);
    let (rendered, with) = encode_operation(
        Operation::Rerank,
        &format!(r#"{documents},"return_documents":true,"rank_fields":["text"]"#),
    );
    let (pictures, _) = encode_operation(Operation::Rerank, r#""query":"q","documents":[{"image":"b"}]"#);
    expect![[r#"
        rerank
        {"model":"e","query":"q","documents":["a","b\"c"],"top_n":2}
        ignored: []
        rerank
        {"model":"e","query":"q","documents":["a","b\"c"],"top_n":2}
        ignored: ["rank_fields"]
        the provider has nothing like 'documents'
    "#]]
    .assert_eq(&(plain + &rendered + &pictures));
    let body = r#"{"id":"r","results":[{"index":1,"relevance_score":9e-1},{"index":0,"relevance_score":0.1}],"meta":{}}"#;
    let translate =
        |request: &Bytes| Dialect::Cohere.decode_rerank(request, Bytes::from_static(body.as_bytes()));
    assert_eq!(translate(&without), body);
    expect![[r#"{"id":"r","meta":{},"results":[{"document":{"text":"b\"c"},"index":1,"relevance_score":9e-1},{"document":{"text":"a"},"index":0,"relevance_score":0.1}]}"#]].assert_eq(&String::from_utf8_lossy(&translate(&with)));
}
