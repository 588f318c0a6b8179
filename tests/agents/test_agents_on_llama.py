"""Claude Code and Codex complete a turn on a real llama-server, on a budget.

The model has a context of 8,192 tokens, so each agent's own system prompt is replaced by one sentence. Left alone,
the model repeats Claude Code's notes until its output limit, so a grammar ends its response after one line.
"""

import agent_programs
import pytest

from support.llama import llama_server, own_usage
from support.loopback_server import Balancer
from support.wait import eventually

pytestmark = [pytest.mark.campaign, pytest.mark.timeout(agent_programs.RUN_S + 240)]
CONTEXT = 8_192
ONE_LINE = r"root ::= [^\n]{1,60}"
INSTRUCTIONS = "You answer in one sentence."


def claude_code(url, key, home, prompt):
    command, environment = agent_programs.claude_code(url, key, home, prompt)
    return [*command, "--model", "smol", "--system-prompt", INSTRUCTIONS, "--tools", ""], environment


def codex(url, key, home, prompt):
    command, environment = agent_programs.codex(url, key, home, prompt)
    agent_programs.write(home / "instructions.md", INSTRUCTIONS)
    settings = ["--model", "smol", "-c", f'model_instructions_file="{home}/instructions.md"']
    return [*command[:-1], *settings, prompt], environment


@pytest.mark.parametrize("program", [claude_code, codex])
def test_an_agent_completes_a_turn_and_the_ledger_equals_the_servers_count(request, own_cluster, tmp_path, program):
    agent_programs.require(request.config)
    admin, workspace = own_cluster.admin, tmp_path / "workspace"
    workspace.mkdir()
    with llama_server(request.config, tmp_path, CONTEXT, "--top-k", "1", "--grammar", ONE_LINE) as server:
        admin.provider("llama", server, vendor="llama-cpp")
        admin.model("smol", "llama", context_tokens=CONTEXT, output_tokens_max=128)
        admin.route("smol", "smol")
        key = admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])

        with Balancer([node.client_url for node in own_cluster.nodes]) as balancer:
            code, printed = agent_programs.run(program, balancer.url, key, workspace, "Say hello.")

        assert (code, balancer.refused) == (0, []), printed
        used = own_usage(server)
    assert used > 0
    eventually(lambda: admin.explain(admin.budget_of(key))["used"] == used, what=f"{used} tokens in the ledger")
