"""What providers can take, and what they ask for: held by all nodes together, by the providers' own counts."""

import itertools
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import httpx
import openai
import pytest

from support.canned import Canned, whole
from support.metrics import metric
from support.wait import eventually

MESSAGES = [{"role": "user", "content": "hello"}]
NUMBERS = itertools.count()
# A client of its own takes each request so long to make that they would not be sent at once.
HTTP = httpx.Client(timeout=60)


@pytest.fixture(scope="module")
def key(cluster):
    return cluster.admin.key()


@pytest.fixture
def pair(cluster, providers):
    """Two providers of this test, with a route over both; its name, and theirs with `-0` and `-1`."""
    both, name = (providers(), providers()), f"capacity-{next(NUMBERS)}"
    for number, provider in enumerate(both):
        cluster.admin.provider(f"{name}-{number}", provider.url)
        cluster.admin.model(f"{name}-{number}", f"{name}-{number}")
        cluster.admin.route(f"{name}-{number}", f"{name}-{number}")
    cluster.admin.route(name, f"{name}-0", f"{name}-1")
    return name, *both


def limit(cluster, subject, unit, limit, **kind):
    """A budget that every node knows of."""
    cluster.admin.call("POST", "/budgets", {"subject": subject, "unit": unit, "limit": limit, **kind})
    for node in cluster.nodes:
        node.admin.get("/budgets")


def ask(node, key, model, **fields):
    body = {"model": model, "messages": MESSAGES, **fields}
    headers = {"authorization": f"Bearer {key['secret']}"}
    return HTTP.post(f"{node.client_url}/v1/chat/completions", json=body, headers=headers)


def ask_all(cluster, key, model, count):
    """So many requests at once, spread over the nodes."""
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(lambda number: ask(cluster.nodes[number % 3], key, model), range(count)))


def test_no_provider_has_more_requests_at_once_than_it_takes_and_the_others_go_elsewhere(cluster, key, pair):
    name, first, second = pair
    limit(cluster, f"provider:{name}-0", "permits", 4)
    first.behave(latency_ms=300)
    answers = ask_all(cluster, key, name, 40)
    assert {answer.status_code for answer in answers} == {200}
    counts = first.stats(), second.stats()
    assert 1 <= counts[0]["peak"] <= 4, counts
    assert counts[0]["requests"] + counts[1]["requests"] == 40 and counts[1]["requests"] >= 20, counts


def test_at_the_last_target_requests_stand_in_line(cluster, key, pair):
    name, first, _ = pair
    limit(cluster, f"provider:{name}-0", "permits", 4)
    first.behave(latency_ms=50)
    answers = ask_all(cluster, key, f"{name}-0", 12)
    assert {answer.status_code for answer in answers} == {200}
    assert first.stats()["peak"] <= 4


def test_every_request_counts_that_a_provider_is_sent_also_if_it_refuses(cluster, key, pair):
    name, first, second = pair
    limit(cluster, f"model:{name}-0", "requests", 9)
    first.behave(error_rate=1, error_status=400)
    refused = ask_all(cluster, key, f"{name}-0", 6)
    assert {answer.status_code for answer in refused} == {400}
    first.behave(error_rate=0)
    assert {answer.status_code for answer in ask_all(cluster, key, name, 12)} == {200}
    assert (first.stats()["requests"], second.stats()["requests"]) == (9, 9)
    refused = ask(cluster.nodes[0], key, f"{name}-0")
    assert (refused.status_code, refused.json()["error"]["code"]) == (503, "providers_cooling_down")


@pytest.fixture
def accounts(cluster, providers):
    """A provider with the credentials `a`, `b` and `c`, and the route to it of the same name."""
    name, provider = f"accounts-{next(NUMBERS)}", providers()
    cluster.admin.provider(name, provider.url, credential=["a", "b", "c"])
    cluster.admin.model(name, name)
    cluster.admin.route(name, name)
    return name, provider


def test_each_credential_is_used_up_to_its_own_budget_and_no_further(cluster, key, accounts):
    name, provider = accounts
    for number, requests in enumerate([1, 3, 14], 1):
        limit(cluster, f"credential:{name}/{number}", "requests", requests)
    answers = ask_all(cluster, key, name, 12) + [ask(cluster.nodes[number % 3], key, name) for number in range(8)]
    assert Counter(answer.status_code for answer in answers) == {200: 18, 503: 2}
    assert Counter(entry["key"] for entry in provider.entries()) == {"a": 1, "b": 3, "c": 14}


def test_requests_stand_in_line_for_the_credential_that_is_free_soonest(cluster, key, accounts):
    name, provider = accounts
    for number in (1, 3):
        # No request fits, however long it waits.
        limit(cluster, f"credential:{name}/{number}", "tokens", 1)
    limit(cluster, f"credential:{name}/2", "permits", 2)
    provider.behave(latency_ms=50)
    assert {answer.status_code for answer in ask_all(cluster, key, name, 6)} == {200}
    assert {entry["key"] for entry in provider.entries()} == {"b"} and provider.stats()["peak"] <= 2


def test_a_credential_that_failed_is_not_asked_again_because_the_others_are_spent(cluster, key, accounts):
    name, provider = accounts
    cluster.admin.route(f"{name}-or-other", name, cluster.serve(f"{name}-other"))
    for number in (2, 3):
        limit(cluster, f"credential:{name}/{number}", "tokens", 1)
    provider.behave(accepts_key="b", other_keys_status=403)
    assert ask(cluster.nodes[0], key, f"{name}-or-other").status_code == 200
    assert provider.stats()["requests"] == 1


