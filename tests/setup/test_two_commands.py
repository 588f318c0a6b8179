"""`make run` and `make test` say what a machine lacks before they compile anything. The machine's programs are scripts."""

import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
COMPLETE = {
    "id": "echo 1000",
    "dpkg-query": "echo install ok installed",
    "apt-get": 'echo apt-get "$@"',
    "rustc": "echo rustc 1.100.0",
    "cargo": "echo COMPILING; exit 1",
    "clang++": "true",
}
NO_CLANG = {"dpkg-query": '[ "$4" != clang ] && echo install ok installed'}


def make(target, folder, changes):
    for name in ("bash", "cut", "date", "dirname", "env", "grep", "make", "sed", "sort"):
        (folder / name).symlink_to(shutil.which(name))
    for name, script in (COMPLETE | changes).items():
        if script:
            (folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (folder / name).chmod(0o755)
    environment = {"PATH": str(folder), "HOME": str(folder)}
    done = subprocess.run(["make", target], cwd=ROOT, env=environment, capture_output=True, text=True)
    assert done.returncode != 0
    return done.stdout + done.stderr


@pytest.mark.parametrize("target", ["run", "test"])
@pytest.mark.parametrize(
    ("changes", "message"),
    [
        (NO_CLANG, "as root, run: apt-get install clang\n"),
        (NO_CLANG | {"sudo": "exit 1"}, "as root, run: apt-get install clang\n"),
        ({"rustc": "echo rustc 1.63.0"}, "Rust 1.63.0 is older than"),
        ({"apt-get": None, "cargo": None}, "is missing: see https://rustup.rs"),
        ({"apt-get": None, "clang++": None}, "a C++ compiler is missing"),
    ],
)
def test_what_is_missing_is_named_before_anything_compiles(tmp_path, target, changes, message):
    output = make(target, tmp_path, changes)
    assert message in output and "COMPILING" not in output


def test_root_in_a_container_learns_that_workers_need_namespaces(tmp_path):
    output = make("test", tmp_path, {"id": "echo 0", "unshare": "exit 1"})
    assert "WORKERS=0" in output and "COMPILING" not in output


def test_root_installs_only_what_is_missing_and_then_compiles(tmp_path):
    before, compiling, _ = make("run", tmp_path, NO_CLANG | {"id": "echo 0"}).partition("COMPILING")
    assert compiling and "--no-install-recommends clang\n" in before
