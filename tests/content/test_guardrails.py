"""Built-in guardrails through the SDKs: actions, attachment, tools, records, and what cannot be screened."""

import json

import pytest
from content_clients import (
    APIS,
    CARD,
    HTTP,
    SDK_ERRORS,
    Model,
    ask,
    cache_status,
    chat,
    content,
    create,
    error_of,
    post,
    record_of,
    route_to,
    unique,
)

from support.command import done, quorate, shown

pytestmark = pytest.mark.one_node

PERSONAL = f"Zoë (zoe@example.com) pays with {CARD} or DE89 3704 0044 0532 0130 00"
MASKED = "Zoë ([EMAIL]) pays with [CARD] or [IBAN]"


@pytest.fixture
def model():
    model = Model()
    yield model
    model.stop()


def guarded(cluster, model, route=None, **guardrail):
    """Returns a route to the model with a new guardrail, and a key."""
    name = create(cluster.admin, "/guardrails", **{"kind": "pii", **guardrail})
    return route_to(cluster.admin, model.url, guardrails=[name], **(route or {})), cluster.admin.key()


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("api", APIS)
def test_input_and_output_are_masked(cluster, model, api, stream):
    route, key = guarded(cluster, model, action="mask")
    model.reply = lambda text: f"{text}. {PERSONAL}"
    assert ask(api, cluster.nodes[1], key, route, PERSONAL, stream).text == f"{MASKED}. {MASKED}"
    assert b"4111" not in model.received[-1].body and b"zoe@" not in model.received[-1].body


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("api", APIS)
def test_placeholders_go_upstream_and_values_come_back(cluster, model, api, stream):
    route, key = guarded(cluster, model, action="pseudonymize")
    assert ask(api, cluster.nodes[1], key, route, PERSONAL, stream).text == PERSONAL
    assert b"([EMAIL_" in model.received[-1].body and b"zoe@" not in model.received[-1].body


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("api", APIS)
def test_a_block_is_an_error_that_the_sdk_raises(cluster, model, api, stream):
    route, key = guarded(cluster, model, action="block")
    with pytest.raises(SDK_ERRORS, match="blocked the request: found CARD") as raised:
        ask(api, cluster.nodes[0], key, route, CARD, stream)
    assert model.received == [] and "4111" not in str(raised.value)
    model.reply = lambda _: f"Your card is {CARD}, thanks."
    # OpenAI's SDK reports a failed Responses stream only as one that did not complete.
    with pytest.raises(SDK_ERRORS, match="blocked the response|response.completed"):
        ask(api, cluster.nodes[0], key, route, "Which card?", stream)


def test_a_message_that_was_clean_is_screened_again_by_a_changed_guardrail(cluster, model):
    name = create(cluster.admin, "/guardrails", kind="words", words=["zebra"], action="mask")
    route, key = route_to(cluster.admin, model.url, guardrails=[name]), cluster.admin.key()
    text = "Tell me about the okapi. " * 9
    assert [content(chat(cluster.nodes[0], key, route, text)) for _ in range(2)] == [text] * 2
    cluster.admin.made_known(
        cluster.admin.call("PUT", f"/guardrails/{name}", {"kind": "words", "words": ["okapi"], "action": "mask"})
    )
    content(chat(cluster.nodes[0], key, route, text))
    assert b"okapi" not in model.received[-1].body


def test_a_blocked_stream_has_no_part_of_the_finding_and_the_record_shows_the_block(cluster, model):
    route, key = guarded(cluster, model, action="block", route={"cache": {"ttl_ms": 60_000}})
    model.reply = lambda _: f"Your card is {CARD}, thanks."
    for _ in range(2):
        response = chat(cluster.nodes[0], key, route, stream=True)
        events = [json.loads(line[6:]) for line in response.text.splitlines() if line.startswith("data: {")]
        text = "".join(choice["delta"].get("content") or "" for it in events for choice in it.get("choices", []))
        assert "Your card is ".startswith(text)
        assert (events[-1]["error"]["code"], cache_status(response)) == ("guardrail_blocked", "miss")
    record = record_of(cluster.admin, response.headers)
    assert record["error"] == "guardrail_blocked" and record["total_tokens"] > 0
    assert [(it["stage"], it["result"], it["found"]) for it in record["guardrails"]] == [("output", "blocked", "CARD")]


@pytest.mark.parametrize("stream", [False, True])
def test_tool_arguments_and_results_are_masked_and_stay_json(cluster, model, stream):
    route, key = guarded(cluster, model, action="mask")
    model.reply = lambda _: {"to": "zoë.k@example.com", "note": f'"{CARD}"\n'}
    call = {"id": "call_0", "type": "function", "function": {"name": "find", "arguments": json.dumps({"card": CARD})}}
    messages = [
        {"role": "user", "content": "Send it"},
        {"role": "assistant", "tool_calls": [call]},
        {"role": "tool", "tool_call_id": "call_0", "content": "zoe@example.com"},
    ]
    answer = cluster.nodes[0].sdk(key).chat.completions.create(model=route, messages=messages, stream=stream)
    parts = [choice.delta for chunk in answer for choice in chunk.choices] if stream else [answer.choices[0].message]
    arguments = "".join(it.function.arguments for part in parts for it in part.tool_calls or [])
    assert json.loads(arguments) == {"to": "[EMAIL]", "note": '"[CARD]"\n'}
    _, sent_call, sent_result = model.sent()["messages"]
    assert json.loads(sent_call["tool_calls"][0]["function"]["arguments"]) == {"card": "[CARD]"}
    assert sent_result["content"] == "[EMAIL]"


