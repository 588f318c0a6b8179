"""Cursor posts bodies of other APIs to the chat path, and reads chat responses. The real program needs an account."""

import json

import httpx
import pytest
from openai import OpenAI, omit
from openai.lib.streaming.chat import ChatCompletionStreamState

from support.loopback_server import LoopbackServer

pytestmark = pytest.mark.one_node

SCHEMA = {"type": "object", "properties": {"path": {"type": "string"}}}
PATCH = '*** Begin Patch\n+a = {"b": "c"}\n*** End Patch'
GRAMMAR = {"type": "grammar", "syntax": "lark", "definition": "start: patch"}
APPLY_PATCH = {"type": "custom", "name": "ApplyPatch", "description": "Edits files.", "format": GRAMMAR}
FLAT = {"type": "function", "name": "Read", "parameters": SCHEMA}
NESTED = {"type": "function", "function": {"name": "Read", "parameters": SCHEMA}}
ASKED = {"role": "user", "content": "Fix it"}
CALLS = [("Read", {"path": "a.py"}), ("ApplyPatch", {"input": PATCH})]

RESPONSES_BODY = {
    "input": [
        {"role": "user", "content": [{"type": "input_text", "text": "Fix it"}]},
        {"type": "custom_tool_call", "call_id": "c1", "name": "ApplyPatch", "input": "old"},
        {"type": "custom_tool_call_output", "call_id": "c1", "output": "failed"},
    ],
    "tools": [FLAT, APPLY_PATCH],
    "tool_choice": {"type": "custom", "name": "ApplyPatch"},
    "store": False,
    "include": ["reasoning.encrypted_content"],
    "metadata": {"cursorRequestId": "1"},
}
CHAT_BODY = {
    "messages": [
        ASKED,
        {
            "role": "assistant",
            "tool_calls": [{"id": "c1", "type": "function", "function": {"name": "ApplyPatch", "arguments": "old"}}],
        },
        {"role": "tool", "tool_call_id": "c1", "content": "failed"},
    ],
    "tools": [NESTED, APPLY_PATCH],
    "tool_choice": "auto",
}
ANTHROPIC_BODY = {
    "messages": [
        ASKED,
        {
            "role": "assistant",
            "content": [{"type": "tool_use", "id": "c1", "name": "ApplyPatch", "input": {"input": "old"}}],
        },
        {
            "role": "user",
            "content": [{"type": "tool_result", "tool_use_id": "c1", "content": [{"type": "text", "text": "failed"}]}],
        },
    ],
    "tools": [{"name": "Read", "input_schema": SCHEMA}, APPLY_PATCH],
    "tool_choice": {"type": "auto"},
}


def pieces(arguments):
    text = json.dumps(arguments)
    return [text[at : at + 7] for at in range(0, len(text), 7)]


def chat_response(is_stream):
    head = {"id": "1", "model": "m", "created": 1, "usage": {"prompt_tokens": 9, "completion_tokens": 9}}
    calls = [
        {"id": name, "type": "function", "function": {"name": name, "arguments": json.dumps(given)}}
        for name, given in CALLS
    ]
    if not is_stream:
        return {
            **head,
            "choices": [
                {"index": 0, "finish_reason": "tool_calls", "message": {"role": "assistant", "tool_calls": calls}}
            ],
        }
    deltas = [{"role": "assistant"}]
    for index, (name, given) in enumerate(CALLS):
        deltas.append({"tool_calls": [{**calls[index], "index": index, "function": {"name": name, "arguments": ""}}]})
        deltas += ({"tool_calls": [{"index": index, "function": {"arguments": piece}}]} for piece in pieces(given))
    choices = [*({"delta": delta} for delta in deltas), {"delta": {}, "finish_reason": "tool_calls"}]
    return [{**head, "object": "chat.completion.chunk", "choices": [{"index": 0, **choice}]} for choice in choices]


