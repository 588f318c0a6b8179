"""End users who send one request now and then: what it costs, and what survives a restart."""

import httpx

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
