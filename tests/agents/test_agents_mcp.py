"""Real agents, connected as docs/mcp.md says, call tools while their node dies and their servers lose all sessions."""

import re
import shlex
import subprocess

import agent_programs
import pytest
from scripted_provider import ScriptedProvider, Step
from test_agents import CLAUDE_CODE, CODEX, GEMINI_CLI, declare

from support.mcp import NEW, OLD, Balancer, Server, manual_line, text_result
from support.wait import eventually

pytestmark = [pytest.mark.campaign, pytest.mark.timeout(agent_programs.RUN_S + 120)]

# Each agent, with the options that stand in for its user's approval of the test's tools.
AGENTS = {
    "claude": (CLAUDE_CODE, ["mcp__quorate"]),
    "codex": (CODEX, ["-c", "mcp_servers.quorate.required=true"]),
    "gemini": (GEMINI_CLI, ["--allowed-tools", "mcp_quorate_a__count,mcp_quorate_b__count"]),
}


class ToolCaller(ScriptedProvider):
    """Calls the tools that `plan` yields, and then repeats the results that have reached it."""

    def __init__(self, plan):
        super().__init__(None)
        self.plan = plan

    def _step(self, body):
        if tool := next(self.plan, None):
            return Step(next(self._numbers), tool=tool)
        return Step(0, text=" ".join(["Results:", *sorted(set(re.findall(r"counted-(\w+)", body)))]))


def connected(name, mcp_url, workspace):
    """The agent's program, after the manual's line has configured it."""
    agent, options = AGENTS[name]

    def program(url, key, home, prompt):
        command, environment = agent.command(url, key, home, prompt)
        line = (
            manual_line(f"{name} mcp add ").replace("http://127.0.0.1:8080/mcp", mcp_url).replace("$QUORATE_KEY", key)
        )
        adding = command[: 2 if name == "gemini" else 1] + shlex.split(line)[1:]
        variables = {**environment, "HOME": str(home), "PATH": "/usr/bin:/bin"}
        subprocess.run(adding, cwd=workspace, env=variables, stdin=subprocess.DEVNULL, check=True, timeout=120)
        return command + options, environment

    return program


def offer(admin, name, server):
    server.add_tool("count", lambda _: text_result(f"counted-{name}{len(server.calls)}"))
    server.definitions["count"]["annotations"] = {"readOnlyHint": True}
    admin.call("POST", "/mcp-servers", {"name": name, "url": server.url})


@pytest.mark.parametrize("revisions", [(OLD, OLD), (NEW, NEW), (OLD, NEW)], ids=["old", "new", "mixed"])
@pytest.mark.parametrize("name", AGENTS)
def test_an_agent_keeps_calling_tools(name, revisions, own_cluster, tmp_path, pytestconfig):
    agent_programs.require(pytestconfig)
    admin, nodes, workspace = own_cluster.leader().admin, own_cluster.followers(), tmp_path / "workspace"
    workspace.mkdir()

    def plan():
        tools = ("a__count", "b__count")
        yield from tools
        nodes[0].kill()
        yield from tools
        a.sessions.clear()
        b.sessions.clear()
        yield from tools

    with (
        Server(revisions[:1]) as a,
        Server(revisions[1:]) as b,
        ToolCaller(plan()) as provider,
        Balancer([node.client_url for node in nodes], is_sticky=True) as balancer,
    ):
        declare(admin, AGENTS[name][0], provider)
        offer(admin, "a", a)
        offer(admin, "b", b)
        # The node dies during a model request, so those go to another one.
        program, key = connected(name, balancer.url, workspace), admin.key(mcp=["a", "b"])
        code, printed = agent_programs.run(program, own_cluster.leader().client_url, key, workspace, "Count.")

    assert code == 0, printed
    assert "Results: a1 a2 a3 b1 b2 b3" in printed
    assert (len(a.calls), len(b.calls), len(balancer.served_by)) == (3, 3, 2)
    if name == "codex":
        eventually(lambda: "mcp:b/count" in str(admin.items("/requests")), what="the records of the calls")
        (session,) = {record["session"] for record in admin.items("/requests") if record["status"] == 200}
        assert session
