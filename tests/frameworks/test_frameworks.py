"""Real frameworks work with their defaults, on a budget, through three nodes, at a strict provider of every dialect."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from support.loopback_server import Balancer
from support.strict_vendors import DIALECTS, TARGETS, assert_charged, budgeted_key

pytestmark = pytest.mark.campaign
HERE = Path(__file__).parent
PYTHON = HERE.parents[1] / ".venv-frameworks/bin/python"
COMMANDS = {
    "langchain": [PYTHON, HERE / "langchain_app.py"],
    "llamaindex": [PYTHON, HERE / "llamaindex_app.py"],
    "openai-agents": [PYTHON, HERE / "openai_agents_app.py"],
    "vercel": [shutil.which("node"), HERE.parent / "js/vercel_app.mjs"],
}
# The client APIs of each framework, with its default first.
APIS = {
    "langchain": ("chat", "responses", "messages"),
    "llamaindex": ("chat",),
    "openai-agents": ("responses", "chat"),
    "vercel": ("responses", "messages", "gemini"),
}
# These get a structured output by forcing a tool call. Claude Opus 5.5 rejects that, so they get Sonnet 4.5.
FORCING = {("langchain", "messages"), ("llamaindex", "chat"), ("vercel", "messages")}
NO_TELEMETRY = {"OPENAI_AGENTS_DISABLE_TRACING": "1", "LANGSMITH_TRACING": "false", "OTEL_SDK_DISABLED": "true"}
SCRIPT = [
    {"tool": "read_note", "arguments": {"name": "first"}, "expect": "wombat"},
    {"tool": "read_note", "arguments": {"name": "second"}, "expect": "quokka"},
]
FINAL_TEXT = "Both are marsupials."


@pytest.fixture(scope="module", autouse=True)
def installed_and_offline(request):
    missing = None
    if not hasattr(request.config, "workerinput"):
        missing = "a network namespace of its own: run pytest as root with -n 1"
    elif not PYTHON.exists() or not (HERE.parent / "js/node_modules").exists():
        missing = "the frameworks: run `make campaign-tools`"
    if missing:
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(f"this test needs {missing}")


@pytest.fixture(scope="module")
def balancer(cluster):
    with Balancer([node.client_url for node in cluster.nodes]) as balancer:
        yield balancer


@pytest.fixture(scope="module")
def routes(cluster):
    for dialect, vendor in {**DIALECTS, "forcible-claude": "vertex-claude"}.items():
        cluster.admin.route(f"to-{dialect}", TARGETS[vendor].declare(cluster.admin, cluster.provider.url))


@pytest.fixture(scope="module")
def ask(balancer, tmp_path_factory):
    """Gives a framework a task, and returns its reply. Importing a framework takes seconds, so each starts once."""
    home, running = tmp_path_factory.mktemp("home"), {}
    environment = {"HOME": str(home), "QUORATE_URL": balancer.url, **NO_TELEMETRY}

    def ask(framework, **order):
        if framework not in running:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
            running[framework] = subprocess.Popen(COMMANDS[framework], cwd=home, env=environment, text=True, **pipes)
        print(json.dumps(order), file=running[framework].stdin, flush=True)
        return json.loads(running[framework].stdout.readline())

    yield ask
    for process in running.values():
        process.kill()
        process.communicate()


@pytest.fixture(
    params=[(framework, api, dialect) for framework, apis in APIS.items() for api in apis for dialect in DIALECTS],
    ids="-".join,
)
def run(request, cluster, routes, balancer, ask):
    """Runs a task, and checks that it took so many calls, that nothing was rejected, and that the ledger is right."""
    (framework, api, dialect), provider = request.param, cluster.provider

    def run(task, calls):
        provider.behave(strict=True, script=SCRIPT, final_text=FINAL_TEXT)
        balancer.refused.clear()
        key = budgeted_key(cluster.admin)
        forces_claude = (task, dialect) == ("structured_output", "anthropic") and (framework, api) in FORCING
        route = "to-forcible-claude" if forces_claude else f"to-{dialect}"
        reply = ask(framework, task=task, api=api, model=route, key=key["secret"])

        assert not provider.rejections(), provider.rejections()
        assert not balancer.refused, balancer.refused[0]
        assert "error" not in reply, reply["error"]
        provider.wait_until_idle()
        assert len(provider.entries()) == calls
        assert_charged(cluster.admin, key, provider.entries())
        return reply["result"]

    return run


def test_a_tool_loop_finishes_and_the_conversation_goes_on(run):
    assert run("tool_loop", calls=4) == FINAL_TEXT


def test_a_streamed_tool_loop_finishes(run):
    assert "".join(run("stream", calls=3)).endswith(FINAL_TEXT)


def test_a_structured_output_fits_its_schema(run):
    assert run("structured_output", calls=1)["of"]
