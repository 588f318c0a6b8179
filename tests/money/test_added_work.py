"""Every counter is priced, and every field that adds work is bounded or refused (docs/bounds.md)."""

import json
from decimal import Decimal

import pytest
from listed_models import listed_model

pytestmark = pytest.mark.one_node

GPT = "openai/gpt-6.1-sol"
HELLO = [{"role": "user", "content": "Hello"}]
PERSISTENT = {"experimental": {"persistent": {"deadline": "24h"}}}


def responding(prompt=10, details=None, **fields):
    usage = {"input_tokens": prompt, "input_tokens_details": details, "output_tokens": 1}
    response = {"id": "resp_1", "object": "response", "status": "completed", "output": [], "usage": usage, **fields}
    events = [{"type": "response.completed", "response": response}]
    return lambda request: (200, events if request.json().get("stream") else response)


def update(**fields):
    return {"input": [{"type": "configuration_update", **fields}, *HELLO]}


@pytest.mark.parametrize("stream", [False, True])
def test_a_twelve_hour_cache_write_is_reserved_and_charged_at_its_own_rate(cluster, stream):
    details = {"cache_write_tokens": 20_000, "cache_write_tokens_details": {"ttl_12h_tokens": 20_000}}
    request = {"input": "1 " * 10_000, "max_output_tokens": 16, "prompt_cache_options": {"ttl": "12h"}}
    with listed_model(cluster, GPT, responding(20_000, details)) as model:
        model.post("responses", **request, stream=stream).raise_for_status()
        model.assert_used("0.10001")


def test_a_chat_completion_with_a_twelve_hour_breakpoint_pays_that_rate_for_its_writes(cluster):
    usage = {"prompt_tokens": 20_000, "prompt_tokens_details": {"cache_write_tokens": 20_000}, "completion_tokens": 1}
    part = {"type": "text", "text": "1 " * 10_000, "prompt_cache_breakpoint": {"mode": "explicit", "ttl": "12h"}}
    with listed_model(cluster, GPT, lambda _: (200, {"choices": [], "usage": usage})) as model:
        model.post("chat/completions", messages=[{"role": "user", "content": [part]}], max_tokens=16).raise_for_status()
        model.assert_used("0.10001")


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize(("image_model", "dollars"), [("gpt-image-2.6-sunburst", "0.00904"), ("unknown", "0.25003")])
def test_the_image_tool_costs_its_tokens_if_its_model_has_prices(cluster, stream, image_model, dollars):
    tools = [{"type": "image_generation", "model": image_model}]
    used = {"input_tokens": 110, "input_tokens_details": {"image_tokens": 100}, "output_tokens": 272}
    script = responding(output=[{"type": "image_generation_call"}], tools=tools, tool_usage={"image_gen": used})
    with listed_model(cluster, GPT, script, bounds={"allowance": {"usd": "1"}}) as model:
        model.post("responses", input="a cat", tools=tools, stream=stream).raise_for_status()
        model.assert_used(dollars)


def test_searches_are_charged_as_often_as_the_provider_counts_them(cluster):
    script = responding(output=[{"type": "web_search_call"}], tool_usage={"web_search": {"num_requests": 3}})
    with listed_model(cluster, GPT, script) as model:
        model.post("responses", input="news", tools=[{"type": "web_search"}]).raise_for_status()
        model.assert_used("0.03003")


@pytest.mark.parametrize(
    ("fields", "refused"),
    [
        ({"multi_agent": {"enabled": True}}, "multi_agent"),
        ({"multi_agent": {"enabled": False}}, None),
        ({"reasoning": PERSISTENT}, "reasoning.experimental"),
        (update(reasoning=PERSISTENT), "input.reasoning.experimental"),
        (update(tools={"add": [{"type": "web_search"}]}), "input.tools[type=web_search]"),
        ({**update(tools={"add": [{"type": "web_search"}]}), "store": False}, None),
        (update(tools={"replace": [{"type": "code_interpreter"}]}), "input.tools[type=code_interpreter]"),
        (update(tools={"add": [{"type": "function", "name": "f"}], "remove": [{"type": "web_search"}]}), None),
        (update(tools={"add": [{"definition": {"type": "web_search"}}]}), "input.tools[type=web_search]"),
        (update(tools={"add": [{"reference": {"type": "image_generation"}}]}), "input.tools[type=image_generation]"),
        (update(tools={"add": [{"definition": {"type": "function", "name": "f"}}]}), None),
        ({"tools": [{"type": "video_read", "execution": "server"}]}, "tools[type=video_read]"),
        ({"tools": [{"type": "video_read", "execution": "client"}]}, None),
    ],
)
def test_work_without_a_limit_is_refused_by_the_name_of_its_field(cluster, fields, refused):
    with listed_model(cluster, GPT, responding()) as model:
        error = model.post("responses", **{"input": "Hello", **fields}).json().get("error", {})
        assert (error.get("code"), error.get("param")) == (refused and "unbounded_cost", refused)
        assert bool(model.provider.received) != bool(refused)


