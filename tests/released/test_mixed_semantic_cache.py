"""The semantic cache learns and serves while a released binary and the current one own each other's indexes."""

import itertools
import string

import httpx
import pytest
from upgrading import WAIT_S, Nodes, found

from support.processes import binary
from support.releases import level_3_binary, released_binary
from support.scripted import ScriptedProvider

pytestmark = pytest.mark.campaign

# Each namespace has an index of its own, on any of the three nodes.
NAMESPACES = 12
CACHE = {"ttl_ms": 600_000, "semantic": {"embedding_route": "model", "max_error_rate": "25%"}}


def respond(request):
    usage = {"prompt_tokens": 1, "completion_tokens": 1, "total_tokens": 2}
    if "input" in request.json():
        return 200, {"model": "e", "data": [{"index": 0, "embedding": [1.0, 0.0]}], "usage": usage}
    choice = {"index": 0, "message": {"role": "assistant", "content": "Use the link."}, "finish_reason": "stop"}
    return 200, {"choices": [choice], "usage": usage}


@pytest.fixture
def provider():
    provider = ScriptedProvider(respond)
    yield provider
    provider.stop()


@pytest.mark.parametrize("find_binary", [released_binary, level_3_binary])
def test_each_release_learns_at_owners_of_the_other(find_binary, tmp_path, provider):
    with Nodes(tmp_path) as nodes, httpx.Client(timeout=WAIT_S) as http:
        (admin, *_), _ = found(nodes, find_binary())
        admin.provider("model", provider.url)
        admin.model("model", "model")
        admin.route("model", "model")
        admin.route("cached", "model", cache=CACHE)
        secret = admin.key()["secret"]
        _, old, new = nodes.files
        nodes.start(new, binary("quorate", "QUORATE_BIN"))
        words = map("".join, itertools.product(string.ascii_lowercase, repeat=3))

        def ask(file, namespace):
            headers = {"authorization": f"Bearer {secret}", "x-quorate-cache-namespace": str(namespace)}
            body = {"model": "cached", "messages": [{"role": "user", "content": f"reset q{next(words)}"}]}
            response = http.post(f"http://{file.client}/v1/chat/completions", json=body, headers=headers)
            return response.raise_for_status().headers["x-quorate-cache"]

        for file, namespace in itertools.product((new, old), range(NAMESPACES)):
            assert any(ask(file, namespace) == "semantic-hit" for _ in range(150))
    logs = [log.read_text() for log in tmp_path.glob("node-*/*.log")]
    assert logs and not any("its reply is unreadable" in log for log in logs)
