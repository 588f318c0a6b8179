"""A reference to an earlier item of the Responses API works for its owner, on any node and at any provider."""

import itertools
import json

import httpx
import pytest

from support.command import shown
from support.scripted import ScriptedProvider
from support.wait import eventually

NUMBERS = itertools.count()


def echo(request):
    """Repeats the last message. Like some self-hosted servers, it reuses its ids."""
    body = request.json()
    message = {"role": "assistant", "content": f"Re: {body['messages'][-1]['content']}"}
    choice = {"index": 0, "finish_reason": "stop", "delta" if body.get("stream") else "message": message}
    reply = {"id": "1", "model": "m", "choices": [choice], "usage": {"prompt_tokens": 5, "completion_tokens": 5}}
    return 200, [reply] if body.get("stream") else reply


def account(name):
    """Returns a provider of the Responses API that knows only its own reasoning."""

    def respond(request):
        ids = [item["id"] for item in request.json()["input"] if item.get("type") == "reasoning"]
        if foreign := [each for each in ids if not each.startswith(f"rs_{name}")]:
            return 404, {
                "error": {"message": f"Item with id '{foreign[0]}' not found.", "type": "invalid_request_error"}
            }
        text, suffix = {"type": "output_text", "text": f"from {name}", "annotations": []}, f"{name}{next(NUMBERS)}"
        reasoning = {"type": "reasoning", "id": f"rs_{suffix}", "summary": []}
        output = [reasoning, {"type": "message", "id": f"msg_{suffix}", "role": "assistant", "content": [text]}]
        usage = {"input_tokens": 5, "output_tokens": 5}
        return 200, {"id": "resp_1", "object": "response", "status": "completed", "output": output, "usage": usage}

    return respond


@pytest.fixture
def serve(cluster):
    """Starts a provider. Its `name` is that of its model and of a route to it."""
    started = []

    def serve(script=echo, vendor=None, **route):
        started.append(provider := ScriptedProvider(script))
        provider.name = name = f"items-{next(NUMBERS)}"
        cluster.admin.provider(name, provider.url, vendor=vendor, credential="test")
        cluster.admin.model(name, name, zero_retention=True)
        cluster.admin.route(name, name, **route)
        return provider

    yield serve
    for provider in started:
        provider.stop()


def ask(node, key, model, *items, path="", headers=(), **fields):
    items = [{"role": "user", "content": item} if isinstance(item, str) else item for item in items]
    body = {"model": model, "input": items, "max_output_tokens": 50, **fields}
    headers = {"authorization": f"Bearer {key['secret']}", **dict(headers)}
    return httpx.post(f"{node.client_url}/v1/responses{path}", json=body, headers=headers, timeout=60)


def references(reply):
    assert reply.status_code == 200, reply.text
    is_stream = reply.text.startswith("event:")
    response = json.loads(reply.text.rpartition("data: ")[2])["response"] if is_stream else reply.json()
    return [{"type": "item_reference", "id": item["id"]} for item in response["output"]]


def assert_unknown(reply, cause):
    error = reply.json()["error"]
    assert (reply.status_code, error["code"], cause in error["message"]) == (404, "unknown_id", True), error


@pytest.mark.parametrize("stream", [False, True])
def test_a_reference_stands_for_its_own_item_on_every_node(cluster, serve, stream):
    model, key = serve(), cluster.admin.key(budgets=[{"unit": "usd", "limit": "0.05"}])
    first, _ = (references(ask(cluster.nodes[0], key, model.name, word, stream=stream)) for word in ("ebb", "flood"))
    for node in cluster.nodes:
        assert references(ask(node, key, model.name, "a", *first, "b"))
        assert model.received[-1].json()["messages"][1] == {"role": "assistant", "content": "Re: ebb"}


def test_only_keys_of_the_owner_can_refer_to_an_item_until_it_is_purged(cluster, serve):
    model, node = serve(account("a"), "openai"), cluster.nodes[0]
    for team in ("red", "blue"):
        cluster.admin.call("POST", "/teams", {"name": team})
    key, colleague, stranger = (cluster.admin.key(owner={"team": team}) for team in ("red", "red", "blue"))
    _, message = references(ask(node, key, model.name, "a"))
    for reference in (message, {"id": message["id"]}):
        assert_unknown(ask(node, stranger, model.name, reference, "b"), "another owner")
        assert references(ask(node, colleague, model.name, reference, "b"))
    assert [b"from a" in request.body for request in model.received] == [False, True, True]

    shown(cluster, "cache", "purge", "--team", "red")
    assert_unknown(ask(node, key, model.name, message, "b"), "expired")


