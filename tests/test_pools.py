"""A provider with several credentials: requests are spread over them, and one that is refused or busy is put aside by all nodes."""

import json
import time

import httpx
import pytest

from support.canned import Canned, whole
from support.metrics import metric
from support.wait import eventually

# How long a credential is put aside at first that is refused.
PAUSE_S = 10
HTTP = httpx.Client(timeout=30)
A, B, C = "sk-of-the-first-account", "sk-of-the-second-account", "sk-of-the-third-account"


@pytest.fixture(scope="module")
def key(cluster):
    return cluster.admin.key()


@pytest.fixture
def pool(cluster, providers, request):
    """A provider of this test with two credentials, and the route to it of the same name."""
    name, provider = request.node.name.removeprefix("test_")[-60:].replace("[", "-").replace("]", ""), providers()
    cluster.admin.provider(name, provider.url, vendor="openai", credential=[A, B])
    cluster.admin.model(name, name)
    cluster.admin.route(name, name)
    return name, provider


def ask(node, key, model, path="chat/completions", **body):
    body = body or {"messages": [{"role": "user", "content": "hello"}]}
    headers = {"authorization": f"Bearer {key['secret']}"}
    return HTTP.post(f"{node.client_url}/v1/{path}", json={"model": model, **body}, headers=headers)


def served_by(provider):
    return {entry["key"] for entry in provider.entries()}


def refused(provider):
    """How many requests came to nothing there."""
    return provider.stats()["requests"] - len(provider.entries())


def is_aside(node, name, credential):
    return metric(node, f'quorate_credentials_aside{{provider="{name}",credential="{credential}"}}') == 1


def ask_until_aside(node, key, name):
    """Asks until the first credential was drawn. No client learns what came of it."""

    def found():
        assert ask(node, key, name).status_code == 200
        return is_aside(node, name, "1 of 2")

    eventually(found, what="a request by the first credential")


@pytest.mark.parametrize("status", [401, 429])
def test_a_key_that_is_not_taken_is_put_aside_by_all_nodes(cluster, key, pool, status):
    name, provider = pool
    for node in cluster.nodes:
        eventually(lambda node=node: ask(node, key, name).status_code == 200 and served_by(provider) == {A, B}, what="both keys")
    heard = [metric(node, "quorate_notices_heard_total") for node in cluster.nodes[1:]]
    provider.behave(accepts_key=B, other_keys_status=status, retry_after_s=PAUSE_S if status == 429 else None)
    began = time.monotonic()
    ask_until_aside(cluster.nodes[0], key, name)
    for node, before in zip(cluster.nodes[1:], heard):
        eventually(lambda node=node, before=before: metric(node, "quorate_notices_heard_total") > before, what="the notice")
        assert is_aside(node, name, "1 of 2") and not is_aside(node, name, "2 of 2")
    for node in cluster.nodes:
        assert [ask(node, key, name).status_code for _ in range(5)] == [200] * 5
    pauses = int((time.monotonic() - began) / PAUSE_S)
    assert refused(provider) <= 1 + pauses * len(cluster.nodes), "one request has found out for all, as long as the pause lasts"


def test_when_no_key_is_taken_it_is_not_the_callers_fault_and_a_new_one_is_used_at_once(cluster, key, pool):
    name, provider = pool
    provider.behave(accepts_key=C)
    for node in cluster.nodes:
        answer = ask(node, key, name)
        assert (answer.status_code, answer.json()["error"]["code"]) == (502, "upstream_credentials_exhausted")
    path = f"/providers/{name}"
    spec = {part: value for part, value in cluster.admin.get(path).items() if part not in ("revision", "created_at", "updated_at")}
    assert spec["credential"] == ["***1", "***2"]
    cluster.admin.call("PUT", path, {**spec, "credential": ["***2", C]})
    for node in cluster.nodes:
        eventually(lambda node=node: ask(node, key, name).status_code == 200, what="the new key on all nodes")
    assert served_by(provider) == {C}


def test_what_a_provider_keeps_is_in_the_account_of_the_first_key(cluster, key, pool):
    name, provider = pool
    answers = [ask(node, key, name, "responses", input="hello") for node in cluster.nodes * 3]
    assert [answer.status_code for answer in answers] == [200] * 9 and served_by(provider) == {A}
    headers = {"authorization": f"Bearer {key['secret']}"}
    for node, answer in zip(cluster.nodes, answers):
        assert HTTP.get(f"{node.client_url}/v1/responses/{answer.json()['id']}", headers=headers).status_code == 200
        assert provider.last_headers()["authorization"] == f"Bearer {A}"


def test_the_log_says_which_key_it_was_and_nothing_says_the_key(cluster, key, pool):
    name, provider = pool
    provider.behave(accepts_key=B)
    ask_until_aside(cluster.nodes[1], key, name)
    log = "".join(path.read_text() for path in cluster.folder.glob("data/node-*/log.jsonl"))
    lines = [json.loads(line) for line in log.splitlines() if "credential is cooling down" in line and name in line]
    assert [line["credential"] for line in lines] == ["1 of 2"]
    told = log + "".join(HTTP.get(f"{node.admin_url}/metrics").text for node in cluster.nodes)
    assert not any(secret in told for secret in (A, B, C))


NOT_PAID = {
    "openai": (429, {"error": {"message": "You exceeded your current quota.", "type": "insufficient_quota", "code": "insufficient_quota"}}),
    "anthropic": (400, {"type": "error", "error": {"type": "invalid_request_error", "message": "Your credit balance is too low to access the API."}}),
}


@pytest.mark.parametrize("dialect", NOT_PAID)
def test_an_account_that_is_not_paid_for_is_no_fault_of_the_client(cluster, key, dialect):
    name, provider = f"not-paid-{dialect}", Canned()
    status, refusal = NOT_PAID[dialect]
    provider.answer(name, whole(status, refusal))
    cluster.admin.provider(name, provider.url, dialect=dialect, credential=[A, B])
    cluster.admin.model(name, name)
    cluster.admin.route(name, name)
    cluster.admin.model(f"{name}-paid", "fake")
    cluster.admin.route(f"{name}-or-another", name, f"{name}-paid")
    refused = ask(cluster.nodes[0], key, name)
    assert (refused.status_code, refused.json()["error"]["code"]) == (502, "upstream_credentials_exhausted")
    assert provider.asked(name) == 2, "once by each credential"
    assert ask(cluster.nodes[0], key, f"{name}-or-another").status_code == 200
    provider.stop()
