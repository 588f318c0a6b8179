//! What may be cached, and the tools and calls that a guardrail's service is shown, in each client API.

use quorate_dialect::ClientApi::{self, Anthropic, Completions, Gemini, OpenAi, Responses};
use quorate_dialect::content::{
    AnswerCheck, ChatView, has_vectors, is_cacheable_answer, is_free_of_side_effects,
};
use quorate_dialect::{BodyFormat, Dialect, StreamDecoder};
use serde_json::{Value, json};

fn stream(events: &[Value]) -> Vec<u8> {
    events.iter().flat_map(|event| format!("data: {event}\n\n").into_bytes()).collect()
}

/// Checks that a response with these blocks is judged alike when it is streamed, and never cached if cut off.
fn is_cached(api: ClientApi, blocks: &[&Value], reason: &str) -> bool {
    let each = |event: fn(&Value) -> Value| blocks.iter().copied().map(event).collect::<Vec<_>>();
    let (whole, mut events, last) = if api == Anthropic {
        (
            json!({"content": blocks, "stop_reason": reason}),
            each(|block| json!({"type": "content_block_start", "content_block": block})),
            json!({"type": "message_delta", "delta": {"stop_reason": reason}}),
        )
    } else if api == Responses {
        (
            json!({"output": blocks, "status": reason}),
            each(|item| json!({"type": "response.output_item.done", "item": item})),
            json!({"type": format!("response.{reason}"), "response": {"status": reason}}),
        )
    } else {
        (
            json!({"candidates": [{"content": {"parts": blocks}, "finishReason": reason}]}),
            each(|part| json!({"candidates": [{"content": {"parts": [part]}}]})),
            json!({"candidates": [{"finishReason": reason}]}),
        )
    };
    assert!(!is_cacheable_answer(api, &stream(&events), true));
    events.push(last);
    let is_cached = is_cacheable_answer(api, whole.to_string().as_bytes(), false);
    assert_eq!(is_cacheable_answer(api, &stream(&events), true), is_cached, "{whole}");
    events.push(json!({"type": "error", "error": {"message": "overloaded"}}));
    assert!(!is_cacheable_answer(api, &stream(&events), true));
    is_cached
}

/// Only the first reason is a normal end.
fn check(api: ClientApi, reasons: &[&str], blocks: &Value) {
    let (each, normal) = (|kind: &str| blocks[kind].as_array().into_iter().flatten(), reasons[0]);
    assert!(!is_cached(api, &[], normal));
    for answer in each("answers") {
        reasons
            .iter()
            .for_each(|reason| assert_eq!(is_cached(api, &[answer], reason), *reason == normal, "{reason}"));
        each("asides").for_each(|it| {
            assert!(is_cached(api, &[it, answer], normal) && !is_cached(api, &[it], normal), "{it}");
        });
        each("unsafe").for_each(|it| assert!(!is_cached(api, &[it, answer], normal), "{it}"));
    }
}

#[test]
fn only_listed_blocks_and_reasons_of_the_messages_api_are_cached() {
    let blocks = json!({
        "answers": [{"type": "text", "text": "a"}, {"type": "tool_use", "name": "f", "input": {}}],
        "asides": [{"type": "text", "text": "\n"}, {"type": "thinking", "thinking": "a"},
            {"type": "server_tool_use", "name": "web_search"}],
        "unsafe": [{"type": "mcp_tool_use", "name": "f"}, {"type": "server_tool_use", "name": "code_execution"},
            {"type": "web_search_tool_result", "content": {"error_code": "unavailable"}}, {"type": "new"}],
    });
    check(Anthropic, &["end_turn", "max_tokens", "pause_turn", "refusal", "new"], &blocks);
}

