"""Real coding agents copy a file of personal data and secrets, of which their model sees only placeholders."""

import json
import re

import agent_programs
import pytest
from scripted_provider import ScriptedProvider, Step
from test_agents import CLAUDE_CODE, CODEX, declare

from support.loopback_server import Balancer

VALUES = ["ann.lee@mail.test", "93.184.216.34", "xK48213qZ7v", "ghp_" + "a1B2c3D4e5F6" * 3, "+44 20 7946 0958"]
HARMLESS = ["<AssemblyVersion>1.0.0.0</AssemblyVersion>", "2026-03-09 10:15:04.218 31877 INFO worker started"]
LINES = ["OWNER={}", "DB_HOST={}", 'DB_PASSWORD="{}"', "GITHUB_TOKEN={}", "# Call {} at night.", *HARMLESS]
SETTINGS = "\n".join(["# first line", *LINES, "# last line\n"]).format(*VALUES)


def strings(value):
    """Yields every string in JSON, also in JSON within a string."""
    if isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from strings(item)
    elif isinstance(value, str):
        try:
            yield from strings(json.loads(value))
        except ValueError:
            yield value


class Copier(ScriptedProvider):
    """Reads the settings, writes them with a command that has the bare password, and reads that copy."""

    def __init__(self, workspace):
        super().__init__(workspace)
        self.bodies = []

    def _step(self, body):
        self.bodies.append(body)
        number, copy = len(self.bodies), str(self.workspace / "copy.txt")
        read = re.search(r"# first line\n.*?# last line\n", "\n".join(strings(body)), re.DOTALL)
        if number > 8 or body.count("mysql -p") > 1:
            return Step(number, text=f"Copied in {number} steps.")
        if not read:
            return Step(number, file=str(self.workspace / "settings.txt"))
        if "mysql -p" in body:
            return Step(number, file=copy)
        # Claude Code numbers the lines.
        text = re.sub(r"(?m)^ *\d+[\t→]", "", read[0])
        password = re.search(r'PASSWORD="(.*)"', text)[1]
        return Step(number, file=copy, content=f"{text}mysql -p{password}\n")


@pytest.mark.campaign
@pytest.mark.timeout(agent_programs.RUN_S + 60)
@pytest.mark.parametrize("agent", [CLAUDE_CODE, CODEX], ids=["claude-code", "codex"])
def test_an_agent_writes_the_real_values_and_its_model_gets_none(agent, own_cluster, tmp_path, pytestconfig):
    agent_programs.require(pytestconfig)
    (workspace := tmp_path / "workspace").mkdir()
    (workspace / "settings.txt").write_text(SETTINGS)
    admin, kinds = own_cluster.admin, ["pii", "secrets"]
    admin.call("POST", "/apply", {"guardrails": [{"name": it, "kind": it, "action": "pseudonymize"} for it in kinds]})
    key = admin.key(guardrails=kinds)

    def allowed_to_write(*arguments):
        command, environment = agent.command(*arguments)
        return [{"Read": "Read,Write", "read-only": "workspace-write"}.get(it, it) for it in command], environment

    with Copier(workspace) as provider, Balancer([node.client_url for node in own_cluster.nodes]) as balancer:
        declare(admin, agent, provider)
        code, printed = agent_programs.run(allowed_to_write, balancer.url, key, workspace, "Copy settings.txt.")

    assert (balancer.refused, code) == ([], 0) and "Copied in 4 steps." in printed, printed
    assert (workspace / "copy.txt").read_text() == f"{SETTINGS}mysql -p{VALUES[2]}\n"
    sent = "".join(provider.bodies)
    assert [text for text in VALUES + HARMLESS if text in sent] == HARMLESS
