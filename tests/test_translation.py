"""Official SDKs finish tool loops with thinking on, against a provider that rejects what the real vendors reject."""

import json
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

import openai
import pytest
from openai.lib.streaming.chat import ChatCompletionStreamState

from support.conversations import BEHAVIOUR, CLIENTS, FINAL_TEXT, SCHEMA, WEATHER, Chat, Messages, Responses, openai_client
from support.provider import OwnProvider
from support.strict_vendors import (
    SIGNATURE,
    TARGETS,
    TOKEN_PREFIX,
    assert_charged,
    assert_reasoning_returned,
    budgeted_key,
)

MODES = {"buffered": False, "streamed": True}
# A route's first target, its fallback, and the mode of the client.
FALLBACKS = [
    ("anthropic", "gemini", "streamed"),
    ("gemini", "openai", "buffered"),
    ("openai", "bedrock", "streamed"),
    ("vertex-claude", "deepseek", "buffered"),
    ("deepseek", "anthropic", "streamed"),
    ("mistral", "openrouter", "buffered"),
]


@dataclass
class Loop:
    """The outcome of one tool loop."""

    turns: list = field(default_factory=list)
    error: Exception | None = None
    rejections: list = field(default_factory=list)
    last_request: str = ""


def route_to(cluster, *models, name=None, **fields):
    """Creates a route, by default with the name of its first target."""
    cluster.admin.route(name or models[0], *models, **fields)
    return name or models[0]


def concurrently(create, names):
    """Returns what `create` makes of each name. Concurrent admin changes share their writes to disk."""
    with ThreadPoolExecutor(len(names)) as pool:
        return dict(zip(names, pool.map(create, names), strict=True))


def assert_finished(turns):
    assert [turn.cities for turn in turns] == [[city] for city in WEATHER] + [[]]
    assert turns[-1].text == FINAL_TEXT


@pytest.fixture(scope="module")
def key(cluster):
    return budgeted_key(cluster.admin)


@pytest.fixture
def provider(cluster):
    """The cluster's provider in strict mode. A rejection that the test has not collected fails it."""
    cluster.provider.behave(**BEHAVIOUR)
    yield cluster.provider
    assert cluster.provider.rejections() == []


@pytest.fixture(scope="module")
def second_provider(tmp_path_factory):
    provider = OwnProvider(tmp_path_factory.mktemp("provider"), "second")
    yield provider
    provider.process.stop()


@pytest.fixture(scope="module")
def models(cluster):
    """For each vendor, the name of a model at the cluster's provider and of a route to it."""
    url = cluster.provider.url
    return concurrently(lambda vendor: route_to(cluster, TARGETS[vendor].declare(cluster.admin, url)), TARGETS)


@pytest.fixture(scope="module")
def fallbacks(cluster, models, second_provider):
    """For each case of `FALLBACKS`, the name of its route, which is also that of the model at the second provider."""

    def create(case):
        fallback = TARGETS[case[1]].declare(cluster.admin, second_provider.url)
        return route_to(cluster, models[case[0]], fallback, name=fallback)

    return concurrently(create, FALLBACKS)


@pytest.fixture(scope="module")
def matrix(cluster, models):
    """Runs all loops first, so that the tests wait for the ledger only once."""
    loops, bills, provider, node = {}, {}, cluster.provider, cluster.leader()
    for vendor, key in concurrently(lambda _: budgeted_key(cluster.admin), TARGETS).items():
        provider.reset()
        provider.behave(**BEHAVIOUR)
        for client, start in CLIENTS.items():
            for mode, is_stream in MODES.items():
                loop, conversation = Loop(), start(key, models[vendor], is_stream)
                try:
                    loop.turns = [conversation.turn(node) for _ in range(3)]
                except Exception as error:
                    loop.error = error
                loop.rejections, loop.last_request = provider.rejections(), provider.last_request().decode()
                loops[vendor, client, mode] = loop
        provider.wait_until_idle()
        bills[vendor] = key, provider.entries()
    return loops, bills


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("vendor", TARGETS)
def test_a_tool_loop_finishes_and_the_vendor_gets_its_reasoning_back(matrix, vendor, client, mode):
    loop = matrix[0][vendor, client, mode]
    assert loop.rejections == []
    if loop.error:
        raise loop.error
    assert_finished(loop.turns)
    assert_reasoning_returned(vendor, loop.last_request, turns=2)


