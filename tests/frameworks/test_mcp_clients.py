"""FastMCP and the OpenAI Agents SDK keep their tools at `/mcp`, with default settings on both sides."""

import contextlib
import json
import subprocess

import pytest
from test_frameworks import HERE, NO_TELEMETRY, PYTHON, installed_and_offline

from support.mcp import OLD, Balancer, Server, text_result

__all__ = ["installed_and_offline"]
pytestmark = pytest.mark.campaign


def count(exchange):
    exchange.session["count"] = exchange.session.get("count", 0) + 1
    return text_result(str(exchange.session["count"]))


@pytest.mark.parametrize("library", ["fastmcp", "openai"])
@pytest.mark.timing
def test_a_client_keeps_its_tools_beside_a_hang_a_restart_and_a_faulty_tool(cluster, library, tmp_path):
    def results():
        print(file=app.stdin, flush=True)
        return json.loads(app.stdout.readline())

    with contextlib.ExitStack() as stack:
        servers = {f"{library}-{it}": stack.enter_context(Server((OLD,))) for it in ("hanging", "restarting", "odd")}
        for name, server in servers.items():
            server.add_tool("echo", count)
            cluster.admin.call("POST", "/mcp-servers", {"name": name, "url": server.url})
        hanging, restarting, odd = servers.values()
        hanging.intercept = lambda _: hanging.stopped.wait()
        odd.add_tool("faulty", inputSchema="{}")
        balancer = stack.enter_context(Balancer([node.client_url for node in cluster.nodes]))
        command = [PYTHON, HERE / "mcp_app.py", library, balancer.url, cluster.admin.key(mcp=list(servers))["secret"]]
        environment = {"HOME": str(tmp_path), "FASTMCP_CHECK_FOR_UPDATES": "off", **NO_TELEMETRY}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        app = stack.enter_context(subprocess.Popen(command, cwd=tmp_path, env=environment, text=True, **pipes))
        stack.callback(app.kill)

        assert results() == {f"{library}-odd__echo": "1", f"{library}-restarting__echo": "1"}
        restarting.sessions.clear()
        assert results() == {f"{library}-odd__echo": "2", f"{library}-restarting__echo": "1"}
