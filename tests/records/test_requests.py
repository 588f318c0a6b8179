"""Every request leaves one record, which any node returns (docs/records.md)."""

import contextlib
import json
import os
import re
import threading
from datetime import datetime
from decimal import Decimal
from types import SimpleNamespace

import pytest
from record_queries import (
    CHAT,
    HTTP,
    MESSAGES,
    PRICE,
    bearer,
    billed,
    chat,
    cost,
    pick,
    post,
    query,
    record_of,
    records,
    request_id,
    request_ids,
    serve,
)

from support.admin import Admin
from support.command import done, quorate, run, shown
from support.node_file import NodeFile
from support.processes import Process, binary
from support.scripted import ScriptedProvider
from support.wait import eventually

SESSION_HEADERS = [
    "x-quorate-session",
    "Helicone-Session-Id",
    "x-litellm-session-id",
    "x-litellm-trace-id",
    "x-portkey-trace-id",
    "x-claude-code-session-id",
    "session-id",
]


@pytest.fixture(scope="module")
def url(cluster):
    """The client address of a node other than that of `cluster.admin`, so that each query crosses nodes."""
    serve(cluster.admin, "chat", cluster.provider.url)
    return cluster.nodes[1].client_url


@pytest.fixture(scope="module")
def key(cluster):
    return cluster.admin.key()


@pytest.fixture
def scripted():
    with contextlib.ExitStack() as stack:

        def start(script):
            provider = ScriptedProvider(script)
            stack.callback(provider.stop)
            return provider

        yield start


def completion(**usage):
    choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": "hello"}}
    return 200, {"id": "c", "object": "chat.completion", "model": "m", "choices": [choice], "usage": usage}


def failure(status):
    return lambda _: (status, {"error": {"message": "the provider's own words"}})


def attempts(record, *names):
    return [pick(attempt, *names) for attempt in record["attempts"]]


def api_request(api, stream):
    if api == "gemini":
        method = "streamGenerateContent?alt=sse" if stream else "generateContent"
        return f"/v1beta/models/chat:{method}", {"contents": [{"role": "user", "parts": [{"text": "hello there"}]}]}
    path, body = {
        "openai": (CHAT, {"messages": MESSAGES}),
        "responses": ("/v1/responses", {"input": "hello there"}),
        "anthropic": ("/v1/messages", {"messages": MESSAGES, "max_tokens": 100}),
    }[api]
    return path, {"model": "chat", "stream": stream, **body}


@pytest.mark.parametrize("stream", [False, True], ids=["buffered", "streamed"])
@pytest.mark.parametrize("api", ["openai", "responses", "anthropic", "gemini"])
def test_a_record_equals_the_providers_bill(cluster, url, key, api, stream):
    response = post(url, key, *api_request(api, stream)).raise_for_status()

    record = record_of(cluster.admin, response)
    cluster.provider.wait_until_idle()
    (bill,) = cluster.provider.entries()
    assert pick(record, "kind", "operation", "api", "stream") == ("request", "chat", api, stream)
    assert pick(record, "status", "error", "key", "node") == (200, None, key["id"], cluster.nodes[1].id)
    assert pick(record, "route", "provider", "model") == ("chat", "chat-0", "chat-0")
    assert pick(record, "input_tokens", "output_tokens") == pick(bill, "prompt_tokens", "completion_tokens")
    assert pick(record, "total_tokens", "assumed_tokens") == (cluster.provider.billed_tokens(), 0)
    assert cost(record) == billed([bill])
    assert response.headers.get("x-quorate-cost-usd") == (None if stream else record["cost_usd"])
    assert (record["first_token_ms"] is not None) == stream
    revision = cluster.admin.get("/models/chat-0")["revision"]
    assert attempts(record, "status", "cost_usd", "price_revision") == [(200, record["cost_usd"], revision)]
    assert request_ids(records(cluster.admin, request_id=request_id(response))) == [request_id(response)]
    assert key["secret"] not in json.dumps(record)


