//! Tests of Gemini API clients: decoded requests and encoded responses, for any provider.

use bytes::Bytes;
use expect_test::{Expect, expect, expect_file};
use quorate_dialect::chat::{OutputLimitField, Rewrite, StreamReader, UsageChunk};
use quorate_dialect::{
    BodyFormat, ClientApi, Dialect, StreamDecoder, StreamEncoder, Untranslatable, UpstreamBody, UrlParams,
};
use quorate_domain::Tokens;

const STREAMS: &[(&str, &[u8])] = &[
    ("thoughts_text_tools", include_bytes!("golden/surface/thoughts_text_tools.sse")),
    ("calls_without_numbers", include_bytes!("golden/surface/calls_without_numbers.sse")),
    ("plain", include_bytes!("golden/openai/plain.sse")),
    ("error_inside", include_bytes!("golden/openai/error_inside.sse")),
];

fn upstream_body_for(body: &str, dialect: Dialect) -> Result<UpstreamBody, Untranslatable> {
    let url_params = UrlParams { model: "m".to_owned(), is_stream: true };
    let (internal, native) = ClientApi::Gemini
        .decode_request(&Bytes::from(body.to_owned()), &url_params)
        .expect("it is a request");
    let field = OutputLimitField::MaxCompletionTokens;
    let output_limit = Some((field, Tokens::new(9)));
    let changes = Rewrite { model: Some("big/er"), output_limit, include_usage: true };
    native.expect("it is not in OpenAI's dialect").upstream_body(dialect, &internal, &changes, field)
}

fn check(body: &str, expected: &Expect) {
    let encoded = match upstream_body_for(body, Dialect::OpenAi) {
        Ok(upstream) => {
            format!("{}\nignored: {:?}", String::from_utf8_lossy(&upstream.body), upstream.ignored)
        }
        Err(refused) => refused.to_string(),
    };
    expected.assert_eq(&format!("{encoded}\n"));
}

#[test]
fn contents_and_generation_parameters_are_translated_to_openai() {
    check(
        r#"{"systemInstruction":{"parts":[{"text":"Be brief."}]},"contents":[{"role":"user","parts":[{"text":"Hi"},
            {"inlineData":{"mimeType":"image/png","data":"aGk="}},{"inlineData":{"mimeType":"application/pdf","data":"aGk="}}]},
            {"role":"model","parts":[{"text":"Hm","thought":true},{"text":"Hello."}]},{"parts":[{"text":"So?"}]}],
            "generationConfig":{"maxOutputTokens":64,"temperature":0.5,"topP":0.9,"topK":3,"stopSequences":["END"],"seed":7,
              "thinkingConfig":{"thinkingLevel":"LOW"}},"safetySettings":[]}"#,
        &expect![[r#"
            {"model":"big/er","max_completion_tokens":9,"messages":[{"role":"system","content":"Be brief."},{"role":"user","content":[{"type":"text","text":"Hi"},{"type":"image_url","image_url":{"url":"data:image/png;base64,aGk="}},{"type":"file","file":{"filename":"document.pdf","file_data":"data:application/pdf;base64,aGk="}}]},{"role":"assistant","content":"Hello."},{"role":"user","content":"So?"}],"reasoning_effort":"low","stop":["END"],"seed":7,"temperature":0.5,"top_p":0.9,"stream":true,"stream_options":{"include_usage":true}}
            ignored: ["safetySettings", "topK"]
        "#]],
    );
}

