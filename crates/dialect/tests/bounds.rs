//! Bounds of the requests that coding agents and SDKs send, in each client API.

use bytes::Bytes;
use quorate_dialect::chat::{
    BoundOptions, ChatRequest, MediaBounds, ModelBounds, OutputLimitField, Rewrite, Unbounded, UsageBound,
};
use quorate_dialect::internal::OpenWork;
use quorate_dialect::{
    BillingRules, ClientApi, Dialect, NativeRequest, Untranslatable, UpstreamBody, UrlParams, Vendor,
};
use quorate_domain::{HostedTool, Tokens};
use serde_json::{Value, json};

const CONTEXT: u64 = 200_000;
const OUTPUT_MAX: u64 = 16_000;

/// A request at a provider of its own API, under a budget.
struct Native {
    dialect: Dialect,
    request: ChatRequest,
    native_request: Option<NativeRequest>,
}

fn model() -> ModelBounds {
    ModelBounds { context: Tokens::new(CONTEXT), ..ModelBounds::default() }
}

fn budget_terms() -> BoundOptions {
    BoundOptions { default_calls: Some(8), ..BoundOptions::default() }
}

fn native(api: ClientApi, fields: &Value) -> Native {
    let (dialect, mut body) = match api {
        ClientApi::Anthropic => {
            (Dialect::Anthropic, json!({"model": "m", "max_tokens": 9_000, "messages": []}))
        }
        ClientApi::Gemini => (Dialect::Gemini, json!({"contents": []})),
        ClientApi::Responses => (Dialect::OpenAi, json!({"model": "m", "input": []})),
        ClientApi::OpenAi | ClientApi::OpenAiEvents | ClientApi::Completions => {
            (Dialect::OpenAi, json!({"model": "m", "messages": []}))
        }
    };
    for (name, value) in fields.as_object().expect("fields are an object") {
        body[name] = value.clone();
    }
    native_bytes(api, dialect, body.to_string())
}

fn native_bytes(api: ClientApi, dialect: Dialect, body: String) -> Native {
    let url_params = UrlParams { model: "m".to_owned(), is_stream: false };
    let (mut request, mut native_request) =
        api.decode_request(&Bytes::from(body), &url_params).expect("the request is accepted");
    native_request
        .iter_mut()
        .for_each(|native_request| native_request.set_has_responses_api(api == ClientApi::Responses));
    request.set_target_dialect(
        dialect,
        native_request.as_ref().and_then(|native_request| native_request.native_len(dialect)),
    );
    request.set_bound_options(budget_terms());
    Native { dialect, request, native_request }
}

impl Native {
    fn with(mut self, terms: BoundOptions) -> Self {
        self.request.set_bound_options(terms);
        self
    }

    fn prompt(&self) -> u64 {
        self.request.prompt_bound(&model()).expect("it has a bound").get()
    }

    fn usage(&self, limit: u64) -> UsageBound {
        let [prompt, limit, most] = [self.prompt(), limit, OUTPUT_MAX].map(Tokens::new);
        self.request.usage_bound(&model(), prompt, limit, most)
    }

    fn refusal(&self) -> (Unbounded, String) {
        let reason = self.request.prompt_bound(&model()).expect_err("it has no bound");
        (reason, self.request.field_of(reason).expect("a field is named"))
    }

    fn body_for(&self, dialect: Dialect, limit: Option<u64>) -> Result<UpstreamBody, Untranslatable> {
        let field = OutputLimitField::MaxTokens;
        let changes =
            Rewrite { output_limit: limit.map(|limit| (field, Tokens::new(limit))), ..Rewrite::default() };
        match &self.native_request {
            Some(native_request) => native_request.upstream_body(dialect, &self.request, &changes, field),
            None => Ok(UpstreamBody::internal(self.request.rewrite(&changes))),
        }
    }

    fn sent(&self, limit: Option<u64>) -> Value {
        let prepared = self.body_for(self.dialect, limit).expect("its own API takes it");
        let prepared = match limit {
            Some(limit) => prepared.within_output_limit(Tokens::new(limit)),
            None => prepared,
        };
        serde_json::from_slice(&prepared.body).expect("it is JSON")
    }
}

fn user(part: &Value) -> Value {
    json!({"messages": [{"role": "user", "content": [part]}]})
}

fn gemini_part(part: &Value) -> Value {
    json!({"contents": [{"role": "user", "parts": [part]}]})
}