def test_tokens_are_recorded_and_priced_by_class(cluster, url, key, scripted):
    details = {"prompt_tokens_details": {"cached_tokens": 60}, "completion_tokens_details": {"reasoning_tokens": 30}}
    provider = scripted(lambda _: completion(prompt_tokens=100, completion_tokens=50, total_tokens=150, **details))
    cluster.admin.provider("classes", provider.url)
    cluster.admin.model("classes", "classes", price={"input": "1", "cached_input": "0.1", "output": "2"})
    cluster.admin.route("classes", "classes")

    response = chat(url, key, "classes")

    record = record_of(cluster.admin, response)
    classes = ("input_tokens", "cached_input_tokens", "output_tokens", "reasoning_tokens", "total_tokens")
    assert [pick(record, *classes)] == attempts(record, *classes) == [(100, 60, 50, 30, 150)]
    assert record["cost_usd"] == response.headers["x-quorate-cost-usd"] == "0.000146"


@pytest.mark.parametrize(
    ("status", "error"), [(401, "invalid_api_key"), (404, "model_not_found"), (429, "request_exceeds_budget")]
)
def test_a_refused_request_has_a_record_without_attempts(cluster, url, status, error):
    key = cluster.admin.key(budgets=[{"unit": "requests", "limit": 0}])

    response = chat(url, {"secret": "wrong"} if status == 401 else key, "absent" if status == 404 else "chat")

    assert (response.status_code, response.json()["error"]["code"]) == (status, error)
    record = record_of(cluster.admin, response)
    assert pick(record, "status", "error", "attempts", "cost_usd") == (status, error, [], "0")
    assert record["key"] == (None if status == 401 else key["id"])


def test_a_model_list_has_a_record_only_if_it_fails(cluster, url, key):
    listed = HTTP.get(f"{url}/v1/models", headers=bearer(key)).raise_for_status()
    refused = HTTP.get(f"{url}/v1/models")

    assert record_of(cluster.admin, refused)["status"] == 401
    assert records(cluster.admin, request_id=request_id(listed)) == []


@pytest.mark.parametrize("status", [400, 503])
def test_a_providers_failure_is_recorded_and_logged_by_request_id(cluster, url, key, scripted, status):
    provider = scripted(failure(status))

    response = chat(url, key, serve(cluster.admin, f"fails-{status}", provider.url))

    record = record_of(cluster.admin, response)
    assert pick(record, "status", "error", "cost_usd") == (status, "provider_error", "0")
    assert attempts(record, "model", "status") == [(f"fails-{status}-0", status)] * len(provider.received)
    assert "own words" not in json.dumps(record)
    log = cluster.folder / f"data/node-{cluster.nodes[1].id}/log.jsonl"

    def statuses():
        lines = log.read_text().split("\n")[:-1]
        return [json.loads(line).get("status") for line in lines if request_id(response) in line]

    eventually(lambda: status in statuses(), what="a log line with the request id and the status")


def test_a_failover_has_one_record_with_both_attempts(cluster, url, key, scripted):
    response = chat(url, key, serve(cluster.admin, "failover", scripted(failure(503)).url, cluster.provider.url))

    record = record_of(cluster.admin, response)
    assert pick(record, "status", "error", "model", "related") == (200, None, "failover-1", [])
    assert attempts(record, "model", "status", "error", "cost_usd") == [
        ("failover-0", 503, "provider_error", "0"),
        ("failover-1", 200, None, response.headers["x-quorate-cost-usd"]),
    ]
    assert cost(record) == billed(cluster.provider.entries())


