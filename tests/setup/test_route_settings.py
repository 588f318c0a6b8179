"""Parameters, priority groups, cooldowns, wildcards, route names and the cluster's budget."""

import itertools

import httpx
import pytest
from litellm_scenarios import Script
from setup_fixtures import gateway_fixture, provider_fixture  # noqa: F401

from support.admin import Refused
from support.gateway import started
from support.scripted import ScriptedProvider
from support.strict_vendors import TARGETS
from support.wait import eventually

HELLO = [{"role": "user", "content": "hi"}]
CLIENTS = {
    "chat": ("/v1/chat/completions", {"messages": HELLO, "temperature": 0.9, "max_completion_tokens": 900}),
    "responses": ("/v1/responses", {"input": "hi", "temperature": 0.9, "max_output_tokens": 900}),
    "messages": ("/v1/messages", {"messages": HELLO, "temperature": 0.9, "max_tokens": 900}),
    "gemini": (
        "/v1beta/models/{}:generateContent",
        {"contents": [{"parts": [{"text": "hi"}]}], "generation_config": {"temperature": 0.9, "max_output_tokens": 900}},
    ),
}
names = (f"route-{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def key(gateway):
    return gateway.admin.key(budgets=["$100"])["secret"]


@pytest.fixture
def failing():
    provider = ScriptedProvider(Script())
    yield provider
    provider.stop()


def model(gateway, provider, upstream="up", **fields):
    name = next(names)
    gateway.admin.provider(name, provider.url)
    return gateway.admin.model(name, name, upstream_model=upstream, **fields)["name"]


def route(gateway, *models, **fields):
    return gateway.admin.route(next(names), *models, **fields)["name"]


def send(gateway, key, name, api="chat", **fields):
    path, body = CLIENTS[api]
    body = {**body, **({} if api == "gemini" else {"model": name}), **fields}
    return httpx.post(gateway.url + path.format(name), json=body, headers={"authorization": f"Bearer {key}"})


@pytest.mark.parametrize("api", CLIENTS)
def test_parameters_reach_the_provider_from_every_api(gateway, provider, key, api):
    own = {"chat_template_kwargs": {"think": False}, "provider": {"zdr": True}}
    of_model = {"default": {"temperature": 0.1, "top_p": 0.1, "seed": 7}, "forced": {"max_tokens": 50, **own}}
    of_route = {"default": {"top_p": 0.2}, "forced": {"max_tokens": 70}}
    name = route(gateway, model(gateway, provider, parameters=of_model), parameters=of_route)
    send(gateway, key, name, api).raise_for_status()
    sent = {field: it for field, it in provider.received[-1].json().items() if field not in ("messages", "stream")}
    assert sent == {"model": "up", "temperature": 0.9, "top_p": 0.2, "seed": 7, "max_tokens": 50, **own}


@pytest.mark.parametrize(
    "api, vendor, upstream, expected",
    [
        ("responses", "openai", "gpt-4.1", '"max_output_tokens":50'),
        ("messages", "anthropic", "claude-haiku-4-5", '"stop_sequences":["end"]'),
        ("gemini", "gemini", "gemini-2.5-flash", '"stopSequences":["end"]'),
    ],
)
def test_a_native_request_gets_parameters_under_its_own_names(gateway, failing, key, api, vendor, upstream, expected):
    failing.script = lambda _: (400, {"error": {"message": "seen"}})
    parameters = {"forced": {"max_tokens": 50, "stop": "end"}, "drop": ["temperature"]}
    target = TARGETS[vendor].declare(gateway.admin, failing.url, upstream_model=upstream, parameters=parameters)
    send(gateway, key, route(gateway, target), api)
    sent = failing.received[-1].body.decode()
    assert expected in sent and "50" in sent and "900" not in sent and "temperature" not in sent, sent


def test_a_fallback_does_not_inherit_the_first_models_parameters(gateway, provider, key):
    first = model(gateway, provider, "broken", parameters={"forced": {"seed": 1}, "drop": ["temperature"]})
    response = send(gateway, key, route(gateway, first, model(gateway, provider)))
    sent = [(it.json().get("seed"), it.json().get("temperature")) for it in provider.received[-2:]]
    assert sent == [(1, None), (None, 0.9)] and "x-quorate-ignored" not in response.headers


@pytest.mark.parametrize("api", CLIENTS)
def test_a_parameter_cannot_lift_a_request_above_its_budget(gateway, provider, api):
    key = gateway.admin.key(budgets=[{"unit": "tokens", "limit": 3_000}])["secret"]
    name = route(gateway, model(gateway, provider), parameters={"forced": {"max_tokens": 4_000, "n_predict": 2_000}})
    send(gateway, key, name, api).raise_for_status()
    assert 900 < provider.received[-1].json()["max_tokens"] < 3_000


def test_only_named_parameters_are_dropped_and_only_where_they_are_unsupported(gateway, provider, failing, key):
    claude = TARGETS["anthropic"].declare(gateway.admin, failing.url)
    named, every = ({"parameters": {"drop_unsupported": [it]}} for it in ("logprobs", "*"))
    assert send(gateway, key, route(gateway, claude), logprobs=True).status_code == 400
    assert send(gateway, key, route(gateway, claude, **named), logprobs=True).status_code == 200
    assert send(gateway, key, route(gateway, claude, **named), logprobs=True, n=2).status_code == 400
    response = send(gateway, key, route(gateway, claude, **every), logprobs=True, top_logprobs=2, n=2)
    assert {"logprobs", "n"} <= set(response.headers["x-quorate-ignored"].replace(" ", "").split(","))
    assert send(gateway, key, route(gateway, claude, **every), "responses", top_logprobs=2).status_code == 200
    send(gateway, key, route(gateway, model(gateway, provider), **every), logprobs=True)
    assert provider.received[-1].json()["logprobs"] is True


@pytest.mark.parametrize(
    "parameters, cause",
    [
        ({"forced": {"messages": []}}, "messages"),
        ({"forced": {"temperature": "hot"}}, "a number"),
        ({"drop": ["stream"]}, "stream"),
        ({"default": {"max_tokens": "many"}}, "whole number"),
        ({"default": {"stop": "x" * 20_000}}, "bytes"),
    ],
)
def test_bad_parameters_are_refused_with_their_cause(gateway, parameters, cause):
    with pytest.raises(Refused, match=cause):
        route(gateway, "chat-0", parameters=parameters)


def test_the_command_line_sets_and_clears_each_setting(gateway, provider):
    words = ["--target", "chat-0,priority:1", "--retries", "2", "--default-parameter", 'thinking={"budget_tokens":9}']
    made = gateway.shown("route", "create", "By Hand [1]", *words, "--force-parameter", "reasoning_effort=high")
    assert (made["retries"], made["targets"][0]["priority"]) == (2, 1)
    words = ["--default-parameter", 'thinking={"type":"disabled"}', "--force-parameter", "reasoning_effort=-"]
    changed = gateway.shown("route", "set", "By Hand [1]", *words, "--retries", "-")
    assert changed["parameters"] == {"default": {"thinking": {"type": "disabled"}}} and "retries" not in changed
    changed = gateway.shown("model", "set", model(gateway, provider, "*"), "--cooldown", "3,30s", "--unlisted", "$1,2,8k")
    assert (changed["cooldown"]["pause_ms"], changed["unlisted"]["context_tokens"]) == (30_000, 8_000)
    assert gateway.run("route", "delete", "By Hand [1]").returncode == 0
    assert gateway.run("team", "create", "By Hand").returncode == 2


def test_groups_are_tried_in_order_and_the_first_error_is_kept(gateway, failing, key):
    tiers = {"c.503.0": 9, "c.503.1": 9, "a.404.0": 1, "a.404.1": 1, "b.500.0": 2}
    targets = [{"model": model(gateway, failing, name), "priority": it} for name, it in tiers.items()]
    name = route(gateway, targets=targets, strategy="weighted", retries=1, fall_back_on_any_error=True)
    assert send(gateway, key, name).status_code == 404
    assert "".join(tier[0] for tier, _ in failing.script.attempts["hi"]) == "abbcc"


def test_a_model_cools_down_after_its_allowed_failures(gateway, failing, key):
    first = model(gateway, failing, "a.500.0", cooldown={"failures_max": 1, "pause_ms": 60_000})
    name = route(gateway, first, model(gateway, failing, "b.ok.0"))
    assert {send(gateway, key, name).status_code for _ in range(4)} == {200}
    assert "".join(tier[0] for tier, _ in failing.script.attempts["hi"]) == "ababbb"


def test_a_wildcard_passes_on_the_names_that_vendors_use(gateway, provider, key):
    gateway.admin.route("any/", model(gateway, provider, "*"), prefix=True)
    arn = "arn:aws:bedrock:us-east-1:1:custom-model/" + "x" * 120
    for name in ("@cf/meta/llama", "~anthropic/claude", "a/models/b#a/deployments/c", "/models/Q4", "m[1m]", arn):
        assert gateway.chat(key, f"any/{name}").json()["model"] == name
    assert {gateway.chat(key, f"any/{name}").status_code for name in ("", "../a", "a?b", "a\n", "a" * 257)} == {404}


def test_a_vendor_is_recognised_by_its_address(gateway):
    for fields, vendor in [
        ({"base_url": "https://openrouter.ai/api/v1"}, "openrouter"),
        ({"base_url": "https://acme.openai.azure.com/openai/v1"}, "azure"),
        ({"base_url": "https://openrouter.ai/api/v1", "dialect": "openai"}, None),
        ({"base_url": "https://openrouter.ai.example.com/v1"}, None),
        ({"base_url": "https://api.anthropic.com/v1"}, None),
    ]:
        assert gateway.admin.call("POST", "/providers", {"name": next(names), **fields})["vendor"] == vendor


def test_a_route_name_with_spaces_works_wherever_routes_are_named(provider, tmp_path):
    name = "Équipe Assistant [EU] (fast)"
    with started(tmp_path, litellm_api=True) as gateway:
        admin = gateway.admin
        admin.route(name, model(gateway, provider), cache={"ttl_ms": 60_000})
        admin.call("POST", "/teams", {"name": "team", "allowed_models": [name]})
        admin.call("POST", "/apply", {"prompts": [{"name": "hello", "model": name, "messages": HELLO}]})
        key = admin.key(allowed_models=[name], owner={"team": "team"}, label="app")
        gateway.shown("budget", "create", f"key:app/model:{name}", "$5")
        assert [send(gateway, key["secret"], name, api).status_code for api in CLIENTS] == [200] * 4
        assert send(gateway, key["secret"], f"{name}:floor", models=[name]).status_code == 200
        assert gateway.run("cache", "purge", "--route", name).returncode == 0
        eventually(lambda: len(admin.items(f"/requests?route={name}")) == 5, 20, "the records")
        exported = admin.get("/export")
        (tmp_path / "export.toml").write_text(gateway.run("export").stdout)
        assert gateway.run("apply", tmp_path / "export.toml").returncode == 0
    process = gateway.file.start()
    try:
        gateway.file.wait_for(process, "/readyz")
        assert admin.get("/export") == exported and gateway.chat(key["secret"], name).status_code == 200
    finally:
        process.kill()


def test_the_clusters_budget_limits_all_keys_together(provider, tmp_path):
    with started(tmp_path) as gateway:
        gateway.admin.serve("chat", provider.url)
        keys = [gateway.admin.key()["secret"] for _ in range(4)]
        gateway.shown("budget", "create", "cluster", "3 requests")
        assert [gateway.chat(key).status_code for key in keys] == [200, 200, 200, 429]
        assert httpx.get(f"{gateway.url}/v1/key", headers={"authorization": f"Bearer {keys[0]}"}).json()["limits"] == []


def test_older_nodes_get_nothing_that_they_cannot_read(provider, tmp_path):
    with started(tmp_path, environment={"QUORATE_LEVELS": "1-3"}) as gateway:
        gateway.admin.serve("chat", provider.url)
        for method, path, body in [
            ("POST", "/routes", {"name": "a b", "targets": ["chat-0"]}),
            ("POST", "/routes", {"name": "a", "targets": [{"model": "chat-0", "priority": 1}]}),
            ("POST", "/budgets", {"subject": "cluster", "limit": "$1"}),
            ("PUT", "/soft-budgets", {"subject": "cluster", "limit": "$1/day"}),
            ("POST", "/keys", {"allowed_models": ["a b"]}),
            ("DELETE", "/routes/a b", None),
        ]:
            with pytest.raises(Refused, match="finalize|does not exist"):
                gateway.admin.call(method, path, body)
        with pytest.raises(Refused, match="16"):
            route(gateway, *(model(gateway, provider) for _ in range(17)))
        assert gateway.admin.is_ready()