def test_guardrails_of_all_owners_apply_and_a_client_can_only_add(cluster, model):
    admin, node = cluster.admin, cluster.nodes[2]
    words = ["org", "team", "key", "route", "header", "field"]
    fields = {"kind": "words", "action": "mask", "applies_to": "input"}
    of = {word: [create(admin, "/guardrails", words=[word], label=word, **fields)] for word in words}
    organisation = create(admin, "/organisations", guardrails=of["org"])
    user = create(admin, "/users", team=create(admin, "/teams", organisation=organisation, guardrails=of["team"]))
    key = admin.key(owner={"user": user}, guardrails=of["key"])
    route, text = route_to(admin, model.url, guardrails=of["route"]), " ".join(words)
    assert content(chat(node, key, route, text, guardrails=[])) == "[ORG] [TEAM] [KEY] [ROUTE] header field"
    added = chat(node, key, route, text, {"x-quorate-guardrails": of["header"][0]}, guardrails=of["field"])
    assert content(added) == "[ORG] [TEAM] [KEY] [ROUTE] [HEADER] [FIELD]"
    assert "guardrails" not in model.sent()
    assert error_of(chat(node, key, route, guardrails=["nope"])) == (400, "guardrail_not_found")
    done(cluster, "key", "set", key["id"], "--label", "renamed")
    assert shown(cluster, "key", "show", key["id"])["guardrails"] == of["key"]
    assert quorate(cluster, "guardrail", "delete", of["key"][0]).returncode == 7


def test_observe_changes_nothing_and_is_recorded(cluster, model):
    route, key = guarded(cluster, model, action="observe", kind="secrets")
    text = "my key is AKIA" + "IOSFODNN7EXAMPLE"
    response = chat(cluster.nodes[0], key, route, text)
    assert content(response) == text
    results = record_of(cluster.admin, response.headers)["guardrails"]
    assert [(it["stage"], it["result"]) for it in results] == [("input", "observed"), ("output", "observed")]


def test_the_cache_and_recorded_bodies_never_have_the_values(cluster, model):
    route, key = guarded(cluster, model, {"cache": {"ttl_ms": 60_000}, "record_bodies": True}, action="pseudonymize")
    texts = [f"Write to {name}@example.com" for name in ("ann", "bob", "ann")]
    first, *later = (chat(cluster.nodes[0], key, route, text) for text in texts)
    assert [(cache_status(it), content(it)) for it in later] == [("miss", texts[1]), ("hit", texts[2])]
    bodies = record_of(cluster.admin, first.headers, "?bodies=true")["bodies"]
    assert "[EMAIL_" in bodies["request"] and "ann@" not in json.dumps(bodies)


def test_recorded_responses_are_masked_and_a_changed_guardrail_misses(cluster, model):
    route, key = guarded(cluster, model, {"cache": {"ttl_ms": 60_000}, "record_bodies": True}, action="observe")
    model.reply = lambda _: PERSONAL
    assert content(chat(cluster.nodes[0], key, route)) == PERSONAL
    done(cluster, "guardrail", "set", cluster.admin.get(f"/routes/{route}")["guardrails"][0], "--action", "mask")
    cluster.admin.made_known(None)
    response = chat(cluster.nodes[0], key, route)
    assert (cache_status(response), content(response)) == ("miss", MASKED)
    recorded = record_of(cluster.admin, response.headers, "?bodies=true")["bodies"]["response"]
    assert "[CARD]" in recorded and CARD not in recorded


