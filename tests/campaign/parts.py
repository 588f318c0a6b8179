"""The campaign's parts, and the files that each one's result depends on."""

import hashlib
import subprocess
import tomllib
from dataclasses import dataclass
from pathlib import Path

# Every part depends on these.
BUILD = ("Cargo.toml", "Cargo.lock", "Makefile", "rust-toolchain.toml", ".cargo", "crates/rocksdb-sys")
BUILD_VARIABLES = ("RUSTFLAGS", "CARGO_PROFILE_*")
NODES = ("crates/cli", "crates/fake-provider")
PYTHON = ("tests/support", "tests/requirements.txt")
PYTEST = (*PYTHON, "tests/conftest.py", "tests/pytest.ini", "tests/campaign/plugin.py")
PYTEST_VARIABLES = ("PYTEST_A*", "WORKERS", "CI", "QUORATE_*_BIN", "ROUTING_*")
PACKAGES = ("cluster", "LICENSE", "CHANGELOG.md")
FAULTS = ("tests/support/bad_machine.cpp",)
DEVICES = ("/dev/net/tun", "/dev/loop-control")
# Tests read the manual, the deployment files and the crates' test data.
EVERYTHING = (".",)


@dataclass(frozen=True)
class Part:
    """A target of the Makefile."""

    name: str
    # The folders of the crates that it builds. The crates that those use count too, but not their `tests/`.
    crates: tuple[str, ...] = ()
    # The other files and folders that it reads.
    paths: tuple[str, ...] = ()
    # Patterns of the variables that change what it runs, so that a narrowed run never stands for a full one.
    variables: tuple[str, ...] = ()
    # The kernel's devices that it uses as root. Without them it is skipped.
    devices: tuple[str, ...] = ()


PARTS = (
    Part("campaign-rust", paths=EVERYTHING, variables=("PROPTEST_CASES",)),
    Part("sim", ("crates/simulator",), variables=("SEEDS",)),
    Part("sim-cluster", ("crates/cluster-simulator",), variables=("SEEDS",)),
    Part("fuzz", ("crates/dialect",), ("crates/dialect/tests",), ("SECONDS",)),
    Part("fuzz-scanner", ("crates/dialect",), variables=("SECONDS",)),
    Part("instructions", (*NODES, "tests/bench")),
    Part("campaign-parallel", paths=EVERYTHING, variables=PYTEST_VARIABLES),
    Part("campaign-timing", paths=EVERYTHING, variables=PYTEST_VARIABLES),
    Part("campaign-demo", NODES, (*PYTHON, "tests/demo.py", "tests/demo_traffic.py")),
    Part("jepsen", (*NODES, "jepsen"), FAULTS, ("SEED",), DEVICES),
    Part("jepsen-planted", (*NODES, "jepsen", "crates/xtask"), FAULTS, devices=DEVICES),
    Part("deploy-test", NODES, (*PYTEST, *PACKAGES, "tests/deploy", "tests/released"), PYTEST_VARIABLES),
    Part("failover", NODES, (*PYTHON, "tests/failover.py"), ("KILLS",)),
    Part("cooling", NODES, (*PYTHON, "tests/failover.py", "tests/cooling.py")),
    Part("mutants", ("crates/simulator", "crates/xtask")),
    Part("mutants-cluster", ("crates/cluster-simulator", "crates/xtask")),
)
GROUPS = {
    "campaign-simulation": ("sim", "sim-cluster"),
    "campaign-end-to-end": ("campaign-parallel", "campaign-timing"),
    "campaign-jepsen": ("jepsen", "jepsen-planted"),
}


def inputs(part: Part, root: Path) -> list[str]:
    """Returns the files that a part depends on, including those that are not committed yet."""
    crates = with_dependencies(part.crates, root)
    sources = files(root, [*BUILD, *crates, *(f":(exclude){crate}/tests" for crate in crates)])
    return sorted(sources | files(root, [*BUILD, *part.paths]))


def code_hash(part: Part, root: Path) -> str:
    """Returns a hash of the names and contents of a part's inputs."""
    digest = hashlib.sha256()
    for name in inputs(part, root):
        digest.update(name.encode() + b"\0" + hashlib.sha256((root / name).read_bytes()).digest())
    return digest.hexdigest()


def files(root: Path, patterns: list[str]) -> set[str]:
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *patterns]
    listed = subprocess.run(command, cwd=root, check=True, stdout=subprocess.PIPE, text=True).stdout
    return {name for name in listed.split("\0") if (root / name).is_file()}


def with_dependencies(crates: tuple[str, ...], root: Path) -> set[str]:
    workspace = tomllib.loads((root / "Cargo.toml").read_text())["workspace"]["dependencies"]
    folders = {name: entry["path"] for name, entry in workspace.items() if isinstance(entry, dict) and "path" in entry}
    found, pending = set[str](), set(crates)
    while pending:
        found.add(crate := pending.pop())
        manifest = tomllib.loads((root / crate / "Cargo.toml").read_text())
        for table in (manifest, *manifest.get("target", {}).values()):
            names = (name for kind in table if kind.endswith("dependencies") for name in table[kind])
            pending |= {folders[name] for name in names if name in folders} - found
    return found
