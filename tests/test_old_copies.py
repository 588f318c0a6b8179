"""A copy of a node's directory that is older than what the node did since, and is started in its place."""

import os
import shutil
import signal
import subprocess
import time

import httpx
import pytest

from support.command import run
from support.node_file import NodeFile
from support.trio import ask, spend_all
from support.wait import eventually

LIMIT = 400


def copied_away_and_back(node, aside):
    """Its files are others from then on, and what is in them is the same."""
    subprocess.run(["cp", "-a", node.data, aside], check=True)
    shutil.rmtree(node.data)
    subprocess.run(["cp", "-a", aside, node.data], check=True)


def put_back_in_place(node, old):
    """As a volume that is reverted: the files are the same, and only what is in them is old."""
    subprocess.run(["cp", "-a", f"{old}/.", f"{node.data}/"], check=True)


def refused_as_old(trio, node, old):
    """The node was started again and others wrote since its directory was copied; then that is put back. Its exit code."""
    trio.stop(node)
    shutil.copytree(node.data, old)
    trio.start(node)
    for number in range(5):
        trio.admin_of(trio.files[0]).call("POST", "/users", {"name": f"user-{number}"})
    trio.stop(node)
    put_back_in_place(node, old)
    trio.running[node] = node.start()
    refused, said = trio.end_of(node)
    assert refused in (72, 77), said
    return refused


@pytest.mark.timeout(240)
def test_what_a_node_spent_after_it_was_copied_is_not_spent_again(trio, tmp_path):
    """The others stand still while it spends what it holds, so that nobody has heard of it; then the power fails, and its disk is gone."""
    one, two, node = trio.files
    admin = trio.admin_of(one)
    key = admin.key(budgets=[{"unit": "requests", "limit": LIMIT}])
    assert [ask(node, key) for _ in range(20)] == [200] * 20
    copy = NodeFile(tmp_path / "copy")
    # As of one instant, like the snapshot of a volume.
    os.kill(trio.running[node].pid, signal.SIGSTOP)
    subprocess.run(["cp", "-a", node.data, copy.data], check=True)
    os.kill(trio.running[node].pid, signal.SIGCONT)
    for file in (one, two):
        os.kill(trio.running[file].pid, signal.SIGSTOP)
    since = 0
    while ask(node, key) == 200:
        since += 1
    assert since > 0, "a grant is held for some requests, and good until the lease ends"
    trio.kill(node, one, two)
    shutil.rmtree(node.data)
    trio.start(one, "/livez")
    trio.start(two)
    trio.start(copy)
    spent = sum(spend_all(file, key) for file in (one, two, copy))
    billed = len(trio.provider.bill()["entries"])
    assert spent > 0 and billed == 20 + since + spent, (since, spent, billed)
    assert billed <= LIMIT, f"I12: {billed}"
    eventually(lambda: admin.explain(admin.budget_of(key))["in_doubt"] >= since, 20, "what the node had held is in doubt")


@pytest.mark.timeout(120)
def test_a_directory_that_was_refused_stays_refused(trio, tmp_path):
    """Whoever refused it may have been started anew, and know nothing of it any more."""
    one, two, node = trio.files
    refused = refused_as_old(trio, node, tmp_path / "old")
    for file in (one, two):
        trio.stop(file)
    trio.running[node] = node.start()
    assert trio.end_of(node)[0] == refused, "and nobody had to say so"


@pytest.mark.timeout(240)
def test_an_old_copy_that_was_refused_keeps_its_node_from_nothing(trio, tmp_path):
    """The lead changes while the node is off, so that nobody knows how long its log was: the copy is known by its starts alone."""
    one, two, node = trio.files
    copy = NodeFile(tmp_path / "copy")
    trio.stop(node)
    shutil.copytree(node.data, copy.data)
    trio.start(node)
    trio.stop(node)
    trio.start(node)
    trio.stop(node)
    trio.done("cluster", "transfer-leader", "--yes", at=one)
    trio.running[copy] = copy.start()
    refused, said = trio.end_of(copy)
    assert refused == 72, said
    trio.start(node)
    trio.kill(two)
    eventually(lambda: trio.admin_of(node).key(), 30, "a write for which its vote is needed")


@pytest.mark.timeout(240)
@pytest.mark.parametrize("moved", [False, True], ids=["in-place", "moved"])
def test_what_went_beyond_budgets_is_told_by_a_directory_that_was_moved_too(trio, tmp_path, moved):
    """G1: some of it was spent without a majority, some billed beyond what was reserved; then the power fails."""
    one, two, node = trio.files
    admin = trio.admin_of(one)
    open_key = admin.key(budgets=[{"unit": "requests", "limit": 1_000}], without_quorum="open")
    key = admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    closed = admin.key()
    trio.provider.behave(ignores_max_tokens=True, completion_tokens=5_000)
    assert [ask(node, key, max_tokens=5), ask(node, closed)] == [200, 200]
    for file in (one, two):
        os.kill(trio.running[file].pid, signal.SIGSTOP)
    eventually(lambda: ask(node, closed) != 200, 20, "the end of the lease")
    assert [ask(node, open_key) for _ in range(7)] == [200] * 7
    trio.kill(node)
    for file in (one, two):
        os.kill(trio.running[file].pid, signal.SIGCONT)
    if moved:
        copied_away_and_back(node, tmp_path / "aside")
    trio.start(node)

    def explained(key):
        return admin.explain(admin.budget_of(key))

    eventually(lambda: explained(open_key)["overspend"] == 7, 30, "what was spent without a majority")
    billed = sum(entry["prompt_tokens"] + entry["completion_tokens"] for entry in trio.provider.bill()["entries"][:1])
    covered = lambda: (e := explained(key))["used"] + e["overrun"] + e["in_doubt"] >= billed  # noqa: E731
    eventually(covered, 30, "G1: what was billed")
    assert explained(key)["overrun"] > 4_000


