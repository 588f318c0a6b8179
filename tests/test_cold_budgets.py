"""End users who send one request now and then: what it costs, and what survives a restart."""

import httpx
import pytest

from support.command import done
from support.doubt import lose_journal
from support.metrics import metric
from support.wait import eventually

USERS = 12


def ask(node, key, user):
    body = {"model": "chat", "user": user, "max_tokens": 16, "messages": [{"role": "user", "content": "hello"}]}
    return httpx.post(f"{node.client_url}/v1/chat/completions", json=body, headers={"authorization": f"Bearer {key['secret']}"}, timeout=60)


def test_quiet_end_users_need_no_journal_and_no_account_and_keep_exact_limits(own_cluster):
    admin, nodes = own_cluster.admin, own_cluster.nodes
    own_cluster.serve("chat")
    admin.call("POST", "/organisations", {"name": "acme"})
    template = admin.call("POST", "/budgets", {"subject": "end-user:acme/*", "unit": "requests", "limit": 2})
    admin.call("POST", "/budgets", {"subject": "end-user:acme/*", "unit": "usd", "limit": "1"})
    key = admin.key(owner={"organisation": "acme"})
    assert template["end_users_max"] == 2_000_000

    def total(name):
        return sum(metric(node, name) for node in nodes)

    def visit(shift):
        return {ask(nodes[(number + shift) % 3], key, f"u-{number}").status_code for number in range(USERS)}

    syncs = total("quorate_journal_sync_seconds_count")
    assert visit(0) == visit(1) == {200}
    # Ordinary grants would take four for each end user. A stalled node may fall back to one.
    assert total("quorate_journal_sync_seconds_count") - syncs < USERS
    eventually(lambda: total("quorate_wallet_accounts") < USERS, 30, "evicted accounts")
    assert visit(2) == {429}

    follower = own_cluster.followers()[0]
    follower.kill()
    follower.start_again()
    follower.wait_until_ready()
    admin.made_known(admin.call("PUT", f"/budgets/{template['id']}", {"limit": 3}))
    assert (visit(0), visit(1)) == ({200}, {429})


@pytest.mark.campaign
def test_resolving_a_template_resolves_its_copies_and_logs_no_end_user(own_cluster):
    admin, node, users = own_cluster.admin, own_cluster.nodes[2], ["private-ann", "private-bob"]
    own_cluster.serve("chat")
    admin.call("POST", "/organisations", {"name": "acme"})
    template = admin.call("POST", "/budgets", {"subject": "end-user:acme/*", "unit": "requests", "limit": 100})
    key = admin.key(owner={"organisation": "acme"})
    # A second request leaves an ordinary grant on the node.
    assert {ask(node, key, user).status_code for user in users * 2} == {200}
    lose_journal(own_cluster, node)

    def in_doubt():
        return [admin.explain(*admin.items(f"/budgets?subject=end-user:acme/{user}"))["in_doubt"] for user in users]

    eventually(lambda: all(in_doubt()), 60, "grants in doubt")
    done(own_cluster, "budget", "resolve", template["id"], "--all-as-reported", "-m", "the disk is lost")
    assert in_doubt() == [0, 0]
    logs = "".join(log.read_text() for log in own_cluster.folder.glob("data/node-*/log.jsonl"))
    assert "resolve budget" in logs and "private-" not in logs
