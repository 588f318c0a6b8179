"""External guardrails: each service's contract against a mock, every way to fail, and the real Presidio."""

import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import real_servers
from content_clients import APIS, CARD, Model, ask, chat, content, create, error_of, record_of, route_to

from support.command import done
from support.scripted import ScriptedProvider
from support.wait import eventually

BEDROCK = {"kind": "bedrock", "bedrock_id": "gr1", "bedrock_version": "DRAFT"}


@pytest.fixture
def model():
    model = Model()
    yield model
    model.stop()


@pytest.fixture
def service():
    service = ScriptedProvider(lambda _: (200, {"action": "NONE"}))
    yield service
    service.stop()


def guarded(cluster, model, url, provider=None, **guardrail):
    provider = create(cluster.admin, "/providers", base_url=url, **(provider or {}))
    name = create(cluster.admin, "/guardrails", provider=provider, **guardrail)
    return route_to(cluster.admin, model.url, guardrails=[name]), cluster.admin.key(label="app")


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("api", APIS)
def test_a_webhook_rewrites_input_and_output(cluster, model, service, api, stream):
    def rewrite(request):
        texts = [text.replace("falcon", "***") for text in request.json()["texts"]]
        return 200, {"action": "GUARDRAIL_INTERVENED", "texts": texts}

    service.script, model.reply = rewrite, lambda text: f"{text} is falcon"
    route, key = guarded(cluster, model, service.url, kind="webhook", action="mask")
    assert ask(api, cluster.nodes[0], key, route, "project falcon", stream).text == "project *** is ***"
    assert {request.path for request in service.received} == {"/beta/litellm_basic_guardrail_api"}
    calls = [request.json() for request in service.received]
    assert [(call["input_type"], call["texts"]) for call in calls] == [
        ("request", ["project falcon"]),
        ("response", ["project *** is falcon"]),
    ]
    assert calls[0]["request_data"]["user_api_key_alias"] == "app"


MODERATED = {"results": [{"flagged": True, "categories": {"violence": True}, "category_scores": {"violence": 0.9}}]}
INTERVENED = {
    "action": "GUARDRAIL_INTERVENED",
    "outputs": [{"text": "Off topic"}],
    "assessments": [{"topicPolicy": {"topics": [{"name": "Tax", "type": "DENY", "action": "BLOCKED"}]}}],
}


@pytest.mark.parametrize(
    ("guardrail", "path", "verdict", "reason"),
    [
        ({"kind": "webhook"}, "/beta/litellm_basic_guardrail_api", {"action": "BLOCKED", "blocked_reason": "No"}, "No"),
        ({"kind": "openai_moderation"}, "/moderations", MODERATED, "violence"),
        (BEDROCK, "/guardrail/gr1/version/DRAFT/apply", INTERVENED, "Off topic"),
    ],
)
def test_a_service_blocks_with_its_reason(cluster, model, service, guardrail, path, verdict, reason):
    service.script = lambda _: (200, verdict)
    route, key = guarded(cluster, model, service.url, {"credential": "service-key"}, action="block", **guardrail)
    response = chat(cluster.nodes[0], key, route)
    assert error_of(response) == (400, "guardrail_blocked") and response.json()["error"]["message"].endswith(reason)
    (request,) = service.received
    assert (request.path, request.headers["authorization"], model.received) == (path, "Bearer service-key", [])


FAILURES = {
    "an error": lambda _: (500, {"action": "NONE"}),
    "nonsense": lambda _: (200, {"ok": True}),
    "no JSON": lambda _: (200, [{"action": "NONE"}]),
    "too late": lambda _: time.sleep(1) or (200, {"action": "NONE"}),
}


@pytest.mark.parametrize("fail_open", [False, True])
@pytest.mark.parametrize("failure", FAILURES)
def test_a_failed_service_fails_closed_unless_configured_otherwise(cluster, model, service, failure, fail_open):
    service.script = FAILURES[failure]
    fields = {"kind": "webhook", "action": "block", "applies_to": "input", "timeout_ms": 200, "fail_open": fail_open}
    route, key = guarded(cluster, model, service.url, **fields)
    response = chat(cluster.nodes[0], key, route)
    if fail_open:
        assert content(response) == "Hello" and "failed" in response.headers["x-quorate-guardrails"]
    else:
        assert (error_of(response), model.received) == ((503, "guardrail_unavailable"), [])
    assert [it["result"] for it in record_of(cluster.admin, response.headers)["guardrails"]] == ["failed"]


