//! What a translated response gives the client comes back to the right provider in the next request.

use bytes::Bytes;
use quorate_dialect::chat::{
    BoundOptions, ChatRequest, ModelBounds, OutputLimitField, Rewrite, read_response,
};
use quorate_dialect::{
    ClientApi, PreparedRequest, ReasoningKey, StreamDecoder, StreamEncoder, TargetModel, UrlParams, Vendor,
};
use quorate_domain::{HostedTool, Tokens, ToolCalls};
use serde_json::{Value, json};

/// A vendor and a model.
type Target = (&'static str, &'static str);

const CLAUDE: Target = ("anthropic", "claude-opus-4-6");
const GPT: Target = ("openai", "gpt-5.6");
const GEMINI: Target = ("gemini", "gemini-3.1-pro-preview");
const DEEPSEEK: Target = ("deepseek", "deepseek-v4-pro");
const OPENROUTER: Target = ("openrouter", "google/gemini-3.1-pro-preview");

fn decode(
    api: ClientApi,
    request: &Value,
    (vendor, name): Target,
) -> (ChatRequest, impl Fn(&ChatRequest, bool) -> PreparedRequest + use<>) {
    let vendor = Vendor::named(vendor).expect("a known vendor");
    let url_params = UrlParams { model: "m".to_owned(), is_stream: false };
    let (mut chat, mut native) =
        api.decode_request(&request.to_string().into(), &url_params).expect("it is valid");
    native.iter_mut().for_each(|native| native.set_has_responses_api(vendor.has_responses));
    let target =
        TargetModel { dialect: vendor.dialect, vendor: Some(vendor), name, ..TargetModel::default() };
    chat.set_target(&target, native.as_ref());
    let prepare = move |chat: &ChatRequest, adds_cache_marks| {
        let output_limit = Some((OutputLimitField::MaxTokens, Tokens::new(4_096)));
        let changes = Rewrite { model: Some(name), output_limit, include_usage: true };
        let key = || {
            ReasoningKey([vendor.name.as_bytes().iter().fold(0, |sum: u8, byte| sum.wrapping_add(*byte)); 16])
        };
        chat.prepare(&TargetModel { adds_cache_marks, ..target }, native.as_ref(), &changes, key)
            .expect("the target takes it")
    };
    (chat, prepare)
}

fn prepare(api: ClientApi, request: &Value, target: Target) -> PreparedRequest {
    let (chat, prepare) = decode(api, request, target);
    prepare(&chat, false)
}

fn text(body: &[u8]) -> &str {
    std::str::from_utf8(body).expect("JSON is text")
}

/// Returns the client's response, given the provider's.
fn respond(api: ClientApi, prepared: PreparedRequest, response: &Value) -> Value {
    let body = Bytes::from(response.to_string());
    let internal =
        prepared.translation.map_or_else(|| body.clone(), |it| it.decode_response(body.clone(), 0.into()));
    serde_json::from_slice(&api.encode_response(200, internal)).expect("a response is JSON")
}

/// Returns the client's events, given the provider's.
fn stream(api: ClientApi, prepared: PreparedRequest, events: &[Value]) -> Vec<Value> {
    let mut decoder =
        StreamDecoder::of_translation(prepared.translation.expect("it is translated"), 0.into());
    let sent: Vec<_> = events
        .iter()
        .map(|event| format!("data: {}\n\n", event.as_str().map_or_else(|| event.to_string(), String::from)))
        .collect();
    let internal = decoder.feed(sent.concat().as_bytes()).expect("the events are short");
    let received =
        StreamEncoder::new(api).map_or_else(|| internal.clone(), |mut encoder| encoder.feed(&internal));
    text(&received)
        .lines()
        .filter_map(|line| serde_json::from_str(line.strip_prefix("data: ")?).ok())
        .collect()
}

