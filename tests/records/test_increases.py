"""A temporary increase raises a limit, and ends by itself (docs/budgets.md)."""

from datetime import datetime, timedelta

import pytest
from lone_node import force_snapshot, lone_node, transfer_leadership, zone_at_noon
from record_queries import chat, pick, query, serve

from support.command import done, quorate, shown
from support.provider import OwnProvider
from support.wait import eventually

HOUR_MS = 3_600_000


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("increases")
    provider = OwnProvider(folder, "provider")
    try:
        with lone_node(folder) as node:
            serve(node.admin, "chat", provider.url)
            yield node
    finally:
        provider.process.kill()


def key_with_budget(admin, limit=2, unit="requests", **fields):
    """Returns a key, its budget's id and that budget's path."""
    key = admin.key(budgets=[{"unit": unit, "limit": limit, **fields}])
    budget = admin.budget_of(key)["id"]
    return key, budget, f"/budgets/{budget}"


def limit_and_increase(budget):
    return budget["limit"], budget["increase"] and budget["increase"]["amount"]


def count_admitted(url, key):
    """Sends requests until the budget is spent."""
    for count in range(20):
        if not (response := chat(url, key, "chat")).is_success:
            assert response.json()["error"]["code"] == "credit_balance_exhausted", response.text
            return count
    raise AssertionError("the budget refuses nothing")


def test_an_increase_admits_that_much_more_and_a_new_one_replaces_it(node):
    key, budget, _ = key_with_budget(node.admin)
    assert count_admitted(node.url, key) == 2

    assert limit_and_increase(shown(node, "budget", "increase", budget, "3 requests", "--for", "1h")) == (5, 3)
    assert count_admitted(node.url, key) == 3

    assert limit_and_increase(shown(node, "budget", "increase", budget, "4 requests", "--for", "1h")) == (6, 4)
    assert count_admitted(node.url, key) == 1


def test_ending_an_increase_recalls_its_grants_and_both_steps_are_audited(node):
    key, budget, path = key_with_budget(node.admin)
    increased = shown(node, "budget", "increase", budget, "1000 requests", "--for", "3d", "-m", "launch")
    for _ in range(3):
        chat(node.url, key, "chat").raise_for_status()

    assert limit_and_increase(shown(node, "budget", "increase", budget, "--end")) == (2, None)

    eventually(lambda: pick(node.admin.get(path), "used", "granted") == (3, 0), what="the return of the grant")
    assert count_admitted(node.url, key) == 0
    ended, added, _ = query(node.admin, "/audit", object=f"budget key:{key['id']}")["items"]
    until = increased["increase"]["until"]
    assert pick(added, "action", "reason", "after") == (
        "increase",
        "launch",
        {"amount": "1000 requests", "until": until},
    )
    assert round((datetime.fromisoformat(until) - datetime.fromisoformat(added["at"])) / timedelta(hours=1)) == 72
    assert ended["action"] == "end increase"
    assert quorate(node, "budget", "increase", budget, "--end").returncode == 3


def test_an_increase_expires_by_itself(node):
    key, _, path = key_with_budget(node.admin)
    node.admin.call("PUT", f"{path}/increase", {"amount": 5, "duration_ms": HOUR_MS})

    node.admin.call("PUT", f"{path}/increase", {"amount": 5, "duration_ms": 300})

    eventually(lambda: limit_and_increase(node.admin.get(path)) == (2, None), what="the end of the increase")
    assert count_admitted(node.url, key) == 2


def test_without_a_duration_an_increase_lasts_until_the_window_ends(node):
    _, budget, _ = key_with_budget(node.admin, "500", "usd", window="day", time_zone=zone_at_noon())

    increased = shown(node, "budget", "increase", budget, "$0.000000001")

    assert limit_and_increase(increased) == ("500.000000001", "0.000000001")
    assert increased["increase"]["until"] == increased["window_end"]