def test_nothing_is_stored_against_the_wish_of_a_request_or_a_key(cluster, serve):
    model, node, key = serve(), cluster.nodes[0], cluster.admin.key()
    for caller, fields, cause in [
        (key, {"store": False}, "was not stored"),
        (cluster.admin.key(zero_retention=True), {}, "zero retention"),
    ]:
        items = references(ask(node, caller, model.name, "a", **fields))
        assert_unknown(ask(node, caller, model.name, *items, "b"), cause)


def test_nothing_is_stored_on_a_route_that_forces_store_off(cluster, serve):
    model, node, key = serve(parameters={"forced": {"store": False}}), cluster.nodes[0], cluster.admin.key()
    items = references(ask(node, key, model.name, "a"))
    assert_unknown(ask(node, key, model.name, *items, "b"), "was not stored")


@pytest.mark.campaign
def test_budgets_counts_and_the_size_limit_cover_referenced_items(cluster, serve):
    model, node = serve(), cluster.nodes[0]
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 50_000}])
    items = references(ask(node, key, model.name, "tide " * 3_000))

    assert ask(node, key, model.name, *items * 5, "b").json()["error"]["code"] == "request_exceeds_budget"
    assert ask(node, key, model.name, *items, path="/input_tokens").json()["input_tokens"] > 3_000
    assert ask(node, key, model.name, *items * 4_000).json()["error"]["code"] == "request_too_large"
    assert "4096 item references" in ask(node, key, model.name, *items * 4_097).text
    assert len(model.received) == 1


def test_an_item_is_pseudonymized_again_and_the_cache_does_not_mix_up_its_values(cluster, serve):
    cluster.admin.call("POST", "/guardrails", {"name": "names", "kind": "pii", "action": "pseudonymize"})
    model, node, key = serve(guardrails=["names"], cache={"ttl_ms": 60_000}), cluster.nodes[0], cluster.admin.key()
    ann, _, again = (ask(node, key, model.name, f"{name}@example.com") for name in ("ann", "bob", "ann"))
    assert (again.headers["x-quorate-cache"], references(again)) == ("hit", references(ann))

    assert references(ask(node, key, model.name, "bob@example.com", *references(ann), "ann@example.com"))
    sent = [message["content"] for message in model.received[-1].json()["messages"]]
    assert sent[1] == f"Re: {sent[2]}" and sent[0] != sent[2] and sent[2].startswith("[EMAIL_")


@pytest.mark.campaign
def test_a_replay_has_the_same_ids(cluster, serve):
    model, key = serve(), cluster.admin.key()
    first, replay = (ask(node, key, model.name, "a", headers={"idempotency-key": "k"}) for node in cluster.nodes[:2])
    assert (references(first), len(model.received)) == (references(replay), 1)


def test_stored_reasoning_finds_its_account_and_a_fallback_gets_the_text(cluster, serve):
    other, origin, chat = serve(account("a"), "openai"), serve(account("b"), "openai"), serve()
    node, key = cluster.nodes[0], cluster.admin.key()
    cluster.admin.route("accounts", other.name, origin.name)
    cluster.admin.route("vendors", origin.name, chat.name)
    first = ask(node, key, origin.name, "a")
    for _ in range(2):
        assert "from b" in ask(node, key, "accounts", "a", *references(first), "b").text
    assert (origin.received[-1].json()["input"][1:3], len(other.received)) == (first.json()["output"], 1)

    origin.script = lambda _: (503, {"error": {"message": "outage"}})
    assert references(ask(node, key, "vendors", "a", *references(first), "b"))
    assert b"from b" in chat.received[-1].body


@pytest.mark.campaign
def test_items_outlive_the_node_that_served_them(own_cluster):
    own_cluster.serve("chat")
    key, (survivor, _, lost) = own_cluster.admin.key(), own_cluster.nodes
    items = [item for _ in range(20) for item in references(ask(lost, key, "chat", "a"))]
    lost.kill()
    eventually(lambda: ask(survivor, key, "chat", "a", *items, "b").is_success, 30, "a turn with all items")