#[test]
fn an_image_block_with_another_media_type_is_bounded_as_a_file() {
    let model = ModelBounds {
        media: MediaBounds { image: Some(Tokens::new(1_000)), ..MediaBounds::default() },
        ..model()
    };
    let is_small = |source: Value| {
        let block = json!({"type": "image", "source": source});
        let Native { mut request, .. } =
            native(ClientApi::Anthropic, &json!({"messages": [{"role": "user", "content": [block]}]}));
        request.set_target_dialect(Dialect::Gemini, None);
        request.prompt_bound(&model).unwrap().get() < CONTEXT
    };
    let types = ["image/png", "Image/PNG", "application/pdf", "video/mp4", "audio/mp3", "text/plain", ""];
    let inline = |kind: &&str| is_small(json!({"type": "base64", "media_type": kind, "data": "AAAA"}));
    assert_eq!(types.into_iter().filter(inline).collect::<Vec<_>>(), ["image/png", "Image/PNG"]);
    let url = "https://example.com/cat.png";
    let linked = |data: Value| is_small(json!({"type": "url", "url": url, "media_type": "", "data": data}));
    assert_eq!([json!(""), Value::Null, json!("AAAA")].map(linked), [true, true, false]);
}

#[test]
fn client_side_tools_are_bounded_by_their_bytes() {
    let function = json!({"type": "function", "name": "peek", "parameters": {}});
    let call = json!({"type": "custom_tool_call", "call_id": "c", "name": "patch", "input": "x"});
    let search =
        json!({"type": "tool_search_call", "call_id": "c", "execution": "client", "arguments": {"q": 1}});
    let reference = json!({"type": "tool_reference", "tool_name": "peek"});
    for (api, fields) in [
        (
            ClientApi::Responses,
            json!({"client_metadata": {"id": "1"}, "prompt_cache_options": {"ttl": "30m"}}),
        ),
        (ClientApi::Responses, json!({"tools": [{"type": "namespace", "name": "n", "tools": [function]}]})),
        (
            ClientApi::Responses,
            json!({"input": [{"type": "additional_tools", "role": "developer", "tools": [function]}]}),
        ),
        (
            ClientApi::Responses,
            json!({"input": [call, {"type": "custom_tool_call_output", "output": "done"}]}),
        ),
        (
            ClientApi::Responses,
            json!({"input": [search], "tools": [{"type": "tool_search", "execution": "client"}]}),
        ),
        (
            ClientApi::Responses,
            json!({"tools": [function], "tool_choice": {"type": "allowed_tools", "tools": []}}),
        ),
        (
            ClientApi::Anthropic,
            user(&json!({"type": "tool_result", "tool_use_id": "t", "content": [reference]})),
        ),
        (ClientApi::Anthropic, json!({"speed": "standard", "a_new_field": true})),
        (ClientApi::OpenAi, json!({"tools": [{"function": {"name": "f"}}], "service_tier": "on_demand"})),
        (ClientApi::OpenAi, user(&json!({"type": "thinking", "thinking": [{"type": "text", "text": "hm"}]}))),
        (
            ClientApi::OpenAi,
            json!({"enable_search": false, "plugins": [], "search_parameters": {"mode": "off"}}),
        ),
        (ClientApi::Gemini, json!({"tools": {"function_declarations": [{"name": "f"}]}})),
        (ClientApi::Gemini, gemini_part(&json!({"codeExecutionResult": {"output": "1"}}))),
    ] {
        let native = native(api, &fields);
        assert!(native.prompt() < 1_500, "{fields}: {}", native.prompt());
        assert_eq!(native.usage(10).prompt.get(), native.prompt(), "{fields}");
        assert_eq!(native.request.rate_options().tier, None, "{fields}");
        fields
            .as_object()
            .unwrap()
            .iter()
            .for_each(|(name, value)| assert_eq!(&native.sent(None)[name], value));
    }
}

#[test]
fn a_tool_that_the_vendor_describes_adds_its_description() {
    for (api, kind) in [(ClientApi::Anthropic, "memory_20250818"), (ClientApi::Responses, "apply_patch")] {
        let prompt = native(api, &json!({"tools": [{"type": kind, "name": "t"}]})).prompt();
        assert!((5_000..7_000).contains(&prompt), "{kind}: {prompt}");
    }
}

