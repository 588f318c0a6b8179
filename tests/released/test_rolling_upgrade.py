"""Three nodes go from a released binary to the current one and back under traffic, and then forward for good."""

import itertools
import subprocess

import pytest
from stored_state import force_snapshot, is_within, listed
from upgrading import WAIT_S, Nodes, finalize, found, newest_level, wait_for_support

from support.admin import Admin
from support.command import run
from support.processes import binary
from support.releases import level_3_binary, released_binary
from support.steady import Steady
from support.wait import eventually

pytestmark = pytest.mark.campaign


@pytest.fixture
def nodes(tmp_path):
    with Nodes(tmp_path) as nodes:
        yield nodes


@pytest.fixture(params=[released_binary, level_3_binary])
def old(request):
    """A released binary. The last release may have the newest level, but level 3 always leaves one to finalize."""
    return request.param()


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
    released_level = admin.get("/upgrade")["level"]

    def roll_without_finalizing(program, highest_level):
        roll(nodes, program, admins, key, provider)
        wait_for_support(admin, highest_level)
        status = admin.get("/upgrade")
        assert status["level"] == released_level
        assert status["state"] == ("can_finalize" if highest_level > released_level else "final")

    roll_without_finalizing(new, newest_level())
    # Until it is finalized, the released binary reads the current one's backups too.
    assert run("snapshot", "save", tmp_path / "before.snapshot", **environment).returncode == 0
    assert inspect(old, tmp_path / "before.snapshot").returncode == 0
    roll_without_finalizing(old, released_level)
    roll_without_finalizing(new, newest_level())

    finalize(admin)
    roll(nodes, new, admins, key, provider)
    budget, billed = admin.budget_of(key), len(provider.entries())
    eventually(lambda: admin.explain(budget)["used"] == billed, WAIT_S, f"the {billed} billed requests in the ledger")
    if newest_level() == released_level:
        return

    # Now the released binary says that it is too old, and leaves the data as it is.
    assert run("snapshot", "save", tmp_path / "after.snapshot", **environment).returncode == 0
    assert inspect(old, tmp_path / "after.snapshot").returncode == 75
    process = nodes.launch(last, old)
    assert process.popen.wait(WAIT_S) == 75, process.tail()
    nodes.start(last, new)
    assert listed(admins[-1]) == listed(admin)


def test_the_released_binary_calls_a_log_with_new_entries_too_new_and_not_damaged(nodes, old):
    probe, file = nodes.files[:2]
    file.cluster["found"] = True
    nodes.start(probe, old)
    if admin_of(probe).get("/upgrade")["level"] == newest_level():
        pytest.skip("the current binary has no level that the released one lacks")
    nodes.start(file, binary("quorate", "QUORATE_BIN"))
    admin_of(file).call("POST", "/teams", {"name": "new"})
    process = nodes.launch(file, old)
    assert process.popen.wait(WAIT_S) == 75, process.tail()


def admin_of(file):
    return Admin(f"http://{file.admin}", file.data.joinpath("admin-token").read_text().strip())


def inspect(program, backup):
    return subprocess.run([program, "snapshot", "inspect", backup], capture_output=True, check=False)
