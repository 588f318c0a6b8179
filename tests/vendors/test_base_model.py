"""A deployment with a local name is sent what its base model is sent, and a new version what the last one is."""

import contextlib
import itertools
import json
from urllib.parse import unquote

import anthropic
import openai
import pytest
from google import genai

from support.command import done, shown
from support.loopback_server import LoopbackServer

pytestmark = pytest.mark.one_node
ARN = "arn:aws:bedrock:us-east-1:111122223333:application-inference-profile/a1b2c3d4e5f6"
SCHEMA = {"type": "object", "properties": {"path": {"type": "string"}}}
HELLO = [{"role": "user", "content": "hi"}]
FAILED_CALL = [
    *HELLO,
    {"role": "assistant", "content": [{"type": "tool_use", "id": "call_1", "name": "read", "input": {}}]},
    {"role": "user", "content": [{"type": "tool_result", "tool_use_id": "call_1", "content": "no", "is_error": True}]},
]
CLAUDE = {
    "id": "msg_1",
    "type": "message",
    "role": "assistant",
    "model": "up",
    "content": [{"type": "text", "text": "ok"}],
    "stop_reason": "end_turn",
    "usage": {"input_tokens": 10, "output_tokens": 2},
}
# The replies by the end of the path.
REPLIES = {
    "/chat/completions": {
        "id": "c",
        "object": "chat.completion",
        "created": 1,
        "model": "up",
        "choices": [{"index": 0, "message": {"role": "assistant", "content": "ok"}, "finish_reason": "stop"}],
        "usage": {"prompt_tokens": 10, "completion_tokens": 2, "total_tokens": 12},
    },
    "/responses": {
        "id": "resp_1",
        "object": "response",
        "created_at": 1,
        "model": "up",
        "status": "completed",
        "output": [{"type": "message", "id": "msg_1", "role": "assistant", "content": [{"type": "output_text", "text": "ok"}]}],
        "usage": {"input_tokens": 10, "output_tokens": 2, "total_tokens": 12},
    },
    "/converse": {
        "output": {"message": {"role": "assistant", "content": [{"text": "ok"}]}},
        "stopReason": "end_turn",
        "usage": {"inputTokens": 10, "outputTokens": 2, "totalTokens": 12},
    },
    ":generateContent": {
        "candidates": [{"content": {"role": "model", "parts": [{"text": "ok"}]}, "finishReason": "STOP"}],
        "usageMetadata": {"promptTokenCount": 10, "candidatesTokenCount": 2, "totalTokenCount": 12},
    },
    "/messages": CLAUDE,
    ":rawPredict": CLAUDE,
    "/invoke": {"embedding": [0.5, 0.25], "inputTextTokenCount": 3},
    "/count-tokens": {"inputTokens": 10},
}
NUMBERS = itertools.count()


class Vendor(LoopbackServer):
    """Answers in every dialect, and keeps the requests."""

    def __init__(self):
        self.seen = []
        super().__init__()

    def answer(self, _method, path, _headers, content):
        self.seen.append(f"{unquote(path)} {content.decode()}")
        reply = next(reply for end, reply in REPLIES.items() if path.partition("?")[0].endswith(end))
        return 200, {"content-type": "application/json"}, json.dumps(reply).encode()


@pytest.fixture(scope="module")
def vendor():
    with Vendor() as server:
        yield server


@pytest.fixture(scope="module")
def sdks(cluster):
    key, url = cluster.admin.key()["secret"], cluster.nodes[0].client_url
    with genai.Client(api_key=key, http_options={"base_url": url}) as google:
        yield openai.OpenAI(base_url=f"{url}/v1", api_key=key), anthropic.Anthropic(base_url=url, api_key=key), google


def serve(cluster, vendor, provider, **model):
    """Returns the name of a new route, which is also that of its model and provider."""
    name = f"deployed-{next(NUMBERS)}"
    cluster.admin.provider(name, vendor.url, credential="x", **provider)
    cluster.admin.call("POST", "/models", {"name": name, "provider": name, **model})
    cluster.admin.route(name, name)
    return name


def converse(sdks, vendor, model):
    """Returns what the vendor receives for requests that the rules of most models change."""
    gpt, claude, google = sdks
    vendor.seen.clear()
    function = {"type": "function", "function": {"name": "read", "parameters": SCHEMA}}
    gpt.chat.completions.create(model=model, messages=HELLO, max_tokens=4_000, temperature=0.5, stop=["x"], reasoning_effort="xhigh")
    gpt.chat.completions.create(model=model, messages=HELLO, max_tokens=4_000, tools=[function], frequency_penalty=0.5)
    gpt.responses.create(model=model, input="hi", max_output_tokens=4_000, top_p=0.5, reasoning={"effort": "minimal"}, store=False)
    system = [{"type": "text", "text": "s", "cache_control": {"type": "ephemeral"}}]
    claude.messages.create(model=model, messages=HELLO, max_tokens=4_000, system=system, thinking={"type": "enabled", "budget_tokens": 2_000})
    claude.messages.create(model=model, messages=FAILED_CALL, max_tokens=4_000, tools=[{"name": "read", "input_schema": SCHEMA}])
    google.models.generate_content(model=model, contents="hi", config={"top_k": 5, "thinking_config": {"thinking_budget": 2_000}})
    return list(vendor.seen)


