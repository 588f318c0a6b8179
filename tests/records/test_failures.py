"""A record says why its request failed, and provider health follows the calls of all nodes."""

import itertools
import json
import time
from datetime import datetime
from types import SimpleNamespace

import httpx
import pytest
from record_queries import HTTP, MESSAGES, bearer, chat, pick, post, query, record_of, records, request_id

from support.admin import Admin
from support.canned import HANG, Canned, event, head, whole
from support.command import done, quorate
from support.wait import eventually

NUMBERS = itertools.count()
CREDENTIAL = "hunter-two"
QUOTE = "cannot read the secret plan"
ANSWER = whole(200, {"choices": [], "usage": {"prompt_tokens": 1_234_567, "completion_tokens": 0}})
STREAM = head(200, "text/event-stream")
CONTENT = event({"id": "c", "choices": [{"index": 0, "delta": {"content": "hello"}}]})
ERROR = {"error": {"message": QUOTE, "code": "bad_tool"}}


class OneAnswer(dict):
    """Gives the same answer for every model and path."""

    def __missing__(self, _):
        return self["any"]


@pytest.fixture(scope="module")
def key(cluster):
    return cluster.admin.key(label="help-desk")


@pytest.fixture
def target(cluster, key):
    """Creates a route, a model and a provider of one name, which gives this answer."""
    started = []

    def start(*parts, **provider):
        name, canned = f"p{next(NUMBERS)}", Canned()
        started.append(canned)
        canned.server.answers = OneAnswer(any=parts)
        cluster.admin.provider(name, canned.url, **{"credential": CREDENTIAL, **provider})
        cluster.admin.model(name, name, zero_retention=True)
        cluster.admin.route(name, name)

        def ask(node=1, key=key, **fields):
            return chat(cluster.nodes[node].client_url, key, name, **fields)

        return SimpleNamespace(name=name, ask=ask, answer=lambda *parts: canned.answer("any", *parts))

    yield start
    for canned in started:
        canned.stop()


def failure_of(cluster, response):
    return record_of(cluster.admin, response, bodies="true")["failure"]


def health(cluster, name, **parameters):
    def complete():
        page = query(cluster.admin, "/health", **parameters)
        return not page["partial"] and page["items"]

    (item,) = (item for item in eventually(complete, what="all nodes' reports") if item["provider"] == name)
    return item


@pytest.mark.parametrize(
    ("dialect", "body", "code"),
    [
        ("openai", ERROR, "bad_tool"),
        ("openai", {"message": QUOTE, "type": "BadRequestError", "code": 400}, "BadRequestError"),
        ("openai", {"error": {"message": QUOTE, "code": QUOTE}}, None),
        ("anthropic", {"type": "error", "error": {"type": "request_too_large", "message": QUOTE}}, "request_too_large"),
        ("gemini", {"error": {"code": 400, "status": "INVALID_ARGUMENT", "message": QUOTE}}, "INVALID_ARGUMENT"),
        ("bedrock", {"message": QUOTE}, "invalid_request_error"),
        ("cohere", {"message": QUOTE}, "invalid_request_error"),
    ],
)
def test_a_record_has_the_code_and_keeps_the_message_apart(cluster, key, target, dialect, body, code):
    it = target(whole(400, body), dialect=dialect)
    messages = {"model": it.name, "messages": MESSAGES, "max_tokens": 9}
    for response in (it.ask(), post(cluster.nodes[1].client_url, key, "/v1/messages", messages)):
        record = record_of(cluster.admin, response)
        assert record["failure"]["summary"].startswith(f"Provider {it.name} rejected the request with status 400")
        assert pick(record["failure"], "provider_code", "has_provider_message") == (code, True)
        assert (record["key_label"], record["attempts"][0]["provider_code"]) == ("help-desk", code)
        assert QUOTE not in json.dumps([record, records(cluster.admin, route=it.name)])
        assert failure_of(cluster, response)["provider_message"] == QUOTE
    assert pick(health(cluster, it.name), "state", "requests", "errors") == ("healthy", 2, 0)


