"""The latency that one process adds, and the CPU time that streams take in all processes."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import replace

from . import judge
from .answers import Answer, Api, Script
from .client import Client
from .connection import Connection, Key
from .gateway import AMPLE_USD, MODELS, Gateway
from .processes import cpu_seconds
from .provider import Provider
from .report import Cell

CASES = {Api.CHAT: "Chat completions", Api.MESSAGES: "Messages"}
SMALL = Script(20, limit=100, tokens_per_step=20, is_streamed=False)
WARM_UP = 20
SAMPLES = 200
# Lets a gateway finish the work that follows a response.
PAUSE_S = 0.02
STREAM = Script(300, limit=1_000, step_s=0.02)
# Streams are added until they take about this share of a core. With few, a fast gateway's CPU time is mostly noise.
LOAD = 0.3
LOAD_TOLERANCE = 0.8
WARM_UP_TOKENS = 100
STREAMS_MIN, STREAMS_MAX = 16, 200
STREAMS_START_WITHIN_S = 1
SETTLED_AFTER_S = 1
IDLE_S = 4


async def timed(connection: Connection, key: Key, answer: Answer) -> float:
    start = time.perf_counter()
    response = await connection.ask(key, answer)
    await connection.receive(response, answer)
    seconds = time.perf_counter() - start
    if not judge.is_whole(answer) or not key.expected_headers.items() <= response.headers.items():
        raise RuntimeError(f"a request was not served as intended: {response}")
    await asyncio.sleep(PAUSE_S)
    return seconds


async def latencies(provider: Provider, port: int, key: Key, script: Script, samples: int) -> list[float]:
    with closing(await Connection.open(port)) as connection:
        async with asyncio.timeout(120):
            return [await timed(connection, key, provider.expect(script)) for _ in range(WARM_UP + samples)][WARM_UP:]


class Meter:
    """The CPU time and the wall time since its creation."""

    def __init__(self, pids: list[int]) -> None:
        self._pids, self._cpu_s, self._wall_s = pids, cpu_seconds(pids), time.monotonic()

    def read(self) -> tuple[float, float]:
        return cpu_seconds(self._pids) - self._cpu_s, time.monotonic() - self._wall_s


async def streams(
    client: Client, key: Key, script: Script, count: int, pids: list[int], idle_cores: float
) -> tuple[float, int]:
    """Runs `count` streams at once. Returns the streams per core, and how many have failed."""

    async def ask(number: int) -> Answer:
        await asyncio.sleep(number * STREAMS_START_WITHIN_S / count)
        return await client.ask(key, script)

    meter = Meter(pids)
    answers = await asyncio.gather(*map(ask, range(count)))
    await asyncio.sleep(SETTLED_AFTER_S)
    cpu_s, wall_s = meter.read()
    return judge.streams_per_core(answers, cpu_s - idle_cores * wall_s), judge.failed(answers)


def next_count(count: int, per_core: float) -> int | None:
    """Returns how many streams to run next, or `None` if `count` were enough."""
    # A negative figure means that the streams took less than the idle use varies.
    wanted = STREAMS_MAX if per_core < 0 else min(round(LOAD * per_core), STREAMS_MAX)
    return wanted if count < LOAD_TOLERANCE * wanted else None


async def measure(gateway: Gateway, provider: Provider) -> AsyncIterator[Cell]:
    port = next(member.port for member in reversed(await gateway.members()) if member.port)
    await asyncio.sleep(SETTLED_AFTER_S)
    meter = Meter(gateway.pids)
    await asyncio.sleep(IDLE_S)
    cpu_s, wall_s = meter.read()
    idle_cores = cpu_s / wall_s
    for api in gateway.apis:
        case, key, small = CASES[api], await gateway.key(AMPLE_USD, api), replace(SMALL, api=api)
        direct = await latencies(provider, provider.port, Key({}, MODELS), small, SAMPLES // 4)
        through = await latencies(provider, port, key, small, SAMPLES)
        for name, share in {"median": 0.5, "p99": 0.99}.items():
            yield Cell(case, f"Added latency, {name}, ms", f"{1e3 * judge.added_seconds(through, direct, share):.1f}")
        client, stream = Client(provider, [port]), replace(STREAM, api=api)
        await streams(client, key, replace(stream, tokens=WARM_UP_TOKENS), STREAMS_MIN, gateway.pids, 0)
        count, failed = STREAMS_MIN, 0
        while True:
            per_core, newly_failed = await streams(client, key, stream, count, gateway.pids, idle_cores)
            failed += newly_failed
            if (more := next_count(count, per_core)) is None:
                break
            count = more
        figure = f"{per_core:.0f}" if per_core >= 0 else "too little CPU to measure"
        yield Cell(case, "Streams per core", figure + (f" ({failed} failed)" if failed else ""))
        yield Cell(case, "Streams in that measurement", str(count))
    yield Cell("No traffic", "CPU, % of a core", f"{100 * idle_cores:.1f}")
