"""Records the newest release for the tests of this folder. Run it once, as root, with that release's binaries:

    QUORATE_BIN=… QUORATE_FAKE_PROVIDER_BIN=… PYTHONPATH=tests .venv/bin/python tests/released/record.py FOLDER

Then add the folder to `RELEASES`. This script does not write `commit`, `routes.txt` and `configuration.toml`. The keys
in the recorded data open nothing else.

`contents.json` has these fields. That of `e28dc48` has only the first four, and that of `1dc1ea0a` lacks the last two.

- `admin_token`, `key`, `revoked_key`: secrets. `key` has a budget of `REQUEST_LIMIT` requests, and has used `SPENT`.
- `listed`: the objects that every level has.
- `level`, `secrets_key`: the format level, and the key that encrypts the provider's credential.
- `keys`: each key's id, secret, role and last owner, by its label, and in `created_by` the label of its creator.
- `requests`, `alerts`: each one's id, and the organisation, team and user that it belonged to at that time. There are two
  teams named `search`: the deleted one of acme, and the live one of globex.
- `responses`, `records`, `spend`, `audit`: what the admin API showed, and the audit log's last entry.
- `recorded_at`: the end of the recording, in seconds since 1970.
- `level_4`: the secrets and ids of what `level_4_data.py` wrote, and what the admin API showed of it.
"""

import ctypes
import json
import os
import socket
import sys
import tarfile
import tempfile
import time
from pathlib import Path

import interface
import level_3_data
import level_4_data
import snapshot_sections
from fixed_server import FixedServer
from stored_state import SNAPSHOT_ENTRIES, SPEND, force_snapshot, listed, responses, running, use_secrets_key
from upgrading import finalize

from support import isolation
from support.cluster import Cluster
from support.command import run
from support.node_file import NodeFile
from support.processes import binary
from support.provider import OwnProvider

# Oldest first.
RELEASES = ("e28dc48", "1dc1ea0a", "cff7d396")
# From linux/sched.h.
CLONE_NEWUTS = 0x0400_0000


def describe(recording):
    """Returns `contents.json`."""
    admin, keys = recording.admin, recording.keys
    spend, records = admin.get(SPEND), admin.get("/requests")
    assert not records["next_cursor"], "the tests read only one page of records"
    assert {it["request_id"] for it in recording.requests} <= {it["request_id"] for it in records["items"]}
    return {
        "admin_token": recording.token,
        "key": keys["ann-app"]["secret"],
        "revoked_key": keys.pop("revoked")["secret"],
        "listed": listed(admin),
        "level": admin.get("/upgrade")["level"],
        "keys": keys,
        "requests": recording.requests,
        "alerts": recording.alerts,
        "responses": responses(admin),
        "records": records["items"],
        "spend": {name: spend[name] for name in ("source", "total", "items")},
        "audit": admin.items("/audit?limit=1")[0],
        "recorded_at": int(time.time()),
    }


def record_data(scratch, folder, provider, server):
    # The node's certificate has expired whenever the test runs, as after a long stop.
    node = NodeFile(scratch / "node", found=True, snapshot_entries=SNAPSHOT_ENTRIES, certificate_ms=20_000)
    secrets_key = run("secrets", "generate-key").stdout.strip()
    node.before = f"disk.reserve_bytes = 0\ndisk.headroom_bytes = 0\nalerts.interval_ms = 100\n{level_4_data.SETTINGS}"
    # In its default place the tally would outlive the recording, and tests on this machine would find it.
    node.node["runtime_dir"] = str(scratch)
    use_secrets_key(node, secrets_key)

    node.env = {**os.environ, "QUORATE_LEVELS": "1-3"}
    with running(node) as process:
        recording = level_3_data.Recording(node)
        admin = recording.admin
        early = level_4_data.write_before_upgrade(node, admin)
        assert process.stop()

    node.env = None
    first, second = (level_4_data.Organisation(name, node, admin, server) for name in level_4_data.ORGANISATIONS)
    with running(node) as process:
        finalize(admin)
        level_3_data.write_configuration(admin, provider)
        level_3_data.write_before_snapshot(recording)
        level_4_data.write_configuration(admin)
        first.write()
        with first.request_in_flight():
            # An earlier snapshot may be under way, and would pass for the first of these.
            for _ in range(2):
                force_snapshot(admin, node)
        assert process.stop()
    snapshot = max(node.data.rglob("*.snapshot"))
    snapshot_sections.check(snapshot, n_packed_min=len(level_4_data.END_USERS))

    node.cluster["snapshot_entries"] = 1_000_000
    with running(node) as process:
        level_3_data.write_after_snapshot(recording)
        second.write()
        # A stop seals the records into a Parquet file. The kill of the last run leaves its records in the spool.
        assert process.stop()

    with running(node) as process, second.request_in_flight():
        for label in ("support-app", "moved-app", "search-app"):
            recording.request(label)
        level_4 = {"early": early, **{it.name: it.notes for it in (first, second)}, "shown": level_4_data.shown(admin)}
        contents = {**describe(recording), "secrets_key": secrets_key, "level_4": level_4}
        environment = {"QUORATE_SERVER": f"http://{node.admin}", "QUORATE_TOKEN": recording.token}
        run("snapshot", "save", folder / "backup.snapshot", **environment).check_returncode()
        process.kill()
    snapshot_sections.check(folder / "backup.snapshot", n_packed_min=2 * len(level_4_data.END_USERS))
    assert max(node.data.rglob("*.snapshot")) == snapshot, "the later writes must be only in the log"
    (folder / "contents.json").write_text(json.dumps(contents, indent=1) + "\n")
    archive_data(node, folder)


def archive_data(node, folder):
    for pattern in ("spool", "requests/*.parquet", "bodies/*.bodies", "spend/day-*.parquet"):
        assert any(file.stat().st_size for file in node.data.glob(f"records/{pattern}")), f"no {pattern} was written"
    with tarfile.open(folder / "data.tar.gz", "w:gz") as archive:
        # RocksDB's text logs describe the machine, and are never read.
        archive.add(node.data, "data", filter=lambda entry: None if "/LOG" in entry.name else entry)


def record_interface(scratch, folder):
    cluster = Cluster(scratch)
    try:
        lists = {"metrics": interface.metrics(cluster.leader())}
    finally:
        cluster.discard()
    lists["flags"] = interface.flags(binary("quorate", "QUORATE_BIN"))
    for name, lines in lists.items():
        (folder / f"{name}.txt").write_text("".join(f"{line}\n" for line in sorted(lines)))


def hide_host_name():
    """Gives this process and its children a neutral host name, because RocksDB writes that name into its tables."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWUTS) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a namespace for the host name: run this as root")
    socket.sethostname("localhost")


if __name__ == "__main__":
    (folder,) = map(Path, sys.argv[1:])
    hide_host_name()
    isolation.own_loopback()
    # The tally needs a tmpfs.
    with tempfile.TemporaryDirectory(dir="/dev/shm") as scratch, FixedServer() as server:
        provider = OwnProvider(Path(scratch), "provider")
        try:
            record_data(Path(scratch), folder, provider, server)
        finally:
            provider.process.stop()
        record_interface(Path(scratch), folder)