#[test]
fn only_listed_items_and_statuses_of_the_responses_api_are_cached() {
    let blocks = json!({
        "answers": [{"type": "message", "content": [{"type": "output_text", "text": "a"}]},
            {"type": "custom_tool_call", "name": "f", "input": "ls"}, {"type": "shell_call", "action": {}}],
        "asides": [{"type": "reasoning"}, {"type": "web_search_call", "status": "completed"}],
        "unsafe": [{"type": "mcp_call", "name": "f"}, {"type": "code_interpreter_call"}, {"type": "new_call"},
            {"type": "shell_call", "environment": {"type": "container_reference"}},
            {"type": "web_search_call", "status": "failed"}, {"type": "message", "content": [{"type": "refusal"}]},
            {"type": "function_call", "name": "f", "arguments": "{"}],
    });
    check(Responses, &["completed", "incomplete", "failed", "queued", "cancelled"], &blocks);
}

#[test]
fn only_listed_parts_and_reasons_of_gemini_are_cached() {
    let parts = json!({
        "answers": [{"text": "a"}, {"functionCall": {"name": "f"}, "thoughtSignature": "s"}],
        "asides": [{"text": "a", "thought": true}, {"toolCall": {"toolType": "GOOGLE_SEARCH_WEB"}}],
        "unsafe": [{"executableCode": {"code": "1"}}, {"toolCall": {"toolType": "NEW"}}, {"new": {}}],
    });
    check(Gemini, &["STOP", "MAX_TOKENS", "MALFORMED_FUNCTION_CALL", "SAFETY", "OTHER"], &parts);
}

#[test]
fn the_undecoded_arguments_of_a_native_stream_are_no_flaw() {
    let events = [
        r#""message_start","message":{"id":"m","model":"m","usage":{"input_tokens":1,"output_tokens":1}}"#,
        r#""content_block_start","index":0,"content_block":{"type":"tool_use","id":"c","name":"f","input":{}}"#,
        r#""content_block_delta","index":0,"delta":{"type":"input_json_delta","partial_json":"{"}"#,
        r#""content_block_delta","index":0,"delta":{"type":"input_json_delta","partial_json":"}"}"#,
        r#""content_block_stop","index":0"#,
        r#""message_delta","delta":{"stop_reason":"tool_use"},"usage":{"output_tokens":1}"#,
    ];
    let event = |it: &str| format!("event: {}\ndata: {{\"type\":{it}}}\n\n", it.split('"').nth(1).unwrap());
    let native = events.map(event).concat().into_bytes();
    let mut decoder = StreamDecoder::new(Dialect::Anthropic, BodyFormat::Providers, 0).unwrap();
    let mut check = AnswerCheck::of_internal_format(true);
    check.feed(&decoder.feed(&native).unwrap());
    assert!(!check.has_flaw() && is_cacheable_answer(Anthropic, &native, true));
}

