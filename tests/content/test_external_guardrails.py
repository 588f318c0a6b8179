"""External guardrails: each service's contract against a mock, every way to fail, and the real Presidio."""

import json
import re
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import real_servers
from content_clients import (
    APIS,
    CARD,
    HTTP,
    Model,
    ask,
    chat,
    content,
    create,
    error_of,
    post,
    record_of,
    route_to,
    unique,
)

from support import canned
from support.command import done
from support.litellm import PROGRAMS
from support.scripted import ScriptedProvider
from support.wait import eventually

pytestmark = pytest.mark.one_node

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
        assert re.search(r"is \[PERSON_\w+] and my card is \[CREDIT_CARD_\w+]\.", str(model.sent()["messages"]))
        result = {"note": "My name is José García.", "card": 4111111111111111}
        restored = json.loads(content(chat(cluster.nodes[0], key, route, json.dumps(result))))
        sent = json.loads(model.sent()["messages"][0]["content"])
        assert re.fullmatch(r"My name is \[PERSON_\w+]\. \[CREDIT_CARD_\w+]", f"{sent['note']} {sent['card']}")
        assert restored["note"] == result["note"]
        # Presidio takes nine digits for a passport number only near that word.
        route, key = guarded(cluster, model, url, action="mask", **{**fields, "entities": ["US_PASSPORT"]})
        rows = json.dumps([{"passport": str(912803456 + row)} for row in range(20)])
        assert json.loads(content(chat(cluster.nodes[0], key, route, rows))) == [{"passport": "[US_PASSPORT]"}] * 20
        route, key = guarded(cluster, model, url, action="mask", applies_to="output", **fields)
        reply = ask("chat", cluster.nodes[0], key, route, text, stream=True)
        assert reply.text.endswith("my name is [PERSON] and my card is [CREDIT_CARD].")
        route, key = guarded(cluster, model, url, action="mask", applies_to="output", stream_window_chars=100, **fields)
        sentence = "Yesterday I spoke to {} about the card {}, which had expired. "
        reply = ask("responses", cluster.nodes[0], key, route, sentence.format("John Smith", CARD) * 20, stream=True)
        assert reply.text == sentence.format("[PERSON]", "[CREDIT_CARD]") * 20


def test_a_response_that_passed_by_failing_open_is_not_cached(cluster, model, service):
    service.script = FAILURES["an error"]
    fields = {"kind": "webhook", "action": "mask", "applies_to": "output", "fail_open": True}
    route, key = guarded(cluster, model, service.url, **fields)
    cluster.admin.made_known(done(cluster, "route", "set", route, "--cache-ttl", "1h"))
    assert content(chat(cluster.nodes[0], key, route)) == "Hello"
    service.script = lambda _: (200, {"action": "GUARDRAIL_INTERVENED", "texts": ["***"]})
    assert [content(chat(cluster.nodes[0], key, route)) for _ in range(2)] == ["***", "***"]
    assert len(model.received) == 2


@pytest.mark.parametrize("window", [None, 100])
def test_a_revoked_key_does_not_get_a_stream_that_was_held_for_a_service(cluster, model, service, window):
    revoked = threading.Event()
    service.script = lambda _: revoked.wait(60) and (200, {"action": "NONE"})
    fields = {"kind": "webhook", "action": "block", "applies_to": "output", "timeout_ms": 30_000}
    route, _ = guarded(cluster, model, service.url, stream_window_chars=window, **fields)
    key = cluster.admin.key(on_revocation="cut_streams")
    with ThreadPoolExecutor() as pool:
        response = pool.submit(chat, cluster.nodes[0], key, route, "zzzzzz " * 99, stream=True)
        eventually(lambda: service.received)
        cluster.admin.revoke(key)
        revoked.set()
    assert '"error"' in response.result().text and "zzz" not in response.result().text


