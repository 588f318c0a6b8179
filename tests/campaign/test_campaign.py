"""The campaign runs exactly the parts that have not passed, in a small clone whose parts do what a file says."""

import fcntl
import os
import random
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from campaign.__main__ import run, select
from campaign.parts import PARTS, inputs
from campaign.runner import Runner
from campaign.store import Store

ROOT = Path(__file__).resolve().parents[2]
NAMES = ["sim", "sim-cluster", "fuzz"]
MAKEFILE = " ".join(NAMES) + ":\n\t@echo $@ >> ../ran; if [ -e ../$@ ]; then . ../$@; fi\n"
SKIP = "echo skipped it needs root >> $CAMPAIGN_REPORT"
# The parts that an edit of each file affects.
AFFECTED = {
    "crates/ledger/lib.rs": {"sim", "sim-cluster"},
    "crates/ledger/tests/main.rs": set(),
    "crates/cluster-simulator/lib.rs": {"sim-cluster"},
    "crates/dialect/tests/main.rs": {"fuzz"},
    "Cargo.lock": set(NAMES),
    "README.md": set(),
}


class Clone:
    def __init__(self, folder):
        self.root, self.results = folder / "clone", folder / "results"
        for crate in {"crates/ledger", *(crate for part in PARTS for crate in part.crates)}:
            self.write(f"{crate}/Cargo.toml", "")
        self.write("Cargo.toml", '[workspace.dependencies]\nl.path = "crates/ledger"\ns.path = "crates/simulator"')
        self.write("crates/simulator/Cargo.toml", "dependencies.l.workspace = true")
        self.write("crates/cluster-simulator/Cargo.toml", "dependencies.s.workspace = true")
        self.write("Makefile", MAKEFILE)
        self.write("rust-toolchain.toml", (ROOT / "rust-toolchain.toml").read_text())
        self.write("../ran", "")
        subprocess.run(["git", "init", "--quiet"], cwd=self.root, check=True)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def take_ran(self):
        names = (self.root / "../ran").read_text().split()
        self.write("../ran", "")
        return names

    def campaign(self, **variables):
        environment = {name: os.environ[name] for name in ("PATH", "HOME", "RUSTUP_HOME") if name in os.environ}
        environment |= {"CAMPAIGN_PARTS": ", ".join(NAMES), "CAMPAIGN_SEED": "", **variables}
        # A shell ignores SIGINT in its background jobs, and their children inherit that.
        command = ["env", "--default-signal=INT", sys.executable, "-m", "campaign", self.root, self.results]
        return subprocess.run(
            command, cwd=ROOT / "tests", env=environment, capture_output=True, text=True, start_new_session=True
        )


@pytest.fixture
def clone(tmp_path):
    return Clone(tmp_path)


def row(done, name):
    return re.sub(r" +\d+(  |$)", " | ", re.search(rf"(?m)^{name} +(.*)", done.stdout)[1], count=1).strip(" |")


@pytest.mark.parametrize("stop", ["kill -INT 0", "kill $(cut -d' ' -f4 /proc/$PPID/stat); exec sleep 600"])
def test_an_interrupted_campaign_goes_on_where_it_stopped(clone, stop):
    clone.write("../sim-cluster", stop)
    done = clone.campaign(CAMPAIGN_SEED="0")
    assert (done.returncode, [row(done, name) for name in NAMES]) == (130, ["passed", "not run", "not run"])
    assert clone.take_ran() == NAMES[:2]
    clone.write("../sim-cluster", "test $START = 0")
    done = clone.campaign()
    assert (done.returncode, row(done, "sim"), clone.take_ran()) == (0, "passed | in an earlier run", NAMES[1:])
    clone.campaign(CAMPAIGN_SEED="1")
    assert clone.take_ran() == NAMES