def test_each_attempts_cost_goes_to_its_own_model_and_the_request_to_the_last(cluster, url, scripted):
    admin, key = cluster.admin, cluster.admin.key()
    part = {"data": [{"index": 0, "embedding": [1]}], "model": "m", "usage": {"prompt_tokens": 5, "total_tokens": 5}}
    first = scripted(lambda request: (200, part) if len(first.received) == 1 else failure(401)(request))
    admin.provider("one-part", first.url)
    admin.model("one-part", "one-part", price=PRICE, request_rules={"embedding_inputs_max": 1})
    admin.route("two-bills", "one-part", "chat-0")

    response = post(url, key, "/v1/embeddings", {"model": "two-bills", "input": ["a", "b"]}).raise_for_status()

    record = record_of(admin, response)
    assert record["cost_usd"] == response.headers["x-quorate-cost-usd"]
    for source in ({}, {"kind": "request"}):
        items = query(admin, "/spend", key=key["id"], group_by="model", **source)["items"]
        assert {item["model"]: (item["requests"], cost(item)) for item in items if item["model"]} == {
            "one-part": (0, billed([{"prompt_tokens": 5, "completion_tokens": 0}])),
            "chat-0": (1, billed(cluster.provider.entries())),
        }


def test_the_losing_leg_of_a_hedge_has_its_own_record_and_adds_cost_but_no_request(cluster, url, scripted):
    admin, key, answered = cluster.admin, cluster.admin.key(), threading.Event()
    usage = {"prompt_tokens": 7, "completion_tokens": 3}
    slow = scripted(lambda _: (answered.wait(60), completion(**usage, total_tokens=10))[1])

    response = chat(url, key, serve(admin, "hedged", slow.url, cluster.provider.url, hedge_ms=50))
    eventually(lambda: slow.received, what="the request of the losing leg")
    answered.set()

    (loser,) = eventually(lambda: record_of(admin, response)["related"], what="the record of the losing leg")
    winner = record_of(admin, response)
    assert pick(winner, "kind", "model", "cost_usd") == ("request", "hedged-1", response.headers["x-quorate-cost-usd"])
    assert pick(loser, "kind", "model", "key") == ("hedge", "hedged-0", key["id"])
    assert (cost(winner), cost(loser)) == (billed(cluster.provider.entries()), billed([usage]))
    total = query(admin, "/spend", key=key["id"], route="hedged")["total"]
    assert (total["requests"] - total["errors"], cost(total)) == (1, cost(winner) + cost(loser))


def test_a_shadow_has_a_record_without_an_owner(cluster, url):
    admin, key = cluster.admin, cluster.admin.key()
    serve(admin, "shadowed", cluster.provider.url, shadow={"model": "chat-0", "percent": 100})

    response = chat(url, key, "shadowed", {"x-quorate-session": "private"})

    (shadow,) = eventually(lambda: record_of(admin, response)["related"], what="the record of the shadow")
    assert pick(shadow, "kind", "model", "key", "session") == ("shadow", "chat-0", None, None)
    assert cost(shadow) == billed(cluster.provider.entries("chat-0"))
    assert cost(query(admin, "/spend", key=key["id"])["total"]) == billed(cluster.provider.entries("shadowed-0"))


def test_a_stream_that_the_client_leaves_is_recorded_with_what_was_charged(cluster, url):
    admin = cluster.admin
    admin.provider("left", cluster.provider.url, when_client_leaves="cancel")
    admin.model("left", "left", price=PRICE)
    admin.route("left", "left")
    key = admin.key(budgets=[{"unit": "usd", "limit": "5"}])
    chat(url, key, "left").raise_for_status()
    before = billed(cluster.provider.entries())
    cluster.provider.behave(chunks=4, stall_after_chunks=2)

    body = {"model": "left", "messages": MESSAGES, "stream": True}
    with HTTP.stream("POST", url + CHAT, json=body, headers=bearer(key)) as response:
        next(response.raise_for_status().iter_lines())
    cluster.provider.wait_until_idle()

    record = record_of(admin, response)
    assert pick(record, "status", "error", "stream") == (200, "client_closed", True)
    assert cost(record) == Decimal(record["assumed_cost_usd"]) > 0
    budget = admin.budget_of(key)
    eventually(lambda: Decimal(admin.explain(budget)["used"]) == before + cost(record), what="the same in the ledger")