def bedrock_with_quota(request):
    text = "".join(block["text"]["text"] for block in request.json()["content"])
    if len(text) > 25_000 or "crash" in text:
        return 400, {"message": "The input is too long"}
    if "taxes" in text:
        return 200, INTERVENED
    found = {"piiEntities": [{"action": "ANONYMIZED", "match": "Ann Lee", "type": "NAME"}]}
    masked = {"action": "GUARDRAIL_INTERVENED", "assessments": [{"sensitiveInformationPolicy": found}]}
    return 200, masked if "Ann Lee" in text else {"action": "NONE"}


def test_bedrock_gets_a_long_text_in_parts_and_a_failed_part_hides_no_finding_of_another(cluster, model, service):
    service.script, node, filler = bedrock_with_quota, cluster.nodes[0], "word " * 4_999
    route, key = guarded(cluster, model, service.url, action="mask", applies_to="input", fail_open=True, **BEDROCK)
    assert content(chat(node, key, route, f"{filler}Ann Lee " * 6)) == f"{filler}[NAME] " * 6
    assert content(chat(node, key, route, f"crash {filler * 2}Ann Lee")).endswith("word [NAME]")
    assert error_of(chat(node, key, route, f"crash {filler * 2}taxes")) == (400, "guardrail_blocked")


def test_a_mask_stays_if_bedrock_fails_open_on_its_part_of_the_whole_conversation(cluster, model, service):
    last_parts = []

    def by_context(request):
        text = "".join(block["text"]["text"] for block in request.json()["content"])
        if "Call Ann Lee" in text and "Who?" not in text:
            return 200, {"action": "NONE"}
        if "last" in text:
            last_parts.append(text)
            if len(last_parts) > 1:
                return 500, {}
        return bedrock_with_quota(request)

    service.script, node, filler = by_context, cluster.nodes[0], "word " * 6_000
    fields = {"action": "mask", "applies_to": "input", "fail_open": True, "only_new_messages": True}
    route, key = guarded(cluster, model, service.url, **fields, **BEDROCK)
    messages = [{"role": "user", "content": "Who?"}, {"role": "assistant", "content": "Call Ann Lee"}]
    content(chat(node, key, route, messages=messages))
    messages.append({"role": "user", "content": f"first Ann Lee {filler} last Ann Lee"})
    content(chat(node, key, route, messages=messages))
    assert len(last_parts) == 2
    assert model.sent()["messages"][-1]["content"] == f"first [NAME] {filler} last [NAME]"


@pytest.mark.parametrize(
    ("statuses", "headers", "status", "wait_min"),
    [
        ([429, 200], {"retry-after": "0.2"}, 200, 0.2),
        ([429, 200], {}, 200, 1),
        ([429, 429], {"retry-after": "0"}, 503, 0),
        ([429], {"retry-after": "31"}, 503, 0),
        ([500], {"retry-after": "0"}, 503, 0),
    ],
)
def test_a_429_is_retried_once_within_the_timeout(cluster, model, service, statuses, headers, status, wait_min):
    times = []

    def throttle(_):
        times.append(time.monotonic())
        return [*statuses, 200][len(times) - 1], {"action": "NONE"}

    service.script, service.response_headers = throttle, headers
    fields = {"kind": "webhook", "action": "block", "applies_to": "input", "timeout_ms": 30_000}
    route, key = guarded(cluster, model, service.url, **fields)
    assert (chat(cluster.nodes[0], key, route).status_code, len(times)) == (status, len(statuses))
    assert times[-1] - times[0] >= wait_min


TOOL = {"name": "send", "description": "Mails falcon", "parameters": {"type": "object"}}
ARGUMENTS, RESULT = '{"to":"a falcon"}', '{"got":"the falcon"}'
CALL = {"id": "c1", "type": "function", "function": {"name": "send", "arguments": ARGUMENTS}}
TURNS = [
    {"role": "system", "content": "Be brief"},
    {"role": "user", "content": "Ask falcon"},
    {"role": "assistant", "content": None, "tool_calls": [CALL]},
    {"role": "tool", "tool_call_id": "c1", "content": RESULT},
]


