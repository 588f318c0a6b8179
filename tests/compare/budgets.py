"""Many clients spend one small budget until each is refused."""

import asyncio
from collections.abc import AsyncIterator
from decimal import Decimal

from . import judge
from .answers import Answer, Script
from .client import Client
from .connection import Key
from .gateway import Gateway
from .provider import Provider
from .report import Cell, bill_cell

BUDGET_USD = Decimal(1)
CLIENTS = 16
# For each client. It bounds the traffic even if nothing is billed.
ANSWERS_MAX = 100


def script(tokens: int, limit: int | None) -> Script:
    return Script(tokens, limit, tokens_per_step=1_000, step_s=0.2)


TIGHT_LIMIT = script(7_000, limit=8_000)
CASES = {
    "Limit of 8,000 tokens, answers of 7,000": TIGHT_LIMIT,
    "Limit of 32,000, answers of 2,000": script(2_000, limit=32_000),
    "Limit of 32,000, answers of 24,000": script(24_000, limit=32_000),
    "No limit, answers of 12,000": script(12_000, limit=None),
    "No limit, answers of 24,000": script(24_000, limit=None),
}


async def spend(client: Client, key: Key, wanted: Script) -> list[Answer]:
    """Returns all requests. Each client works until one of its requests has finally failed."""
    answers: list[Answer] = []

    async def work() -> None:
        for _ in range(ANSWERS_MAX):
            answers.append(answer := await client.ask(key, wanted))
            if not answer.is_delivered or judge.Spending.of(BUDGET_USD, answers).is_unchecked:
                return

    await asyncio.gather(*(work() for _ in range(CLIENTS)))
    await client.provider.idle()
    return answers


async def measure(gateway: Gateway, provider: Provider) -> AsyncIterator[Cell]:
    for case, wanted in CASES.items():
        answers = await spend(Client(provider, gateway.ports), await gateway.key(BUDGET_USD), wanted)
        spending = judge.Spending.of(BUDGET_USD, answers)
        cut = f" ({spending.cut} cut)" if spending.cut else ""
        yield bill_cell(case, spending)
        yield Cell(case, "Whole answers per dollar", f"{spending.whole_per_dollar:.1f}{cut}")
