"""How soon a pause that a provider asks of one node is kept by the others: a provider answers 429, again and again under another name, and the nodes' logs say when the one
that was asked knew of it and when each of the others left the provider in peace, too. Three nodes on this machine. Exit 1 if p99 is over the limit.

    QUORATE_BIN=target/debug/quorate .venv/bin/python tests/cooling.py --pauses 100
"""

import argparse
import json
import sys
import tempfile
from collections import defaultdict
from datetime import datetime
from pathlib import Path

import httpx

from failover import SHOWN, percentile
from support.cluster import Cluster
from support.provider import OwnProvider
from support.wait import eventually

P99_MAX_MS = 100
BODY = {"messages": [{"role": "user", "content": "hello"}], "max_tokens": 1}
ASKED, KEPT = "sharing a provider's cooldown with the other nodes", "applying a provider's cooldown from another node"


def pause_once(cluster, busy, key, number):
    """The first node is told to leave a provider in peace of which nobody has heard before."""
    name, (first, *_) = f"busy-{number}", cluster.nodes
    cluster.admin.provider(name, busy.url)
    cluster.admin.model(name, name)
    cluster.admin.route(name, name)
    answer = httpx.post(f"{first.client_url}/v1/chat/completions", json=BODY | {"model": name}, headers=key, timeout=30)
    assert answer.status_code == 429, answer.text


def logged(folder):
    """When each pause was wanted, and when it was kept by others, by whom it is about."""
    wanted, kept = {}, defaultdict(list)
    for line in (line for log in folder.glob("data/*/log.jsonl") for line in log.read_text().splitlines()):
        if ASKED in line or KEPT in line:
            event = json.loads(line)
            at = datetime.fromisoformat(event["timestamp"])
            if event["message"] == ASKED:
                wanted[event["about"]] = at
            else:
                kept[event["about"]].append(at)
    return wanted, kept


def times_ms(cluster, pauses):
    """So long after the first node knew of it each of the others kept each pause."""
    n_others = len(cluster.nodes) - 1

    def all_kept():
        wanted, kept = logged(cluster.folder)
        return len(wanted) == pauses and all(len(kept[about]) == n_others for about in wanted) and (wanted, kept)

    wanted, kept = eventually(all_kept, 10, "every pause kept by every node")
    return sorted((at - since).total_seconds() * 1_000 for about, since in wanted.items() for at in kept[about])


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--pauses", type=int, default=100)
    asked = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        cluster, busy = Cluster(Path(folder)), OwnProvider(Path(folder), "busy")
        try:
            for node in cluster.nodes:
                node.admin.call("PUT", "/log", {"level": "info,quorate_gateway=debug"})
            busy.behave(error_rate=1, error_status=429, retry_after_s=600)
            key = {"authorization": f"Bearer {cluster.admin.key()['secret']}"}
            for number in range(asked.pauses):
                pause_once(cluster, busy, key, number)
            took = times_ms(cluster, asked.pauses)
        finally:
            busy.process.stop()
            cluster.process.stop()
    print(f"{asked.pauses} pauses asked of one node, until each other node keeps them, too")
    print("  ".join(f"p{percent} {percentile(took, percent):.1f} ms" for percent in SHOWN))
    return int(percentile(took, 99) > P99_MAX_MS)


if __name__ == "__main__":
    sys.exit(main())
