//! Tests of Gemini as a provider: encoded requests, decoded responses, and streams split at any byte.

use bytes::Bytes;
use expect_test::{Expect, expect, expect_file};
use quorate_dialect::chat::{StreamEnd, StreamReader, UsageChunk, read_response};
use quorate_dialect::{
    BodyFormat, Dialect, ErrorHints, Operation, StreamDecoder, TranslatedRequest, Untranslatable,
};
use quorate_domain::Tokens;
use std::time::Duration;

const CREATED: u64 = 1_700_000_000;

const STREAMS: &[(&str, &[u8])] = &[
    ("text", include_bytes!("golden/gemini/text.sse")),
    ("thoughts_and_tools", include_bytes!("golden/gemini/thoughts_and_tools.sse")),
    ("error_inside", include_bytes!("golden/gemini/error_inside.sse")),
    ("cut", include_bytes!("golden/gemini/cut.sse")),
    ("blocked_prompt", include_bytes!("golden/gemini/blocked_prompt.sse")),
    ("withheld", include_bytes!("golden/gemini/withheld.sse")),
    ("kinds_of_tomorrow", include_bytes!("golden/gemini/kinds_of_tomorrow.sse")),
    ("unreadable", include_bytes!("golden/gemini/unreadable.sse")),
];

fn chat(fields: &str) -> Result<TranslatedRequest, Untranslatable> {
    let body = Bytes::from(format!(r#"{{"model":"gemini-x","max_tokens":64,{fields}}}"#));
    Dialect::Gemini.encode_request(Operation::Chat, &body)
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
    let body = body.replace(r#""contents":[{"role":"user","parts":[{"text":"x"}]}],"#, "");
    let body = body.replace(r#""maxOutputTokens":64,"#, "").replace(r#""maxOutputTokens":64"#, "");
    format!("{body} {}", translation.ignored.join(" ")).trim_end().to_owned()
}

#[test]
fn system_messages_are_separated_and_turns_alternate() {
    check_request(
        r#""messages":[{"role":"system","content":"Be brief."},{"role":"user","content":[{"type":"text","text":""},
            {"type":"text","text":"Hi","cache_control":{"type":"ephemeral"}}]},{"role":"developer","content":"And kind."},
            {"role":"user","content":"You?"},{"role":"assistant","content":""},{"role":"user","content":"There?"},
            {"role":"assistant","content":"Yes","thinking_blocks":[{"type":"thinking","thinking":"Hm","signature":"S"}]}],"stream":true"#,
        &expect![[r#"
            models/gemini-x:streamGenerateContent?alt=sse
            {"systemInstruction":{"parts":[{"text":"Be brief."},{"text":"And kind."}]},"contents":[{"role":"user","parts":[{"text":"Hi"},{"text":"You?"},{"text":"There?"}]},{"role":"model","parts":[{"text":"Yes"}]}],"generationConfig":{"maxOutputTokens":64}}
            ignored: ["messages.content.cache_control", "messages.thinking_blocks"]
        "#]],
    );
}

#[test]
fn a_request_with_only_system_messages_is_accepted() {
    check_request(
        r#""messages":[{"role":"system","content":"Say hello."}]"#,
        &expect![[r#"
        models/gemini-x:generateContent
        {"contents":[{"role":"user","parts":[{"text":"Say hello."}]}],"generationConfig":{"maxOutputTokens":64}}
        ignored: []
    "#]],
    );
}

#[test]
fn tool_results_get_their_own_turn_and_calls_keep_their_signatures() {
    check_request(
        r#""messages":[{"role":"user","content":"Weather?"},
            {"role":"assistant","content":"I look.","tool_calls":[
                {"id":"a","type":"function","function":{"name":"w","arguments":"{\"z\":1,\"a\":\"Paris\"}"},
                 "extra_content":{"google":{"thought_signature":"EqQB"}}},
                {"id":"b","type":"function","function":{"name":"now","arguments":""}}]},
            {"role":"tool","tool_call_id":"a","content":"rain"},
            {"role":"tool","tool_call_id":"b","content":[{"type":"text","text":"no"},{"type":"text","text":"on"}]},
            {"role":"user","content":"So?"}],
           "tools":[{"type":"function","function":{"name":"w","description":"d","parameters":{"z":1,"a":2}}},{"type":"function","function":{"name":"now"}}]"#,
        &expect![[r#"
            models/gemini-x:generateContent
            {"contents":[{"role":"user","parts":[{"text":"Weather?"}]},{"role":"model","parts":[{"text":"I look."},{"functionCall":{"id":"a","name":"w","args":{"z":1,"a":"Paris"}},"thoughtSignature":"EqQB"},{"functionCall":{"id":"b","name":"now","args":{}}}]},{"role":"user","parts":[{"functionResponse":{"id":"a","name":"w","response":{"output":"rain"}}},{"functionResponse":{"id":"b","name":"now","response":{"output":"noon"}}}]},{"role":"user","parts":[{"text":"So?"}]}],"tools":[{"functionDeclarations":[{"name":"w","description":"d","parametersJsonSchema":{"z":1,"a":2}},{"name":"now"}]}],"generationConfig":{"maxOutputTokens":64}}
            ignored: []
        "#]],
    );
}

#[test]
fn the_first_call_from_another_model_gets_a_placeholder_signature() {
    check_request(
        r#""messages":[{"role":"user","content":"x"},
            {"role":"assistant","content":"a","extra_content":{"google":{"thought_signature":"T"}}},{"role":"user","content":"y"},
            {"role":"assistant","content":null,"tool_calls":[
                {"id":"a","type":"function","function":{"name":"f","arguments":"{}"},"extra_content":{"other":{}}},
                {"id":"b","type":"function","function":{"name":"f","arguments":"{}"}}]},
            {"role":"tool","tool_call_id":"b","content":[{"type":"text","text":"see"},{"type":"image_url","image_url":{"url":"data:image/png;base64,aGk="}}]},
            {"role":"tool","tool_call_id":"a","content":"{\"ok\":true}"}]"#,
        &expect![[r#"
            models/gemini-x:generateContent
            {"contents":[{"role":"user","parts":[{"text":"x"}]},{"role":"model","parts":[{"text":"a","thoughtSignature":"T"}]},{"role":"user","parts":[{"text":"y"}]},{"role":"model","parts":[{"functionCall":{"id":"a","name":"f","args":{}},"thoughtSignature":"skip_thought_signature_validator"},{"functionCall":{"id":"b","name":"f","args":{}}}]},{"role":"user","parts":[{"functionResponse":{"id":"a","name":"f","response":{"output":"{\"ok\":true}"}}},{"functionResponse":{"id":"b","name":"f","response":{"output":"see"},"parts":[{"inlineData":{"mimeType":"image/png","data":"aGk="}}]}}]}],"generationConfig":{"maxOutputTokens":64}}
            ignored: []
        "#]],
    );
}

#[test]
fn images_audio_and_files_are_sent_inline_or_by_reference() {
    check_request(
        r#""messages":[{"role":"user","content":[
            {"type":"image_url","image_url":{"url":"data:image/png;base64,aGk=","detail":"low"}},
            {"type":"image_url","image_url":{"url":"https:\/\/a\/b.JPG?size=2"}},
            {"type":"image_url","image_url":{"url":"gs://bucket/thing"}},
            {"type":"input_audio","input_audio":{"data":"aGk=","format":"wav"}},
            {"type":"file","file":{"filename":"a.pdf","file_data":"data:application/pdf;base64,aGk="}}]}]"#,
        &expect![[r#"
            models/gemini-x:generateContent
            {"contents":[{"role":"user","parts":[{"inlineData":{"mimeType":"image/png","data":"aGk="}},{"fileData":{"mimeType":"image/jpeg","fileUri":"https://a/b.JPG?size=2"}},{"fileData":{"mimeType":"image/jpeg","fileUri":"gs://bucket/thing"}},{"inlineData":{"mimeType":"audio/wav","data":"aGk="}},{"inlineData":{"mimeType":"application/pdf","data":"aGk="}}]}],"generationConfig":{"maxOutputTokens":64}}
            ignored: ["messages.content.file.filename", "messages.content.image_url.detail"]
        "#]],
    );
}

#[test]
fn generation_parameters_are_mapped() {
    let actual = [
        r#""temperature":1.7,"top_p":0.5,"top_k":40"#,
        r#""stop":"END""#,
        r#""stop":["a","b"]"#,
        r#""seed":7"#,
        r#""seed":-1"#,
        r#""frequency_penalty":0.5,"presence_penalty":-1"#,
        r#""frequency_penalty":0,"presence_penalty":0.0"#,
        r#""response_format":{"type":"text"}"#,
        r#""response_format":{"type":"json_object"}"#,
        r#""response_format":{"type":"json_schema","json_schema":{"name":"n","schema":{"z":1,"a":2}}}"#,
        r#""max_completion_tokens":128"#,
        r#""logit_bias":{"1":2},"top_logprobs":null,"service_tier":"auto","stream_options":{"include_usage":true}"#,
        r#""user":"ann","service_tier":"flex","metadata":{}"#,
        r#""parallel_tool_calls":false"#,
        r#""modalities":["text","image"]"#,
    ];
    let lines = actual.map(|fields| format!("{fields}\n    {}\n", encoded_params(fields)));
    expect![[r#"
        "temperature":1.7,"top_p":0.5,"top_k":40
            {"generationConfig":{"temperature":1.7,"topP":0.5,"topK":40}}
        "stop":"END"
            {"generationConfig":{"stopSequences":["END"]}}
        "stop":["a","b"]
            {"generationConfig":{"stopSequences":["a","b"]}}
        "seed":7
            {"generationConfig":{"seed":7}}
        "seed":-1
            {"generationConfig":{"seed":2147483647}}
        "frequency_penalty":0.5,"presence_penalty":-1
            {"generationConfig":{"frequencyPenalty":0.5,"presencePenalty":-1.0}}
        "frequency_penalty":0,"presence_penalty":0.0
            {"generationConfig":{}}
        "response_format":{"type":"text"}
            {"generationConfig":{}}
        "response_format":{"type":"json_object"}
            {"generationConfig":{"responseMimeType":"application/json"}}
        "response_format":{"type":"json_schema","json_schema":{"name":"n","schema":{"z":1,"a":2}}}
            {"generationConfig":{"responseMimeType":"application/json","responseJsonSchema":{"z":1,"a":2}}}
        "max_completion_tokens":128
            {"generationConfig":{"maxOutputTokens":128}}
        "logit_bias":{"1":2},"top_logprobs":null,"service_tier":"auto","stream_options":{"include_usage":true}
            {"generationConfig":{}} logit_bias
        "user":"ann","service_tier":"flex","metadata":{}
            {"generationConfig":{}} metadata service_tier user
        "parallel_tool_calls":false
            {"generationConfig":{}}
        "modalities":["text","image"]
            {"generationConfig":{"responseModalities":["TEXT","IMAGE"]}}
    "#]]
    .assert_eq(&lines.concat());
}

#[test]
fn reasoning_effort_maps_to_a_common_level_unless_set_natively() {
    let efforts = ["none", "minimal", "low", "medium", "high", "xhigh", "heroic"];
    let lines = efforts.map(|effort| {
        format!("{effort}: {}\n", encoded_params(&format!(r#""reasoning_effort":"{effort}""#)))
    });
    expect![[r#"
        none: {"generationConfig":{"thinkingConfig":{"includeThoughts":true,"thinkingLevel":"LOW"}}} reasoning_effort
        minimal: {"generationConfig":{"thinkingConfig":{"includeThoughts":true,"thinkingLevel":"LOW"}}}
        low: {"generationConfig":{"thinkingConfig":{"includeThoughts":true,"thinkingLevel":"LOW"}}}
        medium: {"generationConfig":{"thinkingConfig":{"includeThoughts":true,"thinkingLevel":"MEDIUM"}}}
        high: {"generationConfig":{"thinkingConfig":{"includeThoughts":true,"thinkingLevel":"HIGH"}}}
        xhigh: {"generationConfig":{"thinkingConfig":{"includeThoughts":true,"thinkingLevel":"HIGH"}}}
        heroic: {"generationConfig":{}} reasoning_effort
    "#]].assert_eq(&lines.concat());
    let own = r#""reasoning_effort":"low","extra_body":{"google":{"thinking_config":{"thinking_budget":0},"safety_settings":[{"category":"c"}]}}"#;
    expect![[
        r#"{"safetySettings":[{"category":"c"}],"generationConfig":{"thinkingConfig":{"thinking_budget":0}}}"#
    ]]
    .assert_eq(&encoded_params(own));
}

#[test]
fn tool_choice_is_mapped() {
    let choose = |choice: &str, strict: &str| {
        let tool = format!(r#"{{"type":"function","function":{{"name":"f"{strict}}}}}"#);
        encoded_params(&format!(r#""tools":[{tool}],"tool_choice":{choice},"parallel_tool_calls":true"#))
    };
    let only = r#"{"type":"function","function":{"name":"f"}}"#;
    let lines = [
        choose("null", ""),
        choose(r#""auto""#, ""),
        choose(r#""none""#, ""),
        choose(r#""required""#, ""),
        choose(only, ""),
        choose("null", r#","strict":true"#),
        choose(r#""auto""#, r#","strict":false"#),
        choose(r#""required""#, r#","strict":true"#),
        encoded_params(r#""tools":[],"tool_choice":"auto""#),
    ];
    expect![[r#"
        {"tools":[{"functionDeclarations":[{"name":"f"}]}],"generationConfig":{}}
        {"tools":[{"functionDeclarations":[{"name":"f"}]}],"generationConfig":{}}
        {"tools":[{"functionDeclarations":[{"name":"f"}]}],"toolConfig":{"functionCallingConfig":{"mode":"NONE"}},"generationConfig":{}}
        {"tools":[{"functionDeclarations":[{"name":"f"}]}],"toolConfig":{"functionCallingConfig":{"mode":"ANY"}},"generationConfig":{}}
        {"tools":[{"functionDeclarations":[{"name":"f"}]}],"toolConfig":{"functionCallingConfig":{"mode":"ANY","allowedFunctionNames":["f"]}},"generationConfig":{}}
        {"tools":[{"functionDeclarations":[{"name":"f"}]}],"toolConfig":{"functionCallingConfig":{"mode":"VALIDATED"}},"generationConfig":{}}
        {"tools":[{"functionDeclarations":[{"name":"f"}]}],"generationConfig":{}}
        {"tools":[{"functionDeclarations":[{"name":"f"}]}],"toolConfig":{"functionCallingConfig":{"mode":"ANY"}},"generationConfig":{}}
        {"generationConfig":{}}"#]].assert_eq(&lines.join("\n"));
}

#[test]
fn unsupported_fields_that_affect_the_response_are_rejected_by_name() {
    let refused = |fields: &str| chat(fields).expect_err("it has no such thing").to_string();
    let message = |part: &str| refused(&format!(r#""messages":[{{"role":"user","content":[{part}]}}]"#));
    for (actual, field) in [
        (refused(r#""messages":[],"n":2"#), "n"),
        (refused(r#""messages":[],"functions":[{"name":"f"}]"#), "functions"),
        (refused(r#""messages":[],"tools":[{"type":"custom","custom":{"name":"f"}}]"#), "tools"),
        (refused(r#""messages":[],"modalities":["text","audio"]"#), "modalities"),
        (refused(r#""messages":[],"extra_body":{"google":{"cached_content":"c"}}"#), "extra_body"),
        (message(r#"{"type":"hologram"}"#), "messages.content"),
    ] {
        assert_eq!(actual, format!("the provider has nothing like '{field}'"));
    }
}

#[test]
fn recorded_streams_are_translated_as_expected() {
    for (name, stream) in STREAMS {
        let actual = translated([*stream]);
        expect_file![format!("golden/gemini/{name}.expected")].assert_eq(&String::from_utf8_lossy(&actual));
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

fn translated<'a>(fragments: impl IntoIterator<Item = &'a [u8]>) -> Bytes {
    let mut decoder = StreamDecoder::new(Dialect::Gemini, BodyFormat::OpenAis, CREATED)
        .expect("there is much to translate");
    let actual = fragments.into_iter().map(|chunk| decoder.feed(chunk).expect("events are short"));
    actual.collect::<Vec<_>>().concat().into()
}

#[test]
fn the_stream_reader_accepts_decoded_streams() {
    let read = |name: &str| {
        let (_, stream) = STREAMS.iter().find(|(other, _)| *other == name).expect("a stream");
        let mut reader = StreamReader::new(UsageChunk::Hide, 1, 4_096);
        reader.feed(&translated([*stream])).expect("events are short");
        reader.close();
        let error = reader.progress().error.clone().map(|error| error.message);
        (reader.end(), reader.progress().usage.found(), error)
    };
    let (end, usage, _) = read("text");
    let usage = usage.expect("it was said");
    assert_eq!(end, StreamEnd::Finished);
    assert_eq!([usage.prompt, usage.cached, usage.completion].map(Tokens::get), [1_120, 1_000, 7]);
    let (end, usage, _) = read("thoughts_and_tools");
    let usage = usage.expect("it was said");
    assert_eq!((end, [usage.completion, usage.reasoning].map(Tokens::get)), (StreamEnd::Finished, [89, 71]));
    let (end, usage, error) = read("error_inside");
    assert_eq!((end, usage, error.as_deref()), (StreamEnd::Failed, None, Some("The model is overloaded.")));
    assert_eq!(read("cut").0, StreamEnd::Cut);
    assert_eq!(read("blocked_prompt").1.map(|usage| usage.total()), Some(Tokens::new(9)), "it is billed");
    assert_eq!(read("kinds_of_tomorrow").1.map(|usage| usage.total()), Some(Tokens::new(8)), "said last");
    assert_eq!(read("unreadable").0, StreamEnd::Failed, "it is not passed off as whole");
}

fn decode_response(body: &str) -> String {
    let response =
        Dialect::Gemini.decode_response(Bytes::from(body.to_owned()), BodyFormat::OpenAis, CREATED);
    String::from_utf8_lossy(&response).into_owned()
}

const CALLS: &str = r#"{"candidates":[{"content":{"role":"model","parts":[{"text":"Hm","thought":true},{"text":"It "},{"text":"rains."},
    {"functionCall":{"name":"w","args":{"z": 1,"a":2}},"thoughtSignature":"EqQB"},{"functionCall":{"id":"b","name":"now"}}]},"finishReason":"STOP","index":0}],
    "usageMetadata":{"promptTokenCount":10,"candidatesTokenCount":4,"thoughtsTokenCount":5,"totalTokenCount":19},"modelVersion":"gemini-x","responseId":"r"}"#;

#[test]
fn a_buffered_response_keeps_the_state_for_the_next_request() {
    let response = decode_response(CALLS);
    expect![[r#"{"id":"r","object":"chat.completion","created":1700000000,"model":"gemini-x","choices":[{"index":0,"message":{"role":"assistant","content":"It rains.","reasoning_content":"Hm","tool_calls":[{"id":"call_r_0","type":"function","function":{"name":"w","arguments":"{\"z\": 1,\"a\":2}"},"extra_content":{"google":{"thought_signature":"EqQB"}}},{"id":"b","type":"function","function":{"name":"now","arguments":"{}"}}]},"finish_reason":"tool_calls"}],"usage":{"prompt_tokens":10,"completion_tokens":9,"total_tokens":19,"prompt_tokens_details":{"cached_tokens":0,"audio_tokens":0},"completion_tokens_details":{"reasoning_tokens":5,"audio_tokens":0}}}"#]].assert_eq(&response);
    let completion: serde_json::Value = serde_json::from_str(&response).expect("it is JSON");
    let message = &completion["choices"][0]["message"];
    let result = |id: &str| format!(r#"{{"role":"tool","tool_call_id":"{id}","content":"ok"}}"#);
    check_request(
        &format!(r#""messages":[{message},{},{}]"#, result("call_r_0"), result("b")),
        &expect![[r#"
            models/gemini-x:generateContent
            {"contents":[{"role":"user","parts":[{"text":"Continue."}]},{"role":"model","parts":[{"text":"It rains."},{"functionCall":{"id":"call_r_0","name":"w","args":{"z": 1,"a":2}},"thoughtSignature":"EqQB"},{"functionCall":{"id":"b","name":"now","args":{}}}]},{"role":"user","parts":[{"functionResponse":{"id":"call_r_0","name":"w","response":{"output":"ok"}}},{"functionResponse":{"id":"b","name":"now","response":{"output":"ok"}}}]}],"generationConfig":{"maxOutputTokens":64}}
            ignored: []
        "#]],
    );
}

#[test]
fn finish_reasons_are_mapped() {
    let ended = |reason: &str| {
        let part = r#"{"content":{"parts":[{"text":"a"}]},"finishMessage":"so","finishReason""#;
        let response = decode_response(&format!(r#"{{"candidates":[{part}:"{reason}"}}]}}"#));
        let response: serde_json::Value = serde_json::from_str(&response).expect("it is JSON");
        let choice = &response["choices"][0];
        format!("{reason}: {} {}\n", choice["finish_reason"], choice["message"]["refusal"])
    };
    let reasons = [
        "STOP",
        "MAX_TOKENS",
        "SAFETY",
        "RECITATION",
        "PROHIBITED_CONTENT",
        "MALFORMED_FUNCTION_CALL",
        "NEW",
    ];
    expect![[r#"
        STOP: "stop" null
        MAX_TOKENS: "length" null
        SAFETY: "content_filter" "so"
        RECITATION: "content_filter" "so"
        PROHIBITED_CONTENT: "content_filter" "so"
        MALFORMED_FUNCTION_CALL: "stop" null
        NEW: "length" null
    "#]]
    .assert_eq(&reasons.map(ended).concat());
}

#[test]
fn a_blocked_prompt_is_reported_with_its_usage() {
    let usage = r#""usageMetadata":{"promptTokenCount":9,"totalTokenCount":9}"#;
    let blocked = decode_response(&format!(
        r#"{{"promptFeedback":{{"blockReason":"SAFETY"}},{usage},"responseId":"r"}}"#
    ));
    expect![[r#"{"id":"r","object":"chat.completion","created":1700000000,"model":"","choices":[{"index":0,"message":{"role":"assistant","content":null,"refusal":"SAFETY"},"finish_reason":"content_filter","native_finish_reason":"SAFETY"}],"usage":{"prompt_tokens":9,"completion_tokens":0,"total_tokens":9,"prompt_tokens_details":{"cached_tokens":0,"audio_tokens":0},"completion_tokens_details":{"reasoning_tokens":0,"audio_tokens":0}}}"#]].assert_eq(&blocked);
    let nothing = decode_response(&format!("{{{usage}}}"));
    expect![[r#"{"id":"","object":"chat.completion","created":1700000000,"model":"","choices":[{"index":0,"message":{"role":"assistant","content":null},"finish_reason":"content_filter"}],"usage":{"prompt_tokens":9,"completion_tokens":0,"total_tokens":9,"prompt_tokens_details":{"cached_tokens":0,"audio_tokens":0},"completion_tokens_details":{"reasoning_tokens":0,"audio_tokens":0}}}"#]].assert_eq(&nothing);
    assert_eq!(
        read_response(nothing.as_bytes()).usage.found().map(|usage| usage.total()),
        Some(Tokens::new(9))
    );
    assert_eq!(decode_response("<html>"), "<html>");
    assert_eq!(decode_response(r#"{"what":"else"}"#), r#"{"what":"else"}"#);
}

#[test]
fn every_token_is_charged_once_and_in_its_class() {
    let charged = |metadata: &str| {
        let body = format!(r#"{{"candidates":[{{"finishReason":"STOP"}}],"usageMetadata":{{{metadata}}}}}"#);
        let Some(usage) = read_response(decode_response(&body).as_bytes()).usage.found() else {
            return "nothing".to_owned();
        };
        let [prompt, cached, audio] = [usage.prompt, usage.cached, usage.audio_prompt].map(Tokens::get);
        let [output, thoughts] = [usage.completion, usage.reasoning].map(Tokens::get);
        format!(
            "{prompt} ({cached} cached, {audio} sound) + {output} ({thoughts} thoughts), {:?}",
            usage.tier
        )
    };
    for (metadata, expected) in [
        (
            r#""promptTokenCount":10,"candidatesTokenCount":4,"thoughtsTokenCount":5,"totalTokenCount":19"#,
            "10 (0 cached, 0 sound) + 9 (5 thoughts), Ordinary",
        ),
        // The reasoning tokens are included in the candidate count.
        (
            r#""promptTokenCount":10,"candidatesTokenCount":9,"thoughtsTokenCount":5,"totalTokenCount":19"#,
            "10 (0 cached, 0 sound) + 9 (5 thoughts), Ordinary",
        ),
        // Reasoning used the entire output limit.
        (
            r#""promptTokenCount":10,"thoughtsTokenCount":64,"totalTokenCount":74"#,
            "10 (0 cached, 0 sound) + 64 (64 thoughts), Ordinary",
        ),
        (
            r#""promptTokenCount":10,"toolUsePromptTokenCount":7,"candidatesTokenCount":4,"totalTokenCount":21"#,
            "17 (0 cached, 0 sound) + 4 (0 thoughts), Ordinary",
        ),
        (
            r#""promptTokenCount":99,"cachedContentTokenCount":60,"promptTokensDetails":[{"modality":"TEXT","tokenCount":67},{"modality":"AUDIO","tokenCount":32}]"#,
            "99 (60 cached, 32 sound) + 0 (0 thoughts), Ordinary",
        ),
        // Tokens that appear only in the total count as output.
        (
            r#""promptTokenCount":10,"candidatesTokenCount":4,"totalTokenCount":50"#,
            "10 (0 cached, 0 sound) + 40 (0 thoughts), Ordinary",
        ),
        (
            r#""promptTokenCount":10,"candidatesTokenCount":4,"totalTokenCount":14,"trafficType":"ON_DEMAND_PRIORITY""#,
            "10 (0 cached, 0 sound) + 4 (0 thoughts), Priority",
        ),
        (r#""promptTokenCount":-1"#, "nothing"),
        ("", "nothing"),
    ] {
        assert_eq!(charged(metadata), expected, "{metadata}");
    }
}

fn error_body(status: &str, details: &str) -> String {
    format!(r#"{{"error":{{"code":429,"message":"No","status":"{status}","details":[{details}]}}}}"#)
}

#[test]
fn errors_are_translated_and_other_bodies_are_unchanged() {
    let kind = |status: &str| {
        let translation =
            Dialect::Gemini.decode_error(400, Bytes::from(error_body(status, "")), BodyFormat::OpenAis);
        let translation: serde_json::Value = serde_json::from_slice(&translation).expect("it is JSON");
        assert_eq!(
            (&translation["error"]["code"], &translation["error"]["message"]),
            (&status.into(), &"No".into())
        );
        translation["error"]["type"].as_str().expect("a word").to_owned()
    };
    assert_eq!(kind("RESOURCE_EXHAUSTED"), "rate_limit_exceeded");
    assert_eq!(kind("UNAVAILABLE"), "server_error");
    assert_eq!(kind("INTERNAL"), "server_error");
    assert_eq!(kind("DEADLINE_EXCEEDED"), "timeout_error");
    assert_eq!(kind("INVALID_ARGUMENT"), "invalid_request_error");
    assert_eq!(kind("NOT_FOUND"), "invalid_request_error");
    let in_a_list = Bytes::from(format!("[{}\n]", error_body("UNAVAILABLE", "")));
    assert_eq!(
        Dialect::Gemini.decode_error(400, in_a_list, BodyFormat::OpenAis),
        r#"{"error":{"message":"No","type":"server_error","param":null,"code":"UNAVAILABLE"}}"#
    );
    assert_eq!(
        Dialect::Gemini.decode_error(400, Bytes::from_static(b"<html>"), BodyFormat::OpenAis),
        "<html>"
    );
}

#[test]
fn account_errors_and_retry_delays_are_read_from_the_error() {
    let hints =
        |status: &str, details: &str| Dialect::Gemini.error_hints(error_body(status, details).as_bytes());
    let retry = r#"{"@type":"type.googleapis.com/google.rpc.QuotaFailure","violations":[{}]},{"@type":"type.googleapis.com/google.rpc.RetryInfo","retryDelay":"34.5s"}"#;
    let after = Some(Duration::from_millis(34_500));
    assert_eq!(hints("RESOURCE_EXHAUSTED", retry), ErrorHints { retry_after: after, refuses_us: false });
    let key = r#"{"@type":"type.googleapis.com/google.rpc.ErrorInfo","reason":"API_KEY_INVALID"}"#;
    assert_eq!(hints("INVALID_ARGUMENT", key), ErrorHints { retry_after: None, refuses_us: true });
    assert!(hints("FAILED_PRECONDITION", "").refuses_us, "billing is not enabled");
    assert_eq!(hints("INVALID_ARGUMENT", r#"{"retryDelay":"soon"}"#), ErrorHints::default());
    assert_eq!(Dialect::Gemini.error_hints(b"<html>"), ErrorHints::default());
}

#[test]
fn embeddings_are_batched_and_returned_in_the_requested_encoding() {
    let encode = |fields: &str| {
        let body = Bytes::from(format!(r#"{{"model":"e/1",{fields}}}"#));
        (render(Dialect::Gemini.encode_request(Operation::Embeddings, &body)), body)
    };
    let (one, numbers) = encode(r#""input":"a\"b","user":"ann""#);
    let (several, packed) = encode(r#""input":["a","b"],"dimensions":2,"encoding_format":"base64""#);
    let (tokens, _) = encode(r#""input":[[1,2],[3]]"#);
    expect![[r#"
        models/e%2F1:batchEmbedContents
        {"requests":[{"model":"models/e/1","content":{"parts":[{"text":"a\"b"}]}}]}
        ignored: ["user"]
        models/e%2F1:batchEmbedContents
        {"requests":[{"model":"models/e/1","content":{"parts":[{"text":"a"}]},"outputDimensionality":2},{"model":"models/e/1","content":{"parts":[{"text":"b"}]},"outputDimensionality":2}]}
        ignored: []
        the provider has nothing like 'input'
    "#]].assert_eq(&(one + &several + &tokens));
    let body = r#"{"embeddings":[{"values":[0.5,-1]},{"values":[0.1,2e0,0]}],"usageMetadata":{"promptTokenCount":3}}"#;
    let translate = |request: &Bytes, body: &'static str| {
        let translation =
            Dialect::Gemini.decode_embeddings(request, Bytes::from_static(body.as_bytes()), None);
        String::from_utf8_lossy(&translation).into_owned() + "\n"
    };
    expect![[r#"
        {"object":"list","data":[{"object":"embedding","index":0,"embedding":[0.5,-1]},{"object":"embedding","index":1,"embedding":[0.1,2e0,0]}],"model":"e/1","usage":{"prompt_tokens":3,"completion_tokens":0,"total_tokens":3,"prompt_tokens_details":{"cached_tokens":0,"audio_tokens":0},"completion_tokens_details":{"reasoning_tokens":0,"audio_tokens":0}}}
        {"object":"list","data":[{"object":"embedding","index":0,"embedding":"AAAAPwAAgL8="},{"object":"embedding","index":1,"embedding":"zczMPQAAAEAAAAAA"}],"model":"e/1","usage":{"prompt_tokens":3,"completion_tokens":0,"total_tokens":3,"prompt_tokens_details":{"cached_tokens":0,"audio_tokens":0},"completion_tokens_details":{"reasoning_tokens":0,"audio_tokens":0}}}
        {"object":"list","data":[],"model":"e/1"}
        {}
    "#]].assert_eq(
        &(translate(&numbers, body)
            + &translate(&packed, body)
            + &translate(&packed, r#"{"embeddings":[]}"#)
            + &translate(&packed, "{}")),
    );
    assert_eq!(
        read_response(translate(&packed, body).as_bytes()).usage.found().map(|usage| usage.total()),
        Some(Tokens::new(3))
    );
}