def test_a_stream_is_withheld_when_its_service_fails(cluster, model, service):
    service.script = FAILURES["nonsense"]
    route, key = guarded(cluster, model, service.url, kind="webhook", action="block", applies_to="output")
    text = chat(cluster.nodes[0], key, route, "zzzzzz", stream=True).text
    assert "guardrail_unavailable" in text and "zzz" not in text


@pytest.mark.campaign
def test_presidio_finds_names_behind_emoji_and_in_json(cluster, model, pytestconfig, tmp_path):
    real_servers.require(pytestconfig, real_servers.PYTHON, real_servers.SPACY_MODEL)
    text = f"😀😀 Größe: my name is John Smith and my card is {CARD}."
    fields = {"kind": "presidio", "entities": ["PERSON", "CREDIT_CARD"], "timeout_ms": 30_000}
    with real_servers.presidio(tmp_path) as url:
        route, key = guarded(cluster, model, url, action="pseudonymize", **fields)
        assert ask("messages", cluster.nodes[0], key, route, text, stream=True).text == text
        assert "is [PERSON_1] and my card is [CREDIT_CARD_1]." in str(model.sent()["messages"])
        result = {"note": "My name is José García.", "card": 4111111111111111}
        restored = json.loads(content(chat(cluster.nodes[0], key, route, json.dumps(result))))
        sent = json.loads(model.sent()["messages"][0]["content"])
        assert sent == {"note": "My name is [PERSON_1].", "card": "[CREDIT_CARD_1]"}
        assert restored["note"] == result["note"]
        # Presidio takes nine digits for a passport number only near that word.
        route, key = guarded(cluster, model, url, action="mask", **{**fields, "entities": ["US_PASSPORT"]})
        rows = json.dumps([{"passport": str(912803456 + row)} for row in range(20)])
        assert json.loads(content(chat(cluster.nodes[0], key, route, rows))) == [{"passport": "[US_PASSPORT]"}] * 20
        route, key = guarded(cluster, model, url, action="mask", applies_to="output", **fields)
        reply = ask("chat", cluster.nodes[0], key, route, text, stream=True)
        assert reply.text.endswith("my name is [PERSON] and my card is [CREDIT_CARD].")


def test_a_response_that_passed_by_failing_open_is_not_cached(cluster, model, service):
    service.script = FAILURES["an error"]
    fields = {"kind": "webhook", "action": "mask", "applies_to": "output", "fail_open": True}
    route, key = guarded(cluster, model, service.url, **fields)
    cluster.admin.made_known(done(cluster, "route", "set", route, "--cache-ttl", "1h"))
    assert content(chat(cluster.nodes[0], key, route)) == "Hello"
    service.script = lambda _: (200, {"action": "GUARDRAIL_INTERVENED", "texts": ["***"]})
    assert [content(chat(cluster.nodes[0], key, route)) for _ in range(2)] == ["***", "***"]
    assert len(model.received) == 2


def test_a_revoked_key_does_not_get_a_stream_that_was_held_for_a_service(cluster, model, service):
    revoked = threading.Event()
    service.script = lambda _: revoked.wait(60) and (200, {"action": "NONE"})
    fields = {"kind": "webhook", "action": "block", "applies_to": "output", "timeout_ms": 30_000}
    route, _ = guarded(cluster, model, service.url, **fields)
    key = cluster.admin.key(on_revocation="cut_streams")
    with ThreadPoolExecutor() as pool:
        response = pool.submit(chat, cluster.nodes[0], key, route, "zzzzzz", stream=True)
        eventually(lambda: service.received)
        cluster.admin.revoke(key)
        revoked.set()
    assert '"error"' in response.result().text and "zzz" not in response.result().text
