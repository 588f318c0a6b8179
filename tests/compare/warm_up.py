"""The check of a gateway's set-up, so that a wrong setting does not pass for a weakness of the gateway."""

import asyncio
import time
from dataclasses import replace
from decimal import Decimal

from . import judge
from .answers import Script
from .client import Client
from .gateway import AMPLE_USD, Gateway, Table
from .provider import Provider

SCRIPT = Script(10, limit=1_000)
SETTLED_WITHIN_S = 20
ROUNDING_USD = Decimal("1e-6")


async def check(gateway: Gateway, provider: Provider) -> None:
    """Fails unless each process serves each of its APIs, and a gateway with budgets charges just what was billed."""
    for api in gateway.apis:
        key = await gateway.key(AMPLE_USD, api)
        scripts = [replace(SCRIPT, api=api, is_streamed=is_streamed) for is_streamed in (False, True)]
        answers = [await Client(provider, [port]).ask(key, script) for port in gateway.ports for script in scripts]
        if judge.failed(answers):
            raise RuntimeError(f"{gateway.name} does not serve: {[answer.error for answer in answers]}")
        if gateway.tables == {Table.SPEED}:
            continue
        bill, deadline = judge.bill(answers), time.monotonic() + SETTLED_WITHIN_S
        while abs((charged := await gateway.charged(key)) - bill) > ROUNDING_USD:
            if time.monotonic() > deadline:
                raise RuntimeError(f"{gateway.name} has charged ${charged} for whole answers that cost ${bill}")
            await asyncio.sleep(0.2)