def test_any_sequence_of_edits_failures_and_damage_runs_what_has_not_passed(clone):
    rng, passed = random.Random(1), set()
    runner = Runner(clone.root, Store(clone.results), seed=1)
    for step in range(20):
        file = rng.choice(list(AFFECTED))
        clone.write(file, str(step))
        passed -= AFFECTED[file]
        if passed and rng.random() < 0.5:
            passed.remove(name := rng.choice(sorted(passed)))
            path = clone.results / runner.key(*select(name))
            old, at = path.read_bytes(), rng.randrange(path.stat().st_size)
            path.write_bytes(rng.choice([old[:at], old[:at] + b"\xff" + old[at + 1 :]]))
        scripts = {name: rng.choice(["true", "true", "true", "false", SKIP]) for name in NAMES}
        for name, script in scripts.items():
            clone.write(f"../{name}", script)
        due = [name for name in NAMES if name not in passed]
        passed |= {name for name in due if scripts[name] == "true"}
        assert run(runner, select(" ".join(NAMES))) == (not passed or any(scripts[name] == "false" for name in due))
        assert clone.take_ran() == due


def test_no_narrowed_ignored_or_edited_run_counts_as_a_pass(clone):
    clone.write("../sim-cluster", "false")
    clone.write("../fuzz", "echo >> crates/dialect/Cargo.toml; true > crates/dialect/Cargo.toml")
    done = clone.campaign(SEEDS="2", MAKEFLAGS="i")
    assert [row(done, name) for name in NAMES] == ["passed | SEEDS=2", "FAILED | SEEDS=2", "not run"]
    (failure,) = clone.results.glob("sim-cluster-*")
    failure.write_text(failure.read_text().replace("FAILED", "passed"))
    assert row(clone.campaign(SEEDS="2", CAMPAIGN_PARTS="sim"), "sim-cluster").startswith("not run")
    assert row(clone.campaign(CAMPAIGN_PARTS="fuzz"), "sim") == "not run"


def test_the_table_shows_what_pytest_skipped(clone):
    clone.write("../test_two.py", "import pytest\ndef test_a(): pass\ndef test_b(): pytest.skip('it needs root')")
    for name, chosen in zip(NAMES, ["test", "test_b", "absent"], strict=True):
        clone.write(f"../{name}", f"{sys.executable} -m pytest -p campaign.plugin ../test_two.py -k {chosen}")
    done = clone.campaign(PYTHONPATH=str(ROOT / "tests"), PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    expected = ["passed | 1 skipped: it needs root", "skipped | it needs root", "skipped | no test is selected"]
    assert [row(done, name) for name in NAMES] == expected


def test_a_wrong_argument_or_a_second_campaign_runs_nothing(clone):
    assert "there is no part fuz;" in clone.campaign(CAMPAIGN_PARTS="sim fuz").stderr
    assert "CAMPAIGN_SEED must be" in clone.campaign(CAMPAIGN_SEED="-1").stderr
    with (clone.results / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert "another campaign" in clone.campaign().stderr
    assert clone.take_ran() == []


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="the campaign needs a git clone")
def test_the_real_parts_exist_and_all_but_the_fuzzers_depend_on_the_ledger():
    assert {part.name for part in PARTS} <= set(re.findall(r"(?m)^([\w-]+):", (ROOT / "Makefile").read_text()))
    assert [path for part in PARTS for path in part.paths if not (ROOT / path).exists()] == []
    unaffected = [part.name for part in PARTS if "crates/ledger/src/ledger.rs" not in inputs(part, ROOT)]
    assert unaffected == ["fuzz", "fuzz-scanner"]


def test_the_fuzzers_lock_file_is_current():
    """Cargo would update it during the campaign, which discards the results of parts whose files change."""
    locked = tomllib.loads((ROOT / "crates/dialect/fuzz/Cargo.lock").read_text())["package"]
    workspace = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]
    ours = [package for package in locked if package["name"] in workspace["dependencies"] and "source" not in package]
    assert ours
    for package in ours:
        manifest = ROOT / workspace["dependencies"][package["name"]]["path"] / "Cargo.toml"
        names = {entry.split()[0] for entry in package["dependencies"]}
        assert names == set(tomllib.loads(manifest.read_text())["dependencies"]), package["name"]
        assert package["version"] == workspace["package"]["version"]
