"""Data directories that are not what they were: copied, put back, of a node that is gone. Each has its exit code and its way out."""

import contextlib
import os
import shutil
import signal
import subprocess
import time
from types import SimpleNamespace

import httpx
import pytest

from support.admin import Admin
from support.documented import PAGE
from support.metrics import metric
from support.node_file import NodeFile
from support.wait import eventually

END_S = 60
# By exit code, as docs/errors/README.md has them.
MESSAGES = {
    72: (
        "the data directory of node N is older than the cluster's record of it: it was restored from an old copy",
        "the data directory of node N lacks entries that it had stored: it was restored from an old copy",
    ),
    77: ("another process has started with the data directory of node N, or with a copy of it",),
}


@pytest.fixture
def trio(tmp_path):
    """Three nodes whose files a test may copy; they serve at the beginning."""
    files = [NodeFile(tmp_path / f"node-{number}") for number in (1, 2, 3)]
    files[0].cluster["found"] = True
    running = {}

    class Trio:
        nodes = files
        processes = running

        @staticmethod
        def start(file):
            running[file] = file.start()
            file.wait_for(running[file], "/readyz")
            return running[file]

        @staticmethod
        def stop(file):
            assert running.pop(file).stop()

    try:
        Trio.start(files[0])
        token = files[0].data.joinpath("admin-token").read_text().strip()
        Trio.admin = Admin(f"http://{files[0].admin}", token)
        for file in files[1:]:
            Trio.start(file.join_by(Trio.admin.join_token()))
        yield Trio
    finally:
        for process in running.values():
            process.kill()


def refused_at_last(file, node=3):
    """The node starts, is told by the others that its directory is a copy, or an old one, and ends. Which of the two, only the leader knows."""
    process = file.start()
    try:
        code = process.popen.wait(END_S)
        said = process.tail()
        (message,) = (message for message in MESSAGES.get(code, ()) if message.replace("node N", f"node {node}") in said)
        assert "\n next: " in said and "with an empty" in said, said
        assert [row for row in PAGE.read_text().splitlines() if f"`{message}`" in row and f"| {code} |" in row]
    finally:
        process.kill()


@pytest.mark.timeout(180)
def test_a_node_that_is_started_at_the_address_of_another_ends_and_comes_back_at_its_own(trio):
    node = trio.nodes[2]
    trio.stop(node)
    own = node.cluster.get("peer_address")
    node.cluster["peer_address"] = trio.nodes[0].peer
    process = node.start()
    try:
        assert process.popen.wait(END_S) == 79, process.tail()
        said = process.tail()
        assert "this node was started with another member's name or address: node 1 " in said and "cluster.peer_address" in said, said
    finally:
        process.kill()
    del node.cluster["peer_address"]
    node.cluster.update({"peer_address": own} if own else {})
    trio.start(node)


def write_something(trio, count):
    for number in range(count):
        trio.admin.call("POST", "/users", {"name": f"user-{count}-{number}"})


@pytest.mark.timeout(180)
@pytest.mark.runbook("duplicate-node")
def test_a_copy_of_a_directory_is_refused_and_the_node_goes_on(trio, tmp_path):
    """As a cloned virtual machine: the same directory at another address, while the original runs."""
    original = trio.nodes[2]
    trio.stop(original)
    copy = NodeFile(tmp_path / "copy")
    shutil.copytree(original.data, copy.data)
    process = trio.start(original)
    write_something(trio, 5)
    refused_at_last(copy)
    process.check_alive()
    write_something(trio, 6)
    original.wait_for(process, "/readyz")


@pytest.mark.timeout(180)
@pytest.mark.runbook("old-backup")
def test_an_old_copy_that_was_put_back_is_refused(trio, tmp_path):
    """As a backup of one node's disk: what it has acknowledged since is not on it."""
    node = trio.nodes[2]
    trio.stop(node)
    shutil.copytree(node.data, tmp_path / "backup")
    trio.start(node)
    write_something(trio, 5)
    trio.stop(node)
    shutil.rmtree(node.data)
    shutil.copytree(tmp_path / "backup", node.data)
    refused_at_last(node)
    eventually(lambda: write_something(trio, 7) is None, 30, "a cluster that goes on")


