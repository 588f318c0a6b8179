"""Every client endpoint starts in `accept` and is reported once in `finish`."""

import httpx
import pytest

from support.command import done
from support.metrics import metric
from support.wait import eventually

MESSAGES = [{"role": "user", "content": "hello"}]
RESULTS = ("Answered", "CallerError", "TooMany", "ServerError", "ClientGone")
COUNTS = {
    "/v1/messages/count_tokens": {"model": "chat", "messages": MESSAGES},
    "/v1/responses/input_tokens": {"model": "chat", "input": "hello"},
    "/v1beta/models/chat:countTokens": {"contents": [{"parts": [{"text": "hello"}]}]},
}
LOCAL = [
    ("GET", "/v1/models", 200),
    ("GET", "/v1/models/chat", 200),
    ("GET", "/v1/models/unknown", 404),
    ("GET", "/v1beta/models", 200),
    ("POST", "/v1beta/models/chat:unknownMethod", 404),
    ("GET", "/v1/unknown", 404),
    ("GET", "/v1/chat/completions", 405),
    ("PUT", "/v1/files", 405),
]


@pytest.fixture(scope="module")
def send(cluster):
    """Sends a request with a valid key to a node."""
    cluster.serve("chat")
    bearer = {"authorization": f"Bearer {cluster.admin.key()['secret']}"}

    def send(node, method, path, body=None, **headers):
        return httpx.request(method, node.client_url + path, json=body, headers=bearer | headers, timeout=60)

    return send


def counted(node):
    return {result: metric(node, f'quorate_requests_total{{result="{result}"}}') for result in RESULTS}


def growth(node, before):
    return {result: count - before[result] for result, count in counted(node).items() if count != before[result]}


@pytest.mark.parametrize(("method", "path", "status"), LOCAL)
def test_a_local_response_has_a_request_id_and_is_not_counted(cluster, send, method, path, status):
    node = cluster.nodes[0]
    before = counted(node)
    response = send(node, method, path)
    assert response.status_code == status
    assert response.headers["x-request-id"].startswith("req_")
    assert send(node, method, path, **{"x-request-id": "mine"}).headers["x-request-id"] == "mine"
    assert growth(node, before) == {}


@pytest.mark.parametrize("path", COUNTS)
def test_token_counting_is_in_the_request_metrics(cluster, send, path):
    node = cluster.nodes[0]
    before = counted(node)
    assert send(node, "POST", path, COUNTS[path]).status_code == 200
    assert httpx.post(node.client_url + path, json=COUNTS[path]).status_code == 401
    assert growth(node, before) == {"Answered": 1, "CallerError": 1}


def test_a_hedged_request_is_counted_once_and_its_losing_leg_is_charged(cluster, send, providers):
    node, slow, fast = cluster.nodes[0], providers(), providers()
    slow.behave(hang=True)
    cluster.admin.serve("hedged", slow.url, fast.url)
    route = {"name": "hedged", "targets": [{"model": "hedged-0"}, {"model": "hedged-1"}], "hedge_ms": 100}
    cluster.admin.call("PUT", "/routes/hedged", route)
    before, assumed = counted(node), "quorate_charged_assumed_tokens_total"
    assert metric(node, assumed) == 0
    assert send(node, "POST", "/v1/chat/completions", {"model": "hedged", "messages": MESSAGES}).status_code == 200
    eventually(slow.last_request, what="the request of the losing leg")
    slow.process.stop()
    eventually(lambda: metric(node, assumed) > 0, what="the charge of the losing leg")
    assert growth(node, before) == {"Answered": 1}


@pytest.mark.timeout(120)
def test_a_drained_node_rejects_token_counting_and_still_lists_models(cluster, send):
    node = cluster.followers()[0]
    done(cluster, "node", "drain", f"node-{node.id}", "--yes")
    assert {send(node, "POST", path, body).status_code for path, body in COUNTS.items()} == {503}
    assert send(node, "GET", "/v1/models").status_code == 200