#[test]
fn a_tool_result_matches_the_first_open_call_of_its_name() {
    check(
        r#"{"contents":[{"role":"user","parts":[{"text":"Weather?"}]},
            {"role":"model","parts":[{"functionCall":{"name":"w","args":{"city":"Rome"}},"thoughtSignature":"x"},{"functionCall":{"name":"w","args":{"city":"Paris"}}},
              {"functionCall":{"id":"own","name":"now"}}]},
            {"role":"user","parts":[{"functionResponse":{"name":"w","response":{"sky":"rain"}}},{"functionResponse":{"id":"own","name":"now","response":{}}},
              {"functionResponse":{"name":"w","response":{"sky":"sun"}}}]}],
            "tools":[{"functionDeclarations":[{"name":"w","description":"d","parameters":{"type":"OBJECT","properties":{"city":{"type":"STRING"}}}},
              {"name":"now","parametersJsonSchema":{"type":"object"}}]}],
            "toolConfig":{"functionCallingConfig":{"mode":"ANY","allowedFunctionNames":["w"]}}}"#,
        &expect![[r#"
            {"model":"big/er","max_completion_tokens":9,"messages":[{"role":"user","content":"Weather?"},{"role":"assistant","content":null,"tool_calls":[{"id":"call_0","type":"function","function":{"name":"w","arguments":"{\"city\":\"Rome\"}"}},{"id":"call_1","type":"function","function":{"name":"w","arguments":"{\"city\":\"Paris\"}"}},{"id":"own","type":"function","function":{"name":"now","arguments":"{}"}}]},{"role":"tool","content":"{\"sky\":\"rain\"}","tool_call_id":"call_0"},{"role":"tool","content":"{\"sky\":\"sun\"}","tool_call_id":"call_1"},{"role":"tool","content":"{}","tool_call_id":"own"}],"tools":[{"type":"function","function":{"name":"w","description":"d","parameters":{"type":"object","properties":{"city":{"type":"string"}}}}},{"type":"function","function":{"name":"now","parameters":{"type":"object","properties":{}}}}],"tool_choice":{"type":"function","function":{"name":"w"}},"stream":true,"stream_options":{"include_usage":true}}
            ignored: ["thoughtSignature"]
        "#]],
    );
}