def test_a_broken_stream_has_an_error_and_the_status_200(cluster, url, key):
    cluster.provider.behave(chunks=9, cut_after_chunks=3, chunk_delay_ms=20)

    response = chat(url, key, serve(cluster.admin, "broken", cluster.provider.url), stream=True)

    record = record_of(cluster.admin, response)
    cluster.provider.wait_until_idle()
    last_event = json.loads(re.findall(r"^data: (\{.*)$", response.text, re.MULTILINE)[-1])
    assert pick(record, "status", "error") == (200, last_event["error"]["code"])
    assert attempts(record, "error") == [(record["error"],)]
    assert cost(record) >= billed(cluster.provider.entries()) and record["assumed_tokens"] > 0
    assert request_id(response) in request_ids(records(cluster.admin, route="broken", failed="true"))


def test_split_embeddings_have_one_record_for_all_parts(cluster, url, key):
    admin = cluster.admin
    admin.provider("split", cluster.provider.url)
    admin.model("split", "split", price=PRICE, output_tokens_max=0, request_rules={"embedding_inputs_max": 2})
    admin.route("split", "split")

    response = post(url, key, "/v1/embeddings", {"model": "split", "input": [f"text {n}" for n in range(5)]})

    record, bill = record_of(admin, response), cluster.provider.entries()
    assert pick(record, "operation", "input_tokens", "related") == ("embeddings", cluster.provider.billed_tokens(), [])
    assert (len(bill), len(record["attempts"])) == (3, int(response.headers["x-quorate-attempts"]))
    assert cost(record) == sum(map(cost, record["attempts"])) == billed(bill)
    assert record["cost_usd"] == response.headers["x-quorate-cost-usd"]


def test_a_passthrough_request_is_recorded_with_its_provider(cluster, url):
    key = cluster.admin.key(passthrough=["chat-0"])

    response = post(url, key, "/passthrough/chat-0/chat/completions", {"model": "any", "messages": MESSAGES})

    record = record_of(cluster.admin, response)
    assert pick(record, "operation", "status", "key", "provider", "model") == ("direct", 200, key["id"], "chat-0", None)
    assert attempts(record, "provider", "status") == [("chat-0", 200)]


@pytest.mark.parametrize("first", SESSION_HEADERS)
def test_the_session_comes_from_the_first_listed_header(cluster, url, key, first):
    headers = {name: f"from {name}" for name in reversed(SESSION_HEADERS[SESSION_HEADERS.index(first) :])}

    assert record_of(cluster.admin, chat(url, key, "chat", headers))["session"] == f"from {first}"


def test_properties_come_from_all_listed_headers(cluster, url, key):
    headers = {
        "x-quorate-property-Feature": "Search",
        "Helicone-Property-City": "Köln".encode(),
        "x-quorate-properties": '{"Tries": 2}',
        "x-portkey-metadata": '{"env": "prod"}',
        "x-litellm-spend-logs-metadata": '{"job": true}',
        "Helicone-Session-Name": "plan",
        "Helicone-Session-Path": "/a/b",
        "x-litellm-tags": "x,y",
    }

    assert record_of(cluster.admin, chat(url, key, "chat", headers))["properties"] == {
        **{"feature": "Search", "city": "Köln", "tries": "2", "env": "prod", "job": "true"},
        **{"session_name": "plan", "session_path": "/a/b", "tags": "x,y"},
    }


@pytest.mark.parametrize(
    "header", ["Helicone-User-Id", "x-litellm-customer-id", "x-litellm-end-user-id", "x-portkey-metadata"]
)
def test_a_header_names_the_end_user_unless_the_request_does(cluster, url, key, header):
    headers = {header: '{"_user": "ann"}' if "portkey" in header else "ann"}

    assert record_of(cluster.admin, chat(url, key, "chat", headers))["end_user"] == "ann"
    assert record_of(cluster.admin, chat(url, key, "chat", headers, user="bob"))["end_user"] == "bob"


