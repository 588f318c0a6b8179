"""Leases, readiness and leadership while disks stall, processes hang and a link is cut."""

import os
import signal
import time
from datetime import UTC, datetime, timedelta

import pytest
from uptime_cluster import Voters, ask, throughout

from support.releases import released_binary
from support.wait import eventually

pytestmark = pytest.mark.timing
STALLED_MS = 60_000


@pytest.fixture
def voters(tmp_path, providers):
    with Voters(tmp_path).serving(providers()) as voters:
        yield voters


def test_leases_outlast_a_stall_of_all_disks_and_keys_still_expire(voters):
    leader, soon = voters.leader(), datetime.now(UTC) + timedelta(seconds=4)
    term, expiring = leader.status()["term"], leader.admin.key(expires_at=soon.isoformat(timespec="seconds"))
    assert ask(leader, expiring).is_success
    for node in voters.nodes:
        node.machine.suffers(sync_delay_ms=STALLED_MS)

    def serves(node):
        return node.status()["lease_left_ms"] and node.admin.is_ready() and ask(node, voters.plain_key).is_success

    throughout(7, lambda: all(map(serves, voters.nodes)), "service")
    for node in voters.nodes:
        assert ask(node, expiring).status_code == 401
        assert "[-] quorum the log is stalled" in node.probe("/clusterz").text
    for node in voters.nodes:
        node.machine.recovers()
    voters.wait_until_healthy()
    assert leader.status()["term"] == term


def test_a_node_whose_disk_alone_stalls_is_unready_until_it_recovers(voters):
    ill = voters.without(voters.leader())[0]
    with voters.unharmed(voters.without(ill)):
        ill.machine.suffers(sync_delay_ms=STALLED_MS)
        eventually(lambda: "[-] writes " in ill.probe("/readyz").text, 3, "an unready node")
        assert all(node.admin.is_ready() for node in voters.without(ill))
        ill.machine.recovers()
        voters.wait_until_healthy()


def test_nodes_that_paused_together_stay_ready(voters):
    for node in voters.nodes:
        os.kill(node.process.pid, signal.SIGSTOP)
    time.sleep(5)
    for node in voters.nodes:
        os.kill(node.process.pid, signal.SIGCONT)
    throughout(3, lambda: all(node.admin.is_ready() for node in voters.nodes), "readiness")


def test_a_write_does_not_wait_for_a_hung_leader(voters):
    leader = voters.leader()
    os.kill(leader.process.pid, signal.SIGSTOP)
    started = time.monotonic()
    voters.without(leader)[0].admin.key()
    assert time.monotonic() - started < 2


def test_a_leader_is_elected_although_every_sync_outlasts_the_election_timeout(voters):
    leader = voters.leader()
    for node in voters.nodes:
        node.machine.suffers(sync_delay_ms=500)
    leader.process.kill()
    survivor = voters.without(leader)[0]
    eventually(survivor.admin.key, 10, "a write")
    term = survivor.status()["term"]
    throughout(5, lambda: survivor.admin.key() and survivor.status()["term"] == term, "the term")


def test_leadership_moves_once_to_the_voter_that_reaches_both_ends_of_a_cut_link(voters):
    leader = voters.leader()
    cut, middle = voters.without(leader)
    with voters.unharmed(voters.nodes):
        voters.links.cut_link = (leader, cut)
        eventually(middle.leads, 5, "a leader that reaches all")
        throughout(5, middle.leads, "its leadership")
        assert cut.admin.is_ready()
        voters.links.heal()
        throughout(5, middle.leads, "its leadership")


@pytest.mark.parametrize("released", [[0], [0, 1]])
def test_a_mixed_cluster_keeps_its_leases_and_the_revocation_bound(tmp_path, providers, released):
    voters = Voters(tmp_path)
    for index in released:
        voters.nodes[index].file.command[0] = released_binary()
    with voters.serving(providers()):
        for leader in (voters.nodes[0], voters.nodes[2]):
            leader.admin.call("POST", "/cluster/transfer-leader", {"to": str(leader.status()["node"])})
            eventually(leader.leads)
            key, other = leader.admin.key(), voters.without(leader)[0]
            throughout(3, lambda: all(node.status()["lease_left_ms"] for node in voters.nodes), "a lease")
            voters.links.cut_off(leader)
            other.admin.revoke(key)
            assert not ask(leader, key).is_success, "G3: a deposed leader admitted a revoked key"
            voters.links.heal()
            voters.wait_until_healthy()
