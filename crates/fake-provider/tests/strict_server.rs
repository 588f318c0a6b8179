//! Strict mode over real connections: error shapes, the log of rejections, and scripted tool loops in each
//! API.

use quorate_fake_provider::strict::Api;
use quorate_fake_provider::{Behaviour, FakeProvider};
use serde_json::{Value, json};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

const VERTEX_CLAUDE: &str = "/v1/projects/p/locations/l/publishers/anthropic/models/claude-opus-5:rawPredict";
const VERTEX_GEMINI: &str =
    "/v1/projects/p/locations/l/publishers/google/models/gemini-3-pro:generateContent";
const CHAT: &str = "/v1/chat/completions";

/// The API, path and model of each target, and the field in which its signed or required reasoning travels.
const TARGETS: [(Api, &str, &str, &str); 11] = [
    (Api::Chat, CHAT, "deepseek-reasoner", "reasoning_content"),
    (Api::Chat, CHAT, "google/gemini-3-pro-preview", "reasoning_details"),
    (Api::Chat, CHAT, "anthropic/claude-opus-5", "reasoning_details"),
    (Api::Chat, CHAT, "magistral-medium-latest", "thinking"),
    (Api::Responses, "/v1/responses", "gpt-5.6", "encrypted_content"),
    (Api::Messages, "/v1/messages", "claude-opus-5", "signature"),
    (Api::Messages, VERTEX_CLAUDE, "", "signature"),
    (Api::Gemini, "/v1beta/models/gemini-3-pro:generateContent", "", "thoughtSignature"),
    (Api::Gemini, VERTEX_GEMINI, "", "thoughtSignature"),
    (Api::Converse, "/model/us.anthropic.claude-opus-5-v1%3A0/converse", "", "signature"),
    (Api::Cohere, "/v2/chat", "command-a-reasoning-08-2025", "thinking"),
];

/// A provider that runs until this is dropped.
struct Provider {
    address: SocketAddr,
    _tasks: JoinSet<()>,
}

impl Provider {
    async fn start(settings: &Value) -> Self {
        let behaviour = Behaviour::default().with(settings).expect("the settings are known");
        let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
        let (address, provider) = FakeProvider::bind(any_port, behaviour).await.expect("a port is free");
        let mut tasks = JoinSet::new();
        tasks.spawn(provider);
        Self { address, _tasks: tasks }
    }

    async fn scripted() -> Self {
        let step = |path: &str| json!({"tool": "read", "arguments": {"path": path}, "expect": "done"});
        Self::start(&json!({"strict": true, "script": [step("a"), step("b")], "final_text": "Finished."}))
            .await
    }

