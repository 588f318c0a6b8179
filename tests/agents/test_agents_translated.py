"""Real coding agents finish a tool loop with thinking on, on a budget, at a strict provider of every dialect."""

import json
from collections.abc import Callable
from dataclasses import dataclass

import agent_programs
import pytest

from support.loopback_server import Balancer
from support.scripted import ScriptedProvider
from support.strict_vendors import DIALECTS, SIGNING, TARGETS, assert_charged, assert_reasoning_returned, budgeted_key

pytestmark = pytest.mark.timeout(agent_programs.RUN_S + 120)
PROMPT = "Read first.txt, second.txt and third.txt, and tell me their words."
# The agent's own prompt contains none of these words, so a request shows how far the loop has come.
WORDS = {"first.txt": "wombat", "second.txt": "quokka", "third.txt": "numbat"}
FINAL_TEXT = "All three are marsupials."


@dataclass
class Agent:
    """`routes` are the models that the agent asks for, and `arguments` make its `tool` read a file."""

    program: Callable
    routes: tuple
    tool: str
    arguments: Callable


def codex_script(path):
    """Codex offers one tool that runs JavaScript, which calls the others."""
    return f"text(await tools.exec_command({json.dumps({'cmd': f'cat {path}', 'login': False})}))"


# The first model rates the task, and the rating chooses between the others.
GEMINI_ROUTES = ("gemini-3.5-flash-lite", "gemini-3.8-flash", "gemini-3.1-pro-preview-customtools")
AGENTS = {
    "claude-code": Agent(agent_programs.claude_code, ("claude-opus-5-6",), "Read", lambda path: {"file_path": path}),
    "codex": Agent(agent_programs.codex, ("gpt-6.3-astra",), "exec", codex_script),
    "gemini-cli": Agent(agent_programs.gemini_cli, GEMINI_ROUTES, "read_file", lambda path: {"file_path": path}),
    "opencode": Agent(agent_programs.opencode, ("smart",), "read", lambda path: {"filePath": path}),
}


class Upstream(Balancer):
    """Stands before the strict provider. It serves requests that have one of these numbers of tool results."""

    def __init__(self, provider, turns):
        self.turns, self.served = turns, {}
        super().__init__([provider.url])

    def answer(self, method, path, headers, content):
        turn = sum(word.encode() in content for word in WORDS.values())
        if turn not in self.turns:
            return 503, {"content-type": "application/json"}, b'{"error": {"message": "outage"}}'
        self.served[turn] = content.decode()
        return super().answer(method, path, headers, content)


@pytest.fixture(scope="module", autouse=True)
def installed_and_offline(request):
    agent_programs.require(request.config)


@pytest.fixture
def finish_loop(cluster, tmp_path):
    """Runs an agent through three nodes on a route to these models, and checks the result and the ledger."""
    admin, provider, routes = cluster.admin, cluster.provider, []
    workspace = tmp_path / "workspace"
    workspace.mkdir()
    for name, word in WORDS.items():
        (workspace / name).write_text(f"{word}\n")

    def finish(agent, *models):
        script = [
            {"tool": agent.tool, "arguments": agent.arguments(str(workspace / name)), "expect": word}
            for name, word in WORDS.items()
        ]
        provider.behave(strict=True, script=script, final_text=FINAL_TEXT)
        for route in agent.routes:
            routes.append(admin.route(route, *models)["name"])
        key = budgeted_key(admin)

        with Balancer([node.client_url for node in cluster.nodes]) as balancer:
            code, printed = agent_programs.run(agent.program, balancer.url, key, workspace, PROMPT)

        assert provider.rejections() == []
        assert balancer.refused == []
        assert code == 0, printed
        assert FINAL_TEXT in printed
        provider.wait_until_idle()
        assert_charged(admin, key, provider.entries())

    yield finish
    for route in routes:
        admin.call("DELETE", f"/routes/{route}")


def returned_turns(agent, vendor, turns):
    """Returns how many turns of reasoning reach the vendor again. opencode keeps the text, but no signature."""
    return 0 if agent == "opencode" and vendor in SIGNING else turns


def case(*values):
    """One case is in the gate."""
    return pytest.param(*values, marks=() if values == ("claude-code", "responses") else pytest.mark.campaign)


@pytest.mark.parametrize(("agent", "dialect"), [case(agent, dialect) for agent in AGENTS for dialect in DIALECTS])
def test_an_agent_finishes_a_tool_loop(cluster, finish_loop, agent, dialect):
    vendor = DIALECTS[dialect]
    with Upstream(cluster.provider, turns={0, 1, 2, 3}) as upstream:
        finish_loop(AGENTS[agent], TARGETS[vendor].declare(cluster.admin, upstream.url))

    assert_reasoning_returned(vendor, upstream.served[3], returned_turns(agent, vendor, 3))


@pytest.mark.campaign
@pytest.mark.parametrize(("first", "second"), [("anthropic", "gemini"), ("gemini", "openai"), ("openai", "bedrock")])
@pytest.mark.parametrize("agent", AGENTS)
def test_an_agent_finishes_a_tool_loop_with_a_fallback_and_back(cluster, finish_loop, agent, first, second):
    with Upstream(cluster.provider, turns={0, 2, 3}) as usual, Upstream(cluster.provider, turns={1}) as fallback:
        models = TARGETS[first].declare(cluster.admin, usual.url), TARGETS[second].declare(cluster.admin, fallback.url)
        finish_loop(AGENTS[agent], *models)

    assert (set(usual.served), set(fallback.served)) == ({0, 2, 3}, {1})
    assert_reasoning_returned(first, usual.served[3], returned_turns(agent, first, 2))


@pytest.mark.campaign
def test_codex_recognises_another_vendors_context_overflow(cluster, tmp_path):
    error = {"type": "invalid_request_error", "message": "prompt is too long: 210000 tokens > 200000 maximum"}
    claude = ScriptedProvider(lambda _: (400, {"type": "error", "error": error}))
    (route,), workspace = AGENTS["codex"].routes, tmp_path / "workspace"
    workspace.mkdir()
    cluster.admin.route(route, TARGETS["anthropic"].declare(cluster.admin, claude.url))
    try:
        _, printed = agent_programs.run(agent_programs.codex, cluster.nodes[0].client_url, cluster.admin.key(), workspace)
    finally:
        cluster.admin.call("DELETE", f"/routes/{route}")
        claude.stop()

    assert "ran out of room in the model's context window" in printed
