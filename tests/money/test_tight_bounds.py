"""A small budget admits what the last turn, an image's size or a count shows to be small (docs/bounds.md)."""

import base64
from itertools import count
from random import Random

import pytest
from listed_models import listed_model
from working_day.content import pdf, photo

from support.wait import eventually

NUMBERS = count()
# $0.25 by its bytes at Azure's gpt-5, and more at the other models.
LONG = "x" * 200_000
PDF = {"type": "file", "file": {"filename": "a.pdf", "file_data": "data:application/pdf;base64," + pdf(Random(1), 1)}}


def user(content):
    return {"role": "user", "content": content}


def answer(request):
    """A provider that cannot count, and bills 1,000 tokens for any prompt."""
    is_stream, usage = request.json().get("stream"), {"input_tokens": 1_000, "output_tokens": 10}
    if request.path.endswith("/responses"):
        response = {"id": f"resp_{next(NUMBERS)}", "object": "response", "model": "m", "output": []}
        done = {**response, "status": "completed", "usage": usage}
        events = [{"type": "response.created", "response": response}]
        events += [{"type": "response.output_text.delta", "delta": "ok"}, {"type": "response.completed", "response": done}]
    elif request.path.endswith("/messages"):
        done = {"id": f"msg_{next(NUMBERS)}", "type": "message", "model": "m", "content": [], "usage": usage}
        end = {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": usage}
        events = [{"type": "message_start", "message": done}, end, {"type": "message_stop"}]
    elif request.path.endswith("/completions"):
        return 200, {"choices": [{"message": {"content": "ok"}, "finish_reason": "stop"}], "usage": usage}
    elif request.path.endswith("/converse"):
        output = {"message": {"role": "assistant", "content": [{"text": "ok"}]}}
        return 200, {"output": output, "stopReason": "end_turn", "usage": {"inputTokens": 1_000, "outputTokens": 10}}
    else:
        return 404, {}
    return 200, events if is_stream else done


def small_key(cluster, team):
    return cluster.admin.key(budgets=[{"unit": "usd", "limit": "0.1"}], owner={"team": team})


def new_team(cluster):
    return cluster.admin.call("POST", "/teams", {"name": f"tight-{next(NUMBERS)}"})["name"]


@pytest.mark.parametrize(("path", "field"), [("chat/completions", "messages"), ("messages", "messages"), ("responses", "input")])
def test_any_node_bounds_a_turn_by_the_last_unless_its_history_or_its_owner_differs(cluster, path, field):
    team = new_team(cluster)
    with listed_model(cluster, "mistral/mistral-medium-latest", answer, usd="1", owner={"team": team}) as model:

        def status(messages):
            limit = "max_output_tokens" if path == "responses" else "max_tokens"
            return model.post(path, **{field: messages, limit: 100}).status_code

        history = [user(LONG)]
        assert status(history) == 200
        model.key = small_key(cluster, team)
        for node in reversed(cluster.nodes):
            history += [{"role": "assistant", "content": "ok"}, user("Go on")]
            model.url = node.client_url
            assert status(history) == 200
        assert status([user("y" + LONG), *history[1:]]) == 429
        assert status([*history, user(LONG)]) == 429
        model.key = small_key(cluster, new_team(cluster))
        assert status(history) == 429


def id_in(response, prefix):
    assert response.status_code == 200, response.text
    return prefix + response.text.split(f'"{prefix}')[1].split('"')[0]


@pytest.mark.parametrize("stream", [False, True])
def test_a_stored_response_is_continued_on_any_node_at_a_vendor_that_cannot_count(cluster, stream):
    with listed_model(cluster, "azure/gpt-5", answer, usd="0.1") as model:
        fields = {"input": "Hi", "stream": stream}
        for node in cluster.nodes * 2:
            model.url = node.client_url
            fields["previous_response_id"] = id_in(model.post("responses", **fields), "resp_")
        model.assert_used("0.0081")
        # Each of these brings in reasoning that the last turn's usage may not include.
        for more in ({"reasoning": {"context": "all_turns"}}, {"input": [{"type": "reasoning", "id": "rs_1", "summary": []}]}):
            assert model.post("responses", **fields | more).status_code == 429


@pytest.mark.parametrize("stream", [False, True])
def test_a_thread_runs_on_a_small_budget(cluster, stream):
    with listed_model(cluster, "anthropic/claude-opus-4-8", answer, usd="0.1") as model:
        thread = {"type": "create"}
        for node in cluster.nodes:
            model.url = node.client_url
            response = model.post("messages", messages=[user("Hi " * 400)], max_tokens=100, thread=thread, stream=stream)
            thread = {"type": "continue", "previous_message_id": id_in(response, "msg_")}
        model.assert_used("0.01575")


@pytest.mark.parametrize("target", ["openai/gpt-6.1-sol", "azure/gpt-5.5", "mistral/mistral-medium-latest"])
def test_an_image_is_bounded_by_its_size_unless_its_header_is_false_or_cut_short(cluster, target):
    file = base64.b64decode(photo(Random(1)))
    with listed_model(cluster, target, answer, usd="0.05") as model:
        for content, status in [(file, 200), (file[:18] + b"\0\1" + file[20:], 429), (file[:26], 429)]:
            image = {"type": "image_url", "image_url": {"url": "data:image/png;base64," + base64.b64encode(content).decode()}}
            assert model.post("chat/completions", messages=[user([image])], max_tokens=100).status_code == status


OWN = {"price": {"input": "2", "output": "2"}, "context_tokens": 500_000}
CLAUDE = "anthropic.claude-sonnet-4-6"
COUNTERS = {
    "openai/gpt-6.1-sol": ("/v1/responses/input_tokens", {"input", "model"}, {"input_tokens": 1_000}),
    f"bedrock/eu.{CLAUDE}": (f"/v1/model/{CLAUDE}/count-tokens", {"input"}, {"inputTokens": 1_000}),
    "moonshot/m": ("/v1/tokenizers/estimate-token-count", {"messages", "model"}, {"data": {"total_tokens": 1_000}}),
    "zai/m": ("/v1/tokenizer", {"messages", "model"}, {"usage": {"prompt_tokens": 1_000}}),
    "vllm/m": ("/tokenize", {"messages", "model"}, {"count": 1_000, "tokens": [100_000] * 50_000}),
    "llama-cpp/m": ("/v1/chat/completions/input_tokens", {"messages", "model"}, {"input_tokens": 1_000}),
}


@pytest.mark.parametrize("target", COUNTERS)
def test_each_vendors_counter_serves_each_client_api(cluster, target):
    path, fields, counted = COUNTERS[target]
    requests = [("chat/completions", user(LONG)), ("messages", user(LONG))]
    requests += [("chat/completions", user([PDF]))] * target.startswith(("openai", "bedrock"))

    def script(request):
        return (200, counted) if (request.path, set(request.json())) == (path, fields) else answer(request)

    with listed_model(cluster, target, script, usd="0.1", model=OWN) as model:
        for api, message in requests:
            # A count that takes a second is given up.
            eventually(lambda a=api, m=message: model.post(a, messages=[m], max_tokens=100).is_success, what=api)


def test_openais_count_does_not_stand_for_text_that_it_was_not_shown(cluster):
    small, large = ({"type": "function", "function": {"name": it[:5], "description": it}} for it in ("small", LONG))
    allowed = {"type": "allowed_tools", "allowed_tools": {"mode": "auto", "tools": [small]}}
    schema = {"type": "json_schema", "json_schema": {"name": "s", "description": LONG, "schema": {"type": "object"}}}

    def script(request):
        return (200, {"input_tokens": len(request.body)}) if request.path.endswith("tokens") else answer(request)

    with listed_model(cluster, "openai/m", script, usd="0.1", model=OWN) as model:
        named = {"messages": [user("Hi") | {"name": LONG}]}
        for fields in ({"tools": [small, large], "tool_choice": allowed}, {"response_format": schema}, named, {"novel": LONG}):
            assert model.post("chat/completions", **{"messages": [user("Hi")], "max_tokens": 9, **fields}).status_code == 429