def copies_refused(trio):
    nodes = (SimpleNamespace(admin_url=f"http://{file.admin}") for file in trio.processes)
    return sum(metric(node, "quorate_copies_refused_total") for node in nodes)


@pytest.mark.timeout(180)
@pytest.mark.parametrize("number", [1, 3], ids=["leader", "follower"])
def test_a_copy_that_was_taken_and_is_started_while_the_node_runs_is_refused_and_counted(trio, tmp_path, number):
    """As a snapshot of a running virtual machine: the copy is the one that starts last, but lacks what the original has acknowledged since."""
    until_all_vote(trio)  # A copy of the only voter would be as good as it.
    original = trio.nodes[number - 1]
    copy = NodeFile(tmp_path / "copy")
    subprocess.run(["cp", "-a", original.data, copy.data], check=True)
    write_something(trio, 4)
    refused_at_last(copy, number)
    trio.processes[original].check_alive()
    write_something(trio, 5)
    original.wait_for(trio.processes[original], "/readyz")
    assert copies_refused(trio) > 0


@contextlib.contextmanager
def stand_still(trio, *files):
    """Stops these nodes as a machine that is paused does, and lets them go on at the end. Of who talks to them it is as if the network was cut."""
    pids = [trio.processes[file].pid for file in files]
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def start_copy(trio, folder, original):
    copy = NodeFile(folder)
    subprocess.run(["cp", "-a", original.data, copy.data], check=True)
    trio.processes[copy] = copy.start()
    return copy


def can_write(trio, at, name):
    """Whether a change that this node is asked for is made."""
    headers = trio.admin.http.headers
    answer = httpx.post(f"http://{at.admin}/admin/v1/users", json={"name": name}, headers=headers, timeout=30)
    assert answer.is_success or answer.status_code >= 500, answer.text
    return answer.is_success


def until_all_vote(trio):
    votes = lambda: sum(member["is_voter"] for member in trio.admin.status()["members"]) == 3  # noqa: E731
    eventually(votes, 30, "three voters")


@pytest.mark.timeout(240)
def test_a_copy_of_a_node_that_stands_still_does_not_vote_where_most_others_do_not_know_of_it(trio, tmp_path):
    """A cut network, with the copy on one side of it and the original on the other: each side alone would be two of three."""
    until_all_vote(trio)
    one, other, original = trio.nodes
    with stand_still(trio, other, original):
        copy = start_copy(trio, tmp_path / "copy", original)
        eventually(lambda: "until a majority of the other nodes has recorded its start" in trio.processes[copy].tail(20_000), 60, "a copy that says why it waits")
        assert not can_write(trio, one, "on-this-side")
        assert "copied or moved here" in httpx.get(f"http://{copy.admin}/startupz?verbose").text
        pids = [trio.processes[file].pid for file in (one, copy)]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
    eventually(lambda: can_write(trio, other, "on-the-other-side"), 30, "a majority with the original")
    for pid in pids:
        os.kill(pid, signal.SIGCONT)
    assert trio.processes.pop(copy).popen.wait(END_S) in MESSAGES
    eventually(lambda: [user["name"] for user in trio.admin.items("/users")] == ["on-the-other-side"], 30, "what was acknowledged")
    original.wait_for(trio.processes[original], "/readyz")


@pytest.mark.timeout(240)
def test_once_a_copy_takes_part_its_original_finds_no_majority(trio, tmp_path):
    """The original comes to itself where the copy cannot be heard, beside one that has heard of it."""
    until_all_vote(trio)
    one, other, original = trio.nodes
    os.kill(trio.processes[original].pid, signal.SIGSTOP)
    copy = start_copy(trio, tmp_path / "copy", original)
    copy.wait_for(trio.processes[copy], "/readyz")
    with stand_still(trio, one, copy):
        os.kill(trio.processes[original].pid, signal.SIGCONT)
        assert trio.processes.pop(original).popen.wait(END_S) in MESSAGES
        assert not can_write(trio, other, "beside-the-original")
    eventually(lambda: can_write(trio, copy, "beside-the-copy"), 30, "a majority with the copy")
    for _ in range(3):
        refused_at_last(original)  # However often it is started: as a supervisor does.
    trio.stop(copy)
    again = trio.start(copy)
    for words in ("in case this is a copy", "was copied or moved: it does not vote"):
        assert words not in again.tail(20_000).rsplit("stopped", 1)[-1], "it is at home where it is"


