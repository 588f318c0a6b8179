"""Callers use their own Claude and ChatGPT logins, at backends that differ from the vendors' APIs."""

import json
from decimal import Decimal

import httpx
import pytest

from support.loopback_server import LoopbackServer
from support.wait import eventually

pytestmark = pytest.mark.one_node

PLAN = {"anthropic-ratelimit-unified-status": "allowed_warning", "x-codex-primary-used-percent": "91"}
# A million tokens cost $10, so the longest answer of `gpt-5` costs $1.28.
PRICE = {"input": "10", "output": "10", "per_call": {"web_search": "0.01"}}
SEARCH = {"tools": [{"type": "web_search"}]}


class Backend(LoopbackServer):
    """Answers without a Content-Type, and refuses the fields in `refused`."""

    def __init__(self):
        self.refused, self.bodies, self.status = (), [], 200
        super().__init__()

    def answer(self, _method, _path, sent, content):
        body, headers = json.loads(content), {**PLAN, "x-codex-turn-state": "sticky"}
        self.bodies.append(body)
        for field in (field for field in self.refused if field in body):
            return 400, {}, json.dumps({"detail": f"Unsupported parameter: {field}"}).encode()
        if self.status != 200 and sent["authorization"] == "Bearer a-login":
            return self.status, headers, b'{"error": {"type": "usage_limit_reached", "message": "The plan is used up"}}'
        usage = {"input_tokens": 80, "output_tokens": 20, "total_tokens": 100}
        response = {"id": "resp_1", "object": "response", "status": "completed", "output": [], "usage": usage}
        if not body["stream"]:
            return 200, headers, json.dumps(response).encode()
        events = [
            {"type": "response.output_text.delta", "delta": "ok"},
            {"type": "response.completed", "response": response},
        ]
        return 200, headers, "".join(f"event: {it['type']}\ndata: {json.dumps(it)}\n\n" for it in events).encode()


@pytest.fixture(scope="module", name="server")
def server_fixture(cluster):
    with Backend() as backend:
        for name, account in (("plan", {"forward_credential": True}), ("company", {"credential": "secret"})):
            cluster.admin.provider(name, backend.url, vendor="openai", **account)
            cluster.admin.call(
                "POST", "/models", {"name": name, "provider": name, "upstream_model": "gpt-5", "price": PRICE}
            )
            cluster.admin.route(name, name)
        yield backend


@pytest.fixture
def backend(server):
    server.refused, server.bodies, server.status = (), [], 200
    return server


def ask(cluster, key, route="plan", **fields):
    headers = {"x-quorate-key": key["secret"], "authorization": "Bearer a-login"}
    body = {"model": route, "input": "hi", "stream": True, "store": False, **fields}
    return httpx.post(f"{cluster.nodes[0].client_url}/v1/responses", json=body, headers=headers, timeout=30)


def with_budget(cluster, usd, **fields):
    return cluster.admin.key(budgets=[{"unit": "usd", "limit": usd}], **fields)


@pytest.mark.parametrize("stream", [True, False])
def test_a_response_without_a_content_type_is_charged_its_usage(cluster, backend, stream):
    key = with_budget(cluster, "100")
    response = ask(cluster, key, stream=stream)
    assert response.status_code == 200, response.text
    assert ("event: response.completed" in response.text) == stream
    budget = cluster.admin.budget_of(key)
    eventually(lambda: Decimal(cluster.admin.explain(budget)["used"]) == Decimal("0.001"))


def test_only_the_owner_of_a_plan_sees_its_limits(cluster, backend):
    key = cluster.admin.key()
    own, shared = ask(cluster, key), ask(cluster, key, "company")
    assert PLAN.items() <= own.headers.items()
    assert shared.status_code == 200 and not PLAN.keys() & shared.headers.keys()
    assert own.headers["x-codex-turn-state"] == shared.headers["x-codex-turn-state"] == "sticky"
    backend.status = 429
    used_up = ask(cluster, key)
    assert used_up.status_code == 429 and PLAN.items() <= used_up.headers.items()
    cluster.admin.route("both", "plan", "company")
    fallen_back = ask(cluster, key, "both")
    assert fallen_back.status_code == 200 and not PLAN.keys() & fallen_back.headers.keys()


def test_a_refused_output_limit_is_replaced_by_a_reservation_of_the_longest_answer(cluster, backend):
    assert ask(cluster, with_budget(cluster, "2")).status_code == 200
    assert ["max_output_tokens" in body for body in backend.bodies] == [True]

    backend.refused, backend.bodies = ["max_output_tokens"], []
    response = ask(cluster, with_budget(cluster, "2"))
    assert response.status_code == 200 and "x-quorate-max-tokens" not in response.headers
    assert ["max_output_tokens" in body for body in backend.bodies] == [True, False]

    backend.bodies = []
    too_small = ask(cluster, with_budget(cluster, "1"))
    assert too_small.status_code == 429, too_small.text
    assert ["max_output_tokens" in body for body in backend.bodies] == [True]


def test_a_clients_own_limit_is_never_dropped(cluster, backend):
    backend.refused = ["max_output_tokens"]
    response = ask(cluster, with_budget(cluster, "2"), max_output_tokens=100_000)
    assert (response.status_code, len(backend.bodies)) == (400, 1)
    assert "max_output_tokens" in response.text


def test_a_search_whose_limit_is_refused_needs_estimate_mode(cluster, backend):
    backend.refused = ["max_tool_calls"]
    strict = ask(cluster, with_budget(cluster, "500"), **SEARCH)
    assert strict.json()["error"]["code"] == "unbounded_cost"
    assert ["max_tool_calls" in body for body in backend.bodies] == [True]

    estimated = ask(cluster, with_budget(cluster, "500", bounds={"mode": "estimate"}), **SEARCH)
    assert estimated.status_code == 200, estimated.text
    assert "max_tool_calls" not in backend.bodies[-1] and backend.bodies[-1]["tools"] == SEARCH["tools"]