    /// Returns the status and the body. HTTP/1.0 keeps a stream free of chunked encoding.
    async fn send(&self, method: &str, path: &str, body: &Value) -> (u16, String) {
        let (mut socket, body) =
            (TcpStream::connect(self.address).await.expect("it listens"), body.to_string());
        let request = format!("{method} {path} HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        socket.write_all(request.as_bytes()).await.expect("it reads");
        let mut response = Vec::new();
        socket.read_to_end(&mut response).await.expect("it responds");
        let response = String::from_utf8_lossy(&response);
        let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
        (head[9..12].parse().expect("a status"), body.to_owned())
    }

    async fn json(&self, method: &str, path: &str, body: &Value, status: u16) -> Value {
        let response = self.send(method, path, body).await;
        assert_eq!(response.0, status, "{path} {body}: {}", response.1);
        serde_json::from_str(&response.1).expect("the response is JSON")
    }
}

fn first_request(api: Api, path: &str, model: &str) -> Value {
    let (name, schema) =
        ("files__read", json!({"type": "object", "properties": {"path": {"type": "string"}}}));
    let (function, user) =
        (json!({"name": name, "parameters": schema}), json!([{"role": "user", "content": "hi"}]));
    let mut body = match api {
        Api::Chat | Api::Cohere | Api::Embeddings => {
            json!({"messages": user, "tools": [{"type": "function", "function": function}]})
        }
        Api::Responses => {
            json!({"input": user, "store": false, "tools": [{"type": "function", "name": name, "parameters": schema}]})
        }
        Api::Messages => {
            json!({"messages": user, "max_tokens": 99, "tools": [{"name": name, "input_schema": schema}]})
        }
        Api::Gemini => {
            json!({"contents": [{"role": "user", "parts": [{"text": "hi"}]}], "tools": [{"functionDeclarations": [function]}]})
        }
        Api::Converse => json!({
            "messages": [{"role": "user", "content": [{"text": "hi"}]}],
            "toolConfig": {"tools": [{"toolSpec": {"name": name, "inputSchema": {"json": schema}}}]},
        }),
    };
    if path == VERTEX_CLAUDE {
        body["anthropic_version"] = json!("vertex-2023-10-16");
    } else if !model.is_empty() {
        body["model"] = json!(model);
    }
    body
}

/// Appends the model's turn and a result for its call, as a client does, and returns the call's id.
fn continue_with(api: Api, body: &mut Value, response: &Value, result: &str) -> Value {
    let last = |items: &Value| items.as_array().and_then(|items| items.last()).cloned().expect("a call");
    let (field, mut turn, id, result) = match api {
        Api::Chat | Api::Cohere | Api::Embeddings => {
            let mut message = response.get("message").unwrap_or(&response["choices"][0]["message"]).clone();
            message.as_object_mut().expect("a message").remove("refusal");
            let id = message["tool_calls"][0]["id"].clone();
            (
                "messages",
                vec![message],
                id.clone(),
                json!({"role": "tool", "tool_call_id": id, "content": result}),
            )
        }
        Api::Responses => {
            let (items, id) = (
                response["output"].as_array().expect("items").clone(),
                last(&response["output"])["call_id"].take(),
            );
            (
                "input",
                items,
                id.clone(),
                json!({"type": "function_call_output", "call_id": id, "output": result}),
            )
        }
        Api::Messages => {
            let id = last(&response["content"])["id"].take();
            let content = json!([{"type": "tool_result", "tool_use_id": id, "content": result}]);
            let turn = json!({"role": "assistant", "content": response["content"]});
            ("messages", vec![turn], id, json!({"role": "user", "content": content}))
        }
        Api::Gemini => {
            let turn = &response["candidates"][0]["content"];
            let parts =
                json!([{"functionResponse": {"name": "files__read", "response": {"output": result}}}]);
            let id = last(&turn["parts"])["functionCall"]["id"].take();
            ("contents", vec![turn.clone()], id, json!({"role": "user", "parts": parts}))
        }
        Api::Converse => {
            let turn = &response["output"]["message"];
            let id = last(&turn["content"])["toolUse"]["toolUseId"].take();
            let content = json!([{"toolResult": {"toolUseId": id, "content": [{"text": result}]}}]);
            ("messages", vec![turn.clone()], id, json!({"role": "user", "content": content}))
        }
    };
    turn.push(result);
    body[field].as_array_mut().expect("a history").extend(turn);
    id
}

#[tokio::test]
async fn a_client_that_returns_each_turn_finishes_the_script() {
    let provider = Provider::scripted().await;
    for (api, path, model, reasoning) in TARGETS {
        let (mut body, mut ids) = (first_request(api, path, model), Vec::new());
        for _ in 0..2 {
            let response = provider.json("POST", path, &body, 200).await;
            assert!(response.to_string().contains(reasoning), "{response}");
            ids.push(continue_with(api, &mut body, &response, "done"));
        }
        assert!(ids[0].is_string() && ids[0] != ids[1], "{ids:?}");
        assert!(provider.json("POST", path, &body, 200).await.to_string().contains("Finished."), "{path}");
    }
    assert_eq!(provider.json("GET", "/_rejections", &Value::Null, 200).await, json!([]));
}

#[tokio::test]
async fn a_stream_carries_the_reasoning_and_the_call_and_is_billed() {
    let provider = Provider::scripted().await;
    for (api, path, model, reasoning) in TARGETS {
        let mut body = first_request(api, path, model);
        if !matches!(api, Api::Gemini | Api::Converse) {
            body["stream"] = json!(true);
        }
        let path = path.replace(":generate", ":streamGenerate").replace("/converse", "/converse-stream");
        let (status, stream) = provider.send("POST", &path, &body).await;
        assert!(status == 200 && stream.contains(reasoning) && stream.contains("files__read"), "{stream}");
    }
    let bill = provider.json("GET", "/_bill", &Value::Null, 200).await;
    assert_eq!(bill["totals"]["completion_tokens"], 20 * TARGETS.len());
}

#[tokio::test]
async fn a_signature_of_another_vendor_is_rejected_and_logged() {
    let (provider, path) = (Provider::scripted().await, "/v1/models/gemini-3-pro:generateContent");
    let mut body = first_request(Api::Gemini, path, "");
    let response = provider.json("POST", path, &body, 200).await;
    continue_with(Api::Gemini, &mut body, &response, "done");
    let error = provider.json("POST", VERTEX_GEMINI, &body, 400).await;
    assert_eq!(error["error"]["message"], "Corrupted thought signature.");
    let log = provider.json("GET", "/_rejections", &Value::Null, 200).await;
    assert_eq!([&log[0]["rule"], &log[0]["vendor"]], ["gemini.signature_invalid", "vertex"]);
    assert_eq!(log[0]["request"], body);
    provider.json("DELETE", "/_rejections", &Value::Null, 200).await;
    assert_eq!(provider.json("GET", "/_rejections", &Value::Null, 200).await, json!([]));
}

#[tokio::test]
async fn a_rejection_has_the_vendors_shape_and_costs_nothing() {
    let provider = Provider::start(&json!({"strict": true})).await;
    for (path, model, message) in [
        (CHAT, "gpt-4o", "/error/message"),
        ("/openai/deployments/gpt-5/chat/completions?api-version=1", "", "/error/message"),
        (CHAT, "mistral-large-latest", "/message"),
        (CHAT, "grok-4", "/error"),
        ("/api/v1/chat/completions", "m", "/error/metadata/raw"),
        (VERTEX_CLAUDE, "", "/error/message"),
        ("/v1/model/m/converse", "", "/message"),
    ] {
        let error = provider.json("POST", path, &json!({"model": model, "messages": []}), 400).await;
        assert!(error.pointer(message).is_some_and(Value::is_string), "{error}");
    }
    assert_eq!(provider.json("GET", "/_bill", &Value::Null, 200).await["entries"], json!([]));
}

#[tokio::test]
async fn strict_mode_is_off_by_default_and_a_prompt_can_choose_the_vendor() {
    let provider = Provider::start(&json!({})).await;
    let body = |text: &str| json!({"model": "m", "n": 2, "messages": [{"role": "user", "content": text}]});
    provider.json("POST", CHAT, &body(r#"[[fake {"vendor": "groq"}]]"#), 200).await;
    provider.json("POST", CHAT, &body(r#"[[fake {"vendor": "groq", "strict": true}]]"#), 400).await;
    provider.json("POST", "/api/v1/chat/completions", &body("hi"), 404).await;
}

#[tokio::test]
async fn a_lost_result_ends_the_script() {
    let (provider, mut body) = (Provider::scripted().await, first_request(Api::Chat, CHAT, "gpt-4o"));
    let response = provider.json("POST", CHAT, &body, 200).await;
    continue_with(Api::Chat, &mut body, &response, "lost");
    let response = provider.json("POST", CHAT, &body, 200).await;
    assert_eq!(response["choices"][0]["message"]["content"], "The result of read did not arrive.");
}

#[tokio::test]
async fn text_arguments_reach_a_custom_tool_or_a_functions_first_parameter() {
    let provider =
        Provider::start(&json!({"strict": true, "script": [{"tool": "read", "arguments": "a"}]})).await;
    let mut body = first_request(Api::Responses, "", "gpt-4o");
    let response = provider.json("POST", "/v1/responses", &body, 200).await;
    assert_eq!(response["output"][1]["arguments"], r#"{"path":"a"}"#);
    body["tools"] =
        json!([{"type": "namespace", "name": "files", "tools": [{"type": "custom", "name": "read"}]}]);
    let call = provider.json("POST", "/v1/responses", &body, 200).await["output"][1].take();
    assert_eq!([&call["type"], &call["namespace"], &call["input"]], ["custom_tool_call", "files", "a"]);
}