def tool_loop(api, route, stream):
    """Returns the path and the body with which a client of this API sends `TURNS` and `TOOL`."""
    head, arguments = {"model": route, "stream": stream}, json.loads(ARGUMENTS)
    if api == "chat":
        return "/v1/chat/completions", {**head, "messages": TURNS, "tools": [{"type": "function", "function": TOOL}]}
    if api == "responses":
        call = {"type": "function_call", "call_id": "c1", **CALL["function"]}
        turns = [TURNS[1], call, {"type": "function_call_output", "call_id": "c1", "output": RESULT}]
        tools = [{"type": "function", **TOOL}]
        return "/v1/responses", {**head, "instructions": "Be brief", "input": turns, "tools": tools}
    if api == "messages":
        turns = [
            TURNS[1],
            {"role": "assistant", "content": [{"type": "tool_use", "id": "c1", "name": "send", "input": arguments}]},
            {"role": "user", "content": [{"type": "tool_result", "tool_use_id": "c1", "content": RESULT}]},
        ]
        tools = [{"name": "send", "description": TOOL["description"], "input_schema": TOOL["parameters"]}]
        return "/v1/messages", {**head, "max_tokens": 999, "system": "Be brief", "messages": turns, "tools": tools}
    turns = [
        {"role": "user", "parts": [{"text": "Ask falcon"}]},
        {"role": "model", "parts": [{"functionCall": {"id": "c1", "name": "send", "args": arguments}}]},
        {"role": "user", "parts": [{"functionResponse": {"id": "c1", "name": "send", "response": json.loads(RESULT)}}]},
    ]
    body = {"systemInstruction": {"parts": [{"text": "Be brief"}]}, "tools": [{"functionDeclarations": [TOOL]}]}
    method = "streamGenerateContent?alt=sse" if stream else "generateContent"
    return f"/v1beta/models/{route}:{method}", {**body, "contents": turns}


def rewriting(fields, old, new):
    """Returns a webhook that sends back only these fields, with a word replaced."""

    def rewrite(request):
        lists = json.dumps({field: request.json().get(field) for field in fields})
        return 200, {"action": "GUARDRAIL_INTERVENED", **json.loads(lists.replace(old, new))}

    return rewrite


@pytest.mark.parametrize(("stream", "window"), [(False, None), (True, None), (True, 100)])
def test_a_webhook_gets_and_rewrites_the_tools_calls_and_messages_of_every_api(cluster, model, service, stream, window):
    service.script = rewriting(["tools", "tool_calls", "structured_messages"], "falcon", "~")
    model.reply = lambda _: {"text": "falcon " * 60}
    route, key = guarded(cluster, model, service.url, kind="webhook", action="mask", stream_window_chars=window)
    for api in APIS:
        service.received.clear()
        response = post(cluster.nodes[0], key, *tool_loop(api, route, stream))
        asked, answered = (it.json() for it in service.received[:2])
        assert asked["tools"] == [{"type": "function", "function": TOOL}], api
        assert (asked["structured_messages"], asked["tool_calls"]) == (TURNS, [{**CALL, "index": 0}]), api
        assert str(model.sent()).count("~") == 4 and "falcon" not in str(model.sent()), api
        (call,) = answered["tool_calls"]
        assert (call["function"]["name"], json.loads(call["function"]["arguments"])) == ("send", model.reply("")), api
        assert response.text.count("~") >= 60 and "falcon" not in response.text, response.text


@pytest.mark.parametrize(("stream", "window"), [(False, None), (True, None), (True, 100)])
def test_a_rewrite_that_cannot_be_applied_blocks_a_call_without_arguments(cluster, model, service, stream, window):
    service.script, model.reply = rewriting(["tool_calls"], "send", "draft"), lambda _: {}
    fields = {"kind": "webhook", "action": "mask", "applies_to": "output", "fail_open": True}
    route, key = guarded(cluster, model, service.url, stream_window_chars=window, **fields)
    for api in APIS:
        text = post(cluster.nodes[0], key, *tool_loop(api, route, stream)).text
        assert "cannot be applied" in text and '"send"' not in text, text


