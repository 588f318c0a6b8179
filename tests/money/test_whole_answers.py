"""A small budget buys whole answers, and a refusal says what is true (docs/bounds.md#fair-shares)."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from listed_models import listed_model

from support.wait import eventually

pytestmark = pytest.mark.one_node

# Its output costs $10 a million tokens.
GPT = "openai/gpt-6.1-sol"


class Author:
    """Needs `length` tokens for an answer, and sends it once `may_respond` is set."""

    def __init__(self, length):
        self.length, self.limits, self.may_respond = length, [], threading.Event()
        self.may_respond.set()

    def __call__(self, request):
        if request.path.endswith("input_tokens"):
            return 404, {}
        self.limits.append(limit := request.json()["max_output_tokens"])
        self.may_respond.wait(60)
        cut = {"status": "incomplete", "incomplete_details": {"reason": "max_output_tokens"}}
        usage = {"input_tokens": 0, "output_tokens": min(limit, self.length)}
        response = {"id": "resp_1", "output": [], "usage": usage, **(cut if limit < self.length else {"status": "completed"})}
        events = [{"type": f"response.{response['status']}", "response": response}]
        return 200, events if request.json().get("stream") else response


def ask(model, limit, headers=None, **fields):
    return model.post("responses", headers, **{"input": "Write.", "max_output_tokens": limit, **fields})


def at_once(model, author, count, limit, headers=None):
    """No request ends before all are sent on or refused."""
    author.may_respond.clear()
    with ThreadPoolExecutor(count) as pool:
        running = [pool.submit(ask, model, limit, headers) for _ in range(count)]
        eventually(lambda: len(author.limits) + sum(it.done() for it in running) == count, 50, "every decision")
        author.may_respond.set()
    return [it.result() for it in running]


def test_requests_that_do_not_fit_are_told_to_retry_and_none_is_cut(cluster):
    with listed_model(cluster, GPT, author := Author(12_000), usd="1") as model:
        refused = [it for it in at_once(model, author, 16, 13_000) if it.is_error]
    assert author.limits == [13_000] * 7
    assert [it.headers["x-should-retry"] for it in refused] == ["true"] * 9
    assert any("other requests hold too much of the remaining $1" in it.text for it in refused)


def test_a_client_that_names_its_minimum_gets_a_shorter_limit_instead(cluster):
    with listed_model(cluster, GPT, author := Author(10), usd="0.2") as model:
        responses = at_once(model, author, 2, 13_000, {"x-quorate-min-tokens": "1000"})
    assert [it.status_code for it in responses] == [200, 200]
    assert 1_000 <= min(author.limits) < 7_000


def test_a_lone_agent_keeps_its_limit_and_seven_more_run_beside_it(cluster):
    with listed_model(cluster, GPT, author := Author(10), usd="5") as model:
        responses = at_once(model, author, 8, 128_000)
    assert [it.status_code for it in responses] == [200] * 8
    assert author.limits.count(128_000) == 1 and min(author.limits) >= 16_384


@pytest.mark.parametrize("stream", [False, True])
def test_a_cut_answer_is_recorded_and_the_keys_next_one_gets_more(cluster, stream):
    with listed_model(cluster, GPT, author := Author(30_000), usd="1") as model:
        assert [ask(model, 128_000, stream=stream).status_code for _ in range(2)] == [200, 200]
    assert 16_384 <= author.limits[0] < author.length < author.limits[1]
    path = f"/requests?key={model.key['id']}"
    eventually(lambda: len(cluster.admin.items(path)) == 2, what="both records")
    (cut,) = [it for it in cluster.admin.items(path) if it["error"]]
    assert cut["error"] == "cut_by_budget" and f"cut at {author.limits[0]} tokens" in cut["failure"]["summary"]


def test_the_last_of_a_budget_is_still_usable(cluster):
    with listed_model(cluster, GPT, author := Author(1_000), usd="0.1") as model:
        statuses = [ask(model, 16_000).status_code for _ in range(11)]
    assert statuses == [200] * 10 + [429] and min(author.limits[:9]) >= 1_000


@pytest.mark.parametrize(
    ("fields", "headers", "part", "advice"),
    [
        ({}, {"x-quorate-min-tokens": "100000"}, "$1 for the shortest output", "accept fewer output tokens"),
        ({"input": "1 " * 110_000}, None, "for the prompt", "shorten the prompt"),
        ({"input": [{"type": "unheard_of"}]}, None, "files or stored context", "bounds.mode"),
        ({"tools": [{"type": "mcp", "server_label": "a"}]}, None, "hosted tools", "bounds.mode"),
    ],
)
def test_a_refusal_names_what_is_left_the_largest_part_and_what_to_change(cluster, fields, headers, part, advice):
    with listed_model(cluster, GPT, Author(100_000), usd="1.5") as model:
        assert ask(model, 100_000, {"x-quorate-min-tokens": "100000"}).status_code == 200
        model.assert_used("1")
        error = ask(model, 100_000, headers, **fields).json()["error"]
    assert part in error["message"] and advice in error["message"] and "is spent" not in error["message"]
    assert error["code"] == "request_exceeds_budget" or "more than is left ($0.50)" in error["message"]
