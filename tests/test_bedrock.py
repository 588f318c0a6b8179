"""Clients of OpenAI's and Anthropic's APIs whose route leads to Amazon Bedrock, whose streams are no lines but messages of bytes. The provider's bill is the judge."""

import asyncio
import json

import anthropic
import httpx
import openai
import pytest

from support.load import drain
from support.wait import eventually

MODEL = "anthropic.claude-x-v1:0"
MESSAGES = [{"role": "system", "content": "Be brief."}, {"role": "user", "content": "hello there"}]
TOOLS = [{"type": "function", "function": {"name": name, "parameters": {"type": "object"}}} for name in ("weather", "time")]
LIMIT = 5_000


@pytest.fixture(scope="module")
def claude(cluster):
    """A route to a model of Anthropic's behind that API."""
    cluster.admin.provider("bedrock", cluster.provider.url, dialect="bedrock", credential="bedrock-api-key-secret")
    cluster.admin.model("claude", "bedrock", upstream_model=MODEL)
    cluster.admin.route("claude", "claude")
    return "claude"


@pytest.fixture(scope="module")
def key(cluster):
    return cluster.admin.key(label="sdk", budgets=[{"unit": "tokens", "limit": 1_000_000}])


@pytest.fixture(scope="module")
def sdk(cluster, key):
    return cluster.nodes[1].sdk(key)


def billed(cluster):
    (entry,) = cluster.provider.entries(MODEL)
    return entry["prompt_tokens"], entry["completion_tokens"]


def test_an_answer_is_told_in_openais_words_and_costs_what_was_billed(cluster, sdk, claude):
    answer = sdk.chat.completions.create(model=claude, messages=MESSAGES, max_tokens=7)
    assert answer.choices[0].finish_reason == "length" and len(answer.choices[0].message.content.split()) == 7
    assert (answer.usage.prompt_tokens, answer.usage.completion_tokens) == billed(cluster)
    # Bedrock itself says neither.
    assert answer.model == MODEL and answer.id.startswith("chatcmpl-") and len(answer.id) > 16
    told, headers = json.loads(cluster.provider.last_request()), cluster.provider.last_headers()
    assert told["system"] == [{"text": "Be brief."}] and told["inferenceConfig"] == {"maxTokens": 7}
    assert headers["authorization"] == "Bearer bedrock-api-key-secret"


def test_a_stream_of_bytes_is_told_as_lines(cluster, key, sdk, claude):
    wishes = {"reasoning_effort": "low", "stream": True, "stream_options": {"include_usage": True}}
    chunks = list(sdk.chat.completions.create(model=claude, messages=MESSAGES, **wishes))
    deltas = [chunk.choices[0].delta for chunk in chunks if chunk.choices]
    text = "".join(delta.content or "" for delta in deltas)
    thoughts = "".join(getattr(delta, "reasoning_content", None) or "" for delta in deltas)
    assert (len(thoughts.split()), len(text.split())) == (4, 16) and chunks[-2].choices[0].finish_reason == "stop"
    usage = chunks[-1].usage
    assert (usage.prompt_tokens, usage.completion_tokens) == billed(cluster) and usage.completion_tokens == 20
    assert json.loads(cluster.provider.last_request())["inferenceConfig"]["maxTokens"] == 4_096
    body, headers = {"model": claude, "messages": MESSAGES, "stream": True}, {"authorization": f"Bearer {key['secret']}"}
    answer = httpx.post(f"{cluster.nodes[1].client_url}/v1/chat/completions", json=body, headers=headers)
    assert answer.headers["content-type"].startswith("text/event-stream") and answer.text.endswith("data: [DONE]\n\n")


@pytest.mark.parametrize("is_stream", [False, True])
def test_tools_are_called_and_answered_with_what_the_model_signed(cluster, key, claude, is_stream):
    """As a client of Anthropic's API. The provider refuses thoughts whose signature is not its own, and results that are not all there."""
    tools = [{"name": name, "input_schema": {"type": "object"}} for name in ("weather", "time")]
    wishes = {"model": claude, "max_tokens": 64, "tools": tools, "thinking": {"type": "adaptive"}}
    client = anthropic.Anthropic(base_url=cluster.nodes[1].client_url, api_key=key["secret"], max_retries=0)
    messages = [{"role": "user", "content": "Weather?"}]
    if is_stream:
        with client.messages.stream(messages=messages, tool_choice={"type": "any"}, **wishes) as stream:
            answer = stream.get_final_message()
    else:
        answer = client.messages.create(messages=messages, tool_choice={"type": "any"}, **wishes)
    thought, _, *calls = answer.content
    assert (answer.stop_reason, thought.type, thought.signature) == ("tool_use", "thinking", "c2lnbmVk")
    assert [(call.name, call.input) for call in calls] == [("weather", {"of": "weather"}), ("time", {"of": "time"})]
    results = [{"type": "tool_result", "tool_use_id": call.id, "content": "fine"} for call in calls]
    results[-1]["cache_control"] = {"type": "ephemeral"}
    more = [*messages, {"role": "assistant", "content": answer.content}, {"role": "user", "content": results}]
    assert client.messages.create(messages=more, **wishes).stop_reason == "end_turn"
    last = json.loads(cluster.provider.last_request())["messages"][-1]["content"]
    assert [next(iter(block)) for block in last] == ["toolResult", "toolResult", "cachePoint"]


def test_a_budget_is_spent_exactly_by_the_bill(cluster, claude):
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": LIMIT}])
    budget = cluster.admin.budget_of(key)
    asyncio.run(drain(cluster.nodes, key, claude, max_tokens=15, reasoning_effort="high"))
    billed = cluster.provider.billed_tokens(MODEL)
    assert LIMIT - 1_000 < billed <= LIMIT, f"G1: {billed} billed"
    eventually(lambda: cluster.admin.explain(budget)["used"] == billed, what="a ledger that says the bill")
    assert cluster.admin.explain(budget)["overrun"] == 0


def test_a_refusal_is_one_that_the_sdk_understands_and_says_when_to_come_back(cluster, sdk, claude):
    # It is left alone for as long as it asks: no other test has this model.
    cluster.admin.model("busy", "bedrock")
    cluster.admin.route("busy", "busy")
    cluster.provider.behave(error_rate=1, error_status=429, retry_after_s=7)
    with pytest.raises(openai.RateLimitError) as refused:
        sdk.chat.completions.create(model="busy", messages=MESSAGES)
    assert (refused.value.type, refused.value.response.headers["retry-after"]) == ("rate_limit_exceeded", "7")


def test_what_the_provider_has_no_word_for_is_named_or_refused(cluster, sdk, claude):
    answer = sdk.chat.completions.with_raw_response.create(model=claude, messages=MESSAGES, seed=7, user="ann")
    assert answer.headers["x-quorate-ignored"] == "seed, user"
    with pytest.raises(openai.BadRequestError) as refused:
        sdk.chat.completions.create(model=claude, messages=MESSAGES, n=2)
    assert (refused.value.code, refused.value.param) == ("unsupported_parameter", "n")
    with pytest.raises(openai.BadRequestError) as refused:
        sdk.embeddings.create(model=claude, input="a text")
    assert refused.value.code == "unsupported_parameter"
