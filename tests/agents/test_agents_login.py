"""Real agents on a new computer log in with the company's login, and call a model and a tool (docs/agent-login.md)."""

import contextlib
import fcntl
import json
import os
import pty
import re
import select
import struct
import subprocess
import termios
from decimal import Decimal

import agent_programs
import pytest
from access_agents import LoginSite, allow
from access_site import bearer, require, unique
from test_agents import CLAUDE_CODE, CODEX, GEMINI_CLI, declare
from test_agents_mcp import ToolCaller

from support.mcp import Balancer, Client
from support.processes import Process, binary
from support.wait import eventually

pytestmark = [pytest.mark.campaign, pytest.mark.timeout(2 * agent_programs.RUN_S)]

# Each agent, with the options that stand in for its user's approval of the test's tool.
AGENTS = {
    "claude-code": (CLAUDE_CODE, ["mcp__quorate"]),
    "codex": (CODEX, ["-c", "mcp_servers.quorate.required=true"]),
    "gemini-cli": (GEMINI_CLI, ["--allowed-tools", "mcp_quorate_wiki__count"]),
}
# The variables with which the other tests connect an agent.
CONNECTION = {"ANTHROPIC_BASE_URL", "ANTHROPIC_AUTH_TOKEN", "QUORATE_KEY", "GOOGLE_GEMINI_BASE_URL", "GEMINI_API_KEY"}
MEMBERS = 'roles = [{ group = "engineers", role = "member", team = "search" }]'
DEVICE_PAGE = r"http://\S+/oauth/device\?user_code=[A-Z-]{14}"


@pytest.fixture
def stack(pytestconfig):
    agent_programs.require(pytestconfig)
    require(pytestconfig, ".npm-access", ".node")
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def workspace(tmp_path):
    for name in ("workspace", "home"):
        (tmp_path / name).mkdir()
    return tmp_path / "workspace"


class Model(ToolCaller):
    """Also remembers the names of the tools that it was last offered."""

    def _step(self, body):
        self.tools = [tool.get("name") for tool in json.loads(body).get("tools", [])]
        return super()._step(body)


def company(stack, folder, agent, plan, **options):
    """Three nodes behind a balancer, a default budget for each user, and a model that calls the tools of `plan`."""
    balancer = stack.enter_context(Balancer([], is_sticky=True))
    site = LoginSite(folder).begin(stack, url=balancer.url.removesuffix("/mcp"), roles=MEMBERS, **options)
    balancer.urls = [node.url for node in reversed(site.nodes)]
    site.provider = stack.enter_context(Model(plan))
    site.api.call("POST", "/budgets", {"subject": "team:search/user:*", "unit": "usd", "limit": "100"})
    declare(site.api, agent, site.provider)
    return site


def unconnected(name, workspace):
    """The agent's command and variables, with telemetry off and no address or key of the gateway."""
    agent, options = AGENTS[name]
    command, variables = agent.command("http://127.0.0.1:1", "", workspace.parent / "home", "Count.")
    return command + options, {name: value for name, value in variables.items() if name not in CONNECTION}


def run(program, workspace):
    return agent_programs.run(lambda *_: program, "", {"secret": ""}, workspace)


def budget_of(site, user):
    (budget,) = site.api.items(f"/budgets?subject=user:{user}@example.com")
    return budget