#[test]
fn media_and_unknown_content_are_bounded_by_the_context_window() {
    let image =
        json!({"type": "image", "source": {"type": "base64", "media_type": "image/png", "data": "aGk="}});
    let screenshot = json!({"type": "computer_call_output", "output": {"type": "computer_screenshot"}});
    let image_result =
        json!({"name": "f", "parts": [{"inline_data": {"mime_type": "image/png", "data": "aGk="}}]});
    for (api, fields) in [
        (ClientApi::Anthropic, user(&json!({"type": "tool_result", "tool_use_id": "t", "content": [image]}))),
        (
            ClientApi::Anthropic,
            user(&json!({"type": "document", "source": {"type": "content", "content": [image]}})),
        ),
        (ClientApi::Anthropic, json!({"thread": {"type": "continue"}})),
        (ClientApi::OpenAi, user(&json!({"type": "hologram"}))),
        (ClientApi::OpenAi, user(&json!({"type": "document_url", "document_url": "https://example.com/a"}))),
        (ClientApi::Responses, json!({"input": [screenshot]})),
        (ClientApi::Responses, json!({"input": [{"id": "msg_1"}]})),
        (ClientApi::OpenAi, json!({"extra_body": {"google": {"cached_content": "cachedContents/1"}}})),
        (ClientApi::Responses, json!({"conversation": "conv_1"})),
        (ClientApi::Gemini, gemini_part(&json!({"functionResponse": image_result}))),
        (ClientApi::Gemini, json!({"cached_content": "cachedContents/1"})),
    ] {
        let prompt = native(api, &fields).prompt();
        assert!((CONTEXT..CONTEXT + 100).contains(&prompt), "{fields}: {prompt}");
    }
}

#[test]
fn a_role_cannot_hide_the_type_of_an_item() {
    let prompt = |mut item: Value| {
        item["role"] = json!("user");
        native(ClientApi::Responses, &json!({"input": [item]})).prompt()
    };
    for item in [
        json!({"type": "input_file", "file_url": "https://example.com/book.pdf"}),
        json!({"type": "input_image", "image_url": "https://example.com/cat.png"}),
        json!({"type": "input_audio", "content": "Hello"}),
        json!({"type": "file", "content": "Hello"}),
        json!({"type": "file", "content": [{"type": "input_file", "file_data": "A".repeat(1_000)}]}),
        json!({"type": "image_generation_call", "result": "AAAA"}),
    ] {
        assert!(prompt(item.clone()) >= CONTEXT, "{item}");
    }
    for kind in [json!("message"), json!("input_text"), json!(""), Value::Null] {
        assert!(prompt(json!({"type": kind, "content": "Hello"})) < 1_000, "{kind}");
    }
    let twice =
        r#"{"model":"m","input":[{"type":"text","role":"user","role":"user","content":[{"type":"file"}]}]}"#;
    assert!(native_bytes(ClientApi::Responses, Dialect::OpenAi, twice.to_owned()).prompt() >= CONTEXT);
}

#[test]
fn a_role_cannot_hide_the_pages_of_a_file() {
    let pages = |role: Value| {
        let item = json!({"type": "input_file", "role": role, "file_url": "https://example.com/book.pdf"});
        OpenWork(&native(ClientApi::Responses, &json!({"input": [item]})).request).pages()
    };
    assert!(pages(json!("user")) > pages(Value::Null), "it has the file's pages, and those of a message");
}

#[test]
fn an_item_with_a_role_and_a_type_cannot_hide_a_tool() {
    let tool = json!({"type": "image_generation"});
    for (kind, tools) in
        [("new", json!([tool])), ("configuration_update", json!({"add": [{"definition": tool}]}))]
    {
        let fields = json!({"input": [{"type": kind, "role": "developer", "tools": tools}]});
        assert_eq!(native(ClientApi::Responses, &fields).refusal().1, "input.tools[type=image_generation]");
    }
}

#[test]
fn audio_of_any_api_takes_the_models_own_bound_and_not_its_bytes() {
    let media = MediaBounds { audio: Some(Tokens::new(3_000)), ..MediaBounds::default() };
    let model = ModelBounds { media, ..model() };
    let data = "aGk=".repeat(10_000);
    for (api, fields) in [
        (ClientApi::OpenAi, user(&json!({"type": "input_audio", "input_audio": {"data": data}}))),
        (ClientApi::Gemini, gemini_part(&json!({"inlineData": {"mimeType": "audio/wav", "data": data}}))),
    ] {
        let request = native(api, &fields).request;
        assert!((3_000..3_200).contains(&request.prompt_bound(&model).unwrap().get()));
        assert_eq!(request.audio_bound(&model), Tokens::new(3_000));
    }
}

