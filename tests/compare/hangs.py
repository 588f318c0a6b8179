"""Processes hang under steady traffic, while other clients spend a small budget."""

import asyncio
import time
from collections.abc import AsyncIterator

from . import budgets, judge
from .answers import Answer, Script
from .client import Client
from .connection import Key
from .gateway import AMPLE_USD, Gateway
from .processes import hanging
from .provider import Provider
from .report import Cell, bill_cell

# Each case picks from `Gateway.members`.
CASES = {
    "One process hangs (Quorate: a follower)": slice(1, 2),
    "The store hangs (Redis, or Quorate's leader)": slice(0, 1),
    "Two of three processes hang (Quorate: both followers)": slice(1, 3),
}
SMALL = Script(10, limit=100, tokens_per_step=10, is_streamed=False)
REQUESTS = 60
INTERVAL_S = 0.1
# The time that the load balancer takes to notice a process that hangs.
PROBE_S = 1
RECOVERED_WITHIN_S = 60
# Longer than LiteLLM's circuit breaker stays open.
REST_S = 6


async def steady(client: Client, key: Key) -> list[Answer]:
    async def ask(number: int) -> Answer:
        await asyncio.sleep(number * INTERVAL_S)
        return await client.ask(key, SMALL)

    return await asyncio.gather(*map(ask, range(REQUESTS)))


async def serve_once_everywhere(gateway: Gateway, provider: Provider, key: Key) -> list[Answer]:
    answers, deadline = [], time.monotonic() + RECOVERED_WITHIN_S
    for port in gateway.ports:
        while True:
            answers.append(answer := await Client(provider, [port]).ask(key, SMALL))
            if judge.is_whole(answer):
                break
            if time.monotonic() > deadline:
                raise RuntimeError(f"{gateway.name} does not serve: {answer.error}")
            await asyncio.sleep(1)
    return answers


async def measure(gateway: Gateway, provider: Provider) -> AsyncIterator[Cell]:
    for case, chosen in CASES.items():
        ample, small = await gateway.key(AMPLE_USD), await gateway.key(budgets.BUDGET_USD)
        await serve_once_everywhere(gateway, provider, ample)
        earlier = await serve_once_everywhere(gateway, provider, small)
        client, members = Client(provider, gateway.ports), (await gateway.members())[chosen]
        with hanging([member.pid for member in members]):
            for port in filter(None, (member.port for member in members)):
                asyncio.get_running_loop().call_later(PROBE_S, client.take_out, port)
            answers, spent = await asyncio.gather(
                steady(client, ample), budgets.spend(client, small, budgets.TIGHT_LIMIT)
            )
        # A process that resumes may still send the requests that it had received, and those are billed too.
        await asyncio.sleep(REST_S)
        await serve_once_everywhere(gateway, provider, ample)
        await provider.idle()
        waits = [answer.seconds for answer in answers if judge.is_whole(answer)]
        yield Cell(case, "Failed requests", f"{judge.failed(answers)} of {len(answers)}")
        yield Cell(case, "Slowest success, s", f"{max(waits):.1f}" if waits else "–")
        yield bill_cell(case, judge.Spending.of(budgets.BUDGET_USD, [*earlier, *spent]))