@pytest.mark.timeout(240)
def test_an_original_that_wakes_just_after_its_copy_was_let_in_does_not_take_it_along(trio, tmp_path):
    until_all_vote(trio)
    original = trio.nodes[2]
    with stand_still(trio, original):
        copy = start_copy(trio, tmp_path / "copy", original)
        eventually(lambda: "this node now votes and stores entries" in trio.processes[copy].tail(20_000), 60, "a copy that is let in")
        # Into the next round of the copy, whose own table still has the original.
        time.sleep(1)
    assert trio.processes.pop(original).popen.wait(END_S) in MESSAGES
    copy.wait_for(trio.processes[copy], "/readyz")


@pytest.mark.timeout(240)
def test_a_copy_that_waits_takes_nothing_from_an_original_that_is_needed(trio, tmp_path):
    """One of three is off, one stands still while its copy is started, and comes to itself: with it there is a majority, with its copy there was none."""
    until_all_vote(trio)
    one, lost, original = trio.nodes
    trio.stop(lost)
    with stand_still(trio, original):
        copy = start_copy(trio, tmp_path / "copy", original)
        eventually(lambda: "until a majority of the other nodes has recorded its start" in trio.processes[copy].tail(20_000), 60, "a copy that says why it waits")
    eventually(lambda: can_write(trio, one, "with-the-original"), 30, "a majority with the original")
    assert trio.processes.pop(copy).popen.wait(END_S) in MESSAGES
    original.wait_for(trio.processes[original], "/readyz")


@pytest.mark.timeout(240)
def test_a_directory_that_was_moved_votes_without_the_others_if_an_operator_vouches_for_it(trio, tmp_path):
    until_all_vote(trio)
    one, lost, node = trio.nodes
    trio.stop(node)
    trio.stop(lost)
    moved = NodeFile(tmp_path / "moved")
    shutil.copytree(node.data, moved.data)
    vouched = subprocess.run([*moved.command[:1], "recover", "moved", "--data-dir", moved.data, "--yes"], capture_output=True, text=True, check=True)
    assert "is confirmed as the latest copy" in vouched.stdout
    trio.start(moved)
    eventually(lambda: can_write(trio, one, "two-of-three"), 30, "a majority")


@pytest.mark.timeout(180)
def test_a_machine_that_was_cloned_with_its_address_is_refused(trio, tmp_path):
    """The copy says that it is where its original is, and nothing was written since."""
    original = trio.nodes[2]
    write_something(trio, 4)
    copy = NodeFile(tmp_path / "copy", peer_address=original.peer)
    subprocess.run(["cp", "-a", original.data, copy.data], check=True)
    refused_at_last(copy)
    trio.processes[original].check_alive()
    original.wait_for(trio.processes[original], "/readyz")


@pytest.mark.timeout(180)
def test_a_node_of_another_cluster_at_a_members_address_takes_no_part_and_harms_neither(trio, tmp_path):
    """As an address that was given to another machine."""
    member = trio.nodes[2]
    trio.stop(member)
    stranger = NodeFile(tmp_path / "stranger", found=True)
    stranger.peer = member.peer
    process = stranger.start()
    try:
        stranger.wait_for(process, "/readyz")
        refused = lambda: [file for file in trio.processes if "it belongs to cluster" in trio.processes[file].tail(20_000)]  # noqa: E731
        eventually(lambda: len(refused()) == 2, 30, "two members that know whom they have reached")
        for file in refused():
            assert metric(SimpleNamespace(admin_url=f"http://{file.admin}"), "quorate_foreigners_refused_total") > 0
        write_something(trio, 8)
        own = Admin(f"http://{stranger.admin}", stranger.data.joinpath("admin-token").read_text().strip())
        assert (len(own.status()["members"]), own.items("/users")) == (1, [])
        stranger.wait_for(process, "/readyz")
    finally:
        process.kill()
    trio.start(member)
    again = Admin(f"http://{member.admin}", trio.admin.http.headers["authorization"].removeprefix("Bearer "))
    eventually(lambda: len(again.items("/users")) == 8, 20, "a member that has caught up")