def test_properties_at_their_limits_are_kept_and_long_ids_are_cut(cluster, url, key):
    properties = {"n" * 64: "v" * 512, **{f"p{number}": "1" for number in range(31)}}
    # Byte 256 of the session is in the middle of a character.
    ids = {"x-quorate-session": ("s" + "é" * 200).encode(), "Helicone-User-Id": "u" * 300}

    record = record_of(cluster.admin, chat(url, key, "chat", {"x-quorate-properties": json.dumps(properties), **ids}))

    assert pick(record, "status", "properties", "session", "end_user") == (200, properties, "s" + "é" * 127, "u" * 256)


@pytest.mark.parametrize(
    ("header", "value"),
    [
        pytest.param("x-quorate-properties", json.dumps(dict.fromkeys(range(33), "1")), id="count"),
        pytest.param("x-quorate-property-" + "n" * 65, "1", id="name"),
        pytest.param("x-quorate-property-a", "v" * 513, id="value"),
        pytest.param("x-quorate-properties", "[1]", id="not-an-object"),
    ],
)
def test_properties_beyond_a_limit_are_refused_and_the_header_is_named(cluster, url, key, header, value):
    response = chat(url, key, "chat", {header: value})

    assert header in response.json()["error"]["message"]
    assert pick(record_of(cluster.admin, response), "status", "error", "attempts") == (400, "invalid_header", [])


def test_other_gateways_properties_beyond_a_limit_are_cut_or_left_out(cluster, url, key):
    def properties(headers):
        return record_of(cluster.admin, chat(url, key, "chat", headers).raise_for_status())["properties"]

    # Byte 512 of the value is in the middle of a character.
    headers = {"helicone-property-a": ("v" + "é" * 300).encode(), "helicone-property-" + "n" * 65: "1"}
    headers |= {"x-portkey-metadata": "[1]", "x-litellm-spend-logs-metadata": "{"}
    assert properties(headers) == {"a": "v" + "é" * 255}
    many = properties({"x-portkey-metadata": json.dumps(dict.fromkeys(range(40), "1")), "x-quorate-property-own": "1"})
    assert len(many) == 32 and "own" in many


def test_what_remains_of_a_budget_is_within_its_limit_while_a_grant_arrives(cluster, url):
    for node in cluster.nodes:
        response = chat(node.client_url, cluster.admin.key(budgets=[{"unit": "usd", "limit": "5"}]), "chat")

        assert 0 < Decimal(response.raise_for_status().headers["x-quorate-remaining-usd"]) <= 5


def bodies_of(admin, response):
    return eventually(lambda: record_of(admin, response, bodies="true")["bodies"], what="the bodies")


def reads_of(admin, response):
    return query(admin, "/audit", object=f"request {request_id(response)}")["items"]


@pytest.mark.parametrize("stream", [False, True], ids=["buffered", "streamed"])
@pytest.mark.parametrize("api", ["openai", "anthropic"])
def test_a_keys_bodies_are_kept_as_the_client_saw_them(cluster, url, api, stream):
    response = post(url, cluster.admin.key(record_bodies=True), *api_request(api, stream)).raise_for_status()

    sent = response.request.content.decode()
    assert bodies_of(cluster.admin, response) == {"request": sent, "response": response.text, "truncated": False}


def test_the_bodies_of_a_request_that_the_provider_rejects_are_kept(cluster, url, scripted):
    route = serve(cluster.admin, "rejected", scripted(failure(400)).url, record_bodies=True)

    response = chat(url, cluster.admin.key(), route)

    assert (response.status_code, bodies_of(cluster.admin, response)["response"]) == (400, response.text)


