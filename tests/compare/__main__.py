"""Compares Quorate with other gateways, and prints Markdown tables. `make compare` runs it.

It fails if Quorate's default settings let the bill exceed a budget, or if a gateway cannot be measured.
"""

import argparse
import asyncio
import signal
import sys
import tempfile
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from functools import partial
from pathlib import Path

from . import budgets, hangs, litellm_proxy, portkey, quorate, speed, stops, versions, warm_up
from .gateway import Gateway, Table
from .processes import has_only_loopback
from .provider import Provider
from .report import Report

Start = Callable[[Path, str], AbstractAsyncContextManager[list[Gateway]]]
# Hangs come last, so that their after-effects are in no other table.
SCENARIOS = {
    Table.BUDGETS: budgets.measure,
    Table.STOPS: stops.measure,
    Table.SPEED: speed.measure,
    Table.HANGS: hangs.measure,
}


def systems(binary: Path) -> dict[str, tuple[Start, set[Table]]]:
    """Returns how each system starts, and the tables for which it is worth starting."""
    return {
        "quorate": (partial(quorate.with_defaults, binary), set(Table)),
        "quorate-min": (partial(quorate.with_high_minimum, binary), {Table.BUDGETS}),
        "litellm": (partial(litellm_proxy.with_redis, False), set(Table)),
        "litellm-closed": (partial(litellm_proxy.with_redis, True), {Table.BUDGETS, Table.HANGS}),
        "litellm-rust": (litellm_proxy.with_rust_front, {Table.SPEED}),
        "portkey": (portkey.start, {Table.SPEED}),
    }


async def measure(start: Start, tables: set[Table], report: Report) -> None:
    # A cancelled run stops all that it has started, as after Ctrl-C.
    if task := asyncio.current_task():
        for number in (signal.SIGTERM, signal.SIGHUP):
            task.get_loop().add_signal_handler(number, task.cancel)
    provider = Provider()
    with tempfile.TemporaryDirectory(prefix="quorate-compare-") as folder:
        async with provider.listening(), start(Path(folder), provider.url) as gateways:
            for gateway in gateways:
                await warm_up.check(gateway, provider)
            runs = [(table, it) for table in SCENARIOS for it in gateways if table in tables & it.tables]
            for table, gateway in runs:
                async for cell in SCENARIOS[table](gateway, provider):
                    print(gateway.name, cell.case, cell.measure, cell.text, sep=" | ", file=sys.stderr)
                    report.add(table, gateway.name, cell)


def main() -> int:
    parser = argparse.ArgumentParser(prog="compare", description=__doc__)
    parser.add_argument("--quorate", type=Path, required=True, help="the binary")
    parser.add_argument("--only", nargs="+", choices=[table.value for table in Table], help="the tables to measure")
    parser.add_argument("--systems", nargs="+", choices=list(systems(Path())), help="the systems to start")
    options = parser.parse_args()
    if not has_only_loopback():
        parser.error("other makers' programs run only in a network namespace without devices: use `make compare`")
    binary, report = options.quorate.resolve(), Report()
    tables = set(map(Table, options.only or Table))
    heading = versions.describe(binary)
    for name, (start, offered) in systems(binary).items():
        if tables & offered and name in (options.systems or [name]):
            asyncio.run(measure(start, tables, report))
    print(f"\n{heading}\n\n{report.markdown()}")
    for case in (overspent := report.overspent(quorate.NAME)):
        print(f"FAILED: Quorate overspent: {case}", file=sys.stderr)
    return int(bool(overspent))


if __name__ == "__main__":
    sys.exit(main())