#[test]
fn a_rejection_names_the_field_that_the_client_sent() {
    let mcp = json!({"type": "namespace", "name": "n", "tools": [{"type": "image_generation"}]});
    let late = json!({"type": "tool_addition", "tool": {"definition": {"type": "web_search_20250305"}}});
    for (api, fields, field) in [
        (ClientApi::OpenAi, json!({"enable_search": true}), "enable_search"),
        (ClientApi::OpenAi, json!({"tools": [{"type": "browser_search"}]}), "tools[type=browser_search]"),
        (ClientApi::Responses, json!({"tools": [mcp]}), "tools[type=image_generation]"),
        (
            ClientApi::Responses,
            json!({"tools": [{"type": "shell", "environment": {"type": "container_auto"}}]}),
            "tools[type=shell]",
        ),
        (ClientApi::Responses, json!({"prompt": {"id": "p"}}), "prompt"),
        (ClientApi::Anthropic, json!({"fallbacks": "default"}), "fallbacks"),
        (ClientApi::Anthropic, user(&late), "messages.content.tool[type=web_search_20250305]"),
        (ClientApi::Gemini, json!({"tools": [{"google_search": {}}]}), "tools.google_search"),
    ] {
        assert_eq!(native(api, &fields).refusal().1, field);
    }
}

#[test]
fn an_unknown_field_is_rejected_only_if_the_key_requires_it() {
    let strict = BoundOptions { refuses_unknown_fields: true, ..budget_terms() };
    for api in [ClientApi::OpenAi, ClientApi::Responses, ClientApi::Anthropic, ClientApi::Gemini] {
        assert!(native(api, &json!({})).with(strict).prompt() < 200);
        let refusal = native(api, &json!({"turbo": 1})).with(strict).refusal();
        assert_eq!(refusal, (Unbounded::UnknownField, "turbo".to_owned()));
    }
}

#[test]
fn a_hosted_tool_is_sent_with_the_call_limit_that_was_reserved() {
    let search = |max_uses: Value| json!({"tools": [{"type": "web_search_20260209", "name": "s", "max_uses": max_uses}]});
    for (stated, lowered_to, sent) in [(json!(null), None, 8), (json!(3), None, 3), (json!(30), Some(2), 2)] {
        let terms = BoundOptions { stated_calls_max: lowered_to, ..budget_terms() };
        let native = native(ClientApi::Anthropic, &search(stated)).with(terms);
        assert_eq!(native.sent(None)["tools"][0]["max_uses"], sent);
        let (usage, reruns) = (native.usage(100), u64::from(sent) + 1);
        assert_eq!(usage.tool_calls.of(HostedTool::WebSearch), sent);
        assert_eq!(usage.prompt.get(), native.prompt() + reruns * CONTEXT);
        assert_eq!(usage.output.get(), 100 * (1 + reruns));
    }
    let responses = native(ClientApi::Responses, &json!({"tools": [{"type": "web_search"}]}));
    assert_eq!(responses.sent(None)["max_tool_calls"], 8);
    let switched_off = json!({"tools": [{"type": "web_search"}], "max_tool_calls": 0});
    assert_eq!(native(ClientApi::Responses, &switched_off).sent(None)["max_tool_calls"], 0);
    let usage = responses.usage(100);
    assert_eq!((usage.prompt.get(), usage.output.get()), (9 * responses.prompt() + 8 * (131_072 + 100), 100));
}

#[test]
fn a_hosted_tool_has_no_bound_where_no_limit_can_be_sent_or_the_vendor_ignores_it() {
    let search = || native(ClientApi::Responses, &json!({"tools": [{"type": "web_search"}]}));
    let xai = BoundOptions { rules: BillingRules::of(Some("xai"), "grok-4.7"), ..budget_terms() };
    for terms in [BoundOptions::default(), xai] {
        assert_eq!(search().with(terms).refusal().0, Unbounded::UnlimitedCalls);
        assert_eq!(search().with(terms).sent(None).get("max_tool_calls"), None);
    }
}

