"""The official Python SDK as client and server, the reference server, and the manual's bridge for stdio servers."""

import asyncio
import shlex
import socket
import sys
from pathlib import Path

import pytest

from support.mcp import NEW, OLD, Balancer, Client, manual_line, npm_environment
from support.processes import Process, free_ports
from support.wait import eventually


class Peer:
    """A server's process, and a key for it."""

    def __init__(self, name, cluster, environment):
        self.name, self.port = name, 9000 if name == "stdio" else free_ports(1)[0]
        self.environment, self.log = {**environment, "PORT": str(self.port)}, cluster.folder / f"{name}.log"
        self.command = {
            "sdk": [sys.executable, Path(__file__).with_name("sdk_server.py"), str(self.port)],
            "everything": ["mcp-server-everything", "streamableHttp"],
            "stdio": shlex.split(manual_line("mcp-proxy ")),
        }[name]
        spec = {"name": name, "url": f"http://127.0.0.1:{self.port}/mcp", "timeouts": {"list_ms": 50_000}}
        cluster.admin.call("POST", "/mcp-servers", spec)
        self.key = cluster.admin.key(mcp=[name])["secret"]
        self.sum = "add" if name == "sdk" else "get-sum"

    def start(self):
        self.process = Process(self.command, self.log, env=self.environment)
        eventually(lambda: self.process.check_alive() or socket.create_connection(("127.0.0.1", self.port)), 90).close()


@pytest.fixture(
    scope="module", params=["everything", *(pytest.param(it, marks=pytest.mark.campaign) for it in ("sdk", "stdio"))]
)
def peer(request, cluster):
    peer = Peer(request.param, cluster, npm_environment(request.config, cluster.folder))
    try:
        peer.start()
        yield peer
    finally:
        peer.process.kill()


@pytest.mark.parametrize("is_merged", [False, True], ids=["single", "merged"])
@pytest.mark.parametrize("mode", ["auto", "legacy"])
def test_the_sdk_agrees_on_a_revision_and_uses_a_real_server(cluster, peer, mode, is_merged):
    # Every worker collects this file, and the import takes a second.
    import mcp

    path, tool = ("", f"{peer.name}__{peer.sum}") if is_merged else (f"/{peer.name}", peer.sum)

    async def use(url):
        async with mcp.Client(url, mode=mode) as client:
            assert client.protocol_version == (OLD if mode == "legacy" or peer.name == "everything" else NEW)
            assert tool in [it.name for it in (await client.list_tools()).tools]
            assert "4242" in (await client.call_tool(tool, {"a": 4200, "b": 42})).content[0].text
            if peer.name != "sdk":
                uri = (await client.list_resources()).resources[0].uri
                assert (await client.read_resource(uri)).contents[0].uri == uri
                assert (await client.get_prompt((await client.list_prompts()).prompts[0].name)).messages

    with Balancer([node.client_url for node in cluster.nodes]) as balancer:
        balancer.intercept = lambda it: it.headers.add_header("authorization", f"Bearer {peer.key}")
        asyncio.run(use(balancer.url + path))


def test_a_client_learns_that_a_real_server_has_restarted(cluster, peer):
    client = Client([f"{node.client_url}/mcp/{peer.name}" for node in cluster.nodes], peer.key, OLD).connect()

    peer.process.kill()
    peer.start()

    assert client.post("tools/call", name=peer.sum, arguments={"a": 1, "b": 2}).status_code == 404
    assert "4242" in client.connect().call(peer.sum, a=4200, b=42)["content"][0]["text"]