@pytest.mark.campaign
def test_litellms_own_model_accepts_what_a_webhook_gets(cluster, model, service, pytestconfig):
    real_servers.require(pytestconfig, PROGRAMS / "python")
    model.reply = lambda _: {"to": "Ann"}
    route, key = guarded(cluster, model, service.url, kind="webhook", action="block")
    for api in APIS:
        assert post(cluster.nodes[0], key, *tool_loop(api, route, stream=True)).status_code == 200
    script = """
import json, sys
from litellm.types.proxy.guardrails.guardrail_hooks.generic_guardrail_api import GenericGuardrailAPIRequest as Request
for line in sys.stdin:
    print(Request(**json.loads(line)).model_dump_json(exclude_unset=True))
"""
    command = ["unshare", "--map-root-user", "--net", PROGRAMS / "python", "-c", script]
    bodies, environment = b"\n".join(it.body for it in service.received), {"LITELLM_LOCAL_MODEL_COST_MAP": "True"}
    read = subprocess.run(command, input=bodies, env=environment, stdout=subprocess.PIPE, check=True).stdout
    assert [json.loads(line) for line in read.splitlines()] == [it.json() for it in service.received]


WINDOWED = {"kind": "webhook", "applies_to": "output", "stream_window_chars": 100, "timeout_ms": 30_000}
STORY = "".join(f"Line {number} is about Ann Lee. " for number in range(20))


def pause_at_exclamation(model, resumed):
    def events(request):
        for event in model.respond(request)[1]:
            if "!" in str(event):
                resumed.wait(120)
            yield event

    model.script = lambda request: (200, events(request))


def test_windows_of_two_services_mask_a_stream_for_every_sdk_and_the_cache(cluster, model, service):
    admin, node = cluster.admin, cluster.nodes[0]
    webhook = rewriting(["texts"], "is about", "names")
    service.script = lambda request: (webhook if "beta" in request.path else bedrock_with_quota)(request)
    fields = {**WINDOWED, "action": "mask", "provider": create(admin, "/providers", base_url=service.url)}
    guardrails = [create(admin, "/guardrails", **{**fields, **more}) for more in ({}, BEDROCK, {"action": "observe"})]
    route, key = route_to(admin, model.url, guardrails=guardrails, cache={"ttl_ms": 600_000}), admin.key()
    masked = STORY.replace("is about Ann Lee", "names [NAME]")
    for api in APIS:
        first = ask(api, node, key, route, STORY, stream=True)
        eventually(lambda: service.received[-1].json().get("texts") == [masked], what="the observer's call")
        again = ask(api, node, key, route, STORY, stream=True)
        assert (first.text, again.text, again.cache) == (masked, masked, "hit"), api


@pytest.mark.parametrize("api", APIS)
def test_a_window_arrives_before_the_end_and_a_later_block_ends_the_stream(cluster, model, service, api):
    has_begun, model.reply = threading.Event(), lambda _: f"~ {STORY}^^ ^^ ^^ !"
    pause_at_exclamation(model, has_begun)
    service.script = lambda request: (200, {"action": "BLOCKED" if b"^^ ^^ ^^ !" in request.body else "NONE"})
    route, key = guarded(cluster, model, service.url, action="block", **WINDOWED)
    (path, body), received = tool_loop(api, route, stream=True), ""
    headers = {"authorization": f"Bearer {key['secret']}"}
    with HTTP.stream("POST", cluster.nodes[0].client_url + path, json=body, headers=headers) as response:
        for text in response.iter_text():
            received += text
            if "~" in text:
                has_begun.set()
    assert has_begun.is_set() and "blocked" in received and "^" not in received, received
    assert [it["result"] for it in record_of(cluster.admin, response.headers)["guardrails"]] == ["blocked"]