@pytest.mark.parametrize(
    ("parts", "summary", "message"),
    [
        ([STREAM, event(ERROR)], "Provider {} reported an error within its response (bad_tool).", QUOTE),
        ([STREAM, CONTENT, event(ERROR)], "Provider {} reported an error within its response (bad_tool).", QUOTE),
        ([STREAM, CONTENT], "The response of provider {} broke off.", None),
        ([head(502, "text/html"), b"<h1>Down</h1>"], "Provider {} failed with status 502.", "<h1>Down</h1>"),
        ([head(401), HANG], "Provider {} rejected the gateway's credentials with status 401.", None),
    ],
    ids=["first-event", "later-event", "cut", "html", "endless-401"],
)
def test_a_failed_stream_is_explained_and_counted_once(cluster, target, parts, summary, message):
    it = target(*parts)
    record = record_of(cluster.admin, it.ask(stream=True), bodies="true")
    assert pick(record["failure"], "summary", "provider_message") == (summary.format(it.name), message)
    item = health(cluster, it.name)
    assert item["state"] != "healthy" and item["requests"] == item["errors"] == len(record["attempts"])


def test_a_timeout_is_explained(cluster, target):
    it = target(HANG, timeouts={"first_byte_ms": 100})
    assert failure_of(cluster, it.ask())["summary"] == f"Provider {it.name} did not respond in time."


def test_a_fallback_keeps_each_attempts_code_and_is_no_failure(cluster, key, target):
    cluster.admin.route("two", target(whole(500, ERROR)).name, target(ANSWER).name)
    record = record_of(cluster.admin, chat(cluster.nodes[1].client_url, key, "two"))
    assert (record["failure"], [it["provider_code"] for it in record["attempts"]]) == (None, ["bad_tool", None])


def test_a_message_is_masked_bounded_and_audited(cluster, target):
    it = target(whole(400, {"error": {"message": f"{CREDENTIAL}, sk-ab**yz, ya29.{'a1' * 20} " + "é" * 5_000}}))
    response = it.ask(key=cluster.admin.key(record_bodies=True))
    assert failure_of(cluster, response)["provider_message"] == "***, ***, *** " + "é" * 985 + "…"

    response = it.ask()
    failure_of(cluster, response)
    reads = [entry for entry in cluster.admin.items("/audit") if entry["object"] == f"request {request_id(response)}"]
    assert [entry["action"] for entry in reads] == ["read bodies"]
    viewer = Admin(cluster.nodes[0].admin_url, cluster.admin.key(role="viewer")["secret"])
    assert viewer.http.get(f"/requests/{request_id(response)}?bodies=true").status_code == 403


def test_speech_that_breaks_off_is_explained(cluster, target, key):
    it = target(head(200, "audio/mpeg", length=1_000) + b"\xff\xf3")
    body = {"model": it.name, "input": "hello", "voice": "alloy"}
    with pytest.raises(httpx.TransportError):
        HTTP.post(f"{cluster.nodes[0].client_url}/v1/audio/speech", json=body, headers=bearer(key))
    (record,) = eventually(lambda: cluster.admin.items(f"/requests?route={it.name}"))
    assert record["error"] == "incomplete_audio" and "audio ended" in record["failure"]["summary"]


def test_zero_retention_drops_the_message(cluster, target):
    it = target(whole(400, ERROR))
    for response in (it.ask(key=cluster.admin.key(zero_retention=True)), it.ask(provider={"zdr": True})):
        failure = failure_of(cluster, response)
        assert pick(failure, "provider_code", "has_provider_message", "provider_message") == ("bad_tool", False, None)


def test_a_passthrough_call_is_explained(cluster, target):
    it = target(whole(401, ERROR))
    url = f"{cluster.nodes[1].client_url}/passthrough/{it.name}/things"
    response = HTTP.get(url, headers=bearer(cluster.admin.key(passthrough=[it.name])))
    assert pick(failure_of(cluster, response), "provider_code", "provider_message") == ("bad_tool", QUOTE)