@pytest.mark.parametrize("name", AGENTS)
def test_connect_shows_its_change_logs_in_and_the_agent_works(name, stack, workspace, tmp_path):
    site, user = company(stack, tmp_path, AGENTS[name][0], iter(["wiki__count"])), unique("user")
    program, home = unconnected(name, workspace), tmp_path / "home"
    command, variables = [binary("quorate", "QUORATE_BIN"), "connect", name, "--url", site.url], {"HOME": str(home)}

    def files():
        return {path: path.read_text() for path in home.rglob("*") if path.is_file()}

    before = files()
    for options, succeeds in (([], False), (["--dry-run"], True)):
        shown = subprocess.run(command + options, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert (shown.returncode == 0) == succeeds and f"{site.url}/mcp" in shown.stderr and files() == before
    connecting = Process([*command, "--yes"], tmp_path / "connect.log", env=variables)
    stack.callback(connecting.kill)
    allow(eventually(lambda: re.search(DEVICE_PAGE, connecting.log.read_text()))[0], user)
    assert connecting.popen.wait(60) == 0 and "qk_" not in connecting.log.read_text(), connecting.tail()
    assert {path.stat().st_mode & 0o777 for path, text in files().items() if "qk_" in text} == {0o600}

    code, printed = run(program, workspace)
    assert code == 0 and "Results: 1" in printed, printed
    bill = sum(usage.usd for usage in site.provider.billed)
    eventually(lambda: Decimal(site.api.explain(budget_of(site, user))["used"]) == bill > 0, 60)


class Terminal:
    """An interactive program, and what it has printed since the last expected text."""

    def __init__(self, stack, command, **options):
        self.pty, other = pty.openpty()
        fcntl.ioctl(other, termios.TIOCSWINSZ, struct.pack("4H", 60, 200, 0, 0))
        self.popen = subprocess.Popen(command, stdin=other, stdout=other, stderr=other, start_new_session=True, **options)
        os.close(other)
        stack.callback(os.close, self.pty)
        stack.callback(self.stop)
        self.raw = b""

    def text(self):
        """The output without escape sequences and spaces, since the program also moves the cursor for those."""
        while select.select([self.pty], [], [], 0.1)[0]:
            self.raw += os.read(self.pty, 1 << 16)
        return re.sub(r"\x1b\[[0-9;?<>=]*[ -/]*[@-~]|\x1b\].*?(\x07|\x1b\\)|\s", "", self.raw.decode(errors="replace"))

    def expect(self, pattern):
        try:
            found = eventually(lambda: re.search(pattern.replace(" ", ""), self.text()), 40)
        except AssertionError:
            pytest.fail(f"no {pattern} in {self.text()[-2000:]}")
        self.raw = b""
        return found

    def choose(self, answer):
        """Selects the answer above the default."""
        self.expect(answer)

        def is_selected():
            if f"❯{answer}".replace(" ", "") in self.text():
                return True
            self.type("\x1b[A")
            select.select([self.pty], [], [], 5)
            return False

        eventually(is_selected, 40)
        self.type("\r")

    def type(self, keys):
        os.write(self.pty, keys.encode())

    def stop(self):
        self.popen.kill()
        self.popen.wait()


def log_claude_code_in(stack, site, user, workspace):
    """Follows Claude Code's gateway login. Returns the program, its command for one prompt, and its variables."""
    tmp_path = workspace.parent
    credentials = tmp_path / "home/.claude/.credentials.json"
    command, variables = unconnected("claude-code", workspace)
    policy = {"forceLoginMethod": "gateway", "forceLoginGatewayUrl": site.url}
    agent_programs.write(tmp_path / "etc/claude-code/managed-settings.json", json.dumps(policy))
    # Only this process sees the file in /etc.
    script = f'mount -t overlay overlay -o lowerdir={tmp_path}/etc:/etc /etc && exec "$@"'
    command = ["unshare", "--mount", "sh", "-c", script, "sh", *command]
    variables |= {"HOME": str(tmp_path / "home"), "PATH": "/usr/bin:/bin", "TERM": "xterm", "BROWSER": "true", "TMPDIR": str(tmp_path)}
    claude = command[: command.index("-p")]
    terminal = Terminal(stack, claude, cwd=workspace, env=variables)
    for question in ("Choose the text style", "enter to connect"):
        terminal.expect(question)
        terminal.type("\r")
    terminal.choose("Yes, trust this gateway")
    allow(f"{site.url}/oauth/device?user_code={terminal.expect('[A-Z]{4}-[A-Z]{4}-[A-Z]{4}')[0]}", user)
    terminal.choose("Yes, continue")
    eventually(lambda: terminal.text() and credentials.exists() and "qk_refresh_" in credentials.read_text())
    terminal.stop()
    return claude, command, variables


def test_a_running_session_of_claude_code_refreshes_after_other_sessions_have(stack, workspace, tmp_path):
    def ask():
        session.stdin.write(json.dumps({"type": "user", "message": {"role": "user", "content": "Count."}}) + "\n")
        session.stdin.flush()
        return json.loads(next(line for line in session.stdout if '"type":"result"' in line))["result"]

    def refreshed_at():
        (login,) = site.logins(user)
        return login["refreshed_at"]

    def has_another_session_refreshed():
        before = refreshed_at()
        code, printed = run((command, variables), workspace)
        assert code == 0, printed
        return refreshed_at() != before

    def has_this_session_refreshed():
        before = refreshed_at()
        results.append(ask())
        return refreshed_at() != before

    # Claude Code refreshes a token in its last five minutes.
    site = company(stack, tmp_path, CLAUDE_CODE, iter([]), agents="token_ms = 310000")
    user = unique("user")
    claude, command, variables = log_claude_code_in(stack, site, user, workspace)
    streaming = [*claude, "-p", "--input-format", "stream-json", "--output-format", "stream-json", "--verbose"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    session = stack.enter_context(subprocess.Popen(streaming, cwd=workspace, env=variables, **pipes))
    stack.callback(session.kill)
    assert "Results:" in ask()
    # After two refreshes, a rotated token would no longer pass as a retry.
    for _ in range(2):
        eventually(has_another_session_refreshed, 60)
    # It first uses the token that the other sessions have saved.
    results = []
    eventually(has_this_session_refreshed, 60)
    assert all("Results:" in result for result in results)


def test_claude_code_logs_in_by_its_gateway_protocol_and_outlives_a_node_and_a_token(stack, workspace, tmp_path):
    def plan():
        yield "wiki__count"
        site.nodes[2].process.kill()
        # This response is lost with its node, so the agent asks again.
        yield "wiki__count"
        url = f"{site.nodes[0].url}/v1/models"
        eventually(lambda: all(Client.http.get(url, headers=bearer(it)).status_code == 401 for it in first_tokens), 60)
        yield "wiki__count"

    site = company(stack, tmp_path, CLAUDE_CODE, plan(), agents="token_ms = 20000\nclient_documents = false")
    user, credentials = unique("user"), tmp_path / "home/.claude/.credentials.json"
    claude, command, variables = log_claude_code_in(stack, site, user, workspace)

    adding = ["mcp", "add", "--scope", "user", "--transport", "http", "quorate", f"{site.url}/mcp"]
    assert run(([*claude, *adding], variables), workspace)[0] == 0
    terminal = Terminal(stack, [*claude, "mcp", "login", "quorate"], cwd=workspace, env=variables)
    back = allow(terminal.expect(r"(http://\S+?)Waiting for")[1], user).headers["location"]
    assert Client.http.get(back).is_success and terminal.popen.wait(60) == 0

    first_tokens = re.findall(r"qk_access_\w+", credentials.read_text())
    assert len(first_tokens) == len(site.logins(user)) == 2
    code, printed = run((command, variables), workspace)
    assert code == 0 and "Results: 1 2" in printed, printed
    assert len(site.logins(user)) == 2
    assert "Bash" in site.provider.tools and "WebFetch" not in site.provider.tools, "the managed settings deny it"
    eventually(lambda: Decimal(site.api.explain(budget_of(site, user))["used"]) > 0, 60)

    site.api.call("PUT", f"/accounts/{user}@example.com", {"active": False})
    n_billed = len(site.provider.billed)
    code, printed = run((command, variables), workspace)
    assert code != 0 and "login" in printed.splitlines()[-1] and len(site.provider.billed) == n_billed, printed


@pytest.mark.parametrize("name", AGENTS)
def test_a_start_without_a_file_serves_the_agents_default_model(name, stack, workspace, tmp_path):
    agent, provider = AGENTS[name][0], stack.enter_context(ToolCaller(iter([])))
    variables = {"SSL_CERT_FILE": os.environ["SSL_CERT_FILE"]}
    for it, _ in AGENTS.values():
        variables |= {f"{it.vendor.upper()}_API_KEY": "test", f"{it.vendor.upper()}_BASE_URL": provider.url + it.path}
    command = [binary("quorate", "QUORATE_BIN"), "serve", "--budget", "$100/month"]
    node = Process(command, tmp_path / "node.log", cwd=tmp_path, env=variables)
    stack.callback(node.kill)
    eventually(lambda: node.check_alive() or "/v1" in node.log.read_text(), 60)
    key = {"secret": (tmp_path / "quorate-data/first-key").read_text()}
    code, printed = agent_programs.run(agent.command, "http://127.0.0.1:8080", key, workspace, "Count.")
    assert code == 0 and "Results:" in printed, printed