def test_a_body_is_cut_at_one_mebibyte(cluster, url):
    response = chat(url, cluster.admin.key(record_bodies=True), "chat", metadata={"padding": "x" * 2**20})

    bodies = bodies_of(cluster.admin, response)
    assert bodies["truncated"] and bodies["request"].encode() == response.request.content[: 2**20]


def test_bodies_are_kept_only_if_asked_for_and_never_with_zero_retention(cluster, url, key):
    admin = cluster.admin
    admin.model("retains-nothing", "chat-0", zero_retention=True)
    admin.route("plain", "retains-nothing")
    admin.route("with-bodies", "retains-nothing", record_bodies=True)
    recording, zero = admin.key(record_bodies=True), admin.key(zero_retention=True)
    secret = {"messages": [{"role": "user", "content": "do not keep this"}]}

    without = [
        chat(url, key, "plain", **secret),
        chat(url, zero, "with-bodies", **secret),
        chat(url, key, "with-bodies", provider={"zdr": True}, **secret),
        chat(url, recording, "plain", provider={"data_collection": "deny"}, **secret),
    ]
    kept = chat(url, key, "with-bodies")

    # The store has the later bodies, so it would have the earlier ones too.
    assert bodies_of(admin, kept)["response"] == kept.text
    for response in without:
        assert pick(record_of(admin, response, bodies="true"), "status", "bodies") == (200, None)
        assert reads_of(admin, response) == []


def test_each_read_of_bodies_is_in_the_audit_log(cluster, url):
    response = chat(url, cluster.admin.key(record_bodies=True), "chat")
    assert "bodies" not in record_of(cluster.admin, response) and reads_of(cluster.admin, response) == []
    bodies_of(cluster.admin, response)

    printed = done(cluster, "requests", "show", request_id(response), "--bodies", "-m", "ticket 7")

    assert MESSAGES[0]["content"] in printed and response.text in printed
    reads = [pick(entry, "action", "reason") for entry in reads_of(cluster.admin, response)]
    assert reads == [("read bodies", "ticket 7"), ("read bodies", None)]
    path = f"/requests/{request_id(response)}"
    assert cluster.admin.http.get(path, params={"bodies": "true", "consistency": "local"}).status_code == 400


def test_feedback_is_shown_only_beside_a_request_of_the_same_key(cluster, url):
    admin, key, stranger = cluster.admin, cluster.admin.key(), cluster.admin.key()
    response, elsewhere = chat(url, key, "chat"), cluster.nodes[2].client_url
    about = {"request_id": request_id(response)}
    record_of(admin, response)

    assert post(elsewhere, stranger, "/v1/feedback", {**about, "score": -1}).status_code == 202
    own = {**about, "score": True, "name": "helpful", "comment": "solved it"}
    assert post(elsewhere, key, "/v1/feedback", own).status_code == 202
    admin.call("POST", "/feedback", {**about, "score": 0.25})

    eventually(lambda: len(records(admin, kind="feedback", **about)) == 3, what="three scores")
    scores = {pick(item, "score", "name", "comment") for item in record_of(admin, response)["feedback"]}
    assert scores == {(1, "helpful", "solved it"), (0.25, None, None)}
    total = query(admin, "/spend", key=key["id"])["total"]
    assert total["requests"] - total["errors"] == 1
    assert admin.http.post("/feedback", json={"request_id": "absent", "score": 1}).status_code == 404


@pytest.mark.parametrize("field", ["score", "request_id", "name", "comment"])
def test_invalid_feedback_names_the_field(url, key, field):
    value = {"score": "good", "request_id": None, "name": "n" * 65, "comment": "c" * 2_049}[field]

    response = post(url, key, "/v1/feedback", {"request_id": "any", "score": 1, field: value})

    assert response.status_code == 400 and field in response.json()["error"]["message"]