def test_a_tool_that_anthropics_summary_restores_needs_a_bound_too(cluster):
    added = {"type": "tool_addition", "tool": {"definition": {"type": "code_execution_20260521"}}}
    summary = {"role": "assistant", "content": [{"type": "compaction", "content": "So far", "tool_changes": [added]}]}
    with listed_model(cluster, "anthropic/claude-opus-5-5", responding()) as model:
        refusal = model.post("messages", messages=[summary, *HELLO], max_tokens=16).json()["error"]
        assert (refusal["code"], model.provider.received) == ("unbounded_cost", [])


@pytest.mark.parametrize("tool", ["clock", "programmatic_tool_calling"])
def test_a_hosted_tool_without_a_fee_is_served_with_a_limit_on_its_calls(cluster, tool):
    with listed_model(cluster, GPT, responding()) as model:
        model.post("responses", input="What time is it?", tools=[{"type": tool}]).raise_for_status()
        assert 1 <= model.provider.received[0].json()["max_tool_calls"] <= 8


@pytest.mark.parametrize("tier", ["fast", "priority"])
@pytest.mark.parametrize("target", ["openai/gpt-6.2-sol", "azure/gpt-6-sol"])
def test_openais_fast_tier_is_its_priority_tier(cluster, target, tier):
    with listed_model(cluster, target, responding(service_tier="priority")) as model:
        model.post("responses", input="Hello", service_tier=tier).raise_for_status()
        model.assert_used("0.00006")


@pytest.mark.parametrize("stream", [False, True])
def test_the_author_of_the_image_tools_svg_is_charged_at_the_requests_model(cluster, stream):
    call = {"type": "image_generation_call", "svg_usage": {"input_tokens": 100, "output_tokens": 1_000}}
    with listed_model(cluster, GPT, responding(output=[call]), bounds={"allowance": {"usd": "1"}}) as model:
        model.post("responses", input="a cat", tools=[{"type": "image_generation"}], stream=stream).raise_for_status()
        model.assert_used("0.26023")


def test_every_frame_of_a_gif_is_reserved_and_the_author_of_an_svg_is_charged(cluster):
    author = {"model": "gpt-6.1-sol", "input_tokens": 100, "output_tokens": 1_000}
    reply = {"data": [{"b64_json": "AAAA"}], "usage": {"input_tokens": 10, "output_tokens": 100}, "svg_usage": author}
    with listed_model(cluster, "openai/gpt-image-2.6-sunburst", lambda _: (200, reply), usd="5") as model:
        responses = [model.post("images/generations", prompt="a cat", output_format=it) for it in ("gif", "svg")]
        assert [it.json()["error"]["code"] for it in responses] == ["request_exceeds_budget", "unbounded_cost"]
        model.key = cluster.admin.key()
        served = model.post("images/generations", prompt="a cat", output_format="svg")
        assert Decimal(served.headers["x-quorate-cost-usd"]) == Decimal("0.00305") + Decimal("0.0102")


def test_off_peak_traffic_costs_the_standard_price(cluster):
    def cost(traffic):
        usage = {"promptTokenCount": 10, "candidatesTokenCount": 2, "trafficType": traffic}
        reply = {"candidates": [{"content": {"parts": [{"text": "ok"}]}, "finishReason": "STOP"}], "usageMetadata": usage}
        with listed_model(cluster, "gemini/gemini-2.5-flash", lambda _: (200, reply)) as model:
            return model.post("chat/completions", messages=HELLO).headers["x-quorate-cost-usd"]

    assert cost("ON_DEMAND_OFFPEAK") == cost("ON_DEMAND")


@pytest.mark.parametrize(("written", "sent"), [({"output_tokens_max": 1_000}, 1_000), ({}, None)])
def test_an_output_maximum_below_the_vendors_is_sent_with_requests_and_batches(cluster, written, sent):
    requests = [("responses", {"input": "Hello"}), ("chat/completions", {"messages": HELLO})]
    others = [("responses", {"input": "Hello", "max_output_tokens": 20}), ("embeddings", {"input": "Hello"})]
    with listed_model(cluster, GPT, lambda _: (200, {"id": "file-1"}), model=written) as model:
        for path, body in requests:
            model.post(path, **body)
        lines = [{"url": f"/v1/{path}", "body": {"model": model.name, **body}} for path, body in requests + others]
        for line in lines:
            model.sdk.files.create(file=("in.jsonl", json.dumps(line).encode()), purpose="batch")
        singles, uploads = model.provider.received[:2], model.provider.received[2:]
    bodies = [it.json() for it in singles]
    bodies += [json.loads(line)["body"] for it in uploads for line in it.body.splitlines() if line.startswith(b"{")]
    assert [it.get("max_output_tokens") or it.get("max_completion_tokens") for it in bodies] == [sent] * 4 + [20, None]


def test_speech_on_an_own_server_is_free_like_its_chat(cluster):
    with listed_model(cluster, "vllm/voice", lambda _: (200, {}), model={"context_tokens": 4_096}) as model:
        response = model.post("audio/speech", input="Hello", voice="a")
        assert (response.status_code, response.headers["x-quorate-cost-usd"]) == (200, "0")