@pytest.mark.parametrize("vendor", TARGETS)
def test_the_ledger_equals_the_vendors_bill(cluster, matrix, vendor):
    assert_charged(cluster.admin, *matrix[1][vendor])


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("case", FALLBACKS, ids="-".join)
def test_a_loop_survives_a_fallback_to_another_vendor_and_back(
    cluster, key, models, fallbacks, provider, second_provider, case, client
):
    first, _, mode = case
    conversation, turns = CLIENTS[client](key, fallbacks[case], MODES[mode]), []

    # One provider is up in each turn, because encrypted reasoning would keep a Responses client at the fallback.
    # One node serves all turns, so that its circuit breakers see a success between two failures.
    try:
        for up, down in ((provider, second_provider), (second_provider, provider), (provider, second_provider)):
            up.behave(**BEHAVIOUR, error_rate=0)
            down.behave(**BEHAVIOUR, error_rate=1, error_status=503)
            turns.append(conversation.turn(cluster.nodes[0]))
    finally:
        assert second_provider.rejections() == []

    assert_finished(turns)
    assert [turn.model for turn in turns] == [models[first], fallbacks[case], models[first]]


def test_request_rules_send_a_renamed_deployment_to_the_responses_api(cluster, key, provider):
    rules = {"api": "responses", "sampling": [], "sampling_while_thinking": []}
    model = TARGETS["azure"].declare(cluster.admin, provider.url, upstream_model="production", request_rules=rules)
    conversation = Chat(key, route_to(cluster, model))

    turns = [conversation.turn(node, temperature=0.7) for node in cluster.nodes]

    assert_finished(turns)
    sent = json.loads(provider.last_request())
    assert "input" in sent and sent["store"] is False and "temperature" not in sent
    assert "temperature" in turns[0].ignored


def test_request_rules_replace_only_the_rules_that_they_name(cluster, key, provider):
    model = TARGETS["anthropic"].declare(cluster.admin, provider.url, request_rules={"efforts": ["high"]})

    turn = Chat(key, route_to(cluster, model)).turn(cluster.nodes[0], reasoning_effort="low", temperature=0.7)

    sent = json.loads(provider.last_request())
    assert (sent["output_config"]["effort"], sent["thinking"]["type"]) == ("high", "adaptive")
    assert "temperature" in turn.ignored and "temperature" not in sent


@pytest.mark.parametrize(("vendor", "mark"), [("anthropic", "cache_control"), ("bedrock", "cachePoint")])
@pytest.mark.parametrize("is_on", [False, True])
def test_auto_cache_marks_mark_the_system_prompt_and_last_message(cluster, key, models, provider, vendor, mark, is_on):
    route = models[vendor]
    if is_on:
        route = route_to(cluster, route, name=f"marked-{vendor}", auto_cache_marks=True)
    conversation = Chat(key, route)
    conversation.history.insert(0, {"role": "system", "content": "Be brief."})

    assert_finished([conversation.turn(node) for node in cluster.nodes])

    sent = json.loads(provider.last_request())
    marks = [json.dumps(part).count(mark) for part in (sent["system"], *sent["messages"])]
    assert marks == [is_on, 0, 0, 0, 0, is_on]


def test_auto_cache_marks_leave_a_request_that_has_its_own(cluster, key, models, provider):
    conversation = Chat(key, route_to(cluster, models["anthropic"], name="marked", auto_cache_marks=True))
    marked = {"type": "text", "text": "Be brief.", "cache_control": {"type": "ephemeral"}}
    conversation.history.insert(0, {"role": "system", "content": [marked]})

    conversation.turn(cluster.nodes[0])

    sent = json.loads(provider.last_request())
    assert [json.dumps(sent[name]).count("cache_control") for name in ("system", "messages")] == [1, 0]


def test_a_forced_tool_skips_a_model_that_cannot_be_forced(cluster, key, models, provider):
    claude, gemini = models["anthropic"], models["gemini"]
    route, node = route_to(cluster, claude, gemini, name="forced"), cluster.nodes[0]

    forced = Chat(key, route).turn(node, tool_choice="required")

    assert (forced.model, forced.cities) == (gemini, ["Oslo"])
    assert [entry["model"] for entry in provider.entries()] == [TARGETS["gemini"].model]
    assert Chat(key, route).turn(node).model == claude


def test_a_forced_tool_is_unsupported_when_no_target_is_left(cluster, key, models, provider):
    with pytest.raises(openai.BadRequestError) as raised:
        Chat(key, models["anthropic"]).turn(cluster.nodes[0], tool_choice="required")

    assert (raised.value.code, raised.value.param) == ("unsupported_parameter", "tool_choice")
    assert provider.entries() == []


@pytest.mark.parametrize(("vendor", "is_dropped"), [("vertex-claude", True), ("anthropic", False)])
def test_a_beta_is_dropped_and_named_only_where_it_is_rejected(cluster, key, models, provider, vendor, is_dropped):
    common, direct = "interleaved-thinking-2025-05-14", "prompt-caching-2024-07-31"

    turn = Messages(key, models[vendor]).turn(cluster.nodes[0], extra_headers={"anthropic-beta": f"{common},{direct}"})

    sent = provider.last_headers().get("anthropic-beta", "") + provider.last_request().decode()
    assert common in sent
    assert (direct not in sent, "anthropic-beta" in turn.ignored) == (is_dropped, is_dropped)


def damaged(token):
    """Changes one character of the token's tag."""
    position = len(TOKEN_PREFIX) + 4
    return token[:position] + ("B" if token[position] == "A" else "A") + token[position + 1 :]