def test_only_a_different_limit_ends_an_increase_and_that_limit_is_permanent(node):
    _, budget, path = key_with_budget(node.admin)
    node.admin.call("PUT", f"{path}/increase", {"amount": 3, "duration_ms": HOUR_MS})

    done(node, "budget", "set", budget, "--auto-resolve", "as-spent=24h")
    same = node.admin.http.put(path, json={"limit": 5})
    assert same.status_code == 400 and "end the increase" in same.text, same.text
    assert limit_and_increase(node.admin.get(path)) == (5, 3)

    done(node, "budget", "set", budget, "4 requests")
    assert limit_and_increase(node.admin.get(path)) == (4, None)
    node.admin.call("PUT", f"{path}/increase", {"amount": 1, "duration_ms": HOUR_MS})
    node.admin.call("DELETE", f"{path}/increase")
    assert limit_and_increase(node.admin.get(path)) == (4, None)


def test_bad_input_is_explained_and_changes_nothing(node):
    _, budget, path = key_with_budget(node.admin)
    before = query(node.admin, "/audit", limit=1)

    for said, body in [
        *(("amount", {"amount": amount, "duration_ms": 1}) for amount in (0, "1.5", "many", 2**62 - 1)),
        *(("whole number", {"amount": amount, "duration_ms": 1}) for amount in (-1, None)),
        *(("duration_ms", {"amount": 1, "duration_ms": ms}) for ms in (None, 0, 367 * 24 * HOUR_MS)),
        ("3 months", {"amount": 1, "duration_ms": "3 months"}),
        ("until", {"amount": 1, "until": "tomorrow"}),
    ]:
        response = node.admin.http.put(f"{path}/increase", json=body)
        assert response.status_code == 400 and said in response.json()["error"]["message"], (body, response.text)
    for words in (["$1", "--for", "1h"], ["1 requests", "--end"], ["1 requests", "--for", "soon"], []):
        assert quorate(node, "budget", "increase", budget, *words).returncode == 2, words
    assert "--for" in quorate(node, "budget", "increase", budget, "1 requests").stderr
    assert quorate(node, "budget", "increase", 999_999, "1 requests", "--for", "1h").returncode == 3

    assert limit_and_increase(node.admin.get(path)) == (2, None) and query(node.admin, "/audit", limit=1) == before


def test_an_end_user_template_cannot_be_increased(node):
    node.admin.call("POST", "/organisations", {"name": "acme"})
    template = shown(node, "budget", "create", "end-user:acme/*", "$1/day")

    response = node.admin.http.put(f"/budgets/{template['id']}/increase", json={"amount": "1"})

    assert response.status_code == 400 and "template" in response.text


@pytest.mark.campaign
def test_an_increase_survives_a_restart_from_a_snapshot(node):
    key, _, path = key_with_budget(node.admin)
    increase = node.admin.call("PUT", f"{path}/increase", {"amount": 3, "duration_ms": HOUR_MS})["increase"]
    force_snapshot(node.admin)

    node.restart()

    assert node.admin.get(path)["increase"] == increase and count_admitted(node.url, key) == 5
    node.admin.call("DELETE", f"{path}/increase")
    assert limit_and_increase(node.admin.get(path)) == (2, None)


@pytest.mark.campaign
def test_an_increase_outlives_its_leader_and_a_later_leader_ends_it(trio):
    first = trio.leader()
    admin = trio.admin_of(first)
    (key, _, lasting), (_, _, brief) = key_with_budget(admin), key_with_budget(admin)
    admin.call("PUT", f"{lasting}/increase", {"amount": 3, "duration_ms": HOUR_MS})
    transfer_leadership(trio)
    second = trio.leader()
    trio.admin_of(second).call("PUT", f"{brief}/increase", {"amount": 3, "duration_ms": 3_000})

    trio.kill(second)

    assert count_admitted(f"http://{trio.leader().client}", key) == 5
    trio.start(second)
    for admin in map(trio.admin_of, trio.files):
        eventually(lambda admin=admin: limit_and_increase(admin.get(brief)) == (2, None), what="the increase's end")
        assert limit_and_increase(admin.get(lasting)) == (5, 3)
