"""Clients of OpenAI's API whose route leads to a provider that speaks Google's Gemini API. The provider's bill is the judge."""

import asyncio
import json

import openai
import pytest

from support.load import drain
from support.wait import eventually

MESSAGES = [{"role": "system", "content": "Be brief."}, {"role": "user", "content": "hello there"}]
TOOLS = [{"type": "function", "function": {"name": name, "parameters": {"type": "object"}}} for name in ("weather", "time")]
LIMIT = 5_000


@pytest.fixture(scope="module")
def gemini(cluster):
    """A route to a provider of that dialect; the bill has it under the same name."""
    cluster.admin.provider("gemini", cluster.provider.url, dialect="gemini", credential="AIza-secret")
    cluster.admin.model("gemini", "gemini")
    cluster.admin.route("gemini", "gemini")
    return "gemini"


@pytest.fixture(scope="module")
def sdk(cluster):
    return cluster.nodes[1].sdk(cluster.admin.key(label="sdk", budgets=[{"unit": "tokens", "limit": 1_000_000}]))


def billed(cluster, model):
    (entry,) = cluster.provider.entries(model)
    return entry["prompt_tokens"], entry["completion_tokens"]


def test_an_answer_is_told_in_openais_words_and_costs_what_was_billed(cluster, sdk, gemini):
    answer = sdk.chat.completions.create(model=gemini, messages=MESSAGES, max_tokens=7, seed=3)
    assert answer.choices[0].finish_reason == "length" and len(answer.choices[0].message.content.split()) == 7
    assert (answer.usage.prompt_tokens, answer.usage.completion_tokens) == billed(cluster, gemini)
    told, headers = json.loads(cluster.provider.last_request()), cluster.provider.last_headers()
    assert told["systemInstruction"] == {"parts": [{"text": "Be brief."}]}
    assert told["generationConfig"] == {"maxOutputTokens": 7, "seed": 3}
    assert headers["x-goog-api-key"] == "AIza-secret" and "authorization" not in headers


def test_a_stream_is_told_chunk_by_chunk_with_its_thoughts_apart(cluster, sdk, gemini):
    wishes = {"reasoning_effort": "low", "stream": True, "stream_options": {"include_usage": True}}
    chunks = list(sdk.chat.completions.create(model=gemini, messages=MESSAGES, **wishes))
    deltas = [chunk.choices[0].delta for chunk in chunks if chunk.choices]
    text = "".join(delta.content or "" for delta in deltas)
    thoughts = "".join(getattr(delta, "reasoning_content", "") for delta in deltas)
    assert (len(thoughts.split()), len(text.split())) == (4, 16) and chunks[-2].choices[0].finish_reason == "stop"
    usage = chunks[-1].usage
    assert (usage.prompt_tokens, usage.completion_tokens) == billed(cluster, gemini) and usage.completion_tokens == 20
    assert usage.completion_tokens_details.reasoning_tokens == 4
    assert json.loads(cluster.provider.last_request())["generationConfig"]["maxOutputTokens"] == 4_096


def test_tools_are_called_and_answered_with_what_the_model_signed(cluster, sdk, gemini):
    """The provider refuses calls that come back without their signatures, and results that are not all there."""
    answer = sdk.chat.completions.create(model=gemini, messages=MESSAGES, tools=TOOLS, tool_choice="required")
    (choice,) = answer.choices
    assert choice.finish_reason == "tool_calls"
    calls = [(call.function.name, json.loads(call.function.arguments)) for call in choice.message.tool_calls]
    assert calls == [("weather", {"of": "weather"}), ("time", {"of": "time"})]
    results = [{"role": "tool", "tool_call_id": call.id, "content": "fine"} for call in choice.message.tool_calls]
    more = [*MESSAGES, choice.message, *results, {"role": "user", "content": "So?"}]
    answer = sdk.chat.completions.create(model=gemini, messages=more, tools=TOOLS)
    assert answer.choices[0].finish_reason == "stop"
    contents = json.loads(cluster.provider.last_request())["contents"]
    assert [content["role"] for content in contents] == ["user", "model", "user", "user"]
    assert contents[1]["parts"][1]["thoughtSignature"] == "c2lnbmVk"


