"""Three nodes go from the released binary to the current one and back under traffic, and then forward for good."""

import itertools
import os
import subprocess
from pathlib import Path

import pytest
from record import SNAPSHOT_ENTRIES, force_snapshot, is_within, listed

from support.admin import Admin
from support.command import run
from support.node_file import NodeFile
from support.processes import binary
from support.steady import Steady
from support.wait import eventually

pytestmark = pytest.mark.campaign
WAIT_S = 60


class Nodes:
    """Three nodes that take snapshots often, each started with one binary or the other."""

    def __init__(self, folder):
        self.files = [NodeFile(folder / f"node-{number}", snapshot_entries=SNAPSHOT_ENTRIES) for number in (1, 2, 3)]
        self.files[0].cluster["found"] = True
        self.running = {}

    def stop(self, file):
        if file in self.running:
            assert self.running.pop(file).stop()

    def launch(self, file, program):
        self.stop(file)
        file.command[0] = program
        self.running[file] = file.start()
        return self.running[file]

    def start(self, file, program):
        file.wait_for(self.launch(file, program), "/readyz")


@pytest.fixture
def nodes(tmp_path):
    nodes = Nodes(tmp_path)
    yield nodes
    for process in nodes.running.values():
        process.kill()


@pytest.fixture
def old():
    path = os.environ.get("QUORATE_RELEASED_BIN", str(Path(__file__).parents[2] / ".released/quorate"))
    assert Path(path).exists(), "run `make .released/ready`, or set QUORATE_RELEASED_BIN"
    return path


def found(nodes, program):
    first, *others = nodes.files
    nodes.start(first, program)
    token = first.data.joinpath("admin-token").read_text().strip()
    admins = [Admin(f"http://{file.admin}", token, lambda: admins) for file in nodes.files]
    for file in others:
        nodes.start(file.join_by(admins[0].join_token()), program)
    eventually(lambda: sum(member["is_voter"] for member in admins[0].status()["members"]) == 3, WAIT_S, "three voters")
    return admins, token


def roll(nodes, program, admins, key, provider):
    """Replaces each node's binary while clients use the other two, and has each node write something.

    The first node stays down until the others have cut their logs, so it needs a snapshot from the binary they run.
    """
    for file, admin in zip(nodes.files, admins, strict=True):
        staying = [f"http://{other.client}" for other in nodes.files if other is not file]
        with Steady(staying, key, "chat") as steady:
            if file is nodes.files[0]:
                nodes.stop(file)
                for _ in range(2):
                    force_snapshot(admins[1], nodes.files[1])
            nodes.start(file, program)
            name = f"written-{len(admin.items('/routes'))}"
            admin.serve(name, provider.url)
            admin.key(label=name, allowed_models=[name])
            before = dict(steady.served)
            eventually(lambda s=steady, b=before: all(s.served[url] > b[url] for url in b), WAIT_S, "served requests")
        assert steady.failures == []
        for one, other in itertools.combinations(map(listed, admins), 2):
            assert is_within(one, other) or is_within(other, one), f"{one} differs from {other}"


@pytest.mark.timeout(600)
def test_a_cluster_rolls_from_the_released_binary_and_back_and_no_request_fails(nodes, old, providers, tmp_path):
    new, provider = binary("quorate", "QUORATE_BIN"), providers()
    admins, token = found(nodes, old)
    admin, last = admins[0], nodes.files[-1]
    environment = {"QUORATE_SERVER": f"http://{nodes.files[0].admin}", "QUORATE_TOKEN": token}
    admin.serve("chat", provider.url)
    key = admin.key(budgets=[{"unit": "requests", "limit": 1_000_000}])

    def reach(state):
        eventually(lambda: admin.get("/upgrade")["state"] == state, WAIT_S, state)
        assert admin.get("/upgrade")["level"] == 2

    roll(nodes, new, admins, key, provider)
    reach("can_finalize")
    # Until it is finalized, the released binary reads the current one's backups too.
    assert run("snapshot", "save", tmp_path / "level-2.snapshot", **environment).returncode == 0
    assert inspect(old, tmp_path / "level-2.snapshot").returncode == 0
    roll(nodes, old, admins, key, provider)
    reach("final")
    roll(nodes, new, admins, key, provider)
    reach("can_finalize")

    finalized = run("upgrade", "finalize", "-m", "all is well", **environment)
    assert finalized.returncode == 0 and "at level 3" in finalized.stdout, finalized
    roll(nodes, new, admins, key, provider)
    budget, billed = admin.budget_of(key), len(provider.entries())
    eventually(lambda: admin.explain(budget)["used"] == billed, WAIT_S, f"the {billed} billed requests in the ledger")

    # Now the released binary says that it is too old, and leaves the data as it is.
    assert run("snapshot", "save", tmp_path / "level-3.snapshot", **environment).returncode == 0
    assert inspect(old, tmp_path / "level-3.snapshot").returncode == 75
    process = nodes.launch(last, old)
    assert process.popen.wait(WAIT_S) == 75, process.tail()
    nodes.start(last, new)
    assert listed(admins[-1]) == listed(admin)


def test_the_released_binary_calls_a_log_with_new_entries_too_new_and_not_damaged(nodes, old):
    file = nodes.files[0]
    nodes.start(file, binary("quorate", "QUORATE_BIN"))
    admin = Admin(f"http://{file.admin}", file.data.joinpath("admin-token").read_text().strip())
    admin.provider("new", "http://127.0.0.1:1", http1_only=True)
    process = nodes.launch(file, old)
    assert process.popen.wait(WAIT_S) == 75, process.tail()


def inspect(program, backup):
    return subprocess.run([program, "snapshot", "inspect", backup], capture_output=True, check=False)
