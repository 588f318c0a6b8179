"""Vendors' ways to report usage and cost, at the catalogue's prices (docs/charging.md)."""

from decimal import Decimal

import openai
import pytest
from listed_models import listed_model

from support.wait import eventually

pytestmark = pytest.mark.one_node

HELLO = [{"role": "user", "content": "Hello"}]
AUDIO = [{"role": "user", "content": [{"type": "input_audio", "input_audio": {"data": "UklGRg==", "format": "wav"}}]}]


def completion(**usage):
    choice = {"index": 0, "message": {"role": "assistant", "content": "ok"}, "finish_reason": "stop"}
    return lambda _: (200, {"choices": [choice], "usage": {"prompt_tokens": 20, "completion_tokens": 10, **usage}})


def streamed(**usage):
    choice = {"index": 0, "delta": {"content": "ok"}, "finish_reason": "stop"}
    last = {"choices": [], "usage": {"prompt_tokens": 20, "completion_tokens": 10, **usage}}
    return lambda _: (200, [{"choices": [choice]}, last])


@pytest.mark.parametrize(
    ("target", "usage", "dollars"),
    [
        ("groq/llama-3.3-70b-versatile", {}, "0.0000197"),
        ("vercel/google/gemini-2.5-flash", {"completion_tokens_details": {"reasoning_tokens": 500}}, "0.001281"),
        ("vercel/anthropic/claude-opus-5.5", {"cost": 0.0003}, "0.0003"),
        ("deepinfra/google/gemini-2.5-flash", {"estimated_cost": 0.00004}, "0.00004"),
        ("groq/llama-3.3-70b-versatile", {"cost": 7}, "0.0000197"),
    ],
)
@pytest.mark.parametrize("stream", [False, True])
def test_a_request_without_a_limit_is_charged_what_its_vendor_bills(cluster, target, usage, dollars, stream):
    with listed_model(cluster, target, (streamed if stream else completion)(**usage)) as model:
        response = model.sdk.chat.completions.create(model=model.name, messages=HELLO, stream=stream)
        assert list(response) if stream else response.choices
        model.assert_used(dollars)


@pytest.mark.parametrize("stream", [False, True])
def test_a_usage_that_does_not_count_the_output_is_charged_the_reservation(cluster, stream):
    script = (streamed if stream else completion)(completion_tokens=None)
    with listed_model(cluster, "groq/llama-3.3-70b-versatile", script) as model:
        response = model.sdk.chat.completions.create(model=model.name, messages=HELLO, max_tokens=1000, stream=stream)
        assert list(response) if stream else response.choices
        eventually(lambda: model.charged()[0] > Decimal("0.00079"), what="the price of 1,000 output tokens")


def test_a_stated_cost_above_the_reservation_is_an_overrun(cluster):
    with listed_model(cluster, "vercel/google/gemini-2.5-flash", completion(cost=50)) as model:
        model.sdk.chat.completions.create(model=model.name, messages=HELLO, max_tokens=10)
        eventually(lambda: sum(model.charged()) == 50, what="the stated cost in the ledger")
        assert model.charged()[1] > Decimal("49.99")


def test_audio_at_voxtral_is_charged_by_its_seconds(cluster):
    usage = {"prompt_audio_seconds": 30, "total_tokens": 405, "prompt_tokens_details": {"audio_tokens": 375}}
    with listed_model(cluster, "mistral/voxtral-small-latest", completion(**usage)) as model:
        model.sdk.chat.completions.create(model=model.name, messages=AUDIO)
        model.assert_used("0.002005001")


@pytest.mark.parametrize(("tool", "dollars"), [("web_search_preview", "0.0258"), ("web_search", "0.0108")])
def test_each_of_openais_searches_has_its_own_fee(cluster, tool, dollars):
    search = {"type": "web_search_call", "id": "ws_1", "status": "completed", "action": {"type": "search"}}
    usage = {"input_tokens": 200, "output_tokens": 50}
    response = {"id": "resp_1", "object": "response", "status": "completed", "output": [search], "usage": usage}
    with listed_model(cluster, "openai/gpt-4.1", lambda _: (200, response)) as model:
        model.sdk.responses.create(model=model.name, input="Tides?", tools=[{"type": tool}])
        model.assert_used(dollars)


def test_a_wildcard_names_the_field_that_an_entry_lacks(cluster):
    with listed_model(cluster, "groq/*", completion()) as model:
        model.admin.route("any/", f"{model.name}/", prefix=True)
        with pytest.raises(openai.NotFoundError, match="has no `context_tokens`"):
            model.sdk.chat.completions.create(model="any/llama-3.2-1b-preview", messages=HELLO)
        assert not model.provider.received


@pytest.mark.parametrize("stream", [False, True])
def test_a_usage_of_zeros_is_not_believed(cluster, stream):
    script = (streamed if stream else completion)(prompt_tokens=0, completion_tokens=0, total_tokens=0)
    with listed_model(cluster, "groq/llama-3.3-70b-versatile", script) as model:
        response = model.sdk.chat.completions.create(model=model.name, messages=HELLO, stream=stream)
        assert list(response) if stream else response.choices
        eventually(lambda: sum(model.charged()) > 0, what="a charge")


def test_a_broken_stream_of_azure_keeps_its_id(cluster):
    chunks = [{"id": "", "choices": []}, {"id": "chatcmpl-1", "choices": [{"index": 0, "delta": {"content": "a"}}]}]
    with listed_model(cluster, "azure/gpt-4o", lambda _: (200, chunks)) as model:
        create = model.sdk.chat.completions.with_raw_response.create
        response = create(model=model.name, messages=HELLO, stream=True)
        response.http_response.read()
        record = eventually(lambda: cluster.admin.get(f"/requests/{response.headers['x-request-id']}"))
        assert record["response_id"] == "chatcmpl-1"