#[test]
fn a_search_for_deferred_tools_rereads_only_the_request() {
    for kind in ["tool_search_tool_bm25", "tool_search_tool_bm25_20251119", "tool_search_tool_regex_20251119"]
    {
        let native = native(ClientApi::Anthropic, &json!({"tools": [{"type": kind, "name": "search"}]}));
        assert_eq!(native.usage(100).prompt.get(), 12 * native.prompt() + 11 * 1_200, "{kind}");
    }
}

#[test]
fn a_duplicate_field_cannot_hide_a_cost() {
    let messages = |rest: &str| format!(r#"{{"model":"m","max_tokens":9,"messages":[],{rest}}}"#);
    let twice = messages(r#""tools":[{"type":"web_search_20250305","name":"s","max_uses":1,"max_uses":99}]"#);
    let prepared =
        native_bytes(ClientApi::Anthropic, Dialect::Anthropic, twice).body_for(Dialect::Anthropic, None);
    assert!(String::from_utf8_lossy(&prepared.unwrap().body).contains(r#""max_uses":8,"max_uses":8"#));
    let two_types = messages(r#""tools":[{"type":"custom","type":"code_execution_20260120","name":"s"}]"#);
    assert_eq!(
        native_bytes(ClientApi::Anthropic, Dialect::Anthropic, two_types).refusal().0,
        Unbounded::UnknownPart
    );
    let escaped = messages(r#""n_pr\u0065dict":500"#);
    assert_eq!(
        native_bytes(ClientApi::OpenAi, Dialect::OpenAi, escaped).request.limit_override(),
        Some(Tokens::new(500))
    );
}

#[test]
fn the_prompts_that_vendors_add_for_citations_and_for_grok_are_in_the_bound() {
    let beyond_bytes = |request: Native| request.prompt() - request.request.client_len() as u64;
    let document = json!({"type": "document", "source": {"type": "text", "data": "High at six."}});
    let result = json!({"type": "search_result", "content": [{"type": "text", "text": "High at six."}]});
    for block in [document, result] {
        let overhead = |enabled: bool| {
            let mut block = block.clone();
            block["citations"] = json!({ "enabled": enabled });
            let content = json!([{"type": "tool_result", "tool_use_id": "t", "content": [block]}]);
            beyond_bytes(native(
                ClientApi::Anthropic,
                &json!({"messages": [{"role": "user", "content": content}]}),
            ))
        };
        assert_eq!(overhead(true) - overhead(false), 1_000, "{block}");
    }
    let at = |vendor, model| {
        let terms = BoundOptions { rules: BillingRules::of(Some(vendor), model), ..budget_terms() };
        beyond_bytes(native(ClientApi::OpenAi, &json!({})).with(terms))
    };
    assert_eq!([at("openai", "gpt-5.6"), at("xai", "new"), at("vercel", "xai/grok-4")], [32, 1_032, 1_032]);
}

#[test]
fn output_that_the_limit_does_not_cover_is_bounded_by_the_models_maximum() {
    let at = |vendor, model| BoundOptions { rules: BillingRules::of(Some(vendor), model), ..budget_terms() };
    let output = |api, fields: Value, terms| native(api, &fields).with(terms).usage(300).output.get();
    assert_eq!(output(ClientApi::OpenAi, json!({}), at("openai", "gpt-5.6")), 300);
    assert_eq!(output(ClientApi::OpenAi, json!({}), at("dashscope", "qwen3-max")), 300 + OUTPUT_MAX);
    for (fields, reasoning) in [(json!({"enable_thinking": false}), 0), (json!({"thinking_budget": 50}), 50)]
    {
        assert_eq!(output(ClientApi::OpenAi, fields.clone(), at("dashscope", "qwen-plus")), 300 + reasoning);
        assert_eq!(output(ClientApi::OpenAi, fields, at("xai", "grok-4.7")), 300 + OUTPUT_MAX);
    }
    assert_eq!(output(ClientApi::Responses, json!({}), at("xai", "grok-4.7")), 300 + OUTPUT_MAX);
    assert_eq!(
        output(ClientApi::Responses, json!({"reasoning": {"mode": "pro"}}), budget_terms()),
        300 + OUTPUT_MAX
    );
    let compaction = json!({"context_management": {"edits": [{"type": "compact_20260112"}]}});
    assert_eq!(output(ClientApi::Anthropic, compaction, budget_terms()), 300 + OUTPUT_MAX);
    assert_eq!(output(ClientApi::OpenAi, json!({"n_cmpl": 3}), budget_terms()), 900);
}

#[test]
fn a_request_with_a_lowered_limit_stays_valid() {
    let thinking =
        native(ClientApi::Anthropic, &json!({"thinking": {"type": "enabled", "budget_tokens": 8_000}}));
    let shortest = thinking.request.output_limit_min().get();
    assert!(
        (1_024..shortest)
            .contains(&thinking.sent(Some(shortest))["thinking"]["budget_tokens"].as_u64().unwrap())
    );
    assert_eq!(thinking.sent(Some(4_000))["thinking"]["budget_tokens"], 3_000);
    let gemini = native(
        ClientApi::Gemini,
        &json!({"generationConfig": {"thinkingConfig": {"thinkingBudget": 8_000}}}),
    );
    assert_eq!(gemini.sent(Some(4_000))["generationConfig"]["thinkingConfig"]["thinkingBudget"], 3_000);
    for (stated, sent) in [(-1, 100), (5_000, 100), (7, 7)] {
        assert_eq!(
            native(ClientApi::OpenAi, &json!({"n_predict": stated})).sent(Some(100))["n_predict"],
            sent
        );
    }
}

#[test]
fn a_shape_that_the_decoder_does_not_know_reaches_only_its_own_api() {
    let native = native(ClientApi::Gemini, &json!({"contents": {"parts": {"text": "hello"}}}));
    assert_eq!(native.sent(None)["contents"]["parts"]["text"], "hello");
    assert_eq!(native.body_for(Dialect::OpenAi, None).unwrap_err().field(), "contents");
}

#[test]
fn a_tokenizer_counts_tools_and_tool_results_of_a_native_request() {
    let text = "word ".repeat(4_000);
    let result =
        json!({"type": "tool_result", "tool_use_id": "t", "content": [{"type": "text", "text": text}]});
    let mut fields = user(&result);
    fields["tools"] = json!([{"name": "f", "description": text, "input_schema": {}}]);
    let words = |text: &str| Tokens::new(text.split(' ').count() as u64);
    let counted =
        native(ClientApi::Anthropic, &fields).request.tokenized_prompt_bound(&model(), &words).unwrap().get();
    assert!((8_000 + 1_060..8_000 + 1_300).contains(&counted), "{counted}");
}

#[test]
fn a_count_request_has_the_whole_prompt_and_nothing_that_the_endpoint_rejects() {
    let count = |api, fields: Value, dialect, vendor| {
        let prepared = native(api, &fields).body_for(dialect, Some(9)).unwrap();
        let count = prepared.count_request(dialect, Vendor::named(vendor))?.upstream;
        Some((count.own_path.unwrap().into_owned(), serde_json::from_slice::<Value>(&count.body).unwrap()))
    };
    let messages = json!({"system": "s", "stream": true, "metadata": {}});
    assert_eq!(
        count(ClientApi::Anthropic, messages, Dialect::Anthropic, "anthropic").unwrap(),
        ("messages/count_tokens".to_owned(), json!({"model": "m", "messages": [], "system": "s"}))
    );
    let system = json!({"systemInstruction": {"parts": [{"text": "s"}]}});
    let (path, wrapped) = count(ClientApi::Gemini, system.clone(), Dialect::Gemini, "gemini").unwrap();
    assert_eq!(path, "models/m:countTokens");
    assert_eq!(wrapped["generateContentRequest"]["model"], "models/m");
    assert_eq!(wrapped["generateContentRequest"]["systemInstruction"], system["systemInstruction"]);
    let (_, flat) = count(ClientApi::Gemini, system.clone(), Dialect::Gemini, "vertex").unwrap();
    assert_eq!(flat["systemInstruction"], system["systemInstruction"]);
    let chat = json!({"messages": [{"role": "user", "content": "hi"}]});
    assert_eq!(
        count(ClientApi::OpenAi, chat.clone(), Dialect::Anthropic, "").unwrap().0,
        "messages/count_tokens"
    );
    assert_eq!(count(ClientApi::OpenAi, chat.clone(), Dialect::OpenAi, "azure"), None);
    let (path, translated) = count(ClientApi::OpenAi, chat, Dialect::OpenAi, "openai").unwrap();
    assert_eq!((&*path, &translated["input"][0]["content"]), ("responses/input_tokens", &json!("hi")));
    assert_eq!(
        count(ClientApi::Responses, json!({}), Dialect::OpenAi, "openai").unwrap().0,
        "responses/input_tokens"
    );
}