def test_a_credential_that_is_not_there_has_no_budget(cluster, accounts):
    with pytest.raises(AssertionError, match=f"credential:{accounts[0]}/4"):
        limit(cluster, f"credential:{accounts[0]}/4", "requests", 1)


@pytest.mark.parametrize("subjects", [["provider:{}"], ["model:{}"], ["credential:{}/1", "credential:{}/2", "credential:{}/3"]])
def test_what_has_no_bound_does_not_pass_what_may_be_spent_at_a_provider(cluster, key, accounts, subjects):
    name, provider = accounts
    for subject in subjects:
        limit(cluster, subject.format(name), "usd", "5")
    with pytest.raises(openai.APIStatusError) as refused:
        cluster.nodes[0].sdk(key).images.generate(model=name, prompt="a cat")
    assert refused.value.code == "unbounded_cost" and provider.stats()["requests"] == 0


def test_the_budget_of_another_model_refuses_no_picture(cluster, key, accounts):
    name, _ = accounts
    cluster.admin.model(f"{name}-chat", name)
    limit(cluster, f"model:{name}-chat", "usd", "5")
    limit(cluster, f"provider:{name}", "requests", 600, bucket="minute")
    assert cluster.nodes[0].sdk(key).images.edit(model=name, image=("a.png", b"PNG"), prompt="a hat").data


def test_a_pause_that_one_node_is_asked_for_is_kept_by_all(cluster, key, pair):
    name, first, second = pair
    heard = [metric(node, "quorate_notices_heard_total") for node in cluster.nodes]
    first.behave(error_rate=1, error_status=429, retry_after_s=60)
    assert ask(cluster.nodes[0], key, name).status_code == 200
    for node, before in list(zip(cluster.nodes, heard))[1:]:
        eventually(lambda node=node, before=before: metric(node, "quorate_notices_heard_total") > before, 10, "the notice")
    for node in cluster.nodes:
        assert ask(node, key, name).status_code == 200
    assert (first.stats()["requests"], second.stats()["requests"]) == (1, 4)


def test_an_answer_says_how_it_came_about(cluster, pair):
    name, first, _ = pair
    key = cluster.admin.key()
    cluster.admin.call("POST", "/budgets", {"subject": f"key:{key['id']}", "unit": "tokens", "limit": 100_000})
    for node in cluster.nodes:
        node.admin.get("/budgets")
    first.behave(error_rate=1, error_status=500)
    headers = ask(cluster.nodes[0], key, name, max_tokens=10).headers
    assert headers["x-quorate-provider"] == headers["x-quorate-model"] == f"{name}-1"
    assert headers["x-quorate-attempts"] == "2"
    assert float(headers["x-quorate-cost-usd"]) > 0
    assert 0 < int(headers["x-quorate-overhead-us"])
    assert 0 < int(headers["x-quorate-remaining-tokens"]) < 100_000
    stream = ask(cluster.nodes[0], key, name, max_tokens=10, stream=True).headers
    assert stream["x-quorate-attempts"] == "2" and "x-quorate-cost-usd" not in stream


def test_an_answer_says_what_the_providers_cache_did(cluster, key):
    canned = Canned()
    try:
        cluster.admin.serve("cached", canned.url)
        for status, details in {"miss": {}, "write": {"cache_write_tokens": 4}, "hit": {"cached_tokens": 4, "cache_write_tokens": 1}}.items():
            usage = {"prompt_tokens": 5, "completion_tokens": 1, "prompt_tokens_details": details}
            canned.answer("cached-0", whole(200, {"choices": [], "usage": usage}))
            assert ask(cluster.nodes[0], key, "cached").headers["x-quorate-prompt-cache"] == status
    finally:
        canned.stop()


def test_what_a_provider_has_no_word_for_takes_neither_its_capacity_nor_an_attempt(cluster, key, providers):
    provider, models = providers(), [f"wordless-{number}" for number in range(4)]
    cluster.admin.provider("wordless", provider.url, dialect="anthropic")
    for model in models:
        cluster.admin.model(model, "wordless")
    cluster.admin.route("wordless", *models, cluster.serve("fifth"))
    limit(cluster, "provider:wordless", "requests", 1)
    told = lambda answer: (answer.headers["x-quorate-model"], answer.headers["x-quorate-attempts"])  # noqa: E731
    assert told(ask(cluster.nodes[0], key, "wordless", n=2)) == ("fifth-0", "1")
    assert told(ask(cluster.nodes[0], key, "wordless")) == ("wordless-0", "1")


@pytest.mark.parametrize(
    "subject, unit, kind",
    [
        ("provider:{}", "requests", {}),
        ("credential:{}/1", "tokens", {}),
        ("provider:{}", "permits", {}),
        ("model:{}", "requests", {"bucket": "minute"}),
    ],
)
def test_nothing_is_passed_through_beside_a_budget_of_its_provider(cluster, accounts, subject, unit, kind):
    name, provider = accounts
    limit(cluster, subject.format(name), unit, 100, **kind)
    headers = {"authorization": f"Bearer {cluster.admin.key(passthrough=[name])['secret']}"}
    refused = HTTP.post(f"{cluster.nodes[0].client_url}/passthrough/{name}/chat/completions", json={}, headers=headers)
    assert (refused.json()["error"]["code"], provider.stats()["requests"]) == ("unbounded_cost", 0)