@pytest.mark.parametrize("guardrail", [{"kind": "words", "words": ["okapi"]}, {"kind": "webhook"}, WINDOWED])
def test_the_error_of_a_blocked_responses_stream_has_the_next_sequence_number(cluster, model, service, guardrail):
    model.reply = lambda _: f"{STORY} okapi, and so on."
    service.script = lambda request: (200, {"action": "BLOCKED" if b"okapi" in request.body else "NONE"})
    if "words" in guardrail:
        name = create(cluster.admin, "/guardrails", action="block", **guardrail)
        route, key = route_to(cluster.admin, model.url, guardrails=[name]), cluster.admin.key()
    else:
        route, key = guarded(cluster, model, service.url, action="block", **guardrail)
    lines = post(cluster.nodes[0], key, *tool_loop("responses", route, stream=True)).text.splitlines()
    events = [json.loads(line[6:]) for line in lines if line.startswith("data: {")]
    assert "blocked" in json.dumps(events[-1])
    assert [event["sequence_number"] for event in events] == list(range(len(events)))


def test_a_keep_alive_before_a_block_does_not_restart_the_sequence_numbers(cluster):
    provider, arrived, name = canned.Canned(), threading.Semaphore(0), unique("route")
    delta = {"type": "response.output_text.delta", "item_id": "m", "output_index": 0, "content_index": 0}

    def parts():
        yield canned.head(200, "text/event-stream") + canned.event({**delta, "sequence_number": 0, "delta": "Hello there, "})
        arrived.acquire(timeout=60)
        yield b": keep-alive\n\n"
        arrived.acquire(timeout=60)
        yield canned.event({**delta, "sequence_number": 1, "delta": "an okapi is here "})

    provider.server.answers[name], numbers = parts(), []
    cluster.admin.provider(name, provider.url, vendor="openai", credential="none")
    cluster.admin.model(name, name)
    guardrail = create(cluster.admin, "/guardrails", kind="words", words=["okapi"], action="block")
    cluster.admin.route(name, name, guardrails=[guardrail])
    headers = {"authorization": f"Bearer {cluster.admin.key()['secret']}"}
    body = {"model": name, "input": "Hi", "stream": True}
    with HTTP.stream("POST", cluster.nodes[0].client_url + "/v1/responses", json=body, headers=headers) as response:
        for line in response.iter_lines():
            if line.startswith(("data: {", ":")):
                numbers.append(None if line[0] == ":" else json.loads(line[6:])["sequence_number"])
                arrived.release()
    provider.stop()
    assert numbers == [0, None, 1]


def test_a_failed_window_ends_the_stream_or_passes_alone_and_is_not_cached(cluster, model, service):
    has_failed, node = threading.Event(), cluster.nodes[0]

    def fail_once(request):
        if has_failed.is_set():
            return rewriting(["texts"], "Ann Lee", "***")(request)
        has_failed.set()
        return 500, {}

    service.script = fail_once
    pause_at_exclamation(model, has_failed)
    route, key = guarded(cluster, model, service.url, action="mask", **WINDOWED)
    text = chat(node, key, route, f"~ {STORY}", stream=True).text
    assert "guardrail_unavailable" in text and "~" not in text
    route, key = guarded(cluster, model, service.url, action="mask", fail_open=True, **WINDOWED)
    cluster.admin.made_known(done(cluster, "route", "set", route, "--cache-ttl", "1h"))
    for _ in range(2):
        has_failed.clear()
        reply = ask("chat", node, key, route, "word " * 60 + "! Ann Lee", stream=True)
        assert (reply.text, reply.cache) == ("word " * 60 + "! ***", "miss")


def test_the_window_is_set_checked_and_removed(cluster, service):
    admin = cluster.admin
    fields = {**WINDOWED, "action": "mask", "provider": create(admin, "/providers", base_url=service.url)}
    name = create(admin, "/guardrails", **fields)
    for given, stored in [("400", 400), ("-", None)]:
        admin.made_known(done(cluster, "guardrail", "set", name, "--stream-window-chars", given))
        assert admin.get(f"/guardrails/{name}").get("stream_window_chars") == stored
    built_in = {"kind": "pii", "provider": None, "timeout_ms": None}
    for wrong in [{"stream_window_chars": 99}, {"stream_window_chars": 5_001}, {"applies_to": "input"}, built_in]:
        response = admin.http.post("/guardrails", json={"name": "wrong", **fields, **wrong})
        assert response.is_client_error and "stream_window_chars" in response.text, response.text