/// A response with a call of `f`, and with reasoning state that contains `STATE`.
fn call_with_state(target: Target) -> Value {
    let call = json!([{"id": "c", "type": "function", "function": {"name": "f", "arguments": "{}"}}]);
    let chat = |message| json!({"id": "r", "model": "m", "choices": [{"message": message, "finish_reason": "tool_calls"}]});
    match target {
        CLAUDE => json!({"id": "r", "model": "m", "stop_reason": "tool_use", "content": [
            {"type": "thinking", "thinking": "Hm", "signature": "STATE"}, {"type": "tool_use", "id": "c", "name": "f", "input": {}}]}),
        GPT => json!({"id": "r", "model": "m", "status": "completed", "output": [
            {"type": "reasoning", "id": "rs_1", "summary": [], "encrypted_content": "STATE"},
            {"type": "function_call", "call_id": "c", "name": "f", "arguments": "{}"}]}),
        GEMINI => json!({"candidates": [{"finishReason": "STOP", "content": {"role": "model", "parts": [
            {"functionCall": {"id": "c", "name": "f", "args": {}}, "thoughtSignature": "STATE"}]}}]}),
        DEEPSEEK => chat(json!({"role": "assistant", "reasoning_content": "STATE", "tool_calls": call})),
        _ => chat(
            json!({"role": "assistant", "reasoning_details": [{"type": "reasoning.encrypted", "data": "STATE"}], "tool_calls": call}),
        ),
    }
}

/// A request with the tool `f`. With a response, it continues the conversation as the API's SDKs do.
fn conversation(api: ClientApi, response: Option<&Value>) -> Value {
    let hello = json!({"role": "user", "content": "Hi"});
    let with = |first: Value, more: Option<Vec<Value>>| [vec![first], more.unwrap_or_default()].concat();
    match api {
        ClientApi::Anthropic => {
            json!({"model": "m", "max_tokens": 9, "tools": [{"name": "f"}], "messages": with(hello, response.map(|it| vec![
            json!({"role": "assistant", "content": it["content"]}),
            json!({"role": "user", "content": [{"type": "tool_result", "tool_use_id": "c", "content": "done"}]})]))})
        }
        ClientApi::Responses => {
            json!({"model": "m", "tools": [{"type": "function", "name": "f"}], "input": with(hello, response.map(|it| {
                [it["output"].as_array().cloned().unwrap_or_default(), vec![json!({"type": "function_call_output", "call_id": "c", "output": "done"})]].concat()
            }))})
        }
        ClientApi::Gemini => {
            json!({"tools": [{"functionDeclarations": [{"name": "f"}]}], "contents": with(json!({"parts": [{"text": "Hi"}]}), response.map(|it| vec![
            it["candidates"][0]["content"].clone(), json!({"parts": [{"functionResponse": {"id": "c", "name": "f", "response": {}}}]})]))})
        }
        ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => {
            json!({"model": "m", "tools": [{"type": "function", "function": {"name": "f"}}], "messages": with(hello, response.map(|it| vec![
                it["choices"][0]["message"].clone(), json!({"role": "tool", "tool_call_id": "c", "content": "done"})]))})
        }
    }
}

#[test]
fn reasoning_state_returns_to_its_provider_and_to_no_other() {
    let targets = [CLAUDE, GPT, GEMINI, DEEPSEEK, OPENROUTER];
    for api in [ClientApi::OpenAi, ClientApi::Responses, ClientApi::Anthropic, ClientApi::Gemini] {
        for first in targets {
            let prepared = prepare(api, &conversation(api, None), first);
            let was_native = prepared.translation.is_none();
            let next = conversation(api, Some(&respond(api, prepared, &call_with_state(first))));
            for second in targets {
                let PreparedRequest { body, translation } = prepare(api, &next, second);
                // Chat providers get a chat client's plain fields, and ignore those that they do not know.
                let passes_through =
                    api == ClientApi::OpenAi && translation.is_none() && (was_native || first != GPT);
                let sent = text(&body.body);
                assert!(!sent.contains("QuorateRsn"), "{api:?} {first:?} {second:?}: {sent}");
                assert!(
                    passes_through || sent.contains("STATE") == (first == second),
                    "{api:?} {first:?} {second:?}: {sent}"
                );
                assert!(
                    passes_through || first == second || !body.ignored.is_empty() || was_native,
                    "{api:?} {first:?} {second:?}"
                );
            }
        }
    }
}