@pytest.mark.timeout(180)
def test_the_last_copy_there_is_recovers_a_cluster_although_it_was_refused_once(trio, tmp_path):
    one, two, node = trio.files
    refused_as_old(trio, node, tmp_path / "old")
    trio.lose(one, two)
    out = tmp_path / "plan.json"
    assert run("recover", "plan", "--data-dir", node.data, "--out", out, "--yes").returncode == 0
    unfit = run("recover", "verify", "--data-dir", node.data)
    assert unfit.returncode == 72, unfit.stderr
    assert run("recover", "apply", out, "--data-dir", node.data).returncode == 0
    assert run("recover", "verify", "--data-dir", node.data).returncode == 0
    trio.start(node)


@pytest.mark.timeout(120)
def test_a_single_node_goes_on_where_it_was_moved_to_although_its_seeds_name_itself(tmp_path):
    node = NodeFile(tmp_path / "node", found=True)
    node.cluster["seeds"] = [node.peer]
    for _ in range(2):
        process = node.start()
        try:
            node.wait_for(process, "/readyz")
        finally:
            process.stop()
        copied_away_and_back(node, tmp_path / "aside")
        shutil.rmtree(tmp_path / "aside")


def reverted_beside(trio, late, old, lost=5):
    """A volume is put back in place to before some users, of which the leader and that node alone know. The leader, and that node, which is off."""
    leader = trio.leader()
    reverted = next(file for file in trio.files if file not in (leader, late))
    trio.stop(late)
    subprocess.run(["cp", "-a", reverted.data, old], check=True)
    for number in range(lost):
        trio.admin_of(leader).call("POST", "/users", {"name": f"user-{number}"})
    trio.kill(reverted)
    put_back_in_place(reverted, old)
    return leader, reverted


def a_follower(trio):
    leader = trio.leader()
    return next(file for file in trio.files if file is not leader)


@pytest.mark.timeout(120)
def test_whom_the_leader_knows_to_have_lost_entries_decides_nothing_with_who_never_had_them(trio, tmp_path):
    late = a_follower(trio)
    leader, reverted = reverted_beside(trio, late, tmp_path / "old")
    trio.running[reverted] = reverted.start()
    # Long enough to be told, and far shorter than it waits for the others.
    time.sleep(1)
    trio.running[late] = late.start()
    code, said = trio.end_of(reverted)
    assert code == 72 and "lacks entries that it had stored" in said, said
    late.wait_for(trio.running[late], "/readyz")
    for node in (leader, late):
        assert len(trio.admin_of(node).items("/users")) == 5


@pytest.mark.timeout(120)
def test_an_old_copy_of_the_first_node_is_no_cluster_of_its_own_beside_its_seeds(tmp_path):
    """From when it voted alone, and with a certificate that nobody takes any more."""
    life = {"certificate_ms": 10_000}
    first = NodeFile(tmp_path / "first", found=True, **life)
    process = first.start()
    try:
        first.wait_for(process, "/readyz")
        process.stop()
        copy = NodeFile(tmp_path / "copy", seeds=[first.peer], **life)
        subprocess.run(["cp", "-a", first.data, copy.data], check=True)
        since = time.monotonic()
        process = first.start()
        first.wait_for(process, "/readyz")
        eventually(lambda: time.monotonic() > since + 11, 20, "the end of the copy's certificate")
        other = copy.start()
        try:
            eventually(lambda: "this node's data directory was copied or moved;" in other.tail(100_000), 30, "that it waits")
            assert httpx.get(f"http://{copy.admin}/readyz").status_code == 503
        finally:
            other.stop()
    finally:
        process.stop()


@pytest.mark.timeout(240)
@pytest.mark.parametrize(("lost", "since"), [(5, 0), (5, 300), (450, 300)], ids=["soon", "after-the-log-was-cut", "ahead-of-a-cut-log"])
def test_a_node_that_has_what_the_others_have_lost_says_so_and_keeps_it(trio, tmp_path, lost, since):
    """Nobody can know that a volume was reverted in place once those are gone who had agreed with it since."""
    late = a_follower(trio)
    leader, reverted = reverted_beside(trio, late, tmp_path / "old", lost)
    trio.kill(leader)
    for node in (late, reverted):
        node.cluster["snapshot_entries"] = 100
    trio.start(late, "/livez")
    trio.start(reverted)
    assert trio.admin_of(reverted).items("/users") == []
    for number in range(since):
        trio.admin_of(reverted).call("POST", "/users", {"name": f"later-{number}"})
    trio.running[leader] = leader.start()
    code, said = trio.end_of(leader)
    assert code == 72 and "the other nodes have lost committed entries" in said, said
    trio.running[leader] = leader.start()
    assert trio.end_of(leader)[0] == 72, "it takes over nothing, however often it is started"
    # Whoever decides for it recovers with it: nothing is lost then.
    trio.kill(late, reverted)
    out = tmp_path / "plan.json"
    assert run("recover", "plan", "--data-dir", leader.data, "--out", out, "--yes").returncode == 0
    assert run("recover", "apply", out, "--data-dir", leader.data).returncode == 0
    trio.start(leader)
    assert len(trio.admin_of(leader).items("/users")) == lost