def test_each_filter_selects_its_records(cluster, url):
    admin = cluster.admin
    admin.call("POST", "/organisations", {"name": "acme"})
    admin.call("POST", "/teams", {"name": "search", "organisation": "acme"})
    admin.call("POST", "/users", {"name": "ann"})
    ours, theirs = admin.key(owner={"team": "search", "user": "ann"}, tags=["blue"]), admin.key()
    serve(admin, "filtered", cluster.provider.url)
    labels = {"x-quorate-session": "a,b", "x-quorate-property-stage": "beta", "Helicone-User-Id": "eve"}
    sent = [
        chat(cluster.nodes[2].client_url, ours, "filtered", labels),
        post(url, theirs, *api_request("anthropic", False)),
        chat(url, theirs, "absent"),
    ]
    served, translated, refused = (record_of(admin, response)["request_id"] for response in sent)

    def found(**filters):
        return request_ids(records(admin, request_id=[served, translated, refused], **filters))

    only_served = {
        **{"key": ours["id"], "user": "ann", "team": "search", "organisation": "acme", "tag": "blue"},
        **{"route": "filtered", "provider": "filtered-0", "model": "filtered-0", "node": cluster.nodes[2].id},
        **{"session": "a,b", "property.stage": "beta", "end_user": "eve"},
    }
    for name, value in only_served.items():
        assert found(**{name: value}) == [served], name
    assert found(api="anthropic") == [translated]
    assert found(status=404) == found(status="4xx") == found(status_class="4xx") == [refused]
    assert found(failed="true") == found(error="model_not_found") == [refused]
    assert found(route=["filtered", "chat"]) == found(failed="false") == sorted([served, translated])
    assert found(**{"from": "1h", "operation": "chat"}) == sorted([served, translated, refused])
    assert found(to="1h") == found(kind="hedge") == found(team="search", api="anthropic") == []


def test_pages_from_any_node_have_no_gap_or_duplicate_while_requests_arrive(cluster, url):
    key, nodes = cluster.admin.key(), cluster.nodes
    sent = [request_id(chat(nodes[number % 3].client_url, key, "chat")) for number in range(24)]
    filters = {"key": key["id"], "status": 200}
    eventually(lambda: len(records(cluster.admin, **filters)) == len(sent), what="all records")

    items, cursor = [], {}
    for number in range(6):
        page = query(nodes[number % 3].admin, "/requests", limit=4, **filters, **cursor)
        items, cursor = items + page["items"], {"cursor": page["next_cursor"]}
        chat(nodes[number % 3].client_url, key, "chat")

    assert (request_ids(items), cursor) == (sorted(sent), {"cursor": None})
    assert len({item["id"] for item in items}) == len(sent)
    ends = [datetime.fromisoformat(item["ended_at"]) for item in items]
    assert ends == sorted(ends, reverse=True)


@pytest.mark.parametrize(
    "parameter",
    "limit=0 limit=1001 cursor=x from=soon to=2026-13-01 status=6xx failed=maybe kind=x key=qk-x timeout_ms=10001 "
    "source=clickhouse consistency=any teem=search".split(),
)
def test_a_bad_parameter_is_named_in_a_400(cluster, parameter):
    response = cluster.admin.http.get(f"/requests?{parameter}")

    assert response.status_code == 400 and f" {parameter.split('=')[0]}: " in response.json()["error"]["message"]


@pytest.mark.parametrize("path", ["/requests", "/spend"])
def test_an_unknown_owner_is_a_404_and_a_client_key_reads_nothing(cluster, key, path):
    for owner in ("team=absent", "user=absent", "organisation=absent", "key=1"):
        assert cluster.admin.http.get(f"{path}?{owner}").status_code == 404, owner
    assert cluster.admin.http.get(path, headers=bearer(key)).status_code in (401, 403)


