"""Measures what small budgets buy in a simulated working day: `make quality-budgets SEED=1`.

Coding agents, chats with attachments and long documents (`workloads.py`) use catalogue models of five vendors
(`vendors.py`) through three real nodes with default settings. Each pair of a workload and a vendor has a key with one
budget, which a few clients share. A client sends each request to the next node, follows retry advice, and works until
its first final refusal. Of every 50 answers, it stops five, and one breaks at the provider.

The provider keeps its own bill from its own prices and token counts. The run fails if that bill exceeds a budget or a
request's charge, if a budget refuses with over a tenth left, or if the answers that did not break are charged over 1.1
times their bill. It also lists which of these targets it misses (docs/quotas.md#a-working-day):

- all charges together are at most 1.1 times the bill;
- under 1 % of the bill went on answers that reached an output limit which the gateway had lowered;
- at least 90 % of each budget was usable. That is the bill over the limit, so an overcharge counts as lost.

The charge for an interrupted stream depends on time, so such a stream runs at its model's real speed. It is interrupted
at a uniformly random point of its first 20 seconds, which may be in its hidden reasoning. A broken stream is billed up
to the break. Whole answers run 50 times as fast, and nobody pauses between turns.

The sizes are assumptions, not measurements. Every answer is streamed as text, and reasoning is not sent back. The seed
fixes each client's requests and interruptions. Clients race for their budget, so the figures vary between runs.
"""

import argparse
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

from support.cluster import Cluster
from support.wait import eventually

from . import report
from .client import Client
from .provider import Provider
from .vendors import VENDORS
from .workloads import budgets


def declare(admin, provider, day):
    for name, vendor in VENDORS.items():
        admin.provider(name, f"{provider.url}/{name}", vendor=name, credential="sk-test")
        admin.route(name, f"{name}/{vendor.model}")
    for budget in day:
        budget.key = admin.key(budgets=[{"unit": "usd", "limit": str(budget.usd)}])


def records(admin, key):
    cursor = ""
    while True:
        page = admin.get(f"/requests?key={key['id']}&limit=1000{cursor}")
        yield from page["items"]
        if not page["next_cursor"]:
            return
        cursor = f"&cursor={page['next_cursor']}"


def read_charges(admin, budget):
    """Gives each turn its charge, once every request has a record and the records add up to the ledger."""

    def settled():
        found, ledger = list(records(admin, budget.key)), admin.explain(admin.budget_of(budget.key))
        assert len(found) == sum(turn.requests for turn in budget.turns)
        assert sum(Decimal(it["cost_usd"]) for it in found) == Decimal(ledger["used"]) + Decimal(ledger["overrun"])
        return found

    charges = defaultdict(Decimal)
    for record in eventually(settled, 60, f"agreement of the records and the ledger of {budget.name}"):
        charges[record["properties"]["turn"]] += Decimal(record["cost_usd"])
    for turn in budget.turns:
        turn.charge = charges[turn.id]


def work(cluster, day, seed):
    urls = [node.client_url for node in cluster.nodes]
    with Provider() as provider:
        declare(cluster.admin, provider, day)
        clients = [Client(it, number, seed, urls, provider) for it in day for number in range(it.clients)]
        with ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(Client.work, clients))
        eventually(lambda: not provider.generating, 600, "the end of all answers")
    for budget in day:
        read_charges(cluster.admin, budget)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", default="", help="a part of the budgets' names, such as chats or agents-openai")
    options = parser.parse_args()
    day = [budget for budget in budgets() if options.only in budget.name]
    if not day:
        parser.error(f"no budget's name contains {options.only!r}")
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(Path(folder))
        try:
            work(cluster, day, options.seed)
        finally:
            cluster.discard()
    report.show(day)
    print(f"\nWithout the broken streams, charges are {report.ratio_without_breaks(day):.3f} times the bill.")
    print("\nMISSED TARGETS:", *(list(report.missed_targets(day)) or ["none"]), sep="\n  ")
    failures = list(report.failures(day))
    print(f"\nSeed {options.seed}: {'FAILED' if failures else 'no failure'}", *failures, sep="\n  ")
    return int(bool(failures))


if __name__ == "__main__":
    sys.exit(main())
