"""A node that accepts connections and says nothing, first in the list of servers: commands go on with the others."""

import json
import os
import re
import signal
import time
from contextlib import contextmanager

import pytest

from support.command import run
from support.processes import Process, binary
from support.wait import eventually

# Half a second until the next node is asked, one until it is left out, and a busy machine. Before, each question took thirty.
SOON_S = 10


@contextmanager
def paused(node):
    os.kill(node.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(node.pid, signal.SIGCONT)


def test_a_status_that_is_watched_shows_a_node_go_and_come_back(cluster, tmp_path):
    node = cluster.followers()[0]
    servers = ",".join(other.admin_url for other in cluster.nodes if other is not node)
    environment = {**os.environ, "QUORATE_SERVER": servers, "QUORATE_TOKEN": cluster.token}
    watching = Process([binary("quorate", "QUORATE_BIN"), "cluster", "status", "--watch"], tmp_path / "shown", env=environment)
    verdicts = lambda: re.findall(r"(?m)^(HEALTHY|DEGRADED|UNSAFE)", watching.tail(100_000))  # noqa: E731
    try:
        eventually(lambda: verdicts()[-1] == "HEALTHY", 30, "a healthy cluster")
        with paused(node):
            eventually(lambda: verdicts()[-1] != "HEALTHY", 30, "a status that misses the node")
            eventually(lambda: "Next: start " in watching.tail(100_000), 30, "what to do about it")
        eventually(lambda: verdicts()[-1] == "HEALTHY", 30, "a status that has it again")
        watching.check_alive()
    finally:
        watching.kill()


@pytest.mark.timeout(240)
def test_a_paused_node_first_in_the_list_holds_no_command_up(cluster):
    silent, *others = cluster.followers() + [cluster.leader()]
    servers = ",".join(node.admin_url for node in (silent, *others))

    def ended(*words):
        began = time.monotonic()
        done = run(*words, QUORATE_SERVER=servers, QUORATE_TOKEN=cluster.token)
        assert time.monotonic() - began < SOON_S, f"{words}: {time.monotonic() - began} s"
        assert "may or may not have been made" not in done.stderr, done.stderr
        return done

    with paused(silent):
        missed = lambda: (s := ended("cluster", "status", "-o", "json")).returncode == 12 and s  # noqa: E731
        status = json.loads(eventually(missed, 30, "a status that misses the node").stdout)
        assert {node["name"]: node["answers"] for node in status["nodes"]} == {f"node-{node.id}": node is not silent for node in cluster.nodes}
        for words in (("node", "list"), ("cluster", "events"), ("node", "watch", f"node-{others[0].id}"), ("key", "list")):
            assert ended(*words).returncode == 0, words
        # The plan is seen, and refused because of the one that is silent.
        assert ended("node", "drain", f"node-{others[0].id}", "--yes").returncode == 7
        found = ended("doctor")
        assert found.returncode == 1 and f"node {silent.id}: no response" in found.stdout, found.stdout
