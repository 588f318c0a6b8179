"""Claude Code and Codex get Ctrl-C in a turn, go on at another node, and are charged about the provider's bill.

The charge for a closed stream grows with time (docs/charging.md#output-without-usage). So the tolerance follows the
measured duration, and a slow machine cannot fail a test. `pytest -rP` shows the ratios.
"""

import signal
from datetime import datetime
from decimal import Decimal

import agent_programs
import pytest
import test_agents
from scripted_provider import PRICE
from slow_provider import TOKENS_PER_S, WORD, SlowProvider
from test_agents import CLAUDE_CODE, CODEX, declare

from support.metrics import metric
from support.wait import eventually

pytestmark = pytest.mark.timeout(2 * agent_programs.RUN_S)
installed_and_offline, workspace = test_agents.installed_and_offline, test_agents.workspace

OUTPUT_TOKEN_USD = Decimal(PRICE["output"]) / 1_000_000
# The top speeds that the gateway assumes, in tokens a second.
CLAUDE_SPEED, GPT_SPEED = 300, 500


def interrupt(process, provider):
    """Presses Ctrl-C after a second of the slow answer."""

    def is_answering():
        process.check_alive()
        return provider.slow_usage and provider.slow_usage.output >= TOKENS_PER_S

    try:
        eventually(is_answering, agent_programs.RUN_S, "the slow answer")
        process.popen.send_signal(signal.SIGINT)
        process.popen.wait(60)
    finally:
        process.kill()


def recognised_turns(cluster):
    return sum(metric(node, "quorate_prompts_bounded_by_last_turn_total") for node in cluster.nodes)


def interrupt_and_resume(cluster, workspace, agent, resumed, tokens_left):
    """Returns the whole task's overcharge, and the usage and the seconds of its interrupted turn."""
    admin, (first, second, _) = cluster.admin, cluster.nodes
    key = admin.key(budgets=[{"unit": "usd", "limit": "5"}])
    recognised_before = recognised_turns(cluster)
    with SlowProvider(workspace) as provider:
        declare(admin, agent, provider)
        interrupt(agent_programs.start(agent.command, first.client_url, key, workspace), provider)
        provider.length = provider.slow_usage.output + tokens_left
        assert provider.ended.wait(60)
        code, printed = agent_programs.run(resumed, second.client_url, key, workspace, "Go on.")

    assert code == 0 and "I saw the picture, and the note says heron" in printed, printed
    assert recognised_turns(cluster) > recognised_before
    assert provider.files_read == ["note.txt", "picture.png"]

    def settled():
        records = [it for it in admin.items(f"/requests?key={key['id']}") if Decimal(it["cost_usd"])]
        ledger, charge = admin.explain(admin.budget_of(key)), sum(Decimal(it["cost_usd"]) for it in records)
        assert len(records) == len(provider.billed)
        assert (Decimal(ledger["used"]), Decimal(ledger["overrun"])) == (charge, 0)
        return charge, sorted(records, key=lambda it: datetime.fromisoformat(it["started_at"]))

    charge, records = eventually(settled, 60, "a ledger that equals the records")
    bill, usage = sum(it.usd for it in provider.billed), provider.slow_usage
    turn = records[provider.billed.index(usage)]
    assert Decimal(turn["cost_usd"]) - usage.usd == charge - bill
    print(f"task: ${charge} for ${bill}, {charge / bill:.3f} times the bill")
    print(f"turn: ${turn['cost_usd']} for ${usage.usd}, {Decimal(turn['cost_usd']) / usage.usd:.3f} times the bill")
    return charge - bill, usage, Decimal(turn["duration_ms"]) / 1_000


def assumed_output_usd(usage, top_speed, seconds):
    return (len(WORD) * usage.output + top_speed * (seconds + 1)) * OUTPUT_TOKEN_USD


def test_claude_codes_turn_is_closed_and_only_its_output_is_assumed(cluster, workspace):
    resumed = agent_programs.claude_code_resumed
    overcharge, usage, seconds = interrupt_and_resume(cluster, workspace, CLAUDE_CODE, resumed, tokens_left=10_000)
    assert 0 <= overcharge <= assumed_output_usd(usage, CLAUDE_SPEED, seconds)


def test_codexs_turn_is_read_to_its_usage_and_costs_its_bill(cluster, workspace):
    resumed = agent_programs.codex_resumed
    overcharge, usage, seconds = interrupt_and_resume(cluster, workspace, CODEX, resumed, tokens_left=TOKENS_PER_S)
    # The gateway waits until further output could cost as much as the prompt. Only a stalled machine takes so long.
    prompt_usd = usage.prompt * Decimal(PRICE["input"]) / 1_000_000
    has_stalled = GPT_SPEED * seconds * OUTPUT_TOKEN_USD >= prompt_usd
    assert 0 <= overcharge <= (2 * assumed_output_usd(usage, GPT_SPEED, seconds) if has_stalled else 0)