def test_the_gateways_own_rejections_are_explained(cluster, key, target):
    it, admin = target(whole(200, {"choices": [{"message": {"content": "ann@example.com"}}]})), cluster.admin
    unknown = failure_of(cluster, chat(cluster.nodes[1].client_url, key, "x" * 200))
    assert pick(unknown, "summary", "model") == (f'The model "{"x" * 128}" does not exist.', "x" * 128)
    admin.route("other", it.name)
    assert failure_of(cluster, it.ask(key=admin.key(allowed_models=["other"])))["model"] == it.name

    admin.made_known(
        admin.call("POST", "/guardrails", {"name": "pii", "kind": "pii", "action": "block", "applies_to": "both"})
    )
    for text, side in (("bob@example.com", "request"), ("hello", "response")):
        response = it.ask(guardrails=["pii"], messages=[{"role": "user", "content": text}])
        assert failure_of(cluster, response)["summary"] == f"The guardrail pii blocked the {side}."


def test_a_refusal_names_its_limit_in_dollars(cluster, target):
    key = cluster.admin.key(budgets=[{"unit": "usd", "window": "month", "limit": "0.0001"}])
    response = target(ANSWER).ask(key=key, max_tokens=4_000)
    assert " of $0.0001 a month" in response.text and "may cost $0.00" in response.text
    limit = failure_of(cluster, response)["limit"]
    budget = cluster.admin.budget_of(key)
    assert pick(limit, "budget", "subject", "text") == (budget["id"], budget["subject"], "$0.0001 a month")
    assert limit["resets_at"].endswith("-01T00:00:00Z")


def test_a_rate_limit_says_when_it_has_refilled(cluster, target):
    it, key = target(ANSWER), cluster.admin.key(budgets=[{"unit": "requests", "bucket": "hour", "limit": 1}])
    it.ask(key=key).raise_for_status()
    failure = failure_of(cluster, it.ask(key=key))
    assert failure["summary"] == "The rate limit of the key (1 request an hour) was reached."
    assert 3_000 < datetime.fromisoformat(failure["limit"]["resets_at"]).timestamp() - time.time() < 4_000


def test_a_rejected_credential_shows_on_all_nodes_until_any_node_succeeds(cluster, target):
    it = target(whole(401, {}))
    assert pick(health(cluster, it.name), "state", "latency_p50_ms", "last_error") == ("unused", None, None)
    assert it.ask(node=1).status_code == 502
    item = health(cluster, it.name, by="provider")
    assert pick(item, "state", "error_rate", "credentials_rejected") == ("failing", 1, True) and "model" not in item
    assert pick(item["last_error"], "status", "code") == (401, "credentials_rejected")
    eventually(lambda: f"provider {it.name} rejects" in quorate(cluster, "health").stderr, what="the warning")

    it.answer(ANSWER)
    cluster.admin.made_known(done(cluster, "provider", "set", it.name, "--credential", "another-one"))
    it.ask(node=2).raise_for_status()
    assert pick(health(cluster, it.name), "state", "error_rate", "credentials_rejected") == ("degraded", 0.5, False)
    for node in (0, 2) * 5:
        it.ask(node=node).raise_for_status()
    item = health(cluster, it.name)
    assert pick(item, "state", "requests", "errors") == ("healthy", 12, 1)
    assert 0 < item["latency_p50_ms"] <= item["latency_p95_ms"] <= item["latency_p99_ms"]


def test_a_recreated_model_starts_without_errors(cluster, target):
    it = target(ANSWER, credential="${env:NOT_SET_ANYWHERE}")
    it.ask()
    item = health(cluster, it.name)
    assert (item["state"], item["last_error"]["code"]) == ("failing", "no_usable_provider")
    for table in ("routes", "models"):
        cluster.admin.call("DELETE", f"/{table}/{it.name}")
    cluster.admin.made_known(cluster.admin.model(it.name, it.name))
    assert pick(health(cluster, it.name), "state", "errors") == ("unused", 0)


def test_the_command_leads_with_the_reason(cluster, target):
    it = target(ANSWER)
    record_of(cluster.admin, it.ask())
    it.answer(whole(400, {"error": {"message": "no\x1b[2J", "code": "bad_tool"}}))
    record = record_of(cluster.admin, it.ask())
    lines = done(cluster, "requests", "show", record["request_id"], "--bodies").splitlines()
    assert lines[:2] == [record["failure"]["summary"], r"The provider said: no\u{1b}[2J"]
    _, failed, served = done(cluster, "requests", "list", "--route", it.name).splitlines()
    assert lines[0] in failed and {"help-desk", "$1.23"} <= set(served.split())