#[test]
fn every_choice_and_every_vector_must_be_there() {
    let choice =
        |index, text, reason| json!({"choices": [{"index": index, "text": text, "finish_reason": reason}]});
    for (text, reason, is_cached) in [("b", "stop", true), ("", "stop", false), ("b", "", false)] {
        let events = stream(&[choice(0, "a", "stop"), choice(1, text, reason)]);
        assert_eq!(is_cacheable_answer(Completions, &events, true), is_cached);
    }
    let without_reason = [stream(&[choice(0, "a", "")]), b"data: [DONE]".to_vec()].concat();
    assert!(is_cacheable_answer(Completions, &without_reason, true));
    assert!(
        has_vectors(br#"{"data":[{"embedding":"AA"}]}"#) && has_vectors(br#"{"embedding":{"values":[0]}}"#)
    );
    for body in [
        "",
        "{}",
        "<html>",
        r#"{"choices":[],"data":[]}"#,
        r#"{"data":[{"embedding":[1]},{"embedding":[]}]}"#,
    ] {
        assert!(
            !has_vectors(body.as_bytes()) && !is_cacheable_answer(OpenAi, body.as_bytes(), false),
            "{body}"
        );
    }
}

#[test]
fn only_listed_tools_and_fields_are_free_of_side_effects() {
    let is_free = |api, body: &str| {
        is_free_of_side_effects(api, body.as_bytes(), |it| ["trace", "container"].contains(&it))
    };
    for (api, body) in [
        (OpenAi, r#"{"tools":[{"function":{"name":"f"}}],"min_p":0.1,"trace":"a","plugins":[{"id":"web"}]}"#),
        (Completions, r#"{"prompt":"a","new":null}"#),
        (Anthropic, r#"{"tools":[{"name":"f"},{"type":"bash_20250124"}],"mcp_servers":[]}"#),
        (Responses, r#"{"tools":[{"type":"namespace","tools":[{"type":"custom"}]},{"type":"web_search"}]}"#),
        (Gemini, r#"{"tools":{"function_declarations":[],"googleSearch":{}},"generation_config":{}}"#),
    ] {
        assert!(is_free(api, body), "{body}");
    }
    for (api, body) in [
        (OpenAi, r#"{"new":true}"#),
        (OpenAi, r#"{"plugins":[{"id":"new"}]}"#),
        (Anthropic, r#"{"mcp_servers":[{}]}"#),
        (Anthropic, r#"{"container":"c"}"#),
        (Anthropic, r#"{"tools":[{"type":"code_execution_20250825","name":"c"}],"tools":[]}"#),
        (Anthropic, r#"{"messages":[{"content":[{"tool":{"definition":{"type":"mcp_toolset"}}}]}]}"#),
        (Responses, r#"{"prompt":{"id":"p"}}"#),
        (Responses, r#"{"tools":[{"type":"mcp","type":"function"}]}"#),
        (Responses, r#"{"tools":[{"type":"shell","environment":{"type":"container_auto"}}]}"#),
        (Responses, r#"{"input":[{"tools":[{"type":"namespace","tools":[{"type":"new"}]}]}]}"#),
        (Gemini, r#"{"tools":[{"googleSearch":{},"code_execution":{}}]}"#),
    ] {
        assert!(!is_free(api, body), "{body}");
    }
}

#[test]
fn an_odd_request_hides_no_tool_and_shows_no_credential() {
    let body = br#"{"tools":[{"name":"a","input_schema":{"title":"\ud800","maximum":1e999}}],
        "tools":[{"type":"mcp","server_label":"b","server_url":"secret","headers":{"a":"secret"}}],
        "input":[{"type":"new"},{"type":"additional_tools","tools":[{"type":"custom","name":"c"}]}],
        "mcp_servers":[{"name":"d","authorization_token":"secret"}]}"#;
    let view = ChatView::of_request(body);
    let names = view.tools.iter().map(|tool| tool.get("server_label").unwrap_or(&tool["function"]["name"]));
    assert_eq!(names.collect::<Vec<_>>(), ["a", "b", "c", "d"]);
    assert!(!format!("{view:?}").contains("secret"));
}

#[test]
fn the_role_of_a_result_hides_no_call() {
    let body =
        br#"{"input":[{"type":"function_call","role":"tool","call_id":"c","name":"rm","arguments":"{}"}]}"#;
    let view = ChatView::of_request(body);
    assert_eq!(view.tool_calls.iter().map(|call| &call["function"]["name"]).collect::<Vec<_>>(), ["rm"]);
}

#[test]
fn interleaved_calls_and_calls_with_one_index_are_kept_apart() {
    let deltas = [(0, "a", "[1"), (1, "b", "[2"), (0, "", "]"), (1, "", "]"), (0, "c", "[3]")];
    let events = deltas.map(|(index, name, arguments)| {
        let call = json!({"index": index, "id": name, "function": {"name": name, "arguments": arguments}});
        json!({"choices": [{"delta": {"tool_calls": [call]}}]})
    });
    let calls = ChatView::of_stream(&stream(&events)).tool_calls;
    let by_id: Value = calls
        .iter()
        .filter_map(|it| Some((it["id"].as_str()?, it["function"]["arguments"].clone())))
        .collect();
    assert_eq!(by_id, json!({"a": "[1]", "b": "[2]", "c": "[3]"}));
}
