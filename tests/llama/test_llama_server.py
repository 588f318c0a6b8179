"""A real llama-server spends a token budget to its end through three nodes, and never more than that."""

from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from support.llama import llama_server, own_usage
from support.wait import eventually

pytestmark = pytest.mark.campaign
LIMIT = 700
# The model's declared `output_tokens_max`. The server has no maximum of its own unless it is started with one.
OUTPUT_MAX = 32
# More than the bound of the smallest request below: its bytes, the prompt overhead and one token of output.
SMALLEST_BOUND = 150
STORY = [{"role": "user", "content": "Tell a long story about a heron."}]
REQUESTS = (
    {"messages": STORY, "max_tokens": 12},
    {"messages": STORY, "max_tokens": 12, "stream": True},
    # Without a limit, the server would generate until its context is full.
    {"messages": STORY},
    # The server obeys `n_predict` rather than `max_tokens`.
    {"messages": STORY, "max_tokens": 1, "n_predict": OUTPUT_MAX},
    {"messages": STORY},
)


@pytest.fixture
def server(request, tmp_path):
    with llama_server(request.config, tmp_path, context_tokens=2_048) as url:
        yield url


@pytest.mark.timeout(900)
def test_a_token_budget_is_spent_to_its_end_and_the_server_counts_no_more(server, cluster):
    admin = cluster.admin
    admin.provider("llama", server, vendor="llama-cpp")
    admin.model("smol", "llama", context_tokens=2_048, output_tokens_max=OUTPUT_MAX)
    admin.route("smol", "smol")
    key = admin.key(budgets=[{"unit": "tokens", "limit": LIMIT}])

    def is_served(node, request):
        headers = {"authorization": f"Bearer {key['secret']}"}
        body = {"model": "smol", "temperature": 0, **request}
        reply = httpx.post(f"{node.client_url}/v1/chat/completions", json=body, headers=headers, timeout=300)
        assert reply.status_code in (200, 429), reply.text
        assert own_usage(server) <= LIMIT
        return reply.is_success

    def spend(number):
        """Each node begins with another kind of request."""
        requests = (REQUESTS[(number + turn) % len(REQUESTS)] for turn in range(2 * len(REQUESTS)))
        return sum([is_served(cluster.nodes[number], request) for request in requests])

    with ThreadPoolExecutor(3) as pool:
        assert all(list(pool.map(spend, range(3)))), "each node has served a request"
    smallest = {"messages": [{"role": "user", "content": "hi"}], "max_tokens": 1}
    eventually(lambda: not any(is_served(node, smallest) for node in cluster.nodes), 300, "refusals from all nodes")

    used, budget = own_usage(server), admin.budget_of(key)
    assert LIMIT - SMALLEST_BOUND < used <= LIMIT
    eventually(lambda: admin.explain(budget)["used"] == used, 60, f"the server's {used} tokens in the ledger")
    assert admin.explain(budget)["overrun"] == 0