def test_calls_of_a_stream_say_what_those_of_a_whole_answer_say(sdk, gemini):
    wishes = {"tools": TOOLS, "tool_choice": {"type": "function", "function": {"name": "time"}}}
    *_, last = sdk.chat.completions.create(model=gemini, messages=MESSAGES, stream=True, **wishes)
    (call,) = last.choices[0].delta.tool_calls
    assert (call.index, call.function.name, last.choices[0].finish_reason) == (0, "time", "tool_calls")
    assert call.extra_content == {"google": {"thought_signature": "c2lnbmVk"}}


def test_a_budget_is_spent_exactly_by_the_bill(cluster, gemini):
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": LIMIT}])
    budget = cluster.admin.budget_of(key)
    asyncio.run(drain(cluster.nodes, key, gemini, max_tokens=15, reasoning_effort="high"))
    billed = cluster.provider.billed_tokens(gemini)
    assert LIMIT - 1_000 < billed <= LIMIT, f"G1: {billed} billed"
    eventually(lambda: cluster.admin.explain(budget)["used"] == billed, what="a ledger that says the bill")
    assert cluster.admin.explain(budget)["overrun"] == 0


def test_a_refusal_is_one_that_the_sdk_understands_and_says_when_to_come_back(cluster, sdk, gemini):
    # It is left alone for as long as it asks: no other test has this model.
    cluster.admin.model("busy", "gemini")
    cluster.admin.route("busy", "busy")
    cluster.provider.behave(error_rate=1, error_status=429, retry_after_s=7)
    with pytest.raises(openai.RateLimitError) as refused:
        sdk.chat.completions.create(model="busy", messages=MESSAGES)
    assert (refused.value.code, refused.value.response.headers["retry-after"]) == ("RESOURCE_EXHAUSTED", "7")


def test_a_key_that_google_does_not_know_is_not_the_clients_fault(cluster, sdk, gemini, providers):
    """Google answers 400 to it, which of the client's request would be final."""
    cluster.provider.behave(accepts_key="another")
    with pytest.raises(openai.InternalServerError) as refused:
        sdk.chat.completions.create(model=gemini, messages=MESSAGES)
    assert refused.value.code == "upstream_credentials_exhausted"
    other = providers()
    cluster.admin.serve("openai", other.url)
    cluster.admin.route("either", "gemini", "openai-0")
    assert sdk.chat.completions.create(model="either", messages=MESSAGES).usage.completion_tokens == 20
    assert len(other.entries("openai-0")) == 1


def test_what_the_provider_has_no_word_for_is_named_or_asked_elsewhere(cluster, sdk, gemini):
    raw = sdk.chat.completions.with_raw_response.create
    answer = raw(model=gemini, messages=MESSAGES, logit_bias={"7": 1}, user="ann")
    assert answer.headers["x-quorate-ignored"] == "logit_bias, user"
    with pytest.raises(openai.BadRequestError) as refused:
        sdk.chat.completions.create(model=gemini, messages=MESSAGES, n=2)
    assert (refused.value.code, refused.value.param) == ("unsupported_parameter", "n")


def test_embeddings_come_as_the_sdk_wants_them_and_cost_what_was_billed(cluster, sdk, gemini):
    numbers = sdk.embeddings.create(model=gemini, input=["one text", "another"], encoding_format="float")
    packed = sdk.embeddings.create(model=gemini, input=["one text", "another"])
    assert [item.embedding for item in numbers.data] == [item.embedding for item in packed.data]
    assert (len(numbers.data), numbers.data[1].index, numbers.model) == (2, 1, gemini)
    assert numbers.usage.total_tokens + packed.usage.total_tokens == cluster.provider.billed_tokens(gemini)
