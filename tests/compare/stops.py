"""Clients stop answers that the model writes at a real speed."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal

from . import judge
from .answers import Answer, Script
from .client import Client
from .connection import Key
from .gateway import AMPLE_USD, Gateway
from .provider import Provider
from .report import Cell

STOP_AFTER_S = 3
REPEATS = 3
# A gateway may count a charge some time after the request has ended.
SETTLED_AFTER_S = 4
STREAM = Script(1_000, limit=4_000, tokens_per_step=4, step_s=0.05)
CASES = {
    "Stream": STREAM,
    "Stream, during hidden reasoning": replace(STREAM, hidden_tokens=600),
    "Stream, prompt of 20,000 tokens": replace(STREAM, prompt_tokens=20_000),
    "Buffered response": replace(STREAM, is_streamed=False),
}


async def ask_and_stop(client: Client, key: Key, script: Script) -> Answer:
    answer = client.provider.expect(script)
    with suppress(TimeoutError):
        await asyncio.wait_for(client.fetch(key, answer), STOP_AFTER_S)
    if answer.error or not answer.attempts:
        raise RuntimeError(f"an answer was not running when its client stopped it: {answer}")
    return answer


def cents_each(total_usd: Decimal) -> str:
    return f"{100 * total_usd / REPEATS:.2f}"


async def measure(gateway: Gateway, provider: Provider) -> AsyncIterator[Cell]:
    client = Client(provider, gateway.ports)
    keys = {case: await gateway.key(AMPLE_USD) for case in CASES}
    answers = {}
    for case, script in CASES.items():
        answers[case] = await asyncio.gather(*(ask_and_stop(client, keys[case], script) for _ in range(REPEATS)))
    await provider.idle()
    await asyncio.sleep(SETTLED_AFTER_S)
    for case, key in keys.items():
        yield Cell(case, "Billed, cents", cents_each(judge.bill(answers[case])))
        yield Cell(case, "Charged to the budget, cents", cents_each(await gateway.charged(key)))