@pytest.mark.parametrize("is_damaged", [False, True], ids=["intact", "damaged"])
@pytest.mark.parametrize(
    ("start", "vendor", "name", "named_as"),
    [
        (Responses, "anthropic", "encrypted_content", "input.reasoning"),
        (Responses, "gemini", "encrypted_content", "input.reasoning"),
        (Messages, "openai", "signature", "messages.content.thinking"),
    ],
)
def test_another_node_opens_a_reasoning_token_unless_it_is_damaged(
    cluster, key, models, provider, start, vendor, name, named_as, is_damaged
):
    conversation = start(key, models[vendor])
    first = conversation.turn(cluster.nodes[0])
    items = conversation.history if start is Responses else conversation.history[1]["content"]
    (carrier,) = [item for item in items if getattr(item, name, None)]
    token = getattr(carrier, name)
    assert token.startswith(TOKEN_PREFIX)
    if is_damaged:
        setattr(carrier, name, damaged(token))

    second = conversation.turn(cluster.nodes[1])

    assert_reasoning_returned(vendor, provider.last_request().decode(), turns=0 if is_damaged else 1)
    assert second.ignored == ({named_as} if is_damaged else set())
    assert_finished([first, second, conversation.turn(cluster.nodes[2])])


MAP = {"type": "object", "additionalProperties": {"type": "integer"}}
MAP_FORMATS = {
    "chat": {"response_format": {"type": "json_schema", "json_schema": {"name": "degrees", "schema": MAP}}},
    "responses": {"text": {"format": {"type": "json_schema", "name": "degrees", "schema": MAP}}},
    "messages": {"output_config": {"format": {"type": "json_schema", "schema": MAP}}},
    "gemini": {"response_mime_type": "application/json", "response_json_schema": MAP},
}


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("vendor", ["anthropic", "vertex-claude", "bedrock", "vertex", "cohere"])
def test_a_model_that_cannot_take_the_schema_calls_tools_and_then_answers_in_it(cluster, key, models, provider, vendor, client):
    steps = [{"tool": "weather", "arguments": {"city": "Oslo"}}, {"tool": "final_answer", "arguments": {"Oslo": 4}}]
    provider.behave(script=steps)
    for is_stream in MODES.values():
        conversation = CLIENTS[client](key, models[vendor], is_stream)

        call, answer = [conversation.turn(cluster.leader(), **MAP_FORMATS[client]) for _ in steps]

        assert (call.cities, answer.cities) == (["Oslo"], [])
        assert json.loads(answer.text) == {"Oslo": 4}
        assert "response_format" not in answer.ignored


@pytest.mark.parametrize("vendor", [vendor for vendor in TARGETS if vendor != "azure"])
def test_a_loop_with_legacy_functions_finishes(cluster, key, models, provider, vendor):
    sdk = openai_client(cluster.leader().client_url).with_options(api_key=key["secret"]).chat.completions
    history = [{"role": "user", "content": "How is the weather?"}]
    request = {"model": models[vendor], "messages": history, "functions": [{"name": "weather", "parameters": SCHEMA}]}

    def streamed(**request):
        state = ChatCompletionStreamState()
        for chunk in sdk.create(**request, stream=True):
            state.handle_chunk(chunk)
        return state.get_final_completion()

    for city, send in zip(WEATHER, [sdk.create, streamed], strict=True):
        [choice] = send(**request).choices
        call = choice.message.function_call
        assert (choice.finish_reason, choice.message.tool_calls) == ("function_call", None)
        assert (call.name, json.loads(call.arguments)) == ("weather", {"city": city})
        history += [choice.message, {"role": "function", "name": "weather", "content": WEATHER[city]}]
    assert FINAL_TEXT in str(sdk.create(**request).choices[0].message.content)


@pytest.mark.parametrize(
    ("client", "vendor"),
    [("messages", "anthropic"), ("messages", "bedrock"), ("chat", "vertex-claude"), ("chat", "gemini"), ("gemini", "gemini")],
)
def test_a_signature_that_the_vendor_rejects_is_dropped_and_the_loop_finishes(cluster, key, models, provider, client, vendor):
    conversation = CLIENTS[client](key, models[vendor])
    first = conversation.turn(cluster.nodes[0])
    sent_back = json.dumps(conversation.history, default=lambda it: it.model_dump(mode="json", exclude_none=True))
    forged, count = SIGNATURE.subn(lambda found: found[0][:9] + "AAAAAAAA" + found[0][17:], sent_back)
    assert count > 0
    conversation.history = json.loads(forged)

    second, third = conversation.turn(cluster.nodes[0]), conversation.turn(cluster.nodes[0])

    assert_finished([first, second, third])
    assert second.ignored & {"messages.thinking_blocks", "messages.content.thinking", "thoughtSignature"}
    assert ["signature_invalid" in rejection for rejection in provider.rejections()] == [True, True]
