"""The exact cache: hits in every client API, scopes, controls, what is never stored, and purges."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pytest
from content_clients import (
    APIS,
    Model,
    ask,
    cache_status,
    chat,
    create,
    error_of,
    last_text,
    post,
    record_of,
    route_to,
    unique,
)

from support.command import done, quorate, shown
from support.scripted import ScriptedProvider
from support.wait import eventually

CACHE = {"ttl_ms": 600_000}


def cached_route(cluster, **cache):
    return route_to(cluster.admin, cluster.provider.url, cache={**CACHE, **cache})


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("api", APIS)
def test_every_node_replays_the_response_to_every_sdk(cluster, api, stream):
    route, key = cached_route(cluster), cluster.admin.key()
    first = ask(api, cluster.nodes[0], key, route, "Why is the sky blue?", stream)
    assert first.cache == "miss" and first.text
    for node in cluster.nodes:
        again = ask(api, node, key, route, "Why is the sky blue?", stream)
        assert (again.cache, again.text) == ("hit", first.text)
        assert again.headers["content-type"] == first.headers["content-type"]
        assert int(again.headers["age"]) >= 0
        assert again.headers["x-request-id"] != first.headers["x-request-id"]
    assert len(cluster.provider.entries(route)) == 1


def test_the_key_has_what_determines_the_response_and_nothing_else(cluster):
    route, key, node = cached_route(cluster), cluster.admin.key(), cluster.nodes[0]
    assert cache_status(chat(node, key, route, temperature=0)) == "miss"
    reordered = {"user": "ann", "temperature": 0, "messages": [{"content": "Hello", "role": "user"}], "model": route}
    assert cache_status(post(node, key, "/v1/chat/completions", reordered)) == "hit"
    assert cache_status(chat(node, key, route, temperature=1)) == "miss"
    assert cache_status(chat(node, key, route, "hello", temperature=0)) == "miss"
    done(cluster, "route", "set", route, "--cache-ttl", "1h")
    cluster.admin.made_known(None)
    assert cache_status(chat(node, key, route, temperature=0)) == "miss"
    done(cluster, "route", "set", route, "--cache-ttl", "-")
    cluster.admin.made_known(None)
    assert "x-quorate-cache" not in chat(node, key, route, temperature=0).headers


@pytest.mark.parametrize(("scope", "n_sharing"), [("key", 1), ("team", 2), ("organisation", 3)])
def test_no_hit_crosses_a_scope(cluster, scope, n_sharing):
    admin, route = cluster.admin, cached_route(cluster, scope=scope)
    own, foreign = create(admin, "/organisations"), create(admin, "/organisations")
    teams = [create(admin, "/teams", organisation=organisation) for organisation in (own, own, foreign)]
    keys = [admin.key(owner={"team": team}) for team in (teams[0], *teams)] + [admin.key(), admin.key()]
    assert cache_status(chat(cluster.nodes[0], keys[0], route)) == "miss"
    statuses = [cache_status(chat(cluster.nodes[1], key, route)) for key in keys]
    assert statuses == ["hit"] * n_sharing + ["miss"] * (len(keys) - n_sharing)


def test_a_hit_needs_a_valid_key_that_may_use_the_route(cluster):
    admin, route = cluster.admin, cached_route(cluster, scope="team")
    owner = {"team": create(admin, "/teams")}
    key, restricted = admin.key(owner=owner), admin.key(owner=owner, allowed_models=[cached_route(cluster)])
    assert [cache_status(chat(node, key, route)) for node in cluster.nodes] == ["miss", "hit", "hit"]
    admin.revoke(key)
    for node in cluster.nodes:
        assert chat(node, key, route).status_code == 401
        assert chat(node, restricted, route).status_code in (403, 404)


def test_a_hit_is_free_but_counts_against_request_limits(cluster):
    admin, route, node = cluster.admin, cached_route(cluster), cluster.nodes[0]
    key = admin.key(budgets=[{"unit": "requests", "limit": 3}, {"unit": "tokens", "limit": 1_000_000}])
    miss, *hits, refused = [chat(node, key, route) for _ in range(4)]
    assert [cache_status(response) for response in (miss, *hits)] == ["miss", "hit", "hit"]
    assert refused.status_code == 429
    paid, free = record_of(admin, miss.headers), record_of(admin, hits[0].headers)
    assert (free["cache"], free["total_tokens"], Decimal(free["cost_usd"])) == ("hit", 0, 0)
    assert Decimal(free["saved_usd"]) == Decimal(paid["cost_usd"]) > 0
    total = eventually(lambda: (it := admin.get(f"/spend?key={key['id']}")["total"])["requests"] == 4 and it)
    assert (total["cache_hits"], Decimal(total["saved_usd"])) == (2, 2 * Decimal(paid["cost_usd"]))
    assert total["total_tokens"] == cluster.provider.billed_tokens(route)
    rounded = done(cluster, "spend", "--key", key["id"]).split("the cache saved $")[1]
    assert float(rounded) == pytest.approx(float(total["saved_usd"]), rel=0.05)


@pytest.mark.parametrize(
    ("headers", "fields", "status", "replaces"),
    [
        ({"cache-control": "no-store"}, {}, "bypass", False),
        ({"cache-control": "No-Cache"}, {}, "miss", True),
        ({"cache-control": "max-age=0"}, {}, "miss", True),
        ({"cache-control": "max-age=3600"}, {}, "hit", False),
        ({"cache-control": "only-if-cached"}, {}, "hit", False),
        ({"helicone-cache-enabled": "false"}, {}, "bypass", False),
        ({"helicone-cache-seed": "other"}, {}, "miss", False),
        ({"x-portkey-cache-force-refresh": "True"}, {}, "miss", True),
        ({"x-portkey-cache-namespace": "other"}, {}, "miss", False),
        ({"idempotency-key": "once"}, {}, "bypass", False),
        ({}, {"cache": {"no-cache": True}}, "miss", True),
        ({}, {"cache": {"no-store": True}}, "hit", False),
        ({}, {"cache": {"s-maxage": 3600}}, "hit", False),
        ({}, {"cache": {"namespace": "other"}}, "miss", False),
    ],
)
def test_a_client_controls_the_cache(cluster, headers, fields, status, replaces):
    route, key, node = cached_route(cluster), cluster.admin.key(), cluster.nodes[0]
    first = chat(node, key, route)
    assert cache_status(chat(node, key, route, headers=headers, **fields)) == status
    assert b'"cache"' not in cluster.provider.last_request()
    after = chat(node, key, route)
    assert cache_status(after) == "hit"
    assert (after.json()["id"] != first.json()["id"]) == replaces


def test_bad_controls_are_named_and_an_entry_expires(cluster):
    route, key, node = cached_route(cluster), cluster.admin.key(), cluster.nodes[0]
    assert error_of(chat(node, key, route, headers={"cache-control": "only-if-cached"})) == (504, "not_cached")
    assert "max-age" in chat(node, key, route, headers={"cache-control": "max-age=soon"}).json()["error"]["message"]
    assert chat(node, key, route, cache={"ttl": "1h"}).json()["error"]["param"] == "cache"
    assert cache_status(chat(node, key, route, cache={"ttl": 0.2})) == "miss"
    time.sleep(0.3)
    assert cache_status(chat(node, key, route)) == "miss"


@pytest.mark.parametrize("fault", [{"error_rate": 1.0, "error_status": 400}, {"cut_after_chunks": 2}])
def test_errors_and_cut_streams_are_not_stored(cluster, fault):
    route, key, node = cached_route(cluster), cluster.admin.key(), cluster.nodes[0]
    cluster.provider.behave(**fault)
    assert '"error"' in chat(node, key, route, stream=True).text
    cluster.provider.reset()
    assert [cache_status(chat(node, key, route, stream=True)) for _ in range(2)] == ["miss", "hit"]


def test_zero_retention_traffic_is_not_stored(cluster):
    admin, name = cluster.admin, unique("private")
    admin.provider(name, cluster.provider.url)
    admin.model(name, name, zero_retention=True)
    admin.route(name, name, cache={**CACHE, "scope": "team"})
    owner = {"team": create(admin, "/teams")}
    private, other = admin.key(owner=owner, zero_retention=True), admin.key(owner=owner)
    statuses = [cache_status(chat(cluster.nodes[0], key, name)) for key in (private, other, private)]
    assert statuses == ["bypass", "miss", "bypass"]


def test_embeddings_are_cached_per_input(cluster):
    def embed(request):
        inputs = request.json()["input"]
        data = [{"object": "embedding", "index": at, "embedding": [len(it), 0.5]} for at, it in enumerate(inputs)]
        usage = {"prompt_tokens": len(inputs), "total_tokens": len(inputs)}
        return 200, {"object": "list", "model": "embedder", "data": data, "usage": usage}

    provider = ScriptedProvider(embed)
    route, key = route_to(cluster.admin, provider.url, cache=CACHE), cluster.admin.key()
    rounds = [(["a", "bb"], "miss", 2), (["ccc", "bb", "dddd", "a"], "miss", 2), (["dddd", "a"], "hit", 0)]
    for node, (inputs, status, n_charged) in zip(cluster.nodes, rounds, strict=True):
        raw = node.sdk(key).embeddings.with_raw_response.create(model=route, input=inputs, encoding_format="float")
        response = raw.parse()
        assert [(it.index, it.embedding[0]) for it in response.data] == list(enumerate(map(len, inputs)))
        assert (raw.headers["x-quorate-cache"], response.usage.total_tokens) == (status, n_charged)
    assert [request.json()["input"] for request in provider.received] == [["a", "bb"], ["ccc", "dddd"]]
    provider.stop()


@pytest.mark.parametrize("target", ["route", "key", "user", "team", "organisation", "all"])
def test_a_purge_holds_on_every_node_when_it_returns(cluster, target):
    admin, route, other_route = cluster.admin, cached_route(cluster), cached_route(cluster)
    names = {"route": route, "organisation": create(admin, "/organisations")}
    names["team"] = create(admin, "/teams", organisation=names["organisation"])
    names["user"] = create(admin, "/users", team=names["team"])
    key, other_key = admin.key(owner={"user": names["user"]}), admin.key()
    names["key"] = key["id"]
    for number, node in enumerate(cluster.nodes):
        chat(node, key, route, f"question {number}")
    chat(cluster.nodes[0], other_key, other_route)
    purged = shown(cluster, "cache", "purge", f"--{target}", *([names[target]] if target in names else []))
    assert purged["silent_nodes"] == []
    for number, node in enumerate(cluster.nodes):
        assert [cache_status(chat(node, key, route, f"question {number}")) for _ in range(2)] == ["miss", "hit"]
    assert cache_status(chat(cluster.nodes[0], other_key, other_route)) == ("miss" if target == "all" else "hit")


def test_a_misspelled_purge_fails(cluster):
    assert quorate(cluster, "cache", "purge", "--route", "no-such-route").returncode == 3
    assert cluster.admin.http.post("/cache/purge", json={}).status_code == 400


@pytest.mark.parametrize(("share_of_limit", "status"), [(0.1, "hit"), (0.99, "miss")])
def test_a_response_that_a_budget_may_have_shortened_is_not_stored(cluster, share_of_limit, status):
    def reply(request):
        limit = request.json().get("max_tokens") or request.json()["max_completion_tokens"]
        usage = {"prompt_tokens": 1, "completion_tokens": int(limit * share_of_limit)}
        return 200, {"choices": [{"index": 0, "message": {"role": "assistant", "content": "So"}}], "usage": usage}

    admin, node, provider = cluster.admin, cluster.nodes[0], ScriptedProvider(reply)
    route, owner = route_to(admin, provider.url, cache={**CACHE, "scope": "team"}), {"team": create(admin, "/teams")}
    limited = admin.key(owner=owner, budgets=[{"unit": "tokens", "limit": 1_000}])
    assert "x-quorate-max-tokens" in chat(node, limited, route, max_tokens=2_000).headers
    assert cache_status(chat(node, admin.key(owner=owner), route, max_tokens=2_000)) == status
    provider.stop()


def question(api, route, text, stream):
    """Returns the path and the body of a request."""
    head, messages = {"model": route, "stream": stream}, [{"role": "user", "content": text}]
    method = "streamGenerateContent?alt=sse" if stream else "generateContent"
    return {
        "chat": ("/v1/chat/completions", {**head, "messages": messages}),
        "responses": ("/v1/responses", {**head, "input": text}),
        "messages": ("/v1/messages", {**head, "messages": messages, "max_tokens": 99}),
        "gemini": (f"/v1beta/models/{route}:{method}", {"contents": [{"parts": [{"text": text}]}]}),
    }[api]


def calling(arguments):
    call = {"index": 0, "id": "c", "type": "function", "function": {"name": "f", "arguments": arguments}}
    return {"tool_calls": [call]}


# The message, the fields of its choice, and what the second request gets.
ANSWERS = {
    "text": ({"content": "So"}, {"native_finish_reason": "end_turn"}, "hit"),
    "a call": (calling('{"a": 1}'), {"finish_reason": "tool_calls"}, "hit"),
    "half a call": (calling('{"a": '), {"finish_reason": "tool_calls"}, "miss"),
    "only reasoning": ({"content": " ", "reasoning_content": "Hm"}, {}, "miss"),
    "a refusal": ({"refusal": "No"}, {}, "miss"),
    "the limit": ({"content": "So"}, {"finish_reason": "length"}, "miss"),
    "a filter": ({"content": "So"}, {"finish_reason": "content_filter"}, "miss"),
    "a pause": ({"content": "So"}, {"finish_reason": "pause_turn"}, "miss"),
    "a new reason": ({"content": "So"}, {"finish_reason": "out_of_power"}, "miss"),
    "a new native reason": ({"content": "So"}, {"native_finish_reason": "OUT_OF_POWER"}, "miss"),
    "code that ran": ({"content": "So", "executed_tools": [{"type": "python"}]}, {}, "miss"),
}


@pytest.mark.parametrize("stream", [False, True])
def test_only_a_complete_answer_is_stored_in_every_api(cluster, request, stream):
    def reply(received):
        message, fields, _ = ANSWERS[last_text(received.json())]
        choice = {"index": 0, "delta" if stream else "message": message, "finish_reason": "stop", **fields}
        body = {"id": "r", "choices": [choice], "usage": {"prompt_tokens": 1, "completion_tokens": 1}}
        return 200, [body] if stream else body

    provider = ScriptedProvider(reply)
    request.addfinalizer(provider.stop)
    route, key = route_to(cluster.admin, provider.url, cache=CACHE), cluster.admin.key()
    for api in APIS:
        for name, (*_, status) in ANSWERS.items():
            twice = [post(cluster.nodes[0], key, *question(api, route, name, stream)) for _ in range(2)]
            assert [cache_status(response) for response in twice] == ["miss", status], (api, name)


@pytest.mark.parametrize("is_forced", [False, True])
def test_requests_with_side_effects_neither_wait_for_each_other_nor_share_a_response(cluster, request, is_forced):
    both_arrived, fields = threading.Barrier(2), {"enable_code_interpreter": True}
    model = Model(lambda _: f"Run {both_arrived.wait(30)}")
    request.addfinalizer(model.stop)
    route = route_to(cluster.admin, model.url, cache=CACHE, parameters={"forced": fields} if is_forced else None)
    key, sent = cluster.admin.key(), {} if is_forced else fields
    with ThreadPoolExecutor() as pool:
        responses = pool.map(lambda node: chat(node, key, route, **sent), cluster.nodes[:2])
    assert [cache_status(response) for response in responses] == ["bypass", "bypass"]