@pytest.mark.parametrize(
    ("provider", "own", "local", "base", "sign"),
    [
        ({"vendor": "azure"}, "gpt-6.1-sol", "prod-east", "gpt-6.1-sol", "/responses"),
        ({"vendor": "azure-deployments"}, "o3", "gpt-4o-replacement", "o3", "max_completion_tokens"),
        ({"vendor": "azure"}, "gpt-4o", "gpt-5-soon", "azure/gpt-4o", "temperature"),
        ({"vendor": "bedrock"}, "us.anthropic.claude-opus-4-8", ARN, "us.anthropic.claude-opus-4-8", "adaptive"),
        ({"vendor": "bedrock"}, "us.amazon.nova-pro-v1:0", ARN, "bedrock/us.amazon.nova-pro-v1:0", '"status":"error"'),
        ({"vendor": "vertex"}, "gemini-3.1-pro-preview", "1234567890", "gemini-3.1-pro-preview", "thinkingLevel"),
        ({"vendor": "vertex-claude"}, "claude-opus-5-5", "reserved-capacity", "claude-opus-5-5", "adaptive"),
        ({"dialect": "anthropic"}, "claude-opus-5-5", "house-model", "anthropic/claude-opus-5-5", "adaptive"),
        ({}, "gpt-5.2", "house-model", "openai/gpt-5.2", "reasoning_effort"),
    ],
)
def test_a_deployment_is_sent_what_its_base_model_is_sent(cluster, vendor, sdks, provider, own, local, base, sign):
    deployment = serve(cluster, vendor, provider, upstream_model=local, base_model=base)
    limits = {field: cluster.admin.get(f"/models/{deployment}")[field] for field in ("context_tokens", "output_tokens_max")}
    written = {} if "vendor" in provider else {"price": {"input": "1", "output": "2"}, **limits}
    expected = converse(sdks, vendor, serve(cluster, vendor, provider, upstream_model=own, **written))
    sent = converse(sdks, vendor, deployment)
    assert all(local in request and own not in request.replace(local, "") for request in sent), sent
    assert [request.replace(local, own) for request in sent] == expected
    assert any(sign in request for request in sent)


def test_a_profile_embeds_in_the_format_of_its_base_model(cluster, vendor, sdks):
    gpt, _, google = sdks
    model = serve(cluster, vendor, {"vendor": "bedrock"}, upstream_model=ARN, base_model="amazon.titan-embed-text-v2:0")
    vendor.seen.clear()
    assert [it.embedding for it in gpt.embeddings.create(model=model, input=["a", "b"]).data] == [[0.5, 0.25]] * 2
    assert google.models.embed_content(model=model, contents="c").embeddings[0].values == [0.5, 0.25]
    assert vendor.seen == [f'/v1/model/{ARN}/invoke {{"inputText":"{text}"}}' for text in "abc"]


def test_the_prompt_of_a_profile_is_counted_at_its_base_model(cluster, vendor):
    model = serve(cluster, vendor, {"vendor": "bedrock"}, upstream_model=ARN, base_model="us.anthropic.claude-opus-4-8")
    # The budget covers the prompt only by the provider's count, and not by its bytes.
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 20_000}])
    vendor.seen.clear()
    with contextlib.closing(cluster.nodes[0].sdk(key)) as sdk:
        sdk.chat.completions.create(model=model, messages=[{"role": "user", "content": "word " * 8_000}], max_tokens=100)
    paths = [request.split()[0] for request in vendor.seen]
    assert paths == ["/v1/model/anthropic.claude-opus-4-8/count-tokens", f"/v1/model/{ARN}/converse"]


def test_the_command_line_sets_shows_and_removes_a_base_model(cluster, vendor, sdks):
    def takes_temperature():
        sdks[0].chat.completions.create(model="east", messages=HELLO, temperature=0.5)
        return "temperature" in vendor.seen[-1]

    cluster.admin.provider("east", vendor.url, vendor="azure", credential="x")
    done(cluster, "model", "create", "east/prod", "--provider", "east", "--base-model", "gpt-4o")
    cluster.admin.route("east", "east/prod")
    assert ["base_model", "gpt-4o"] in [line.replace(":", "").split() for line in done(cluster, "model", "show", "east/prod").splitlines()]
    assert takes_temperature()

    done(cluster, "model", "set", "east/prod", "--base-model", "o3")
    assert not takes_temperature()
    done(cluster, "model", "set", "east/prod", "--region", "us")
    model = shown(cluster, "model", "show", "east/prod")
    assert (model["upstream_model"], model["base_model"], model["context_tokens"]) == ("prod", "o3", 200_000)

    done(cluster, "model", "set", "east/prod", "--base-model", "-", "--input-price", "1", "--output-price", "2", "--context-tokens", "9k")
    assert shown(cluster, "model", "show", "east/prod").get("base_model") is None
    assert takes_temperature()


@pytest.mark.parametrize(
    ("name", "newest", "later"),
    [
        ("anthropic", "claude-opus-5-5", "claude-opus-9"),
        ("bedrock", "us.anthropic.claude-sonnet-5-5", "us.anthropic.claude-sonnet-7-1"),
        ("openai", "gpt-6.1-sol", "gpt-8"),
        ("gemini", "gemini-4-neon", "gemini-6.5-pro"),
    ],
)
def test_a_later_version_is_sent_what_the_newest_of_its_family_is_sent(cluster, vendor, sdks, name, newest, later):
    written = {"price": {"input": "1", "output": "2"}, "context_tokens": 100_000, "output_tokens_max": 8_000}
    expected, sent = (converse(sdks, vendor, serve(cluster, vendor, {"vendor": name}, upstream_model=it, **written)) for it in (newest, later))
    assert [request.replace(later, newest) for request in sent] == expected