def test_endpoints_that_cannot_be_screened_refuse_the_key(cluster, model):
    admin, node, route = cluster.admin, cluster.nodes[0], route_to(cluster.admin, model.url)
    key = admin.key(guardrails=[create(admin, "/guardrails", kind="pii", action="mask")], passthrough=[route])
    headers, url = {"authorization": f"Bearer {key['secret']}"}, node.client_url
    upload = {"files": {"file": ("a.jsonl", b"{}")}, "headers": headers}
    responses = [
        HTTP.post(f"{url}/v1/audio/transcriptions", data={"model": route}, **upload),
        HTTP.post(f"{url}/v1/files", data={"purpose": "user_data", "model": route}, **upload),
        post(node, key, f"/passthrough/{route}/chat/completions", {"model": route}),
        post(node, key, "/v1/embeddings", {"model": route, "input": [1, 2, 3]}),
        chat(node, key, route, logprobs=True),
    ]
    assert [error_of(response) for response in responses] == [(403, "guardrail_unsupported")] * len(responses)
    assert model.received == []


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        (["--kind", "patterns", "--pattern", "ok", "--pattern", "ab(c"], "patterns[1]"),
        (["--kind", "patterns", "--pattern", r"(a)\1"], "patterns[0]"),
        (["--kind", "patterns", "--pattern", "a" * 2_000], "1024 bytes"),
        (["--kind", "pii", "--entity", "card,passport"], "entities[1]"),
        (["--kind", "words"], "needs `words`"),
        (["--kind", "webhook", "--provider", "nowhere"], "provider nowhere"),
    ],
)
def test_an_invalid_guardrail_is_refused_when_it_is_written(cluster, flags, message):
    ended = quorate(cluster, "guardrail", "create", "invalid", "--action", "block", *flags)
    assert ended.returncode != 0 and message in ended.stderr, ended.stderr


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_word_list_is_read_as_editors_save_it(cluster, tmp_path, encoding):
    (file := tmp_path / "words.txt").write_bytes("Projekt Müller \r\n\r\nfalcon".encode(encoding))
    flags = ["--kind", "words", "--action", "block", "--words-file", file]
    assert shown(cluster, "guardrail", "create", unique("words"), *flags)["words"] == ["Projekt Müller", "falcon"]


@pytest.mark.parametrize("stream", [False, True])
def test_instructions_that_a_response_repeats_are_not_its_output(cluster, model, stream):
    route, key = guarded(cluster, model, kind="words", words=["Acme"], action="block", applies_to="output")
    body = {"instructions": "Never mention Acme."}
    assert ask("responses", cluster.nodes[0], key, route, "Hi", stream, body).text == "Hi"


@pytest.mark.parametrize("stream", [False, True])
def test_json_replies_stay_json_when_values_are_masked_or_restored(cluster, model, stream):
    route, key = guarded(cluster, model, action="mask", applies_to="output")
    model.reply = lambda _: json.dumps({"card": 4111111111111111, "to": "josé@example.com"})
    assert json.loads(ask("chat", cluster.nodes[0], key, route, "Hi", stream).text) == {
        "card": "[CARD]",
        "to": "[EMAIL]",
    }
    route, key = guarded(cluster, model, kind="patterns", patterns=[r"CORP\\\w+"], action="pseudonymize")
    model.reply = lambda text: json.dumps({"user": text})
    assert json.loads(ask("chat", cluster.nodes[0], key, route, r"CORP\ann", stream).text) == {"user": r"CORP\ann"}


def test_a_blocked_response_shows_its_cost(cluster, model):
    route, key = guarded(cluster, model, action="block", applies_to="output")
    passed, blocked = (chat(cluster.nodes[0], key, route, text) for text in ("Hello", CARD))
    assert error_of(blocked) == (400, "guardrail_blocked")
    assert blocked.headers["x-quorate-cost-usd"] == passed.headers["x-quorate-cost-usd"]


def test_a_batch_is_refused_if_its_route_got_a_guardrail_after_the_upload(cluster):
    admin, node, name = cluster.admin, cluster.nodes[0], unique("batch")
    admin.provider(name, cluster.provider.url, vendor="openai", credential="test")
    admin.model(name, name)
    admin.route(name, name)
    key, endpoint = admin.key(), "/v1/chat/completions"
    body = {"model": name, "messages": [{"role": "user", "content": CARD}], "max_tokens": 10}
    line = json.dumps({"custom_id": "a", "method": "POST", "url": endpoint, "body": body}).encode()
    file = node.sdk(key).files.create(file=line, purpose="batch", extra_headers={"x-quorate-provider": name})
    guardrail = create(admin, "/guardrails", kind="pii", action="mask")
    admin.made_known(done(cluster, "route", "set", name, "--guardrail", guardrail))
    batch = {"input_file_id": file.id, "endpoint": endpoint, "completion_window": "24h"}
    refused = post(node, key, "/v1/batches", batch)
    assert refused.status_code == 400 and "upload it again" in refused.text


def test_a_routes_guardrail_covers_the_uploads_for_it(cluster):
    admin, name, plain, elsewhere = (
        cluster.admin,
        unique("files"),
        unique("plain"),
        route_to(cluster.admin, cluster.provider.url),
    )
    admin.provider(name, cluster.provider.url, vendor="openai", credential="test")
    admin.model(name, name)
    admin.route(name, name, guardrails=[create(admin, "/guardrails", kind="pii", action="mask")])
    admin.route(plain, name)
    headers = {"authorization": f"Bearer {admin.key()['secret']}", "x-quorate-provider": name}
    form = {"data": {"purpose": "user_data"}, "files": {"file": ("a.txt", CARD.encode())}, "headers": headers}
    *refused, accepted = (
        HTTP.post(f"{cluster.nodes[0].client_url}/v1/files", params={"model": route}, **form)
        for route in ("", name, elsewhere, "unknown", plain)
    )
    assert ({error_of(it) for it in refused}, accepted.status_code) == ({(403, "guardrail_unsupported")}, 200)