#[test]
fn a_damaged_token_is_dropped_and_named() {
    let api = ClientApi::Anthropic;
    let mut response = respond(api, prepare(api, &conversation(api, None), GPT), &call_with_state(GPT));
    let token = response["content"][0]["signature"].as_str().unwrap();
    response["content"][0]["signature"] = token[..token.len() - 8].into();
    let body = prepare(api, &conversation(api, Some(&response)), GPT).body;
    assert_eq!(body.ignored, ["messages.content.thinking"]);
    assert!(!text(&body.body).contains(r#""type":"reasoning""#));
}

#[test]
fn streamed_reasoning_details_are_joined_before_they_return() {
    let api = ClientApi::Responses;
    let delta = |delta| json!({"id": "r", "model": "m", "choices": [{"delta": delta}]});
    let detail = |text, signature: Option<&str>| {
        delta(
            json!({"reasoning": text, "reasoning_details": [{"type": "reasoning.text", "index": 0, "text": text, "signature": signature}]}),
        )
    };
    let call =
        delta(json!({"tool_calls": [{"index": 0, "id": "c", "function": {"name": "f", "arguments": "{}"}}]}));
    let events = [detail("Two ", None), detail("parts", None), detail("", Some("S")), call, json!("[DONE]")];
    let received = stream(api, prepare(api, &conversation(api, None), OPENROUTER), &events);
    let next = conversation(api, Some(&received.last().unwrap()["response"]));
    let sent: Value = serde_json::from_slice(&prepare(api, &next, OPENROUTER).body.body).unwrap();
    assert_eq!(
        sent["messages"][1]["reasoning_details"],
        json!([{"type": "reasoning.text", "index": 0, "text": "Two parts", "signature": "S"}])
    );
}

#[test]
fn calls_return_in_the_form_in_which_their_tools_were_declared() {
    let tools = json!([{"type": "namespace", "name": "a.b", "tools": [{"type": "custom", "name": "run"}]}, {"type": "tool_search", "execution": "client"}]);
    let prepared =
        prepare(ClientApi::Responses, &json!({"model": "m", "input": "Hi", "tools": tools}), DEEPSEEK);
    let sent: Value = serde_json::from_slice(&prepared.body.body).unwrap();
    let call = |index: usize, arguments| json!({"index": index, "function": {"name": sent["tools"][index]["function"]["name"], "arguments": arguments}});
    let calls = [call(0, r#"{"input":"a\nb"}"#), call(1, r#"{"query":"q"}"#)];
    let buffered = respond(
        ClientApi::Responses,
        prepared.clone(),
        &json!({"choices": [{"message": {"tool_calls": calls}}]}),
    );
    let streamed = stream(
        ClientApi::Responses,
        prepared,
        &[json!({"choices": [{"delta": {"tool_calls": calls}}]}), json!("[DONE]")],
    );
    for output in [&buffered["output"], &streamed.last().unwrap()["response"]["output"]] {
        let fields = |item: &Value, names: [&str; 4]| json!(names.map(|name| &item[name]));
        assert_eq!(
            fields(&output[0], ["type", "namespace", "name", "input"]),
            json!(["custom_tool_call", "a.b", "run", "a\nb"])
        );
        assert_eq!(
            fields(&output[1], ["type", "execution", "name", "arguments"]),
            json!(["tool_search_call", "client", null, {"query": "q"}])
        );
        assert!(
            output[0]["call_id"].as_str().unwrap().starts_with("call_")
                && output[0]["call_id"] != output[1]["call_id"]
        );
    }
}

#[test]
fn a_responses_stream_is_billed_for_its_usage_and_its_searches() {
    let usage = json!({"input_tokens": 9, "input_tokens_details": {"cached_tokens": 4}, "output_tokens": 5, "output_tokens_details": {"reasoning_tokens": 3}, "total_tokens": 14});
    let response = json!({"id": "r", "status": "incomplete", "incomplete_details": {"reason": "max_output_tokens"}, "usage": usage, "output": [{"type": "web_search_call"}]});
    let events = [
        json!({"type": "response.output_text.delta", "delta": "Hi"}),
        json!({"type": "response.incomplete", "response": response}),
    ];
    let prepared = prepare(ClientApi::OpenAi, &conversation(ClientApi::OpenAi, None), GPT);
    let buffered = respond(ClientApi::OpenAi, prepared.clone(), &response);
    let chunks = stream(ClientApi::OpenAi, prepared, &events);
    assert_eq!(
        (&chunks[1]["choices"][0]["delta"]["content"], &chunks[2]["choices"][0]["finish_reason"]),
        (&json!("Hi"), &json!("length"))
    );
    for billed in [&buffered, &chunks[3]] {
        let usage = read_response(billed.to_string().as_bytes()).usage.found().unwrap();
        assert_eq!(
            [usage.prompt, usage.cached, usage.completion, usage.reasoning].map(Tokens::get),
            [9, 4, 5, 3]
        );
        assert_eq!(usage.tool_calls, ToolCalls::NONE.plus(HostedTool::WebSearch, 1));
    }
}

#[test]
fn a_web_search_is_sent_exactly_where_and_as_often_as_it_is_reserved() {
    let request = |search: Value| json!({"model": "m", "input": "Hi", "tools": [{"type": "function", "name": "f"}, search]});
    let (live, cached) = (
        request(json!({"type": "web_search"})),
        request(json!({"type": "web_search", "external_web_access": false})),
    );
    let unscanned = json!({"model": "m", "messages": [], "tools": [{"web_search": {}}]});
    for (request, target, searches) in
        [(&live, CLAUDE, 2), (&live, DEEPSEEK, 0), (&live, GEMINI, 0), (&cached, CLAUDE, 0)]
    {
        let (mut chat, prepare) = decode(ClientApi::Responses, request, target);
        chat.set_bound_options(BoundOptions { default_calls: Some(2), ..BoundOptions::default() });
        let model = ModelBounds { context: Tokens::new(100_000), ..ModelBounds::default() };
        let bound =
            chat.usage_bound(&model, chat.prompt_bound(&model).unwrap(), Tokens::new(10), Tokens::ZERO);
        assert_eq!(bound.tool_calls, ToolCalls::NONE.plus(HostedTool::WebSearch, searches), "{target:?}");
        // Anthropic's output limit applies to each run, and it runs once more after the last search.
        assert_eq!(bound.output.get(), if searches > 0 { 40 } else { 10 }, "{target:?}");
        let body = prepare(&chat, false).body;
        assert_eq!(text(&body.body).contains(r#""max_uses":2"#), searches > 0, "{target:?}");
        assert_eq!(body.ignored.contains(&"tools.web_search".to_owned()), searches == 0, "{target:?}");
    }
    let (chat, _) = decode(ClientApi::OpenAi, &unscanned, CLAUDE);
    let target = TargetModel {
        dialect: quorate_dialect::Dialect::Anthropic,
        vendor: Vendor::named("anthropic"),
        ..TargetModel::default()
    };
    chat.prepare(&target, None, &Rewrite::default(), ReasoningKey::default).unwrap_err();
}

#[test]
fn automatic_cache_marks_go_on_the_system_prompt_and_the_last_message_unless_the_client_set_one() {
    let marks = |api, request: &Value, target| {
        let (chat, prepare) = decode(api, request, target);
        text(&prepare(&chat, true).body.body).matches("cache_control").count()
    };
    let chat = json!({"model": "m", "messages": [{"role": "system", "content": "Be brief."}, {"role": "user", "content": "Hi"}]});
    let mut messages = json!({"model": "m", "max_tokens": 9, "system": "Be brief.", "messages": [{"role": "user", "content": "Hi"}]});
    for (target, expected) in [(CLAUDE, 2), (OPENROUTER, 2), (DEEPSEEK, 0)] {
        assert_eq!(
            [marks(ClientApi::OpenAi, &chat, target), marks(ClientApi::Anthropic, &messages, target)],
            [expected; 2],
            "{target:?}"
        );
    }
    messages["cache_control"] = json!({"type": "ephemeral"});
    assert_eq!([CLAUDE, OPENROUTER].map(|target| marks(ClientApi::Anthropic, &messages, target)), [1, 1]);
}

fn prompt_bound(api: ClientApi, request: &Value, target: Target) -> u64 {
    let model = ModelBounds { context: Tokens::new(1_000_000), ..ModelBounds::default() };
    decode(api, request, target).0.prompt_bound(&model).expect("it has a bound").get()
}

#[test]
fn a_tool_result_that_translation_adds_is_reserved() {
    let calls = vec![json!({"function": {"name": "f"}}); 100];
    let request = json!({"model": "m", "messages": [{"role": "assistant", "tool_calls": calls}]});
    let sent = prepare(ClientApi::OpenAi, &request, CLAUDE).body.body;
    assert_eq!(text(&sent).matches("No result.").count(), 100);
    assert!(prompt_bound(ClientApi::OpenAi, &request, CLAUDE) > request.to_string().len() as u64 + 100 * 90);
}

#[test]
fn media_that_the_bound_does_not_count_are_not_sent() {
    let pdf = json!([{"type": "document", "source": {"type": "url", "url": "https://example.com/big.pdf"}}]);
    for block in [
        json!({"type": "document", "source": {"type": "text", "media_type": "text/plain", "data": "x"}, "content": pdf}),
        json!({"type": "search_result", "source": {"content": pdf}, "content": [{"type": "text", "text": "x"}]}),
    ] {
        let request =
            json!({"model": "m", "max_tokens": 9, "messages": [{"role": "user", "content": [block]}]});
        assert!(
            !text(&prepare(ClientApi::Anthropic, &request, GEMINI).body.body).contains("big.pdf"),
            "{block}"
        );
    }
}

#[test]
fn a_thinking_limit_that_translation_drops_does_not_lower_the_bound() {
    let request = json!({"model": "m", "max_tokens": 16, "enable_thinking": false, "messages": [{"role": "user", "content": "Hi"}]});
    let output_bound = |api| {
        let (mut chat, _) = decode(api, &request, ("dashscope", "qwen3.5-plus"));
        let mut options = BoundOptions::default();
        (options.rules.reasons_beyond_limit, options.rules.obeys_thinking_budget) = (true, true);
        chat.set_bound_options(options);
        chat.usage_bound(&ModelBounds::default(), Tokens::ZERO, Tokens::new(16), Tokens::new(1_000))
            .output
            .get()
    };
    assert_eq!([ClientApi::OpenAi, ClientApi::Anthropic].map(output_bound), [16, 1_016]);
}

#[test]
fn decoding_does_not_multiply_the_size_of_tools() {
    let keys: serde_json::Map<_, _> = (0..1_000).map(|index| (format!("k{index}"), json!(1))).collect();
    let functions = vec![json!({"type": "function", "name": "a"}); 1_000];
    let namespace = json!({"type": "namespace", "name": "n".repeat(10_000), "tools": functions});
    for (api, request) in [
        (ClientApi::Gemini, json!({"contents": [{"parts": [{"text": "Hi"}]}], "tools": [keys]})),
        (ClientApi::Responses, json!({"model": "m", "input": "Hi", "tools": [namespace]})),
    ] {
        assert!(decode(api, &request, CLAUDE).0.body().len() < 2 * request.to_string().len(), "{api:?}");
    }
}

#[test]
fn an_offered_search_reaches_gemini_3_without_a_budget_and_its_steps_return() {
    let request = |response| {
        let mut request = conversation(ClientApi::Responses, response);
        request["tools"] = json!([{"type": "function", "name": "f"}, {"type": "web_search"}]);
        prepare(ClientApi::Responses, &request, GEMINI)
    };
    let parts = json!([
    {"toolCall": {"id": "s", "toolType": "GOOGLE_SEARCH_WEB"}, "thoughtSignature": "A"},
    {"toolResponse": {"id": "s", "toolType": "GOOGLE_SEARCH_WEB"}, "thoughtSignature": "B"},
    {"functionCall": {"id": "c", "name": "f", "args": {}}, "thoughtSignature": "C"}]);
    let reply = json!({"candidates": [{"finishReason": "STOP", "content": {"parts": parts}}]});
    let response = respond(ClientApi::Responses, request(None), &reply);
    let sent: Value = serde_json::from_slice(&request(Some(&response)).body.body).unwrap();
    assert_eq!((&sent["tools"][1], &sent["contents"][1]["parts"]), (&json!({"googleSearch": {}}), &parts));
}

fn call_chunk(choice: u8, call: &Value) -> Value {
    json!({"choices": [{"index": choice, "delta": {"tool_calls": [call]}}]})
}

#[test]
fn a_wrapped_answer_is_unwrapped_wherever_its_stream_is_split() {
    let format = json!({"type": "json_schema", "json_schema": {"schema": {"type": "array"}}});
    let request = json!({"model": "m", "messages": [], "response_format": format});
    let arguments = "{\"value\": [{\"a\":\"} :\"} ,{}]}\n";
    for (first, second) in (0..arguments.len()).map(|at| arguments.split_at(at)) {
        let functions = [json!({"name": "final_answer", "arguments": first}), json!({"arguments": second})];
        let events = functions.map(|function| call_chunk(0, &json!({"index": 0, "function": function})));
        let chunks = stream(ClientApi::OpenAi, prepare(ClientApi::OpenAi, &request, DEEPSEEK), &events);
        let text: String =
            chunks.iter().filter_map(|it| it["choices"][0]["delta"]["content"].as_str()).collect();
        assert_eq!(text.trim(), r#"[{"a":"} :"} ,{}]"#, "{first}");
    }
}

#[test]
fn a_legacy_client_gets_only_the_first_call_of_each_choice() {
    let request = json!({"model": "m", "messages": [], "n": 2, "functions": [{"name": "f"}]});
    let events = [(0, 0, "a"), (0, 1, "b"), (1, 0, "c"), (1, 0, "d")].map(|(choice, index, id)| {
        call_chunk(choice, &json!({"index": index, "id": id, "function": {"name": id, "arguments": "{}"}}))
    });
    let chunks = stream(ClientApi::OpenAi, prepare(ClientApi::OpenAi, &request, OPENROUTER), &events);
    let call = |name| json!({"function_call": {"name": name, "arguments": "{}"}});
    let deltas: Vec<_> = chunks.iter().map(|chunk| chunk["choices"][0]["delta"].clone()).collect();
    assert_eq!(deltas, [call("a"), json!({}), call("c"), json!({})]);
}

#[test]
fn the_bound_covers_what_an_answer_tool_and_legacy_calls_add() {
    let format = json!({"type": "json_schema", "json_schema": {"schema": {}}});
    let calls = vec![json!({"role": "assistant", "function_call": {"name": "f", "arguments": "{}"}}); 50];
    for request in [
        json!({"model": "m", "messages": [], "response_format": format}),
        json!({"model": "m", "messages": calls}),
    ] {
        let sent = prepare(ClientApi::OpenAi, &request, DEEPSEEK).body.body.len();
        assert!(sent > request.to_string().len() + 200);
        assert!(prompt_bound(ClientApi::OpenAi, &request, DEEPSEEK) >= sent as u64);
    }
}
