"""The official conformance suite's required server scenarios, through three nodes in turn."""

import json
import re
import subprocess

import pytest
import yaml
from conformance_server import ConformanceServer

from support.mcp import NEW, OLD, ROOT, Balancer, npm_environment

REQUIREMENTS = ROOT / ".npm-mcp/node_modules/@modelcontextprotocol/conformance/requirements"


@pytest.fixture(scope="module")
def key(cluster):
    with ConformanceServer() as server:
        cluster.admin.call("POST", "/mcp-servers", {"name": "s", "url": server.url, "timeouts": {"list_ms": 60_000}})
        yield cluster.admin.key(mcp=["s"])["secret"]


def add_prefixes(exchange):
    """The suite uses fixed names."""
    exchange.body = re.sub(rb'"name":"(?=test_)', rb"\g<0>s__", exchange.body)
    exchange.body = exchange.body.replace(b'"uri":"test:', b'"uri":"mcp://s/test:')
    if name := exchange.headers.get("mcp-name"):
        exchange.headers.replace_header(
            "mcp-name", re.sub("^test:", "mcp://s/test:", re.sub("^test_", "s__test_", name))
        )


# The suite gives some streams only half a second.
@pytest.mark.campaign
@pytest.mark.parametrize("path", ["/s", ""], ids=["single", "merged"])
@pytest.mark.parametrize(("revision", "count"), [(OLD, 30), (NEW, 37)])
def test_every_required_scenario_passes(cluster, key, revision, count, path, tmp_path, pytestconfig):
    environment = npm_environment(pytestconfig, tmp_path)

    def prepare(exchange):
        exchange.headers["authorization"] = f"Bearer {key}"
        if not path:
            add_prefixes(exchange)

    with Balancer([node.client_url for node in cluster.nodes]) as balancer:
        balancer.intercept = prepare
        if not path:
            balancer.edit_line = lambda line: line.replace('"s__', '"').replace('"mcp://s/', '"')
        command = ["conformance", "server", "--url", balancer.url + path, "--requirements", revision, "-o", "results"]
        done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=150)

    required, problems = yaml.safe_load((REQUIREMENTS / f"{revision}.yaml").read_text())["server"], []
    for scenario in required:
        (file,) = tmp_path.glob(f"results/server-{scenario}-2*/checks.json")
        checks = json.loads(file.read_text())
        problems += [(it["id"], it.get("errorMessage")) for it in checks if it["status"] in ("FAILURE", "WARNING")]
        assert checks, scenario
    assert not problems, json.dumps(problems, indent=1)
    assert (done.returncode, len(required), len(balancer.served_by)) == (0, count, 3), done.stdout
