"""The real Codex finishes a tool loop over a WebSocket, on a budget, at a strict provider of every dialect."""

import itertools
import json
import threading
from contextlib import contextmanager, suppress

import agent_programs
import pytest
from test_agents_translated import AGENTS, FINAL_TEXT, PROMPT, WORDS, Upstream
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect
from websockets.sync.server import serve

from support.strict_vendors import DIALECTS, TARGETS, assert_charged, assert_reasoning_returned, budgeted_key

pytestmark = [pytest.mark.one_node, pytest.mark.timeout(agent_programs.RUN_S + 120)]
CODEX = AGENTS["codex"]


@pytest.fixture(scope="module", autouse=True)
def installed_and_offline(request):
    agent_programs.require(request.config)


def codex(url, key, home, prompt):
    started = agent_programs.codex(url, key, home, prompt)
    settings = home / ".codex/config.toml"
    settings.write_text(
        settings.read_text().replace("stream_max_retries = 0", "stream_max_retries = 1\nsupports_websockets = true")
    )
    return started


@contextmanager
def watched(url, cut_at):
    """Relays only WebSockets, so that Codex cannot fall back to HTTP. Yields its URL and the client's events.

    It closes the connection instead of relaying the event with the number `cut_at`.
    """
    events, numbers = [], itertools.count()

    def relay(client):
        headers = [
            (name, value)
            for name, value in client.request.headers.raw_items()
            if name.lower().startswith(("auth", "openai", "x-"))
        ]
        with connect(
            url.replace("http", "ws", 1) + client.request.path, additional_headers=headers, max_size=None
        ) as gateway:
            threading.Thread(target=relay_back, args=(gateway, client), daemon=True).start()
            with suppress(ConnectionClosed):
                for message in client:
                    if next(numbers) == cut_at:
                        return
                    events.append(json.loads(message))
                    gateway.send(message)

    def relay_back(gateway, client):
        with suppress(ConnectionClosed):
            for message in gateway:
                client.send(message)

    with serve(relay, "127.0.0.1", 0, max_size=None) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.socket.getsockname()[1]}", events


CASES = [
    *(
        pytest.param(dialect, None, marks=() if dialect == "responses" else pytest.mark.campaign)
        for dialect in DIALECTS
    ),
    pytest.param("responses", 3, marks=pytest.mark.campaign),
]


@pytest.mark.parametrize(("dialect", "cut_at"), CASES)
def test_codex_finishes_a_tool_loop_and_is_charged_the_providers_bill(cluster, tmp_path, dialect, cut_at):
    admin, provider, vendor, workspace = cluster.admin, cluster.provider, DIALECTS[dialect], tmp_path / "workspace"
    workspace.mkdir()
    for name, word in WORDS.items():
        (workspace / name).write_text(f"{word}\n")
    script = [
        {"tool": CODEX.tool, "arguments": CODEX.arguments(str(workspace / name)), "expect": word}
        for name, word in WORDS.items()
    ]
    provider.behave(strict=True, script=script, final_text=FINAL_TEXT)
    key, (route,) = budgeted_key(admin), CODEX.routes

    with (
        Upstream(provider, turns={0, 1, 2, 3}) as upstream,
        watched(cluster.nodes[0].client_url, cut_at) as (url, events),
    ):
        admin.route(route, TARGETS[vendor].declare(admin, upstream.url))
        code, printed = agent_programs.run(codex, url, key, workspace, PROMPT)
        admin.call("DELETE", f"/routes/{route}")

    assert (provider.rejections(), code) == ([], 0), printed
    assert FINAL_TEXT in printed
    # The first event is a warm-up, unless Codex's first turn has overtaken it.
    assert {event["store"] for event in events} == {False}
    assert "previous_response_id" in events[-1]
    assert WORDS["first.txt"] not in json.dumps(events[-1]), "the last turn has only what is new"
    assert_reasoning_returned(vendor, upstream.served[3], 3)
    provider.wait_until_idle()
    assert_charged(admin, key, provider.entries())
