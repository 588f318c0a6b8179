"""Runs a node under a memory limit that the kernel enforces."""

import os
from contextlib import contextmanager
from pathlib import Path

import pytest

from support.processes import Remembered


def own_memory_cgroup():
    """Returns this process's cgroup, and the name of its limit file."""
    paths = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in paths:
        return Path("/sys/fs/cgroup/memory" + paths["memory"]), "memory.limit_in_bytes"
    return Path("/sys/fs/cgroup" + paths[""]), "memory.max"


@contextmanager
def restarted_under_cap(node, limit_bytes, log):
    """The new cgroup is a child of this process's, whose limits still apply. The node is killed at the end."""
    parent, limit_file = own_memory_cgroup()
    group = parent / f"quorate-test-{os.getpid()}"
    try:
        group.mkdir()
    except OSError as error:
        pytest.skip(f"cannot create a cgroup: {error}")
    try:
        if not (group / limit_file).exists():
            pytest.skip(f"{parent} does not delegate the memory controller")
        (group / limit_file).write_text(str(limit_bytes))
        launch = Remembered(node.pid)
        launch.command[:0] = ["/bin/sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
        node.terminate()
        node.own = launch.start(log)
        node.pid = node.own.pid
        try:
            node.wait_until_ready()
            yield
        finally:
            node.own.kill()
    finally:
        group.rmdir()
