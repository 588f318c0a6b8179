"""A dead node keeps neither idle permits nor its share of a rate limit."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from support.doubt import MESSAGES
from support.wait import eventually


@pytest.mark.campaign
def test_the_others_get_all_permits_and_the_whole_rate_without_an_operator(own_cluster):
    admin, node = own_cluster.admin, own_cluster.nodes[2]
    own_cluster.serve("chat")
    idle = admin.key(budgets=[{"unit": "permits", "limit": 10}])
    busy = admin.key(budgets=[{"unit": "requests", "bucket": "second", "limit": 40}])

    def ask(key):
        return node.sdk(key).chat.completions.create(model="chat", messages=MESSAGES)

    def free(key):
        return admin.explain(admin.budget_of(key))["free"]

    assert ask(idle).choices
    eventually(lambda: free(idle) == 10, 10, "the idle permits")
    own_cluster.provider.behave(hang=True)
    with ThreadPoolExecutor() as pool:
        pool.submit(ask, busy)
        eventually(lambda: len(own_cluster.provider.entries()) == 2, what="a request in flight")
        held = 40 - free(busy)
        node.kill()
    assert 1 <= held <= 2
    eventually(lambda: free(busy) == 40, 30, "the dead node's share")