def test_the_cli_lists_and_shows_requests(cluster, url):
    key = cluster.admin.key()
    served, refused = (record_of(cluster.admin, chat(url, key, route)) for route in ("chat", "absent"))

    table = done(cluster, "requests", "list", "--key", key["id"], "--failed")
    assert refused["request_id"] in table and "does not exist" in table and served["request_id"] not in table
    assert request_ids(shown(cluster, "requests", "list", "--key", key["id"], "-n", 1)) == [refused["request_id"]]
    assert shown(cluster, "requests", "show", served["request_id"]) == served
    attempt = done(cluster, "requests", "show", served["request_id"]).splitlines()[-1].split()
    assert {"chat-0", "200", str(served["total_tokens"])} <= set(attempt)
    assert quorate(cluster, "requests", "show", "absent").returncode == 3


def test_tail_prints_each_matching_request_once(cluster, url, key, tmp_path):
    command = [binary("quorate", "QUORATE_BIN"), "requests", "tail", "--session", "tailed", "--status", "200"]
    environment = {**os.environ, "QUORATE_SERVER": cluster.nodes[0].admin_url, "QUORATE_TOKEN": cluster.token}
    tail, sent = Process(command, tmp_path / "tail.log", env=environment), []
    try:
        for node in cluster.nodes[1:]:
            chat(url, key, "chat")
            sent.append(request_id(chat(node.client_url, key, "chat", {"x-quorate-session": "tailed"})))
            eventually(lambda: sent[-1] in tail.tail(), what="the request's line")
    finally:
        tail.kill()

    assert re.findall(r"req_\w+", tail.tail()) == sent


@contextlib.contextmanager
def single_node(folder, settings):
    file = NodeFile(folder, found=True)
    file.objects = f"[records]\n{settings}"
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        token = (file.data / "admin-token").read_text().strip()
        admin_url = f"http://{file.admin}"
        yield SimpleNamespace(
            admin=Admin(admin_url, token), admin_url=admin_url, url=f"http://{file.client}", token=token, data=file.data
        )
    finally:
        process.kill()


def test_a_node_with_records_turned_off_serves_and_stores_nothing(cluster, tmp_path):
    with single_node(tmp_path, "enabled = false") as node:
        serve(node.admin, "chat", cluster.provider.url)

        assert chat(node.url, node.admin.key(record_bodies=True), "chat").status_code == 200

        assert not (node.data / "records").exists()
        assert [pick(item, "state", "requests") for item in node.admin.items("/health")] == [("healthy", 1)]
        assert node.admin.http.get("/spend").json()["error"]["code"] == "records_off"
        for words in (["requests", "list"], ["spend"]):
            ended = run(*words, QUORATE_SERVER=node.admin_url, QUORATE_TOKEN=node.token)
            assert ended.returncode != 0 and "enabled" in ended.stderr, ended.stderr
        assert len(query(node.admin, "/audit", object="route:chat")["items"]) == 1


def test_metrics_by_model_stop_growing_at_their_cap_and_lose_nothing(cluster, tmp_path):
    with single_node(tmp_path, "metric_label_sets_max = 2") as node:
        key = node.admin.key()
        for name in "abcd":
            # Requests that the store takes together get their label sets in any order.
            record_of(node.admin, chat(node.url, key, serve(node.admin, name, cluster.provider.url)))

        def by_model(name):
            text = HTTP.get(f"{node.admin_url}/metrics").text
            series = re.findall(rf'^quorate_model_{name}_total{{.*?model="(.*?)".* (\S+)$', text, re.MULTILINE)
            return {model: float(value) for model, value in series}

        eventually(lambda: sum(by_model("requests").values()) == 4, what="four requests in the metrics")
        assert by_model("requests") == {"a-0": 1, "b-0": 1, "_other": 2}
        assert by_model("cost_usd")["a-0"] == pytest.approx(float(billed(cluster.provider.entries("a-0"))))
        assert sum(by_model("cost_usd").values()) == pytest.approx(float(billed(cluster.provider.entries())))
        assert len(query(node.admin, "/spend", group_by="model")["items"]) == 4