#[test]
fn a_response_schema_is_translated() {
    let of = |framing: &str| {
        format!(r#"{{"contents":[],"generationConfig":{{"responseMimeType":"application/json"{framing}}}}}"#)
    };
    check(
        &of(r#","responseSchema":{"type":"ARRAY","items":{"type":"INTEGER"}}"#),
        &expect![[r#"
            {"model":"big/er","max_completion_tokens":9,"messages":[{"role":"user","content":"Continue."}],"response_format":{"type":"json_schema","json_schema":{"name":"answer","schema":{"type":"array","items":{"type":"integer"}}}},"stream":true,"stream_options":{"include_usage":true}}
            ignored: []
        "#]],
    );
    check(
        &of(r#","responseJsonSchema":{"type":"array"}"#),
        &expect![[r#"
            {"model":"big/er","max_completion_tokens":9,"messages":[{"role":"user","content":"Continue."}],"response_format":{"type":"json_schema","json_schema":{"name":"answer","schema":{"type":"array"}}},"stream":true,"stream_options":{"include_usage":true}}
            ignored: []
        "#]],
    );
    check(
        &of(""),
        &expect![[r#"
            {"model":"big/er","max_completion_tokens":9,"messages":[{"role":"user","content":"Continue."}],"response_format":{"type":"json_object"},"stream":true,"stream_options":{"include_usage":true}}
            ignored: []
        "#]],
    );
}

#[test]
fn gemini_only_features_are_kept_for_gemini() {
    for body in [
        r#"{"contents":[],"tools":[{"googleSearch":{}}]}"#,
        r#"{"contents":[{"parts":[{"inlineData":{"mimeType":"video/mp4","data":"aGk="}}]}]}"#,
        r#"{"contents":[],"cachedContent":"cachedContents/1"}"#,
        r#"{"contents":[],"generationConfig":{"responseModalities":["IMAGE"]}}"#,
        r#"{"contents":[{"role":"user","parts":[{"codeExecutionResult":{}}]}]}"#,
    ] {
        assert!(
            matches!(upstream_body_for(body, Dialect::OpenAi), Err(Untranslatable::Unsupported { .. })),
            "{body}"
        );
        assert_eq!(
            upstream_body_for(body, Dialect::Gemini).expect("it is its own").format(),
            BodyFormat::Providers
        );
    }
}

#[test]
fn gemini_gets_the_native_body_at_its_models_path() {
    let own =
        upstream_body_for(r#"{ "contents" : [],"newField":1e0}"#, Dialect::Gemini).expect("it is its own");
    assert_eq!(own.body, r#"{"generationConfig":{"maxOutputTokens":9}, "contents" : [],"newField":1e0}"#);
    assert_eq!(own.own_path.as_deref(), Some("models/big%2Fer:streamGenerateContent?alt=sse"));
}

#[test]
fn openai_streams_are_encoded_at_any_split() {
    let encode_stream = |chunks: &[&[u8]]| {
        let mut encoder = StreamEncoder::new(ClientApi::Gemini).expect("there is much to tell");
        chunks.iter().map(|chunk| encoder.feed(chunk)).collect::<Vec<_>>().concat()
    };
    for (name, stream) in STREAMS {
        let whole = encode_stream(&[stream]);
        expect_file![format!("golden/surface/{name}.gemini")]
            // Google ends lines with CRLF. The comparison ignores the CRs.
            .assert_eq(&String::from_utf8_lossy(&whole).replace('\r', ""));
        for at in 0..stream.len() {
            assert_eq!(encode_stream(&[&stream[..at], &stream[at..]]), whole, "{name} cut at {at}");
        }
    }
}

#[test]
fn native_streams_pass_through() {
    for stream in [
        &include_bytes!("golden/gemini/text.sse")[..],
        include_bytes!("golden/gemini/thoughts_and_tools.sse"),
    ] {
        let mut decoder =
            StreamDecoder::new(Dialect::Gemini, BodyFormat::Providers, 0).expect("it is translated");
        let mut reader = StreamReader::new(UsageChunk::Show, 1, 1 << 20);
        let mut encoder = StreamEncoder::new(ClientApi::Gemini).expect("there is much to tell");
        let read = reader.feed(&decoder.feed(stream).unwrap()).unwrap();
        let encoded = [read.forward, read.last, Bytes::from_static(b"data: [DONE]\n\n")]
            .map(|chunk| encoder.feed(&chunk));
        assert_eq!(
            String::from_utf8_lossy(&encoded.concat()),
            String::from_utf8_lossy(stream).replace('\r', "")
        );
    }
}

#[test]
fn buffered_responses_and_errors_use_the_gemini_format() {
    let encode_response = |status, body: &'static str| {
        let encoded = ClientApi::Gemini.encode_response(status, Bytes::from_static(body.as_bytes()));
        String::from_utf8(encoded.to_vec()).unwrap()
    };
    expect![[r#"{"candidates":[{"content":{"parts":[{"text":"Hm","thought":true},{"text":"It rains."},{"functionCall":{"id":"a","name":"w","args":{"z":1}}}],"role":"model"},"finishReason":"STOP","index":0}],"usageMetadata":{"promptTokenCount":9,"cachedContentTokenCount":0,"candidatesTokenCount":3,"thoughtsTokenCount":1,"totalTokenCount":13},"modelVersion":"m","responseId":"c"}"#]].assert_eq(&encode_response(
        200,
        r#"{"id":"c","model":"m","choices":[{"message":{"role":"assistant","reasoning_content":"Hm","content":"It rains.","tool_calls":[
            {"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\":1}"}}]},"finish_reason":"tool_calls"}],
            "usage":{"prompt_tokens":9,"completion_tokens":4,"completion_tokens_details":{"reasoning_tokens":1}}}"#,
    ));
    expect![[r#"{"error":{"code":429,"message":"No.","status":"RESOURCE_EXHAUSTED","details":[{"@type":"type.googleapis.com/google.rpc.ErrorInfo","reason":"credit_balance_exhausted","domain":"quorate"}]}}"#]].assert_eq(&encode_response(
        429,
        r#"{"error":{"message":"No.","type":"insufficient_quota","param":null,"code":"credit_balance_exhausted"}}"#,
    ));
}