def anthropic_response(is_stream):
    blocks = [{"type": "tool_use", "id": name, "name": name, "input": given} for name, given in CALLS]
    message = {
        "id": "1",
        "type": "message",
        "role": "assistant",
        "model": "m",
        "usage": {"input_tokens": 9, "output_tokens": 9},
    }
    if not is_stream:
        return {**message, "content": blocks, "stop_reason": "tool_use"}
    events = [{"type": "message_start", "message": {**message, "content": []}}]
    for index, block in enumerate(blocks):
        events.append({"type": "content_block_start", "index": index, "content_block": {**block, "input": {}}})
        deltas = ({"type": "input_json_delta", "partial_json": piece} for piece in pieces(block["input"]))
        events += ({"type": "content_block_delta", "index": index, "delta": delta} for delta in deltas)
        events.append({"type": "content_block_stop", "index": index})
    return [
        *events,
        {"type": "message_delta", "delta": {"stop_reason": "tool_use"}, "usage": {"output_tokens": 9}},
        {"type": "message_stop"},
    ]


class Model(LoopbackServer):
    """Calls both tools. `body` is its last request."""

    def answer(self, _method, path, _headers, content):
        self.body = json.loads(content)
        response = (anthropic_response if path.endswith("/messages") else chat_response)(self.body.get("stream"))
        if isinstance(response, dict):
            return 200, {"content-type": "application/json"}, json.dumps(response).encode()
        return (
            200,
            {"content-type": "text/event-stream"},
            "".join(f"data: {json.dumps(it)}\n\n" for it in response).encode(),
        )


@pytest.fixture(scope="module")
def model(cluster):
    with Model() as server:
        for dialect in ("openai", "anthropic"):
            cluster.admin.provider(dialect, server.url, dialect=dialect)
            cluster.admin.model(dialect, dialect)
            cluster.admin.route(dialect, dialect)
        yield server


@pytest.fixture(scope="module")
def client(cluster):
    key = cluster.admin.key(budgets=[{"unit": "usd", "limit": "5"}])
    return OpenAI(base_url=f"{cluster.nodes[0].client_url}/v1", api_key=key["secret"], max_retries=0)


def post(client, body):
    return httpx.post(f"{client.base_url}chat/completions", json=body, headers=client.auth_headers)


def called(client, route, body, stream):
    response = client.chat.completions.create(
        model=route, messages=body.get("messages", omit), stream=stream, extra_body=body
    )
    if stream:
        state = ChatCompletionStreamState()
        for chunk in response:
            state.handle_chunk(chunk)
        response = state.get_final_completion()
    assert response.choices[0].finish_reason == "tool_calls"
    return [(call.function.name, call.function.arguments) for call in response.choices[0].message.tool_calls]


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("route", ["openai", "anthropic"])
@pytest.mark.parametrize("body", [RESPONSES_BODY, CHAT_BODY, ANTHROPIC_BODY], ids=["responses", "chat", "anthropic"])
def test_each_form_continues_a_tool_loop_and_gets_its_patch_as_text(client, model, body, route, stream):
    (read, arguments), patch = called(client, route, body, stream)
    assert (read, json.loads(arguments), patch) == (*CALLS[0], ("ApplyPatch", PATCH))
    assert not model.body.keys() & {"input", "include", "metadata"}
    _, call, result = model.body["messages"]
    if route == "openai":
        assert model.body["tools"][0] == NESTED
        assert json.loads(call["tool_calls"][0]["function"]["arguments"]) == {"input": "old"}
        assert (result["role"], result["tool_call_id"]) == ("tool", "c1")
    else:
        assert model.body["tools"][0]["input_schema"] == SCHEMA
        assert (call["content"][-1]["input"], result["content"][0]["tool_use_id"]) == ({"input": "old"}, "c1")
    assert "start: patch" in json.dumps(model.body["tools"][1]) and "failed" in json.dumps(result)


def test_an_ordinary_custom_tool_is_not_rewritten(client, model):
    tools = [NESTED, {"type": "custom", "custom": {"name": "ApplyPatch"}}]
    assert post(client, {"model": "openai", "messages": [ASKED], "tools": tools}).status_code == 200
    assert model.body["tools"] == tools


@pytest.mark.parametrize(
    ("fields", "param"),
    [({}, "messages"), ({"input": "hi", "tools": [{"type": "web_search"}]}, "tools"), ({"input": 5}, "input")],
)
def test_a_body_that_chat_cannot_express_is_refused_by_name(client, model, fields, param):
    response = post(client, {"model": "openai", **fields})
    assert (response.status_code, response.json()["error"]["param"]) == (400, param)
