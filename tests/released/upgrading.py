"""Starts clusters of a released binary, and raises their format level to the newest of the current one."""

import functools
import tempfile
from pathlib import Path

from stored_state import SNAPSHOT_ENTRIES

from support.admin import Admin
from support.node_file import NodeFile
from support.wait import eventually

WAIT_S = 60


class Nodes:
    """Three nodes that take snapshots often, each started with one binary or the other."""

    def __init__(self, folder):
        self.files = [NodeFile(folder / f"node-{number}", snapshot_entries=SNAPSHOT_ENTRIES) for number in (1, 2, 3)]
        self.files[0].cluster["found"] = True
        self.running = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.kill()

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


def found(nodes, program):
    first, *others = nodes.files
    nodes.start(first, program)
    token = first.data.joinpath("admin-token").read_text().strip()
    admins = [Admin(f"http://{file.admin}", token, lambda: admins) for file in nodes.files]
    for file in others:
        nodes.start(file.join_by(admins[0].join_token()), program)
    eventually(lambda: sum(member["is_voter"] for member in admins[0].status()["members"]) == 3, WAIT_S, "three voters")
    return admins, token


@functools.cache
def newest_level():
    """Returns the level at which the current binary founds a cluster."""
    with tempfile.TemporaryDirectory() as folder:
        node = NodeFile(Path(folder), found=True)
        process = node.start()
        try:
            node.wait_for(process, "/readyz")
            token = node.data.joinpath("admin-token").read_text().strip()
            return Admin(f"http://{node.admin}", token).get("/upgrade")["level"]
        finally:
            process.kill()


def wait_for_support(admin, level):
    """Waits until every node has reported this as its highest level. Until then, `/upgrade` describes older binaries."""

    def highest():
        return {node["levels"]["max"] for node in admin.get("/upgrade")["nodes"]}

    eventually(lambda: highest() == {level}, WAIT_S, f"nodes that support up to level {level}")


def finalize(admin):
    """Raises the level of a cluster that runs the current binary until it is final."""
    wait_for_support(admin, newest_level())
    while (status := admin.get("/upgrade"))["state"] != "final":
        body, headers = {"from": status["level"]}, {"x-quorate-reason": "all nodes upgraded"}
        raised = admin.http.post("/upgrade/finalize", json=body, headers=headers)
        assert raised.is_success and raised.json()["level"] == status["level"] + 1, raised.text
    assert status["level"] == newest_level()
